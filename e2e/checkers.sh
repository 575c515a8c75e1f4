#!/usr/bin/env bash
# Installs the checkers for rendered charts from PyPI into target/checkers, unless already installed.
set -euo pipefail
cd "$(dirname "$0")/.."
folder=target/checkers wanted=(kubernetes-validate==1.37.0 checkov==3.3.30)
[ "$(cat $folder/installed 2>/dev/null)" != "${wanted[*]}" ] || exit 0
python3 -m venv --clear $folder
# Most of their modules are never imported, so do not compile them.
$folder/bin/pip install --no-compile --quiet --disable-pip-version-check "${wanted[@]}"
echo "${wanted[*]}" >$folder/installed
