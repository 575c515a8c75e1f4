#!/usr/bin/env bash
# Builds the programs as they are shipped: release, static musl, stripped. Prints the folder they are in.
#   programs.sh [amd64|arm64]    default: amd64; arm64 is cross-built
set -euo pipefail
cd "$(dirname "$0")/.."
packages=(-p kapacitord -p cli -p kapacitor-operator)
case ${1:-amd64} in
amd64)
    target=x86_64-unknown-linux-musl packages+=(-p sim)
    # Unpacked relocations would take 5 % of the program, and all of them are read at each start.
    export CARGO_TARGET_X86_64_UNKNOWN_LINUX_MUSL_RUSTFLAGS="-Clink-arg=-Wl,-z,pack-relative-relocs"
    ;;
arm64)
    target=aarch64-unknown-linux-musl
    CC_aarch64_unknown_linux_musl=$(e2e/cross.sh)
    export CC_aarch64_unknown_linux_musl
    # Rust supplies the linker and the C library.
    export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_MUSL_RUSTFLAGS="-Clinker=rust-lld -Clink-self-contained=yes"
    ;;
*) echo "invalid architecture $1: expected amd64 or arm64" >&2; exit 1 ;;
esac
# Shown by `version`. A build without git shows "unknown".
KAPACITOR_GIT_BRANCH=$(git rev-parse --abbrev-ref HEAD 2>/dev/null || echo unknown)
KAPACITOR_GIT_COMMIT=$(git rev-parse HEAD 2>/dev/null || echo unknown)
export KAPACITOR_GIT_BRANCH KAPACITOR_GIT_COMMIT
cargo build --quiet --release --target $target "${packages[@]}"
echo "target/$target/release"
