#!/usr/bin/env bash
# Tests the shipped programs before a release: ordinary operation for a third of MINUTES, the other slow tests with processes,
# and all faults of e2e/comparison. Then it simulates new seeds until MINUTES have passed.
# Every part runs at least once, however long that takes. Prints each failure and the command that repeats it.
#   soak.sh MINUTES
set -uo pipefail
cd "$(dirname "$0")/.."
programs=${CARGO_TARGET_DIR:-$PWD/target}/$(release/target.sh)/release end=$((SECONDS + ${1:?minutes} * 60)) failed=0 parts=0

# part COMMAND…: runs the command, and reports its result.
part() {
    local began=$SECONDS
    parts=$((parts + 1))
    echo "== $*"
    if "$@"; then echo "-- ok, $((SECONDS - began)) s"; else failed=$((failed + 1)); echo "-- FAILED; to repeat: $*"; fi
}

# Derive the seeds from the clock, so that each run uses new ones.
seed=$(($(date +%s) % 1000000 * 1000))
part env KAPACITOR_PROGRAMS="$programs" MINUTES=$((($1 + 2) / 3)) RUST_TEST_THREADS=1 e2e/processes.sh --ignored
part env KAPACITOR_PROGRAMS="$programs" KILLS=200 e2e/processes.sh kill_9
part e2e/comparison/long.sh "$programs" "$seed"
while true; do
    for members in 2 3 5 10; do
        for campaign in single several; do
            part "$programs/simulate" chaos --campaign $campaign --members $members --seeds $seed..$((seed + 30)) --minutes 10
        done
    done
    [ "$SECONDS" -lt "$end" ] || break
    seed=$((seed + 1000))
done
echo "$((parts - failed)) passed, $failed failed"
[ "$failed" = 0 ]
