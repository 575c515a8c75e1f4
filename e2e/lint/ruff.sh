#!/usr/bin/env bash
# Runs ruff, the formatter and linter of Python. Installs it first, if necessary.
#   ruff.sh format [--check]
#   ruff.sh check [--fix]
set -euo pipefail
cd "$(dirname "$0")/../.."
e2e/install/python_tools.sh ruff
exec target/ruff/bin/ruff "$@"
