#!/bin/sh
# Builds etcd, the baseline of `cargo run --release -p siltstone-bench --bin metadata`, from its Go module and prints the path of the binary. Safe to
# run again. SILTSTONE_PEERS overrides the directory target/peers.
set -eu

root=$(cd "$(dirname "$0")/../.." && pwd)
source=$root/bench/peers/etcd
version=$(sed -n 's/.*go.etcd.io\/etcd\/server\/v3 v\([0-9.]*\)$/\1/p' "$source/go.mod")
if [ -z "$version" ]; then
    echo "bench-etcd: $source/go.mod does not specify a version of go.etcd.io/etcd/server/v3" >&2
    exit 1
fi
peers=${SILTSTONE_PEERS:-$root/target/peers}
program=$peers/etcd-$version

if [ ! -x "$program" ]; then
    if ! command -v go >/dev/null 2>&1; then
        echo "bench-etcd: building etcd $version requires Go: https://go.dev/dl" >&2
        exit 1
    fi
    mkdir -p "$peers"
    # Build under a temporary name, so that an interrupted build leaves no partial binary.
    unfinished=$program.$$
    trap 'rm -f "$unfinished"' EXIT
    (cd "$source" && CGO_ENABLED=0 go build -trimpath -mod=readonly -ldflags '-s -w' -o "$unfinished" .) >&2
    mv "$unfinished" "$program"
fi
echo "$program"
