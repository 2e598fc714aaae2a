#!/bin/sh
# Runs the FinOps Foundation's focus-validator on the CSV and Parquet output of `siltstone cost`.
# SILTSTONE_PROGRAM sets the binary, and PYTHON the interpreter (default: python3.12). The validator is installed under target/tools.
set -eu

VALIDATOR_VERSION=2.2.1
# The validator requires NumPy 1. This is the last PyArrow that supports it, and 3.12 is the last Python.
PYARROW_VERSION=25.0.1

root=$(cd "$(dirname "$0")/../.." && pwd)
program=${SILTSTONE_PROGRAM:-$root/target/release/siltstone}
venv=${SILTSTONE_TOOLS:-$root/target/tools}/focus-validator-$VALIDATOR_VERSION
[ -d "$venv" ] || "${PYTHON:-python3.12}" -m venv --system-site-packages "$venv"
"$venv/bin/pip" install --quiet --disable-pip-version-check "focus-validator==$VALIDATOR_VERSION" "pyarrow==$PYARROW_VERSION"

folder=$(mktemp -d)
mkfifo "$folder/ready"
AWS_EC2_METADATA_DISABLED=true timeout 600 "$program" dev --listen 127.0.0.1:0 --data "$folder/data" >"$folder/ready" &
server=$!
trap 'kill $server; wait; rm -rf "$folder"' EXIT
exec 3<"$folder/ready"
read -r ready <&3
SILTSTONE_SERVER=$(echo "$ready" | sed 's/.*grpc=\([^ ]*\).*/\1/')
export SILTSTONE_SERVER

echo '{"teams": {"shop": "retail"}}' | "$program" cost --settings /dev/stdin >/dev/null
for namespace in shop bank; do
    echo "order 17 placed" | "$program" import - --namespace $namespace
done
"$program" cost

# The validator only finds its rules when run from its installation directory.
installed=$("$venv/bin/python" -c 'import importlib.metadata as m; print(m.distribution("focus-validator").locate_file(""))')
for format in csv parquet; do
    "$program" cost --output $format >"$folder/costs.$format"
    (cd "$installed" && "$venv/bin/python" -m focus_validator.main --data-file "$folder/costs.$format" \
        --validate-version 1.2 --block-download --focus-dataset CostAndUsage) >"$folder/said" 2>&1 || true
    printf '%s: ' $format
    grep '^Total: ' "$folder/said" || { cat "$folder/said"; exit 1; }
    grep ': FAIL' "$folder/said" || true
    # One InvoiceId rule fails whether or not the column is empty.
    if grep ': FAIL' "$folder/said" | grep -qv InvoiceId; then
        exit 1
    fi
done
