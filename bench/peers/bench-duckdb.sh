#!/bin/sh
# Installs DuckDB, the baseline of `cargo run --release -p siltstone-bench --bin fields`, and prints the path of its Python interpreter.
# Safe to run again. SILTSTONE_PEERS overrides the directory target/peers.
set -eu

DUCKDB_VERSION=2.0.1

root=$(cd "$(dirname "$0")/../.." && pwd)
venv=${SILTSTONE_PEERS:-$root/target/peers}/duckdb-$DUCKDB_VERSION

if [ ! -f "$venv/complete" ]; then
    rm -rf "$venv"
    mkdir -p "$(dirname "$venv")"
    python3 -m venv "$venv" >&2
    "$venv/bin/pip" install --quiet --disable-pip-version-check "duckdb==$DUCKDB_VERSION" >&2
    touch "$venv/complete"
fi
echo "$venv/bin/python"
