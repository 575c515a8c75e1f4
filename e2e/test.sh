#!/usr/bin/env bash
# Runs all tests, from unit tests to real clusters, with one build for all of them.
#   test.sh          what `make test` runs
#   test.sh check    only the tests that need no other programs
#   test.sh slow     what `make test` leaves to `make soak`, because it is slow and seldom fails
# Each tier prints its heading, its time and its own counts; the last line sums them up. A failing
# tier does not hide the others. With CI=true a skipped test or tier is a failure.
set -uo pipefail
cd "$(dirname "$0")/.."
# The programs also go into images, so the one build is static. `check` needs no images.
if [ "${1-}" != check ]; then
    CARGO_BUILD_TARGET=$(release/target.sh) || exit
    export CARGO_BUILD_TARGET
fi
programs=${CARGO_TARGET_DIR:-$PWD/target}/${CARGO_BUILD_TARGET:+$CARGO_BUILD_TARGET/}debug
all_passed=0 all_failed=0 all_skipped=0
log=$(mktemp -d)
trap 'rm -rf "$log"' EXIT

# count WORD TEXT: the sum of the numbers before this word.
count() { grep -oE "[0-9]+ $1" <<<"$2" | awk '{ sum += $1 } END { print sum + 0 }'; }

# counts PASSED FAILED SKIPPED
counts() {
    printf '%d passed, %d failed' "$1" "$2"
    [ "$3" = 0 ] || printf ', %d skipped' "$3"
}

# tier NAME COMMAND…: runs the command, shows its output, and adds up the counts of its test
# runners. A command that prints no counts is one test.
tier() {
    local name=$1 out="$log/out" began=$SECONDS verdict=ok summaries passed failed skipped
    shift
    printf '\n== %s\n' "$name"
    "$@" 2>&1 | tee "$out" || verdict=FAILED
    # Prefer the lines of cargo: the output of a failed test may quote those of our own runners.
    summaries=$(grep -a '^test result: ' "$out" || grep -aE '[0-9]+ passed, [0-9]+ failed' "$out")
    passed=$(count passed "$summaries")
    failed=$(count failed "$summaries")
    skipped=$(count skipped "$summaries")
    if [ -z "$summaries" ]; then
        [ $verdict = FAILED ] || passed=1
    elif [ $((passed + failed + skipped)) = 0 ]; then
        echo "No test has run."
        verdict=FAILED
    elif [ "$skipped" != 0 ] && [ "${CI-}" = true ]; then
        echo "With CI=true, nothing may be skipped."
        verdict=FAILED
    elif [ $verdict = ok ] && [ "$passed" = 0 ]; then
        verdict=skipped
    fi
    if [ $verdict = FAILED ] && [ "$failed" = 0 ]; then failed=1; fi
    all_passed=$((all_passed + passed))
    all_failed=$((all_failed + failed))
    all_skipped=$((all_skipped + skipped))
    echo "-- $name: $verdict, $(counts "$passed" "$failed" "$skipped"), $((SECONDS - began)) s"
    [ $verdict != FAILED ]
}

# skip NAME REASON: leaves out a tier that cannot run here. It counts as one test.
skip() { tier "$1" echo "$(counts 0 0 1), because $2"; }

is_root() { [ "$(id -u)" = 0 ]; }

# Tests of the whole workspace, so that all of them use the same build. Selected by target: --lib,
# --test NAME.
tests() { cargo test --quiet --workspace --no-fail-fast "$@" 2>&1 | e2e/report_skipped.sh; }

# campaigns SEEDS NAME OPTION…: simulates clusters with one fault at a time, and with several at
# once.
campaigns() {
    local chaos=("$programs/simulate" chaos --seeds "0..$1" "${@:3}")
    tier "$1 simulated clusters of $2, single faults" "${chaos[@]}" --campaign single --minutes 10
    tier "$1 simulated clusters of $2, several faults" "${chaos[@]}" --campaign several --minutes 4
}

# simulated SEEDS: small clusters are cheap, so they get more seeds. The same seed must give the
# same run: one size checks that.
simulated() {
    campaigns $((4 * $1)) 2 --members 2 --twice
    campaigns $((8 * $1)) 3 --members 3
    campaigns $((2 * $1)) 5 --members 5
    campaigns "$1" 10 --members 10
    campaigns $((2 * $1)) "5, each task on 2" --members 5 --task-members 2
    campaigns $((2 * $1)) "4 in 2 zones" --members 4 --task-members 2 --zones 2
}

# comparisons: the short form of e2e/comparison. Its runs mostly wait, so the single member runs
# beside the clusters.
comparisons() {
    local compare=(e2e/comparison/main.py --programs "$programs" --lateness 15) single
    "${compare[@]}" --members 1 --rest 10 --faults backfill,writers-cut-off-20s,restart-all,all-writes-refused,kill-all >"$log/single" 2>&1 &
    single=$!
    tier "a cluster under faults, judged by the data" "${compare[@]}" --rest 10 --faults pause-3s,refused-writes,no-network-4s,join
    tier "repeated writes to /cluster, judged by the data" \
        "${compare[@]}" --members 2 --rest 3 --setup several-urls --faults abandoned-requests,retries
    wait "$single"
    tier "a single member with old points and gaps, judged by the data" bash -c "cat '$log/single'; exit $?"
}

python_tiers() {
    tier "format of Python" e2e/ruff.sh format --check
    tier "lints of Python" e2e/ruff.sh check
}

finish() {
    printf '\nall tiers in %d s\n%s\n' "$SECONDS" "$(counts "$all_passed" "$all_failed" "$all_skipped")"
    [ "$all_failed" = 0 ]
    exit
}

if [ "${1-}" = check ]; then
    e2e/install/packages.sh python3-venv || exit
    tier "format" cargo fmt --all --check
    python_tiers
    tier "lints" cargo clippy --workspace --all-targets -- -D warnings
    tier "build" cargo build --workspace --all-targets || finish
    tier "unit tests" tests --lib --test project
    simulated 1
    finish
fi

# Incremental compilation only pays from the second build on.
export CARGO_INCREMENTAL=${CARGO_INCREMENTAL:-0}

if [ "${1-}" = slow ]; then
    e2e/install/packages.sh --static --tests || exit
    tier "build" cargo build --workspace --all-targets || finish
    tier "the library with 3 000 hosts" tests --lib -- --ignored three_thousand_hosts_fit
    tier "templates that read long texts" tests --lib -- --ignored long_texts_count
    simulated 6
    tier "demo with InfluxDB" e2e/demo/demo.py --programs "$programs" --influx --exit
    finish
fi

# Install everything now, so that sudo does not ask for a password half an hour into the run.
packages=(--static --tests --browser)
command -v micromamba >/dev/null || command -v go >/dev/null || packages+=(golang-go)
if no_kubernetes=$(e2e/kube/supported.sh); then
    packages+=(--kubernetes) install_tools=(e2e/install/kubernetes.sh docker-compose)
else install_tools=(e2e/install/go_tools.sh); fi
e2e/install/packages.sh "${packages[@]}" || exit

echo "Preparing the tools for charts and Kubernetes in the background. Without micromamba, they are compiled, which takes ten minutes."
{ nice -n 15 "${install_tools[@]}" helm actionlint && nice -n 15 e2e/install/python_tools.sh checkers; } >"$log/tools" 2>&1 &
tools=$!

tier "format" cargo fmt --all --check
python_tiers
if tier "build" cargo build --workspace --all-targets; then
    tier "unit tests" tests --lib --test project --test decoders --test webhook
    tier "members in one process" tests --test it
    simulated 2
    tier "processes, a real InfluxDB, recorded cases, faults" e2e/processes.sh
    # Clippy reuses the build's macros and build scripts, and locks its folder. The next tiers need
    # no cargo, and mostly wait.
    nice -n 15 cargo clippy --quiet --workspace --all-targets -- -D warnings >"$log/lints" 2>&1 &
    lints=$!
    if is_root || e2e/rootless.sh true 2>/dev/null; then
        comparisons
    else skip "comparisons with the alerts that follow from the data" "they need root or user namespaces"; fi
    tier "demo" e2e/demo/demo.py --programs "$programs" --exit
    tier "the status page in a browser" e2e/browser/run.sh "$programs"
    if [ "${CI-}" = true ] || command -v micromamba >/dev/null; then
        tier "the docs as a site" docs/build.py
    else skip "the docs as a site" "mdBook would have to be compiled: run make docs"; fi
    # Wait here, because a tier runs in a subshell and cannot wait for this shell's child.
    printf '\nWaiting for clippy and the tools, which run in the background.\n'
    wait "$lints"
    tier "lints" bash -c "cat '$log/lints'; exit $?"
    if wait "$tools"; then
        tier "charts, alerts, release files" tests --test charts
        tier "GitHub workflows" "${KUBE_BIN:-e2e/kube/bin}/actionlint"
        if [ -z "$no_kubernetes" ]; then
            tier "a real Kubernetes" e2e/kube/smoke.sh "$programs"
            tier "the images, and compose.yaml" e2e/containers/main.py "$programs"
        else skip "a real Kubernetes, and the images" "$no_kubernetes"; fi
    else tier "tools for charts and Kubernetes" bash -c "cat '$log/tools'; exit 1"; fi
fi
wait
finish
