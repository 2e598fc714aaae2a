#!/bin/sh
# Installs the GCS and Azure emulators for `cargo xtask soak cloud-stores`, and prints their directory. Needs Go 1.27 and Node.js 26.
# Installed tools are kept, so it is safe to run again. SILTSTONE_TOOLS overrides the directory target/tools.
set -eu

FAKE_GCS_VERSION=1.56.1
AZURITE_VERSION=3.38.0

root=$(cd "$(dirname "$0")/../.." && pwd)
emulators=${SILTSTONE_TOOLS:-$root/target/tools}/emulators-$FAKE_GCS_VERSION-$AZURITE_VERSION
mkdir -p "$emulators"

if [ ! -x "$emulators/fake-gcs-server" ]; then
    GOBIN=$emulators go install "github.com/fsouza/fake-gcs-server@v$FAKE_GCS_VERSION" >&2
fi
if [ ! -x "$emulators/node_modules/.bin/azurite-blob" ]; then
    npm install --prefix "$emulators" --ignore-scripts --no-audit --no-fund --loglevel=error "azurite@$AZURITE_VERSION" >&2
fi
echo "$emulators"
