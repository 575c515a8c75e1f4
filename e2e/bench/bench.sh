#!/usr/bin/env bash
# Runs the benchmarks of docs/benchmarks.md that need no Kubernetes, and rewrites the pictures of that page. It goes on after
# one fails or misses a target, and ends with the time and the result of each. Takes over two hours.
# QUICK=1 shortens some, leaves out valgrind, Prometheus, Alertmanager and the faults, and writes no picture.
#
# e2e/bench/bench.sh PROGRAMS [WORK,WORK...]
set -uo pipefail
programs=$(realpath -e "${1:?give the directory of the release programs}") || exit 1
work=${2:-none,where,window,changes,every,host}
cd "$(dirname "$0")" || exit 1
data=$(realpath -m ../../target/bench) # a real disk: /tmp may be in memory
mkdir -p "$data" || exit 1
daemon=(--kapacitord "$programs/kapacitord" --data "$data")
on_disk=(--programs "$programs" --data "$data")
# For targets that are about the members, not about the disk of a shared machine.
in_memory=(--programs "$programs" --data /dev/shm)
summary=() failed=0
trap 'exit 130' INT

# bench SECTION COMMAND…: runs a benchmark, and records its time and result.
bench() {
    local section=$1 began=$SECONDS result=ok
    shift
    printf '\n== %s\n' "$section"
    "$@" || { result=FAILED failed=1; }
    echo "-- $result, $((SECONDS - began)) s"
    summary+=("| $section | $((SECONDS - began)) s | $result |")
}

# full SECTION COMMAND…: the same, unless the run is quick.
full() { [ -n "${QUICK:-}" ] || bench "$@"; }

# shellcheck disable=SC2317 # called by bench
points() {
    local rates instructions='' status=0
    rates=$(./measure.py "${daemon[@]}" --work "$work") || status=1
    [ -n "${QUICK:-}" ] || instructions=$(./measure.py "${daemon[@]}" --work "$work" --instructions) || status=1
    echo '| work | tasks | k instructions/point | k points/s, 2 connections | CPU µs/point | RSS, peak MB |'
    echo '|---|---|---|---|---|---|'
    # measure.py: `work xN RATE points/s CPU us CPU/point RSS MB, peak PEAK MB` and `work xN K k instructions/point`
    awk 'NR == FNR { if (NF) k[$1 $2] = $3; next }
         NF { n = k[$1 $2]; sub("x", "", $2)
           printf "| %s | %s | %s | %.0f | %s | %s, %s |\n", $1, $1 == "none" ? "–" : $2, n == "" ? "–" : n, $3 / 1000, $5, $8, $11 }' \
        <(echo "$instructions") <(echo "$rates")
    return "$status"
}

if [ -n "${QUICK:-}" ]; then
    seconds=10 rounds=1 seeds=5 simulated=3,10,32 spread=(--members '1,6')
else
    # A hundred simulated members take almost an hour of CPU time.
    seconds=60 rounds=3 seeds=50 simulated=3,10,32,100 spread=(--picture ../../docs/pictures/spread.svg)
fi
chaos=("$programs/simulate" chaos --seeds "0..$seeds" --minutes 10)

full 'From a bad sample to the webhook' ./prometheus.py "${on_disk[@]}"
bench 'Points' points
bench 'Many groups' ./groups.py "${daemon[@]}"
bench 'Long windows' ./windows.py "${daemon[@]}" --rounds $rounds
bench 'Many tasks' ./tasks.py "${daemon[@]}"
bench 'Task state' ./state.py "${on_disk[@]}"
bench 'Spreading tasks' ./spread.py "${on_disk[@]}" "${spread[@]}"
for members in 2 3 5 10; do
    bench "Simulated faults, $members members" "${chaos[@]}" --members $members
done
bench 'Simulated faults, 5 members, each task on 2' "${chaos[@]}" --members 5 --task-members 2
bench 'Alerts through a cluster' ./latency.py "${in_memory[@]}" --seconds $seconds
bench 'Alert history' ./latency.py "${in_memory[@]}" --seconds 20 --rate 500 --level INFO
bench 'Floods' ./flood.py "${in_memory[@]}"
bench 'Handlers that misbehave' ./isolation.py "${on_disk[@]}"
bench 'Takeover' ./takeover.py "${in_memory[@]}"
bench 'Throughput' ./throughput.py "${on_disk[@]}"
full 'Faults' ../comparison/long.sh "$programs"
bench 'The history of new rules' ./history.py "${on_disk[@]}"
full 'The preview of a week' ./preview.py "${on_disk[@]}"
full 'Compared with Alertmanager' ./peers.py "${in_memory[@]}"
bench 'The cluster, simulated' "$programs/simulate" measure --members $simulated
bench 'InfluxDB' ./influxdb.py "${daemon[@]}" --rounds $rounds

printf '\n| benchmark | time | result |\n|---|---|---|\n'
printf '%s\n' "${summary[@]}" "| all | $SECONDS s | |"
exit $failed
