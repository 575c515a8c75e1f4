#!/bin/bash
# Installs what e2e/kube/up.sh needs: Debian packages, the programs of Kubernetes, the pause image.
#   kubernetes.sh [TOOL...]    also these tools of tools.sh, such as helm
set -euo pipefail
installers=$(cd "$(dirname "$0")" && pwd)
. "$installers/../kube/lib.sh"
"$installers/tools.sh" kubernetes "$@" >/dev/null
"$installers/packages.sh" --kubernetes
if [ "$installers/pause.c" -nt "$KUBE_BIN/pause.tar" ] || [ ! -s "$KUBE_BIN/pause.tar" ]; then
    gcc -static -Os -s -o "$KUBE_BIN/pause" "$installers/pause.c"
    python3 "$installers/../../release/mkimage.py" "$KUBE_BIN/pause.tar" localhost/e2e/pause:1 \
        --user 65535:65535 --entrypoint /pause "$KUBE_BIN/pause=/pause"
fi
echo "$("$KUBE_BIN/kubelet" --version) is in $KUBE_BIN"
