#!/usr/bin/env bash
# Runs ruff, the formatter and linter of Python. Installs it from PyPI into target/ruff, unless already installed.
#   ruff.sh format [--check]
#   ruff.sh check [--fix]
set -euo pipefail
cd "$(dirname "$0")/.."
folder=target/ruff wanted=(ruff==0.17.8)
if [ "$(cat $folder/installed 2>/dev/null)" != "${wanted[*]}" ]; then
    python3 -m venv --clear $folder
    $folder/bin/pip install --quiet --disable-pip-version-check "${wanted[@]}"
    echo "${wanted[*]}" >$folder/installed
fi
exec $folder/bin/ruff "$@"
