#!/bin/sh
# Compares the stages of the query language with DuckDB, which is installed under target/tools.
# SILTSTONE_PROGRAM sets the binary. Default: build a release binary.
set -eu

DUCKDB_VERSION=2.0.1

cd "$(dirname "$0")/../.."
lines=${SILTSTONE_SHARED:-../shared}/data/logs.jsonl.gz
if [ ! -f "$lines" ]; then
    echo "duckdb: failed to find $lines; set SILTSTONE_SHARED" >&2
    exit 1
fi
venv=${SILTSTONE_TOOLS:-target/tools}/duckdb
[ -x "$venv/bin/pip" ] || python3 -m venv "$venv"
"$venv/bin/pip" install --quiet --disable-pip-version-check "duckdb==$DUCKDB_VERSION"
[ -n "${SILTSTONE_PROGRAM:-}" ] || cargo build --release --locked --package siltstone
exec "$venv/bin/python" -B xtask/scripts/duckdb_compare.py \
    "${SILTSTONE_PROGRAM:-${CARGO_TARGET_DIR:-target}/release/siltstone}" "$lines" "${SILTSTONE_DUCKDB_ROUNDS:-3}"
