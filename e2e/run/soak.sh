#!/usr/bin/env bash
# The tests before a release: those that are too slow for `make test-all`, and new random seeds.
#   soak.sh [PART…]    default: all
#     SEED=N           repeats an earlier run
#     SEEDS=N          simulates this many runs of each kind (20)
#     PROGRAMS=DIR     tests these programs instead of building them
# The parts `seeds` and `slow` may share the machine. The others need it for themselves.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit
# shellcheck source=e2e/run/parts.sh
source e2e/run/parts.sh
seed=${SEED:-$(($(date +%s) % 1000000 * 1000))}

part seeds 5 'simulated clusters under random faults, and restarts'
part_seeds() {
    local campaign members chaos
    build simulate
    for campaign in single several; do
        chaos=("$programs/simulate" chaos --campaign "$campaign" --seeds "$seed..$((seed + ${SEEDS:-20}))")
        for members in 2 3 5 10; do
            step "${chaos[@]}" --members $members
        done
        step "${chaos[@]}" --members 5 --task-members 2
    done
    step "$programs/simulate" restarts --seed "$seed"
    step "$programs/simulate" beliefs --seeds "$seed..$((seed + 10 * ${SEEDS:-20}))"
    step "$programs/simulate" prometheus --seeds "$seed..$((seed + 5 * ${SEEDS:-20}))"
}

part slow 15 'slow unit tests, property tests with a new seed, and fixed simulations, in the debug build'
part_slow() {
    packages influxdb
    step cargo test --quiet --lib -- --ignored three_thousand_hosts_fit long_texts_count
    step env PROPTEST_RNG_SEED="$seed" make --no-print-directory test
    step env SEEDS=6 e2e/run/test_all.sh simulated
    step make demo INFLUX=1 EXIT=1
}

part processes 20 "ordinary operation, changes under load, 200 kills, Kafka, the original's command line"
part_processes() {
    packages --tests default-jre-headless maven
    command -v go >/dev/null || packages golang-go
    build kapacitord kapacitor kapacitorctl
    local previous
    previous=$(e2e/install/previous_release.sh) || exit
    local settings=(KAPACITOR_PROGRAMS="$programs" UPGRADE_FROM="$previous/kapacitord")
    # One test compares the programs with a debug build.
    step cargo build --quiet
    # In twelve minutes of ordinary operation, each of three members restarts twice.
    step env "${settings[@]}" MINUTES=12 RUST_TEST_THREADS=1 e2e/run/processes.sh --ignored --skip upgrade::
    step env "${settings[@]}" KILLS=200 e2e/run/processes.sh kill_9
}

part upgrade 4 'upgrades from the last released commit with alerts flowing, and back'
part_upgrade() {
    packages influxdb
    build kapacitord kapacitor kapacitorctl
    local previous
    previous=$(e2e/install/previous_release.sh) || exit
    step env KAPACITOR_PROGRAMS="$programs" UPGRADE_FROM="$previous/kapacitord" \
        e2e/run/processes.sh --include-ignored upgrade:: going_back_after_an_upgrade
}

part kubernetes 4 'an upgrade of the CRDs, the operator and the members from that commit; needs root'
part_kubernetes() {
    local obstacle previous
    obstacle=$(e2e/kube/supported.sh) || { skip "e2e/kube/run.sh: $obstacle"; return; }
    packages --kubernetes
    build kapacitord kapacitor kapacitorctl kapacitor-operator
    previous=$(e2e/install/previous_release.sh) || exit
    step env UPGRADE_FROM="$previous" e2e/kube/run.sh "$programs"
}

part schemathesis 5 'generated requests to the HTTP API, compared with openapi.yaml'
part_schemathesis() {
    packages influxdb iproute2
    build kapacitord
    step e2e/openapi/generated_requests.py --programs "$programs" --seed "$seed"
}

comparison() {
    packages influxdb nftables iproute2
    build kapacitord
    step e2e/comparison/long.sh "$programs" "$1" "$seed"
}

part faults 28 'faults of members and networks, and gaps'
part_faults() { comparison faults; }

part writers 34 'late and repeated points, restarts of InfluxDB, and the set-ups of Telegraf'
part_writers() { comparison writers; }

part direct 9 'pauses, kills and partitions while writers write directly to the members'
part_direct() { comparison direct; }

part polling 26 'polling under faults, and with writers that lag or change to pushing'
part_polling() {
    comparison polling
    step e2e/comparison/uneven_writers.py --programs "$programs" --seed "$seed"
}

part arrival 6 'the same points by subscription, push and polling, and across a restart'
part_arrival() {
    local offset
    packages influxdb iproute2
    build kapacitord
    for offset in 0 1 2; do
        step e2e/comparison/arrival.py --programs "$programs" --seed $((seed + offset))
    done
}

part overload 38 'too little CPU or memory; needs the right to create cgroups'
part_overload() {
    comparison overload
    build kapacitord kapacitor
    step e2e/comparison/little_memory.py --programs "$programs"
}

run_parts "$@"
