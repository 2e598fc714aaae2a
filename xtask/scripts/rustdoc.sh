#!/usr/bin/env bash
# Replaces rustdoc in `cargo test --doc`: runs a library's examples, then builds its documentation and fails on warnings such as broken links.
# `cargo doc` would check all dependencies again, whereas these arguments point to the ones that are already built.
set -euo pipefail

rustdoc "$@"
arguments=() has_tests=false
while (($#)); do
  case $1 in
    --test) has_tests=true ;;
    --test-args | --test-run-directory) shift ;;
    *) arguments+=("$1") ;;
  esac
  shift
done
# Cargo also calls this script to query the version.
if $has_tests; then
  rustdoc "${arguments[@]}" --document-private-items --deny warnings --out-dir "$(dirname "$0")/../../target/doc"
fi
