#!/usr/bin/env bash
# Tests with real processes: InfluxDB, receivers, kill -9, cut networks, full disks.
#   processes.sh [ARGUMENT…]    passed to the test binary
set -euo pipefail
cd "$(dirname "$0")/.."
# The upgrade tests begin with the previous release.
UPGRADE_FROM=${UPGRADE_FROM:-$(e2e/install/previous_release.sh)}
[ -z "$UPGRADE_FROM" ] || export UPGRADE_FROM
# Tests cut networks and fill small disks. If there are no user namespaces, those tests skip
# themselves.
as_root=()
if [ "$(id -u)" != 0 ] && e2e/rootless.sh true 2>/dev/null; then
    as_root=(e2e/rootless.sh)
    e2e/install/python_tools.sh agents # the namespace cannot reach PyPI
fi
# The tests mostly wait, so more of them run at once than a small machine has cores.
RUST_TEST_THREADS=${RUST_TEST_THREADS:-4} "${as_root[@]}" cargo test --workspace --test processes -- "$@" 2>&1 |
    e2e/report_skipped.sh
