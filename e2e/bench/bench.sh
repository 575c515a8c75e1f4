#!/usr/bin/env bash
# Runs the benchmarks of docs/benchmarks.md that need no Kubernetes.
#   bench.sh [PART…]    default: all
#     UPDATE=1          records the counts in counts.json
#     PROGRAMS=DIR      measures these programs instead of building them
# The parts `counts` and `simulated` may share the machine. The others need it for themselves.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit
# shellcheck source=e2e/run/parts.sh
source e2e/run/parts.sh

# on_disk SCRIPT [OPTION…]: keeps the data below target, since temporary folders may be in memory.
on_disk() {
    mkdir -p target/bench
    step "e2e/bench/$1" "${@:2}" --programs "$programs" --data "$PWD/target/bench"
}

# in_memory SCRIPT [OPTION…]: for ratios that a disk of uneven speed would distort.
in_memory() { step "e2e/bench/$1" "${@:2}" --programs "$programs" --data /dev/shm; }

part site 5 'a usual site, compared with InfluxDB and Prometheus'
part_site() {
    packages influxdb prometheus prometheus-alertmanager
    build kapacitord
    on_disk usual_site.py
}

part arrival 11 'pushing and polling, each compared with a subscription; polling at its extremes'
part_arrival() {
    packages influxdb
    build kapacitord
    on_disk pushing.py
    on_disk polling.py
    on_disk polling_extremes.py new-series
    on_disk polling_extremes.py measurements
}

part sizing 8 'what a member takes for 1 000 and for 10 000 hosts'
part_sizing() {
    packages influxdb
    build kapacitord
    on_disk sizing.py --hosts 1000
    on_disk sizing.py --hosts 10000
}

part counts 6 'instructions and bytes, compared with their recorded values'
part_counts() {
    packages valgrind
    build kapacitord
    on_disk points.py --instructions
    on_disk groups.py
    on_disk windows.py
    on_disk tasks.py
    on_disk state.py --size
}

part tasks 10 'rates of points, snapshots, spreading, history, previews, InfluxDB'
part_tasks() {
    packages influxdb
    build kapacitord
    on_disk points.py
    on_disk state.py
    on_disk spread.py
    on_disk history.py
    in_memory preview.py
    on_disk influxdb.py
}

part alerts 10 'delay, floods, handlers that misbehave, throughput, Alertmanager'
part_alerts() {
    packages prometheus-alertmanager nftables iproute2
    build kapacitord
    in_memory latency.py
    in_memory flood.py
    in_memory isolation.py
    on_disk throughput.py
    in_memory peers.py
}

part received 11 'alerts from Prometheus that are resent every minute, compared with Alertmanager'
part_received() {
    packages prometheus-alertmanager
    build kapacitord
    on_disk received_alerts.py
}

part simulated 3 'gossip and failure detection, in simulated time'
part_simulated() {
    build simulate
    step "$programs/simulate" measure --members 3,10,32
}

run_parts "$@"
