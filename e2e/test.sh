#!/usr/bin/env bash
# Runs all tests, from unit tests to real clusters, with one build for all of them.
#   test.sh [check]    check: only the tests that need no other programs
# Each tier prints its heading, its time and its own counts; the last line sums them up. A failing tier does not hide the
# others. With CI=true a skipped test is a failure (the tests enforce this).
set -uo pipefail
cd "$(dirname "$0")/.."
programs=$PWD/target/x86_64-unknown-linux-musl/debug
passed=0 failed=0 log=$(mktemp -d)
trap 'rm -rf "$log"' EXIT

# tier NAME COMMAND…: runs the command, shows its output, and adds up the counts of its test runners (or counts the tier as one).
tier() {
    local name=$1 out="$log/out" began=$SECONDS p f status
    shift
    printf '\n== %s\n' "$name"
    "$@" 2>&1 | tee "$out"
    status=${PIPESTATUS[0]}
    # "test result: ok. 12 passed; 0 failed; …" of cargo, "12 passed, 0 failed" of our own runners.
    p=$(grep -oE '(^| )[0-9]+ passed' "$out" | grep -oE '[0-9]+' | paste -sd+ | bc)
    f=$(grep -oE '[0-9]+ failed' "$out" | grep -oE '[0-9]+' | paste -sd+ | bc)
    p=${p:-0} f=${f:-0}
    [ "$status" = 0 ] && [ "$p" = 0 ] && p=1
    [ "$status" != 0 ] && [ "$f" = 0 ] && f=1
    passed=$((passed + p)) failed=$((failed + f))
    printf -- '-- %s: %s, %s passed, %s failed, %d s\n' "$name" "$([ "$status" = 0 ] && echo ok || echo FAILED)" "$p" "$f" $((SECONDS - began))
    return "$status"
}

# Tests of the whole workspace, so that all of them use the same build. Selected by target: --lib, --test NAME.
tests() { cargo test --quiet --workspace "$@"; }

# simulated SEEDS: clusters of each size with ten minutes of faults. The same seed must give the same run: one size checks that.
simulated() {
    local members twice=(--twice)
    for members in 2 3 5 10; do
        tier "$1 simulated clusters of $members" "$programs/simulate" chaos --members $members --seeds "0..$1" --minutes 10 "${twice[@]}"
        twice=()
    done
    tier "$1 simulated clusters of 5, each task on 2" "$programs/simulate" chaos --members 5 --task-members 2 --seeds "0..$1" --minutes 10
    tier "$1 simulated clusters of 4 in 2 zones" "$programs/simulate" chaos --members 4 --task-members 2 --zones 2 --seeds "0..$1" --minutes 10
}

python_tiers() {
    tier "format of Python" e2e/ruff.sh format --check
    tier "lints of Python" e2e/ruff.sh check
}

finish() {
    printf '\nall tiers in %d s\n%d passed, %d failed\n' "$SECONDS" "$passed" "$failed"
    [ "$failed" = 0 ]
    exit
}

if [ "${1-}" = check ]; then
    tier "format" cargo fmt --all --check
    python_tiers
    tier "lints" cargo clippy --quiet --workspace --all-targets -- -D warnings
    tier "build" cargo build --quiet --workspace --all-targets || finish
    tier "unit tests" tests --lib --test project
    simulated 5
    finish
fi

# The first time, compiling the Kubernetes programs and downloading the chart checkers take several minutes,
# so start them in the background.
{ nice -n 15 e2e/kube/build.sh helm actionlint && nice -n 15 e2e/checkers.sh; } >"$log/kube-build" 2>&1 &
kube_build=$!

tier "format" cargo fmt --all --check
python_tiers
if tier "build" cargo build --quiet --workspace --all-targets; then
    tier "unit tests" tests --lib --test project --test decoders
    # Clippy needs a separate build, so run it in the background of tiers that leave a core idle.
    nice -n 15 cargo clippy --quiet --workspace --all-targets --target-dir target/lints -- -D warnings >"$log/lints" 2>&1 &
    lints=$!
    tier "members in one process" tests --test it
    simulated 50
    tier "processes, a real InfluxDB, recorded cases, faults" e2e/processes.sh
    # Both comparisons mostly wait, and take about as long, so run them at the same time.
    e2e/comparison/main.py --programs "$programs" --members 1 --faults restart-all,all-writes-refused,kill-all --rest 10 >"$log/gaps" 2>&1 &
    gaps=$!
    tier "a cluster under faults, compared with an undisturbed member" \
        e2e/comparison/main.py --programs "$programs" --faults pause-3s,refused-writes,no-network-4s,join --rest 10
    wait "$gaps"
    tier "a single member with gaps, compared with an undisturbed member" bash -c "cat '$log/gaps'; exit $?"
    tier "demo" e2e/demo/demo.py --programs "$programs" --exit
    tier "demo with InfluxDB" e2e/demo/demo.py --programs "$programs" --influx --exit
    tier "the status page in a browser" e2e/browser/run.sh "$programs"
    tier "the docs as a site" docs/build.py
    # Wait here, because a tier runs in a subshell and cannot wait for this shell's child.
    if wait "$kube_build"; then
        tier "charts, alerts, release files" tests --test charts
        tier "GitHub workflows" "${KUBE_BIN:-e2e/kube/bin}/actionlint"
        tier "a real Kubernetes" e2e/kube/smoke.sh "$programs"
    else tier "a real Kubernetes" bash -c "cat '$log/kube-build'; echo the Kubernetes programs or the chart checkers could not be built; exit 1"; fi
    wait "$lints"
    tier "lints" bash -c "cat '$log/lints'; exit $?"
fi
wait
finish
