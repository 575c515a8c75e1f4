#!/usr/bin/env bash
# Builds the original Kapacitor's own command line from its Go module, into target/original. Prints
# its path.
set -euo pipefail
cd "$(dirname "$0")/../.."
version=v1.8.3 folder=$PWD/target/original
if [ ! -x "$folder/$version" ]; then
    module() { go mod download -json "$1" | python3 -c 'import json, sys; print(json.load(sys.stdin)["Dir"])'; }
    source=$(module github.com/influxdata/kapacitor@$version)
    mkdir -p "$folder/flux"
    # Its Flux commands need a Rust library. The tests never call them, so stubs are enough for the
    # linker.
    flux=$(module "$(awk '$1 == "github.com/influxdata/flux" { print $1 "@" $2 }' "$source/go.mod")")/libflux/include
    {
        echo '#include <stdlib.h>'
        grep -oE 'flux_[a-z_]+\(' "$flux/influxdata/flux.h" | sort -u | sed 's/(.*/(void) { abort(); }/; s/^/void /'
    } >"$folder/flux/flux.c"
    cc -c "$folder/flux/flux.c" -o "$folder/flux/flux.o"
    ar rcs "$folder/flux/libflux.a" "$folder/flux/flux.o"
    printf 'Name: flux\nDescription: for the linker\nVersion: 0\nCflags: -I%s\nLibs: -L%s -lflux\n' "$flux" "$folder/flux" >"$folder/flux/flux.pc"
    PKG_CONFIG_PATH=$folder/flux go -C "$source" build -o "$folder/$version" ./cmd/kapacitor >&2
fi
echo "$folder/$version"
