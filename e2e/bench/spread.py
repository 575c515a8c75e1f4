#!/usr/bin/env python3
"""Measures what a member needs when tasks are spread with `task-members = 2`.

spread.py --programs DIR [--members 1,2,3,4,6,8,10] [--picture FILE.svg] [--data DIR]

Each size is a new cluster with the same 3 000 tasks: thresholds, windows, stateDuration, derivatives, deadman switches
and queries of a real influxd. 100 hosts send a point of each of 30 measurements every second, to all members, and some
alerts fire. The figures are for the busiest member over one minute, which includes a snapshot of all tasks. Memory is
that above an idle member's. Exits with 1 if a member of six needs more than 45 % of what a member that runs all tasks
needs.
"""

import argparse
import os
import sys
import tempfile
import threading
import time

from cluster import SHARED_DEFINITIONS, join, settle, start_member
from harness.checks import until_equal
from harness.influxd import Influxd
from standalone import querying

TASKS = 3_000
MEASUREMENTS = 30
HOSTS = 100
WARM_UP = 35  # seconds
SECONDS = 60
QUERY_EVERY = 10  # seconds
TARGET = 0.45
DBRPS = [{'db': 'd', 'rp': 'r'}]
ALERT = """|alert().id('{{ .TaskName }}/{{ .Group }}').crit(lambda: %s).stateChangesOnly().topic('team%%(team)d')"""
FROM = "stream|from().measurement('m%(measurement)d').groupBy('host')"
QUERY = (
    """batch|query('SELECT mean("value") AS "value" FROM "d"."r"."load"').period(1h).every(%ds).groupBy('host')"""
    % QUERY_EVERY
)
# Of every 12 tasks.
KINDS = (
    3 * [FROM + ALERT % '"value" > 90.0']
    + 3 * [FROM + "|window().period(30s).every(10s)|mean('value')" + ALERT % '"mean" > 90.0']
    + 2 * [FROM + '|stateDuration(lambda: "value" > 90.0)' + ALERT % '"state_duration" > 5.0']
    + 2 * [FROM + "|derivative('value')" + ALERT % '"value" > 1000.0']
    + [FROM + "|deadman(0.0, 20s).topic('team%(team)d')", QUERY + ALERT % '"value" > 90.0']
)


def write(members, stopped):
    """Every 10 s, one series goes above the threshold, and another one recovers."""
    second = int(time.time()) + 1
    while not stopped.wait(max(0, second - time.time())):
        high = second // 10 % (MEASUREMENTS * HOSTS)
        body = '\n'.join(
            'm%d,host=host%d value=%d %d'
            % (n // HOSTS, n % HOSTS, 95 if n == high else (n + second) % 50, second * 10**9)
            for n in range(MEASUREMENTS * HOSTS)
        )
        for member in members:
            member.write(body, 'd', 'r')
        second += 1


def running(member):
    return int(member.metrics()['kapacitor_tasks{executing="true"}'])


def queries(influxd):
    return influxd.http_statistics()['queryReq']


def measure(a, influxd, size):
    """Returns the tasks, CPU share and megabytes of the busiest member, and InfluxDB's requests for each query."""
    options = [SHARED_DEFINITIONS, {'cluster': {'task-members': 2}}, querying(influxd)]
    members = [start_member(a.programs, os.path.join(a.dir, '%d-%d' % (size, n)), *options) for n in range(size)]
    stopped = threading.Event()
    writer = threading.Thread(target=write, args=(members, stopped))
    try:
        join(members)
        settle(members)
        idle = [member.memory() for member in members]
        for n in range(TASKS):
            script = KINDS[n % len(KINDS)] % {'measurement': n // len(KINDS) % MEASUREMENTS, 'team': n % 20}
            members[0].api(
                'POST', '/tasks', {'id': 'task%d' % n, 'script': script, 'dbrps': DBRPS, 'status': 'enabled'}
            )
        until_equal('all tasks run', lambda: sum(map(running, members)), TASKS * min(size, 2), 120, pause=0.05)
        tasks = max(map(running, members))
        writer.start()
        time.sleep(WARM_UP)
        cpu = [member.cpu() for member in members]
        asked = queries(influxd)
        time.sleep(SECONDS)
        cpu = max(member.cpu() - before for member, before in zip(members, cpu, strict=True)) / SECONDS
        asked = (queries(influxd) - asked) / (TASKS / len(KINDS) * SECONDS / QUERY_EVERY)
        return tasks, cpu, max(member.memory() - before for member, before in zip(members, idle, strict=True)), asked
    finally:
        stopped.set()
        if writer.is_alive():
            writer.join()
        for member in members:
            member.kill()


def picture(shares):
    """A line chart of CPU and memory by the number of members, as SVG."""

    def x(size):
        return 50 + (size - 1) * 60

    def y(share):
        return 250 - share * 200

    parts = ['<rect width="620" height="300" fill="#fff"/>']
    for percent in range(0, 101, 25):
        parts.append(
            '<path d="M50 %dH590" stroke="#ddd"/><text x="44" y="%d" text-anchor="end">%d %%</text>'
            % (y(percent / 100), y(percent / 100) + 4, percent)
        )
    parts += ['<text x="%d" y="270" text-anchor="middle">%d</text>' % (x(size), size) for size in range(1, 11)]
    parts.append(
        '<text x="320" y="290" text-anchor="middle">members</text>'
        '<text x="50" y="20" font-weight="bold">The busiest member, compared with one that runs all 3 000 tasks</text>'
    )
    lines = [
        ('CPU', '#0969da', {size: it[0] for size, it in shares.items()}),
        ('memory', '#bc4c00', {size: it[1] for size, it in shares.items()}),
        ('2 / members', '#888', {size: min(1, 2 / size) for size in range(1, 11)}),
    ]
    for row, (name, colour, values) in enumerate(lines):
        points = ' '.join('%d,%.0f' % (x(size), y(share)) for size, share in values.items())
        dashes = ' stroke-dasharray="4"' if row == 2 else ''
        parts.append(
            '<polyline points="%s" fill="none" stroke="%s" stroke-width="2"%s/><text x="510" y="%d" fill="%s">%s</text>'
            % (points, colour, dashes, 66 + 15 * row, colour, name)
        )
    return (
        '<svg xmlns="http://www.w3.org/2000/svg" width="620" height="300" font-family="sans-serif" font-size="12">'
        '\n%s\n</svg>\n' % '\n'.join(parts)
    )


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True)
    p.add_argument('--members', default='1,2,3,4,6,8,10', help='the sizes; the first one is the baseline')
    p.add_argument('--picture', help='where to write the chart')
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    shares = {}
    baseline = None
    print(
        '| members | most tasks on one | CPU, % of a core | share | memory, MB | share | requests per query |\n'
        '|---|---|---|---|---|---|---|'
    )
    with tempfile.TemporaryDirectory(prefix='spread-', dir=a.data) as a.dir, Influxd(a.dir, timeout=60) as influxd:
        influxd.run()
        influxd.query('CREATE DATABASE d WITH NAME r')
        influxd.write('\n'.join('load,host=host%d value=1' % n for n in range(20)), 'd')
        for size in map(int, a.members.split(',')):
            tasks, cpu, memory, asked = measure(a, influxd, size)
            baseline = baseline or (cpu, memory)
            shares[size] = (cpu / baseline[0], memory / baseline[1])
            print(
                '| %d | %d | %.1f | %.0f %% | %.0f | %.0f %% | %.2f |'
                % (size, tasks, cpu * 100, shares[size][0] * 100, memory, shares[size][1] * 100, asked),
                flush=True,
            )
    if a.picture:
        with open(a.picture, 'w') as f:
            f.write(picture(shares))
    return max(shares.get(6, [0])) > TARGET


if __name__ == '__main__':
    sys.exit(main())
