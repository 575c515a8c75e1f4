#!/usr/bin/env bash
# Installs the dependencies of the Python agents in docs/udf.md from PyPI into target/agents, unless already installed.
set -euo pipefail
cd "$(dirname "$0")/.."
folder=target/agents wanted=(protobuf==7.37.1 grpcio-tools==1.86.0)
[ "$(cat $folder/installed 2>/dev/null)" != "${wanted[*]}" ] || exit 0
python3 -m venv --clear $folder
$folder/bin/pip install --quiet --disable-pip-version-check "${wanted[@]}"
echo "${wanted[*]}" >$folder/installed
