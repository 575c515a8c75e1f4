#!/usr/bin/env bash
# Makes arm64 programs runnable on this machine. Prints a folder with a wrapper script for each
# program, which starts it under qemu.
#   emulated.sh PROGRAMS
set -euo pipefail
programs=$(cd "$1" && pwd)
mkdir -p "$programs/emulated"
for program in kapacitord kapacitorctl kapacitor kapacitor-operator; do
    printf '#!/bin/sh\nexec qemu-aarch64-static %q "$@"\n' "$programs/$program" >"$programs/emulated/$program"
    chmod +x "$programs/emulated/$program"
done
echo "$programs/emulated"
