#!/usr/bin/env bash
# Runs the shipped images on the test Kubernetes: alone, with the operator, and as in compose.yaml.
# Needs root. Installs pytest and the tools of Kubernetes first.
#   run.sh PROGRAMS [FILTER]
#     PROGRAMS    the directory of the static programs
#     FILTER      a part of the names of tests, or an expression for pytest's -k
set -euo pipefail
programs=$(realpath "${1:?usage: run.sh PROGRAMS [FILTER]}")
cd "$(dirname "$0")/../.."
e2e/install/python_tools.sh containers
# The tests mostly wait, so all of them run at the same time.
exec target/containers/bin/pytest e2e/containers --numprocesses=7 --programs="$programs" -k "${2-}"
