#!/bin/sh
# Installs the vector search libraries that are the baselines of `cargo run --release -p siltstone-bench --bin vector`, and prints the path of their
# Python interpreter. Safe to run again. SILTSTONE_PEERS overrides the directory target/peers.
set -eu

NUMPY_VERSION=2.6.0
USEARCH_VERSION=2.26.6
FAISS_VERSION=1.15.1

root=$(cd "$(dirname "$0")/../.." && pwd)
venv=${SILTSTONE_PEERS:-$root/target/peers}/vector-$NUMPY_VERSION-$USEARCH_VERSION-$FAISS_VERSION

if [ ! -f "$venv/complete" ]; then
    rm -rf "$venv"
    mkdir -p "$(dirname "$venv")"
    python3 -m venv "$venv" >&2
    "$venv/bin/pip" install --quiet --disable-pip-version-check \
        "numpy==$NUMPY_VERSION" "usearch==$USEARCH_VERSION" "faiss-cpu==$FAISS_VERSION" >&2
    touch "$venv/complete"
fi
echo "$venv/bin/python"
