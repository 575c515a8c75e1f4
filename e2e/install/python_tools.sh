#!/usr/bin/env bash
# Installs a set of packages from PyPI into the virtual environment target/SET, unless already
# installed.
#   python_tools.sh SET
#     agents        what the Python agents of docs/udf.md import
#     browser       pytest, the driver and the checks for the tests of the status page
#     checkers      the checkers for rendered charts and JSON Schemas
#     containers    pytest, for the tests of the images
#     mypy          the type checker of Python
#     ruff          the formatter and linter of Python
#     schemathesis  generates requests from openapi.yaml
set -euo pipefail
cd "$(dirname "$0")/../.."
options=(--quiet --disable-pip-version-check)
pytest=pytest==9.2.0
case ${1-} in
agents) wanted=(protobuf==7.37.1 grpcio-tools==1.86.1) ;;
browser) wanted=("$pytest" playwright==1.66.1 axe-playwright-python==0.1.10 pillow==13.1.0) ;;
checkers)
    wanted=(kubernetes-validate==1.37.0 checkov==3.4.20 jsonschema==4.26.0)
    options+=(--no-compile) # most of their modules are never imported
    ;;
containers) wanted=("$pytest" pytest-xdist==3.9.0) ;;
mypy) wanted=(mypy==2.5.0) ;;
ruff) wanted=(ruff==0.17.9) ;;
schemathesis) wanted=(schemathesis==4.32.5 hypothesis==6.179.0) ;;
*)
    echo "invalid set '${1-}': expected agents, browser, checkers, containers, mypy, ruff or schemathesis" >&2
    exit 1
    ;;
esac

folder=target/$1
[ "$(cat "$folder/installed" 2>/dev/null)" != "${wanted[*]}" ] || exit 0
python3 -m venv --clear "$folder"
# A package without a wheel may compile Rust, which must be for this Python rather than static.
env -u CARGO_BUILD_TARGET "$folder/bin/pip" install "${options[@]}" "${wanted[@]}"
echo "${wanted[*]}" >"$folder/installed"
