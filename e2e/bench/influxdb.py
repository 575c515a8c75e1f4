#!/usr/bin/env python3
"""Measures an idle daemon, and writes and queries to InfluxDB. Also works with the original.

The idle daemon has no task, and its program was not in the page cache, as after a reboot. Then a
task writes 50 000 points a second with influxDBOut, all of which must arrive. Last, 200 batch tasks
check the means of 50 hosts every 10 s, and no query may fail. CPU is that of kapacitord alone.
"""

import os
import sys
import tempfile
import time

from harness.checks import until
from harness.influxd import Influxd
from report import Report, option_parser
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


def count(influxd, database):
    series = influxd.query('SELECT count("value") FROM "%s"."autogen"."cpu"' % database)
    return series[0]['values'][0][1] if series else 0


def measure_writes(report, daemon, influxd):
    database = 'out'
    bodies = [body(number) for number in range(REQUESTS)]
    influxd.query('CREATE DATABASE "%s"' % database)
    daemon.define('write', WRITE % database, 'd')
    connection = daemon.connection()
    points = len(bodies) * BODY
    cpu = daemon.cpu()
    due = time.monotonic()
    for lines in bodies:
        time.sleep(max(0.0, due - time.monotonic()))
        due += BODY / RATE
        connection.post_lines('/kapacitor/v1/write?db=d&rp=autogen', lines)
    until(
        'every point is written',
        lambda: stats(daemon, 'write', 'influxdb_out')['points_written'] == points,
        interval=POLL,
    )
    cpu = daemon.cpu() - cpu
    report.equal('influxDBOut: points in InfluxDB', count(influxd, database), points)
    report.show('influxDBOut: CPU per point', '%.1f µs' % (cpu * 1e6 / points))
    report.show('influxDBOut: peak memory', '%.0f MB' % daemon.memory('VmHWM'))


def measure_queries(report, daemon, influxd):
    influxd.query('CREATE DATABASE telegraf')
    now = int(time.time())
    # Data for all queries: one point per host every 10 s.
    lines = [
        'cpu,host=h%d usage=%d.5 %d' % (host, (host + at) % 100, at * 10**9)
        for at in range(now - 120, now + 120, 10)
        for host in range(QUERIED_HOSTS)
    ]
    influxd.write('\n'.join(lines), 'telegraf')
    for i in range(TASKS):
        daemon.define('query%d' % i, QUERY % EVERY, 'telegraf', kind='batch')
    time.sleep(EVERY + 1)  # a task's first check of a host costs more
    cpu = daemon.cpu()
    time.sleep(EVERY * ROUNDS)
    cpu = daemon.cpu() - cpu
    nodes = [stats(daemon, 'query%d' % number, 'query') for number in range(TASKS)]
    failing = sum(node['batches_queried'] < QUERIED_HOSTS * ROUNDS or node['errors'] > 0 for node in nodes)
    report.equal('batch tasks with errors or too few results', failing, 0)
    report.show('batch tasks: CPU', '%.1f %% of a core' % (cpu * 100 / (EVERY * ROUNDS)))
    report.show('batch tasks: peak memory', '%.0f MB' % daemon.memory('VmHWM'))


def forget_pages(path):
    """A program that was just built or used has more of its pages in memory than it needs."""
    with open(path) as program:
        os.fsync(program.fileno())
        os.posix_fadvise(program.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def main():
    options = option_parser(__doc__).parse_args()
    program = os.path.join(options.programs, 'kapacitord')
    report = Report()
    report.show('size of the program', '%.1f MB' % (os.path.getsize(program) / 1e6))
    forget_pages(program)
    with tempfile.TemporaryDirectory(prefix='influxdb-', dir=options.data) as dir, Influxd(dir, timeout=60) as influxd:
        influxd.run()
        with standalone(options, querying(influxd)) as daemon:
            time.sleep(IDLE)
            report.show('idle memory', '%.1f MB' % daemon.memory())
        for measure in measure_writes, measure_queries:
            with standalone(options, querying(influxd)) as daemon:
                measure(report, daemon, influxd)
    return report.status


if __name__ == '__main__':
    sys.exit(main())
