#!/usr/bin/env bash
# Builds the programs as they are shipped: release, static musl, stripped. Prints the folder they are in.
#   programs.sh [amd64|arm64]    default: amd64; arm64 is cross-built
set -euo pipefail
cd "$(dirname "$0")/.."
packages=(-p kapacitord -p cli -p kapacitor-operator)

# The same commit must give the same bytes, so neither a path of this machine nor the date (mimalloc) may get in.
crates=${CARGO_HOME:-$HOME/.cargo}/registry/src
library=$(rustc --print sysroot)/lib/rustlib/src/rust=/rustc/$(rustc -vV | sed -n 's/^commit-hash: //p')
paths="--remap-path-prefix=$crates=/cargo --remap-path-prefix=$library"
export CFLAGS="-ffile-prefix-map=$crates=/cargo" SOURCE_DATE_EPOCH=0
unset RUSTFLAGS CARGO_ENCODED_RUSTFLAGS CARGO_INCREMENTAL

case ${1:-amd64} in
amd64)
    target=x86_64-unknown-linux-musl packages+=(-p sim)
    # Unpacked relocations would take 5 % of the program, and all of them are read at each start. Identical functions
    # would take 3 %.
    export CARGO_TARGET_X86_64_UNKNOWN_LINUX_MUSL_RUSTFLAGS="$paths -Clink-arg=-zpack-relative-relocs -Clink-arg=--icf=all"
    ;;
arm64)
    target=aarch64-unknown-linux-musl
    CC_aarch64_unknown_linux_musl=$(release/cross.sh)
    export CC_aarch64_unknown_linux_musl
    # Rust supplies the linker and the C library.
    export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_MUSL_RUSTFLAGS="$paths -Clinker=rust-lld -Clink-self-contained=yes"
    ;;
*) echo "invalid architecture $1: expected amd64 or arm64" >&2; exit 1 ;;
esac
# Shown by `version`. Only the `main` of each program reads it, so a new commit alone compiles next to nothing.
KAPACITOR_GIT_COMMIT=$(git rev-parse HEAD 2>/dev/null || echo unknown) \
    cargo build --locked --release --target $target "${packages[@]}"
echo "target/$target/release"
