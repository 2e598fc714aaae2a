#!/usr/bin/env bash
# Replaces rustdoc in `cargo test --doc`: runs a library's examples, then builds its documentation and fails on warnings such as broken links.
# `cargo doc` would check all dependencies again, whereas these arguments point to the ones that are already built.
set -euo pipefail

original=("$@") arguments=() has_tests=false sources=.
while (($#)); do
  case $1 in
    --test) has_tests=true ;;
    --test-args | --test-run-directory) shift ;;
    */lib.rs) sources=${1%/*} arguments+=("$1") ;;
    *) arguments+=("$1") ;;
  esac
  shift
done
# Cargo also calls this script to query the version.
$has_tests || exec rustdoc "${original[@]}"

# Looking for examples expands the whole crate, so skip that if no documentation can contain a code block.
status=0
grep -rqP --include='*.rs' '//[/!](.*(```|~~~)|[ >]*( {4}|\t))|^\s*/\*[*!]|doc *= ' "$sources/.." || status=$?
if ((status != 1)); then
  rustdoc "${original[@]}"
fi
rustdoc "${arguments[@]}" --document-private-items --deny warnings --out-dir "$(dirname "$0")/../../target/doc"
