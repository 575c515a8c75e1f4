#!/usr/bin/env bash
# Tests the status page in the Chromium on PATH. Installs pytest and the browser's driver first.
#   run.sh PROGRAMS [FILTER]
#     PROGRAMS    the directory of kapacitord, kapacitor and kapacitorctl
#     FILTER      a part of the names of tests, or an expression for pytest's -k
# Pictures go to target/pictures or, with UPDATE=1, to docs/pictures.
set -euo pipefail
programs=$(realpath "${1:?usage: run.sh PROGRAMS [FILTER]}")
cd "$(dirname "$0")/../.."
e2e/install/python_tools.sh browser
exec target/browser/bin/pytest e2e/browser --programs="$programs" -k "${2-}"
