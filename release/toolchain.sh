#!/usr/bin/env bash
# Installs Rust's standard library for the static programs, unless already installed.
#   toolchain.sh [amd64|arm64]    default: the architecture of this machine
set -euo pipefail
cd "$(dirname "$0")/.."
[ "$(uname -s)" = Linux ] || { echo "static programs are built on Linux: use cargo build here, or see docs/install.md" >&2; exit 1; }
target=$(release/target.sh "${1-}")
[ -d "$(rustc --print sysroot)/lib/rustlib/$target" ] || rustup target add "$target" >&2
