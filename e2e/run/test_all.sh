#!/usr/bin/env bash
# `make test-all`: `make test`, lints, and the tests that need other programs.
#   test_all.sh [PART…]    default: all
#     SEEDS=N              multiplies the number of simulated clusters (2)
#     CI=true              makes it a failure if something cannot run on this machine
# All parts use one debug build. `kubernetes` and `images` need it to be static, which the Makefile
# selects with CARGO_BUILD_TARGET. Tests with servers mostly wait, so the parts that only compute run
# beside them, with a low priority.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit
# shellcheck source=e2e/run/parts.sh
source e2e/run/parts.sh
programs=${CARGO_TARGET_DIR:-$PWD/target}/${CARGO_BUILD_TARGET:+$CARGO_BUILD_TARGET/}debug

# Only the first call runs cargo, since a later one would wait for Clippy.
is_built=false
debug_build() {
    $is_built || cargo build --quiet || exit
    is_built=true
}

can_cut_networks() { [ "$(id -u)" = 0 ] || e2e/wrappers/rootless.sh true 2>/dev/null; }

# with_tool TOOL ARGUMENT…: runs a program of e2e/install/tools.sh.
with_tool() {
    local folder
    folder=$(e2e/install/tools.sh "$1") && "$folder/$1" "${@:2}"
}

# campaigns SEEDS OPTION…: simulates clusters with one fault at a time, and with several at once.
campaigns() {
    local chaos=(nice -n 19 "$programs/simulate" chaos --seeds "0..$(($1 * ${SEEDS:-2}))" "${@:2}")
    step "${chaos[@]}" --campaign single --minutes 10
    step "${chaos[@]}" --campaign several --minutes 4
}

simulations() {
    # Small clusters are cheap, so they get more seeds. One size checks that a seed repeats its run.
    campaigns 4 --members 2 --twice
    campaigns 8 --members 3
    campaigns 2 --members 5
    campaigns 1 --members 10
    campaigns 2 --members 5 --task-members 2
    campaigns 2 --members 4 --task-members 2 --zones 2
    step nice -n 19 "$programs/simulate" restarts
    step nice -n 19 "$programs/simulate" beliefs --seeds "0..$((6 * ${SEEDS:-2}))"
}

clippy() {
    step nice -n 19 cargo clippy --quiet --all-targets -- -D warnings
    # `--all-targets` leaves out those with `test = false`.
    step nice -n 19 cargo clippy --quiet --test '*' -- -D warnings
}

# gaps_and_polling COMMAND…: the comparisons in which members read points from InfluxDB.
gaps_and_polling() {
    step "$@" --members 1 --rest 10 --faults backfill,writers-cut-off-20s,restart-all,all-writes-refused,kill-all,influxdb-down-10s
    step "$@" --members 2 --rest 10 --setup polling --faults rolling-restart
}

# The parts would download these themselves, while nothing else runs. They still do if this fails.
downloads() {
    local name
    for name in agents checkers ruff mypy browser containers; do
        e2e/install/python_tools.sh $name
    done
}

part test 5 'make test'
part_test() {
    step make --no-print-directory test
    # The downloads must end before a part needs them.
    wait
}

part slow 3 'the unit tests that take half a minute or more'
part_slow() { background step nice -n 19 cargo test --quiet --no-fail-fast --lib ::slow::; }

part simulated 3 'simulated clusters of up to ten members'
part_simulated() {
    debug_build
    background simulations
}

part processes 12 'real processes with InfluxDB and receivers, recorded cases, faults'
part_processes() {
    packages --tests
    debug_build
    if can_cut_networks; then
        step e2e/run/processes.sh
    else
        step e2e/run/processes.sh --skip as_root::
        skip "cut networks and full disks need root or user namespaces"
    fi
}

part charts 1 'Helm charts, their alerts, JSON Schemas, and the files of a release'
part_charts() {
    packages --tests
    debug_build
    step e2e/install/tools.sh helm kubectl
    step e2e/install/python_tools.sh checkers
    step cargo test --quiet --test charts
}

part lint 4 'formats, types, and lints of Rust, Python, JavaScript and workflows'
part_lint() {
    packages python3-venv shellcheck
    step cargo fmt --all --check
    step e2e/lint/ruff.sh format --check
    step e2e/lint/ruff.sh check
    step e2e/lint/check_scripts.sh
    step with_tool actionlint
    # Clippy locks the folder of the build. The parts below need no cargo, and mostly wait.
    background clippy
}

part comparison 4 'clusters under faults, judged by the alerts that follow from their data'
part_comparison() {
    can_cut_networks || { skip "comparisons need root or user namespaces"; return; }
    packages --tests
    debug_build
    local compare=(e2e/comparison/main.py --programs "$programs" --lateness 15)
    # Three debug members need most of a core, and fall behind without it. So only two runs overlap.
    background gaps_and_polling "${compare[@]}"
    step "${compare[@]}" --rest 10 --faults pause-3s,refused-writes,no-network-4s,join
    step "${compare[@]}" --members 2 --rest 3 --setup several-urls --faults abandoned-requests,retries
    step e2e/comparison/arrival.py --programs "$programs" --seed 1
}

part demo 1 'the demo, with and without InfluxDB'
part_demo() {
    debug_build
    step e2e/demo/test_influxdb_setup.py
    step e2e/demo/demo.py --programs "$programs" --exit --influx
    step e2e/demo/demo.py --programs "$programs" --exit --no-influx
}

part browser 2 'the status page in Chromium'
part_browser() {
    packages --browser
    debug_build
    step e2e/browser/run.sh "$programs"
}

part docs 1 'the docs as a site'
part_docs() { step docs/build.py; }

# with_containers COMMAND: runs a test that needs a container runtime, if this machine allows it.
with_containers() {
    local obstacle
    obstacle=$(e2e/kube/supported.sh) || { skip "$1: $obstacle"; return; }
    packages --kubernetes
    debug_build
    step "$1" "$programs"
}

part kubernetes 3 'chart, operator and members on a real Kubernetes; needs root'
part_kubernetes() { with_containers e2e/kube/smoke.sh; }

part images 1 'the images, and compose.yaml; needs root'
part_images() { with_containers e2e/containers/run.sh; }

# Install now, so that neither sudo's question nor a missing tool turns up half an hour into the run.
if [ $# = 0 ]; then
    packages --tests --browser
    e2e/install/tools.sh helm actionlint biome mdbook >/dev/null || exit
    background downloads
fi
run_parts "$@"
