#!/usr/bin/env bash
# Runs each fuzz target of daemon/fuzz for SECONDS. A finding fails the run and is saved in
# target/fuzz/found.
#
# e2e/run/fuzz.sh [SECONDS [TARGET…]]
set -uo pipefail
cd "$(dirname "$0")/../.."
time=${1:-600}
[ $# -eq 0 ] || shift
home=$PWD/target/fuzz
command -v cargo-fuzz >/dev/null || cargo install --quiet --locked cargo-fuzz || exit 1
targets=$*
[ -n "$targets" ] || targets=$(cargo fuzz list --fuzz-dir daemon/fuzz) || exit 1
failed=0
for target in $targets; do
    mkdir -p "$home/corpus/$target" "$home/found"
    # No sanitizer, because it needs a nightly compiler. The goal is to find panics, hangs and
    # excessive memory use.
    if cargo fuzz run --fuzz-dir daemon/fuzz --target-dir "$home/target" --sanitizer none "$target" "$home/corpus/$target" -- \
        -max_total_time="$time" -max_len=65536 -timeout=10 -rss_limit_mb=1024 -artifact_prefix="$home/found/$target-" >"$home/$target.log" 2>&1; then
        printf '%-13s ok      %s\n' "$target" "$(grep -oE 'Done [0-9]+ runs.*' "$home/$target.log")"
    else
        failed=$((failed + 1))
        printf '%-13s FAILED  %s\n' "$target" "$(grep -m1 -E 'panicked|ERROR|error' "$home/$target.log")"
    fi
done
[ "$failed" = 0 ]
