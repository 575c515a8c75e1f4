#!/usr/bin/env bash
# Tests the status page in Debian's chromium, against a cluster of three. Installs the browser and
# its driver first.
#   run.sh PROGRAMS [TEST…]    PROGRAMS: the directory of kapacitord, kapacitor and kapacitorctl
# Pictures go to target/pictures or, with UPDATE=1, to docs/pictures.
set -euo pipefail
programs=$(realpath "$1")
cd "$(dirname "$0")/../.."
e2e/install/packages.sh --browser
e2e/install/python_tools.sh browser
PYTHONPATH=e2e/demo exec target/browser/bin/python e2e/browser/page.py "$programs" "${@:2}"
