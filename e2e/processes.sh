#!/usr/bin/env bash
# Tests with real processes: InfluxDB, receivers, kill -9, cut networks, full disks. They measure time, so a test that fails
# in the parallel run is repeated alone, and only that result counts.
#   processes.sh [ARGUMENT…]    passed to the test binary
set -uo pipefail
cd "$(dirname "$0")/.."
log=$(mktemp)
trap 'rm -f "$log"' EXIT
# The upgrade tests begin with the previous release.
UPGRADE_FROM=${UPGRADE_FROM:-$(e2e/previous.sh)} || exit 1
[ -z "$UPGRADE_FROM" ] || export UPGRADE_FROM
# Tests cut networks and fill small disks. If there are no user namespaces, those tests skip themselves.
as_root=()
if [ "$(id -u)" != 0 ] && e2e/rootless.sh true 2>/dev/null; then
    as_root=(e2e/rootless.sh)
    e2e/agents.sh # PyPI is out of reach in there
fi
run() { "${as_root[@]}" cargo test --quiet --workspace --test processes -- "$@" 2>&1; }

run --test-threads 4 "$@" | tee "$log" | sed -E 's/^test result: FAILED\. ([0-9]+ passed); ([0-9]+) failed/\1; \2 to run again/'
[ "${PIPESTATUS[0]}" = 0 ] && exit 0
mapfile -t failed < <(sed -n '/^failures:$/,$p' "$log" | sed -nE 's/^    ([a-z0-9_:]+)$/\1/p' | sort -u)
[ "${#failed[@]}" -gt 0 ] && [ "${#failed[@]}" -le 5 ] || { echo "${#failed[@]} failed"; exit 1; }
printf '\n-- running again, alone: %s\n' "${failed[*]}"
run --test-threads 1 --exact "${failed[@]}"
