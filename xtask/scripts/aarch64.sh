#!/usr/bin/env bash
# Cross-compiles the full binary for aarch64 Linux, and runs a server and its clients under qemu-user. Needs Debian, and root to install packages.
# SILTSTONE_AARCH64_PROFILE selects the cargo profile. Default: release.
set -euo pipefail
cd "$(dirname "$0")/../.."

target=aarch64-unknown-linux-gnu
profile=${SILTSTONE_AARCH64_PROFILE:-release}

if ! command -v aarch64-linux-gnu-g++ >/dev/null || ! command -v qemu-aarch64 >/dev/null; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends g++-aarch64-linux-gnu qemu-user >/dev/null
fi
[[ -d $(rustc --print target-libdir --target $target) ]] || rustup target add $target

export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
cargo build --locked --package siltstone --target $target --profile "$profile"
siltstone=(timeout 600 qemu-aarch64 -L /usr/aarch64-linux-gnu "${CARGO_TARGET_DIR:-target}/$target/${profile/#dev/debug}/siltstone")

work=$(mktemp -d)
"${siltstone[@]}" dev --data "$work/data" --listen 127.0.0.1:0 --listen-http 127.0.0.1:0 --listen-metrics 127.0.0.1:0 >"$work/server.log" 2>&1 &
server=$!
trap 'kill $server 2>/dev/null || true; wait; rm -rf "$work"' EXIT
until SILTSTONE_SERVER=$(grep -oP 'grpc=\K\S+' "$work/server.log"); do
  kill -0 $server || { cat "$work/server.log"; exit 1; }
  sleep 0.5
done
export SILTSTONE_SERVER

expect() { # $1: a regular expression for the output, followed by the arguments
  local output
  output=$("${siltstone[@]}" "${@:2}")
  [[ $output =~ $1 ]] || { echo "siltstone ${*:2} printed \"$output\" instead of $1" >&2; exit 1; }
  echo "ok: siltstone ${*:2}"
}

for number in {1..6000}; do
  if ((number % 3)); then echo "order $number was paid"; else echo "no space left on device sda$number"; fi
done >"$work/app.log"
"${siltstone[@]}" import "$work/app.log" -n shop
expect '^4,?000$' count -n shop 'order paid'
expect '^1$' count -n shop '"order 4711" OR "order 4710"'
expect 'no space left' search -n shop --limit 1 --wait-vectors 'near:"the disk is full"'
