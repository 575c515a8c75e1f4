#!/bin/bash
# Images for the tests, straight into containerd: ours from the release programs, influxd as Debian
# ships it.
#   images.sh PROGRAMS [PROGRAM...]
# PROGRAMS is the folder of the release programs. Each PROGRAM is one of Debian, such as prometheus.
# With UPGRADE_FROM=DIR, the programs in DIR also become images, with the tag `previous`.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
programs=$1 work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
load() { # NAME[:TAG] OPTION...
    local image=$1
    [[ $image == *:* ]] || image+=:e2e
    python3 "$here/../../release/mkimage.py" "$work/image.tar" "localhost/$image" "${@:2}"
    images import "$work/image.tar" >/dev/null
}
for name in kapacitord kapacitor-operator; do
    load $name --target $name --programs "$programs"
    [ -z "${UPGRADE_FROM-}" ] || load $name:previous --target $name --programs "$UPGRADE_FROM"
done
# The members' image under another name, for changes of image.
images tag --force localhost/kapacitord:e2e localhost/kapacitord:other >/dev/null
# A stand-in for Telegraf, which only waits.
load telegraf --user 0:0 --entrypoint /usr/bin/telegraf "$KUBE_BIN/pause=/usr/bin/telegraf"
debian() { # PROGRAM: with the libraries that it was linked to
    local program libraries
    program=$(command -v "$1")
    libraries=$(ldd "$program" | grep -oE '/[^ ]+' | sort -u | sed 's|.*|&=&|')
    # shellcheck disable=SC2086
    load "$1" --user 65532:65532 --entrypoint "/usr/bin/$1" "$program=/usr/bin/$1" $libraries
}
for program in influxd "${@:2}"; do debian "$program"; done
