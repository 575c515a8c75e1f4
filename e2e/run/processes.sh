#!/usr/bin/env bash
# Tests with real processes: InfluxDB, receivers, kill -9, cut networks, full disks. Build the
# programs first, or name their folder in KAPACITOR_PROGRAMS.
#   processes.sh [ARGUMENT…]    passed to the test binary
# The tests of `as_root::` need root or user namespaces. Without both, pass `--skip as_root::`.
set -euo pipefail
cd "$(dirname "$0")/../.."
run_tests=(cargo test --test processes)
if [ "$(id -u)" != 0 ] && e2e/wrappers/rootless.sh true 2>/dev/null; then
    # The namespace cannot reach the registries.
    e2e/install/python_tools.sh agents
    "${run_tests[@]}" --no-run
    run_tests=(e2e/wrappers/rootless.sh "${run_tests[@]}")
fi
# The tests mostly wait, so more of them run at once than a small machine has cores.
RUST_TEST_THREADS=${RUST_TEST_THREADS:-4} exec "${run_tests[@]}" -- "$@"
