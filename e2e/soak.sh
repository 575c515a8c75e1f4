#!/usr/bin/env bash
# Tests the shipped programs before a release, for MINUTES: load, the comparison with an undisturbed member, scenarios on a real
# Kubernetes, fuzzing, then new seeds of the simulations until the time is up.
# Prints each failure and the command that repeats it.
#   soak.sh MINUTES
set -uo pipefail
cd "$(dirname "$0")/.."
programs=$PWD/target/x86_64-unknown-linux-musl/release end=$((SECONDS + ${1:?minutes} * 60)) failed=0 parts=0

# part COMMAND…: runs the command, unless the time is up.
part() {
    [ "$SECONDS" -lt "$end" ] || { echo "no time left for: $*"; return; }
    local began=$SECONDS
    parts=$((parts + 1))
    echo "== $*"
    if "$@"; then echo "-- ok, $((SECONDS - began)) s"; else failed=$((failed + 1)); echo "-- FAILED; to repeat: $*"; fi
}

# Derive the seeds from the clock, so that each run uses new ones.
seed=$(($(date +%s) % 1000000 * 1000))
as_root=()
[ "$(id -u)" = 0 ] || as_root=(e2e/rootless.sh)
part env KAPACITOR_PROGRAMS="$programs" MINUTES=$((($1 + 2) / 3)) "${as_root[@]}" cargo test --quiet --workspace --test processes -- --ignored --test-threads 1
part env KAPACITOR_PROGRAMS="$programs" KILLS=200 "${as_root[@]}" cargo test --quiet --workspace --test processes -- kill_9
part e2e/comparison/long.sh "$programs" "$seed"
part e2e/kube/run.sh "$programs"
part e2e/fuzz.sh $(((end - SECONDS) / 60 + 1))
while [ "$SECONDS" -lt "$end" ]; do
    for members in 2 3 5 10; do
        part "$programs/simulate" chaos --members $members --seeds $seed..$((seed + 60)) --minutes 10
    done
    part env OPERATOR_SEEDS=$seed..$((seed + 200)) cargo test --quiet --workspace --lib world::whatever
    seed=$((seed + 1000))
done
echo "$((parts - failed)) passed, $failed failed"
[ "$failed" = 0 ]
