#!/usr/bin/env bash
# Tests the status page in Debian's chromium, against a cluster of three. Installs the browser and its driver first.
#   run.sh PROGRAMS [TEST…]    PROGRAMS: the directory of kapacitord, kapacitor and kapacitorctl
# Pictures go to target/pictures or, with UPDATE=1, to docs/pictures.
set -euo pipefail
programs=$(realpath "$1")
cd "$(dirname "$0")/../.."
e2e/setup.sh --browser
folder=target/browser wanted=(playwright==1.66.1 axe-playwright-python==0.1.8 pillow==13.0.0)
if [ "$(cat $folder/installed 2>/dev/null)" != "${wanted[*]}" ]; then
    python3 -m venv --clear $folder
    $folder/bin/pip install --quiet --disable-pip-version-check "${wanted[@]}"
    echo "${wanted[*]}" >$folder/installed
fi
PYTHONPATH=e2e/demo exec $folder/bin/python e2e/browser/page.py "$programs" "${@:2}"
