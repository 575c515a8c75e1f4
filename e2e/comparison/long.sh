#!/usr/bin/env bash
# The long runs of the comparison, for `make soak`. They need release programs.
# Prints the command that repeats each run, and keeps the logs of those that fail.
#   long.sh PROGRAMS faults|writers|direct|polling|overload [SEED]
set -uo pipefail
seed=${3:-1}
main=("$(dirname "$0")/main.py" --programs "${1:?directory of kapacitord}" --seed "$seed")
passed=0
failed=0
log=$(mktemp -d)
trap 'rm -rf "$log"' EXIT

# together OPTIONS…: one run for each argument, all at the same time.
together() {
    local runs=("$@") pids=() kept=() options n
    for n in "${!runs[@]}"; do
        read -ra options <<<"${runs[n]}"
        kept+=("$(mktemp -d -t kapacitor-logs-XXXXXX)")
        "${main[@]}" "${options[@]}" --keep "${kept[n]}" >"$log/$n" 2>&1 &
        pids+=($!)
    done
    for n in "${!runs[@]}"; do
        if wait "${pids[n]}"; then
            passed=$((passed + 1))
            rm -rf "${kept[n]}"
        else
            failed=$((failed + 1))
            echo "The logs and the alerts are in ${kept[n]}" >>"$log/$n"
        fi
        printf '\n== %s %s\n' "${main[*]}" "${runs[n]}"
        cat "$log/$n"
    done
}

# against_one CASE: summed over three seeds, three members must lose no more changes of level than
# one member does, within 1 % of all changes.
against_one() {
    local lost=(0 0) changes=(0 0) results=0 verdict=ok s n
    for s in "$seed" $((seed + 1)) $((seed + 2)); do
        together "--overload $1 --seed $s --members "{1,3}
        for n in 0 1; do
            [[ $(<"$log/$n") =~ \(([0-9]+)\ lost\ of\ ([0-9]+) ]] || continue
            ((lost[n] += BASH_REMATCH[1], changes[n] += BASH_REMATCH[2], results += 1))
        done
    done
    if ((results == 6 && 100 * (lost[1] - lost[0]) <= changes[1])); then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        verdict=FAILED
    fi
    printf '\n%-6s  %s: three members lose no more than one (%d and %d of %d; %d of 6 runs ended)\n' \
        "$verdict" "$1" "${lost[1]}" "${lost[0]}" "${changes[1]}" "$results"
}

case ${2-} in
faults)
    gaps=restart-all,kill-all,down-60s,all-subscriptions-dropped,all-writes-refused,all-writes-blocked
    # All faults but the partition. There a member starts the tasks of the others with only their
    # history, and its alerts differ (docs/rare-cases.md).
    spread=pause-3s,pause-20s,refused-writes,no-network-4s,no-network-12s,no-network-40s,slow-return,dropped-subscription,join,rolling-restart,kill,redefine,edit,wipe,remove-offline,remove
    # At most two clusters are edited at a time. More saturate two cores, so that a task stays
    # disabled for longer than the five seconds in which it misses nothing.
    together "--members 2" "--members 5" "--members 3 --faults $gaps"
    together "--members 3" "--members 5 --task-members 2 --faults $spread" "--members 1 --faults $gaps,edit"
    together "--scenario "{pause-all,all-miss-writes,complete-member-dies,direct-write}
    together "--scenario saturated"
    ;;
writers)
    writers=none,retries,abandoned-requests,backfill,writers-cut-off-20s,writers-cut-off-120s,some-writers-cut-off
    together "--faults $writers "{"--members 1","--members 3","--setup several-urls"}
    together "--faults rolling-restart --setup "{several-urls,balancer}
    together "--faults influxdb-down-10s,influxdb-down-100s,influxdb-down-7m --rest 75 --members "{1,3}
    together "--faults reboot-influxdb-first,reboot-members-first,reboot-7m --rest 45 --members "{1,3}
    ;;
direct)
    together "--faults pause-3s,pause-20s,kill --rest 30 --setup "{several-urls,balancer}
    # Totals may stay off after a partition, so no other kind of fault follows it.
    together "--faults partition-90s,partition --rest 45 --setup "{several-urls,balancer}
    ;;
polling)
    together "--setup polling --faults "{"none-60s,rolling-restart,kill --rest 45","influxdb-down-10s,influxdb-down-100s --rest 75"}
    together "--setup polling --rest 45 --faults "{credentials-7m,"reboot-influxdb-first,reboot-members-first"}
    ;;
overload)
    together "--overload limit"
    together "--overload "{writers-cut-off,starve-one,expensive}
    against_one starve-all
    against_one burst
    ;;
*)
    echo "usage: long.sh PROGRAMS faults|writers|direct|polling|overload [SEED]" >&2
    exit 2
    ;;
esac
printf '\nall runs: %d passed, %d failed\n' "$passed" "$failed"
[ "$failed" = 0 ]
