#!/usr/bin/env python3
"""Measures writes and queries against a real influxd, and an idle daemon. Works with any kapacitord.

influxdb.py --kapacitord PATH [--rounds 3] [--data DIR]

Written: a task writes each point back with influxDBOut, 50 000 per second for 8 s. Queried: 200 batch tasks query and
check the means of 50 hosts every 10 s; measured for 30 s, after each has run once. They start together, as they do when
a daemon starts; for "queried, spread" one starts every 50 ms. Idle: the daemon has no task, and its program was not in
the page cache, as after a reboot. Each round uses new daemons and the same influxd, and the median of the rounds is
reported. CPU is the user and system time of kapacitord alone. Exits with 1 if a target is missed.
"""

import argparse
import os
import statistics
import sys
import tempfile
import time

from harness.checks import until
from harness.influxd import Influxd
from standalone import BODY, POLL, body, querying, standalone, stats

RATE = 50_000  # points per second
REQUESTS = 80  # of BODY points
TASKS = 200
QUERIED_HOSTS = 50
EVERY = 10  # seconds between two queries of a task
ROUNDS = 3  # of queries
IDLE = 10  # seconds until a daemon counts as idle
WRITE = "stream|from().measurement('cpu')|influxDBOut().database('%s')"
QUERY = """batch|query('SELECT mean("usage") AS "usage" FROM "telegraf"."autogen"."cpu"')
    .period(1m).every(%ds).groupBy('host')|alert().crit(lambda: "usage" > 100.0).topic('t')"""
# Each measure, its unit and its target.
TARGETS = {
    'written: CPU': ('us/point', 1.5),
    'written: memory, peak': ('MB', 60),
    'queried: CPU': ('% of a core', 1),
    'queried: memory, peak': ('MB', 40),
    'queried, spread: CPU': ('% of a core', 1),
    'idle: memory': ('MB', 15),
    'program': ('MB', 22),
}


def count(influxd, database):
    series = influxd.query('SELECT count("value") FROM "%s"."autogen"."cpu"' % database)
    return series[0]['values'][0][1] if series else 0


def written(daemon, influxd, database, bodies):
    influxd.query('CREATE DATABASE "%s"' % database)
    daemon.define('write', WRITE % database, 'd')
    connection = daemon.connection()
    points = len(bodies) * BODY
    cpu = daemon.cpu()
    due = time.monotonic()
    for b in bodies:
        time.sleep(max(0.0, due - time.monotonic()))
        due += BODY / RATE
        connection.post_lines('/kapacitor/v1/write?db=d&rp=autogen', b)
    until(
        'every point is written', lambda: stats(daemon, 'write', 'influxdb_out')['points_written'] == points, 120, POLL
    )
    cpu = daemon.cpu() - cpu
    if count(influxd, database) != points:
        sys.exit('InfluxDB has %d of %d points' % (count(influxd, database), points))
    return {'written: CPU': cpu * 1e6 / points, 'written: memory, peak': daemon.memory('VmHWM')}


def queried(daemon, influxd, apart=0.0):
    """`apart`: seconds between the starts of two tasks."""
    influxd.query('CREATE DATABASE telegraf')
    now = int(time.time())
    # Data for the queries of the whole round: one point per host every 10 s.
    lines = [
        'cpu,host=h%d usage=%d.5 %d' % (host, (host + at) % 100, at * 10**9)
        for at in range(now - 120, now + 120, 10)
        for host in range(QUERIED_HOSTS)
    ]
    influxd.write('\n'.join(lines), 'telegraf')
    for i in range(TASKS):
        daemon.define('query%d' % i, QUERY % EVERY, 'telegraf', kind='batch')
        time.sleep(apart)
    time.sleep(EVERY + 1)  # a task's first check of a host costs more
    cpu = daemon.cpu()
    time.sleep(EVERY * ROUNDS)
    cpu = daemon.cpu() - cpu
    for i in range(TASKS):
        seen = stats(daemon, 'query%d' % i, 'query')
        if seen['batches_queried'] < QUERIED_HOSTS * ROUNDS or seen['errors']:
            sys.exit('a task got no results: %s' % seen)
    return {'queried: CPU': cpu * 100 / (EVERY * ROUNDS), 'queried: memory, peak': daemon.memory('VmHWM')}


def spread(daemon, influxd):
    return {'queried, spread: CPU': queried(daemon, influxd, EVERY / TASKS)['queried: CPU']}


def idle(daemon):
    time.sleep(IDLE)
    return {'idle: memory': daemon.memory()}


def forget_pages(path):
    """A program that was just built or used has more of its pages in memory than it needs."""
    with open(path) as program:
        os.fsync(program.fileno())
        os.posix_fadvise(program.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--kapacitord', required=True)
    p.add_argument('--rounds', type=int, default=3)
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    bodies = [body(k) for k in range(REQUESTS)]
    rounds = []
    with tempfile.TemporaryDirectory(prefix='influxdb-', dir=a.data) as dir, Influxd(dir, timeout=60) as influxd:
        influxd.run()
        for n in range(a.rounds):
            seen = {'program': os.path.getsize(a.kapacitord) / 1e6}
            forget_pages(a.kapacitord)
            for work in (
                idle,
                lambda d: written(d, influxd, 'out%d' % n, bodies),
                lambda d: queried(d, influxd),
                lambda d: spread(d, influxd),
            ):
                with standalone(a.kapacitord, a.data, querying(influxd)) as daemon:
                    seen.update(work(daemon))
            rounds.append(seen)
    missed = False
    for what, (unit, target) in TARGETS.items():
        values = [seen[what] for seen in rounds]
        missed |= statistics.median(values) > target
        print(
            '%-22s %6.2f %s (target %g; rounds %s)'
            % (what, statistics.median(values), unit, target, ', '.join('%.2f' % v for v in values))
        )
    return 1 if missed else 0


if __name__ == '__main__':
    sys.exit(main())
