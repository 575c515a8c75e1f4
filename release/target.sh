#!/usr/bin/env bash
# Prints the Rust target of the static programs, which go into images and packages.
#   target.sh [amd64|arm64]    default: the architecture of this machine
set -euo pipefail
arch=${1:-$(uname -m)}
case $arch in
amd64 | x86_64) echo x86_64-unknown-linux-musl ;;
arm64 | aarch64) echo aarch64-unknown-linux-musl ;;
*) echo "invalid architecture $arch: expected amd64 or arm64" >&2; exit 1 ;;
esac
