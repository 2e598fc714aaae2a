#!/bin/sh
# Compiles workspace crates with clippy, and with settings that a profile cannot express.

# Optimizing a crate's tests takes several times as long as it saves them.
case " $* " in *" --test "*) set -- "$@" -C opt-level=0 ;; esac

# The tests start the binary thousands of times. At a fixed address, it needs no relocations when it starts.
[ "${CARGO_BIN_NAME:-} $(uname)" != 'siltstone Linux' ] || set -- "$@" -C relocation-model=static

# A crate without debug assertions and unsafe code would only pay for the standard library's pointer checks.
if grep -rqs --include='*.rs' 'debug_assert\|unsafe ' "${CARGO_MANIFEST_DIR:-/dev/null}"; then
    set -- "$@" -C debug-assertions=on
fi

exec clippy-driver "$@"
