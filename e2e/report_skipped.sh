#!/usr/bin/env bash
# Corrects the output of `cargo test`, which counts a test that has skipped itself as passed.
# Such a test prints `SKIPPED NAME: REASON` (see `skip` in e2e/src/program.rs).
#   cargo test 2>&1 | report_skipped.sh
set -euo pipefail
notice='SKIPPED ([^ ]+): '
result='^test ([^ ]+) \.\.\. ok'
summary='^(test result: [A-Za-z]+\.) ([0-9]+) passed; ([0-9]+ failed;)(.*)'

# The skipped tests of the current test binary, each between spaces.
names=' '
count=0
while IFS= read -r line || [ -n "$line" ]; do
    if [[ $line =~ $notice && $names != *" ${BASH_REMATCH[1]} "* ]]; then
        names+="${BASH_REMATCH[1]} "
        count=$((count + 1))
    elif [[ $line =~ $result && $names == *" ${BASH_REMATCH[1]} "* ]]; then
        line="test ${BASH_REMATCH[1]} ... skipped"
    elif [[ $line =~ $summary && $count -gt 0 ]]; then
        passed=$((BASH_REMATCH[2] - count))
        line="${BASH_REMATCH[1]} $passed passed; ${BASH_REMATCH[3]} $count skipped;${BASH_REMATCH[4]}"
        names=' '
        count=0
    fi
    printf '%s\n' "$line"
done
