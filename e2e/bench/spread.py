#!/usr/bin/env python3
"""Measures what each of six members needs when tasks are spread with `task-members = 2`.

The tasks are thresholds, windows, stateDuration, derivatives, deadman switches and queries of a
real influxd. Every member gets 3 000 points a second, and some alerts fire. The measured minute
includes a snapshot of all tasks.

Two single members run beside the cluster, with the same points and definitions. One runs all tasks.
The other runs none, and so shows the cost that no spreading can lower. Shares are of the difference
between those two. The target is for the mean, since random member ids decide who gets which task.
"""

import contextlib
import os
import statistics
import sys
import tempfile
import time

from cluster import in_parallel, join, settle, start_member
from harness.checks import until_equal
from harness.influxd import Influxd
from report import Report, option_parser
from standalone import heap_bytes, querying

MEMBERS = 6
TASKS = 600
MEASUREMENTS = 5
HOSTS = 600
WARM_UP = 35  # seconds
SECONDS = 60
QUERY_EVERY = 10  # seconds
MAX_SHARE = 0.45  # a third would be ideal
DBRPS = [{'db': 'd', 'rp': 'r'}]
ALERT = """|alert().id('{{ .TaskName }}/{{ .Group }}').crit(lambda: %s).stateChangesOnly().topic('team%%(team)d')"""
FROM = "stream|from().measurement('m%(measurement)d').groupBy('host')"
QUERY = (
    """batch|query('SELECT mean("value") AS "value" FROM "d"."r"."load"').period(1h).every(%ds).groupBy('host')"""
    % QUERY_EVERY
)
# The tasks use these scripts in turn.
KINDS = (
    3 * [FROM + ALERT % '"value" > 90.0']
    + 3 * [FROM + "|window().period(30s).every(10s)|mean('value')" + ALERT % '"mean" > 90.0']
    + 2 * [FROM + '|stateDuration(lambda: "value" > 90.0)' + ALERT % '"state_duration" > 5.0']
    + 2 * [FROM + "|derivative('value')" + ALERT % '"value" > 1000.0']
    + [FROM + "|deadman(0.0, 20s).topic('team%(team)d')", QUERY + ALERT % '"value" > 90.0']
)


def write(members, seconds):
    """Writes in each of these seconds. Every 10 s, another series is above the threshold."""
    for second in seconds:
        time.sleep(max(0, second - time.time()))
        high = second // 10 % (MEASUREMENTS * HOSTS)
        body = '\n'.join(
            'm%d,host=host%d value=%d %d'
            % (n // HOSTS, n % HOSTS, 95 if n == high else (n + second) % 50, second * 10**9)
            for n in range(MEASUREMENTS * HOSTS)
        )
        # A member that got its write a second after the others would fall behind, and copy state.
        in_parallel(lambda member: member.write(body, 'd', 'r'), members)


def running(member):
    return int(member.metrics()['kapacitor_tasks{executing="true"}'])


def copies(members):
    return sum(member.metric('kapacitor_task_copies_total') for member in members)


def define_tasks(member, status):
    for n in range(TASKS):
        script = KINDS[n % len(KINDS)] % {'measurement': n // len(KINDS) % MEASUREMENTS, 'team': n % 20}
        member.api('POST', '/tasks', {'id': 'task%d' % n, 'script': script, 'dbrps': DBRPS, 'status': status})


def measure(report, members):
    runs_all, runs_none, *cluster = members
    for member in members:
        member.wait_until_it_serves()
    join(cluster)
    settle(cluster)
    define_tasks(runs_all, 'enabled')
    define_tasks(runs_none, 'disabled')
    define_tasks(cluster[0], 'enabled')
    until_equal('each task runs on two members', lambda: sum(map(running, cluster)), 2 * TASKS, interval=0.5)
    report.ratio('share of the tasks on the busiest member', max(map(running, cluster)), TASKS, MAX_SHARE)

    copies_before = copies(cluster)
    warm = int(time.time()) + 1 + WARM_UP
    write(members, range(warm - WARM_UP, warm))
    before = {member: member.cpu() for member in members}
    write(members, range(warm, warm + SECONDS))
    cpu = {member: 100 * (member.cpu() - before[member]) / SECONDS for member in members}
    memory = {member: heap_bytes(member) / 2**20 for member in members}
    report.show('copies of state, which a busy machine causes', '%d' % (copies(cluster) - copies_before))
    for what, unit, used in ('CPU', '% of a core', cpu), ('memory', 'MB', memory):
        fixed = used[runs_none]
        spread = [used[member] for member in cluster]
        figures = '%.1f; %.1f; %.1f to %.1f %s' % (used[runs_all], fixed, min(spread), max(spread), unit)
        report.show(what + ': with all tasks; with none; in the cluster', figures)
        report.ratio(what + ': mean share', statistics.mean(spread) - fixed, used[runs_all] - fixed, MAX_SHARE)


def main():
    options = option_parser(__doc__).parse_args()
    report = Report()
    with contextlib.ExitStack() as stack:
        dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='spread-', dir=options.data))
        influxd = stack.enter_context(Influxd(dir))
        influxd.run()
        influxd.query('CREATE DATABASE d WITH NAME r')
        influxd.write('\n'.join('load,host=host%d value=1' % n for n in range(20)), 'd')
        settings = [{'cluster': {'task-members': 2}}, querying(influxd)]
        members = [
            stack.enter_context(start_member(options.programs, os.path.join(dir, str(n)), *settings))
            for n in range(2 + MEMBERS)
        ]
        measure(report, members)
    return report.status


if __name__ == '__main__':
    sys.exit(main())
