#!/usr/bin/env bash
# Checks the types of Python files with mypy, and lints JavaScript files with Biome. Installs each
# tool when a file needs it.
#   check_scripts.sh
# Covers every file that Git doesn't ignore, committed or not, except Python tests and the files in
# unchecked-scripts.txt.
set -euo pipefail
cd "$(dirname "$0")/../.."
exempt=e2e/lint/unchecked-scripts.txt
status=0

# A leftover line would exempt the next file of that name.
while read -r file; do
    [ -f "$file" ] || { echo "$file does not exist: remove it from $exempt" >&2; status=1; }
done < <(grep -v '^#' $exempt)

files=$(git -c core.quotePath=false ls-files --cached --others --exclude-standard)
python=() javascript=()
while read -r file; do
    # Git lists a deleted file until its removal is staged.
    [ -f "$file" ] || continue
    case ${file##*/} in
    test_*.py | conftest.py) ;;
    *.py) python+=("$file") ;;
    *.js | *.mjs | *.cjs) javascript+=("$file") ;;
    esac
done < <(grep -vxFf $exempt <<<"$files")

if [ ${#python[@]} -gt 0 ]; then
    e2e/install/python_tools.sh mypy
    # One run for each file, because scripts in different directories may have the same name.
    for file in "${python[@]}"; do
        target/mypy/bin/mypy --config-file mypy.ini "$file" || status=1
    done
fi

if [ ${#javascript[@]} -gt 0 ]; then
    tools=$(e2e/install/tools.sh biome)
    "$tools/biome" lint --error-on-warnings "${javascript[@]}" || status=1
fi

echo "checked ${#python[@]} Python and ${#javascript[@]} JavaScript files"
exit $status
