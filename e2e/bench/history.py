#!/usr/bin/env python3
"""Measures how soon new tasks with a long window are right, if InfluxDB has their history.

Each series has a point like those of Telegraf's cpu every 10 s, in the past and during the run.
First, one task computes the count and the mean of each series over the whole history. Then many
tasks do so for one host each, and must share their queries. All first evaluations and alerts must
be right. Queries and bytes are from InfluxDB's own log and statistics.
"""

import collections
import contextlib
import datetime
import math
import os
import sys
import tempfile
import threading
import time

from cluster import start_member
from harness.checks import until
from harness.influxd import Influxd
from report import Report, option_parser

EVERY = 10  # seconds between two points of a series, and between two evaluations
MAX_READS = 5  # the many tasks may read this many times as much as the one task
TIMEOUT = 300  # seconds
LINES_PER_WRITE = 10_000
BUSY_EVERY = 20  # every 20th host is busy, and must have an alert
OTHER_FIELDS = ['user', 'system', 'nice', 'iowait', 'irq', 'softirq', 'steal', 'guest', 'guest_nice']
SCRIPT = """var recent = stream|from().measurement('cpu'){where}.groupBy('host')
    |window().period({period}s).every({every}s)
recent|count('usage_idle')|httpOut('count')
recent|mean('usage_idle')|httpOut('mean')
    |alert().id('{task}/{{{{ .Group }}}}').crit(lambda: "mean" < 20.0).topic('{topic}')"""

Result = collections.namedtuple('Result', 'seconds mistakes queries bytes')


def idle(host, at):
    """A host's `usage_idle`. It varies, so that a mean shows a missing or repeated point."""
    return (5 if host % BUSY_EVERY == 0 else 80) + (host + at // EVERY) * 37 % 1009 / 101


class Load(threading.Thread):
    """Writes the history, and then new points in real time."""

    def __init__(self, influxd, series, period):
        super().__init__(daemon=True)
        self.influxd = influxd
        self.series = series
        self.stopping = threading.Event()
        self.newest = (int(time.time()) - period) // EVERY * EVERY - 3 * EVERY
        self.others = [
            ','.join('usage_%s=%r' % (name, (n + k) % 97 / 97) for k, name in enumerate(OTHER_FIELDS))
            for n in range(97)
        ]
        self.write_until_now()

    def write_until_now(self):
        while self.newest + EVERY <= time.time():
            due = range(self.newest + EVERY, int(time.time()) + 1, EVERY)[: max(1, LINES_PER_WRITE // self.series)]
            lines = [
                'cpu,cpu=cpu-total,host=h%d usage_idle=%r,%s %d'
                % (host, idle(host, at), self.others[(host + at) % 97], at)
                for at in due
                for host in range(self.series)
            ]
            self.influxd.write('\n'.join(lines), 'telegraf', precision='s')
            self.newest = due[-1]

    def run(self):
        while not self.stopping.wait(0.1):
            self.write_until_now()


def reads(influxd):
    """The queries for points that InfluxDB has run, and the bytes of all its responses."""
    queries = sum('Executing query' in line and 'SELECT' in line for line in influxd.output().splitlines())
    return queries, influxd.http_statistics()['queryRespBytes']


def evaluations(member, task, endpoint, since):
    """Host -> (time, value). Results before `since` come from the history, and are left out."""
    found = {}
    for series in member.get('/tasks/%s/%s' % (task, endpoint))['series'] or []:
        text, value = series['values'][0]
        at = int(datetime.datetime.fromisoformat(text[:19] + '+00:00').timestamp())
        if at >= since:
            found[int(series['tags']['host'][1:])] = at, value
    return found


def first_evaluations(member, task, hosts, since, end):
    """(endpoint, host) -> (time, value), as first seen. Some are missing if the time is up."""
    first = {}
    while True:
        for endpoint in 'count', 'mean':
            for host, seen in evaluations(member, task, endpoint, since).items():
                first.setdefault((endpoint, host), seen)
        if len(first) == 2 * len(hosts) or time.monotonic() > end:
            return first
        time.sleep(0.25)


def mistakes_in(first, task, hosts, period):
    for host in hosts:
        for endpoint in 'count', 'mean':
            if (endpoint, host) not in first:
                yield '%s has no %s of h%d' % (task, endpoint, host)
                continue
            at, value = first[endpoint, host]
            window = [idle(host, t) for t in range(math.ceil((at - period) / EVERY) * EVERY, at, EVERY)]
            right = len(window) if endpoint == 'count' else sum(window) / len(window)
            if not math.isclose(value, right):
                yield '%s has the %s %g for h%d instead of %g' % (task, endpoint, value, host, right)


def critical(member, topic):
    try:
        events = member.get('/alerts/topics/%s/events?min-level=CRITICAL' % topic)['events']
    except OSError:  # a topic may not exist before its first event
        return set()
    return {event['id'] for event in events}


def measure(member, load, period, topic, tasks):
    """`tasks`: id -> its hosts."""
    queries_before, bytes_before = reads(load.influxd)
    since = load.newest
    began = time.monotonic()
    end = began + TIMEOUT
    for task, hosts in tasks.items():
        where = """.where(lambda: "host" == 'h%d')""" % hosts[0] if len(hosts) == 1 else ''
        script = SCRIPT.format(where=where, period=period, every=EVERY, task=task, topic=topic)
        member.define(task, script, 'telegraf')
    first = {task: first_evaluations(member, task, hosts, since, end) for task, hosts in tasks.items()}
    busy = {'%s/host=h%d' % (task, host) for task, hosts in tasks.items() for host in hosts if host % BUSY_EVERY == 0}
    while (differing := critical(member, topic) ^ busy) and time.monotonic() < end:
        time.sleep(0.25)
    seconds = time.monotonic() - began
    queries_after, bytes_after = reads(load.influxd)
    mistakes = [mistake for task, hosts in tasks.items() for mistake in mistakes_in(first[task], task, hosts, period)]
    mistakes += ['the alert %s is %s' % (id, 'missing' if id in busy else 'false') for id in sorted(differing)]
    return Result(seconds, mistakes, queries_after - queries_before, bytes_after - bytes_before)


def judge(one, many, tasks):
    report = Report()
    for name, result in ('one task', one), ('%d tasks' % tasks, many):
        report.equal(name + ': wrong first results', len(result.mistakes), 0)
        report.show(name + ': time until all are evaluated', '%.1f s' % result.seconds)
        report.show(name + ': queries; responses', '%d; %.1f MB' % (result.queries, result.bytes / 1e6))
    report.ratio('their queries, relative to one task', many.queries, one.queries, MAX_READS)
    report.ratio('their bytes, relative to one task', many.bytes, one.bytes, MAX_READS)
    for mistake in one.mistakes[:2] + many.mistakes[:2]:
        print(mistake, file=sys.stderr)
    return report.status


def main():
    parser = option_parser(__doc__)
    parser.add_argument('--series', type=int, default=2000)
    parser.add_argument('--minutes', type=int, default=60, help='length of the window and of the history')
    parser.add_argument('--tasks', type=int, default=1000)
    options = parser.parse_args()
    period = options.minutes * 60
    with contextlib.ExitStack() as stack:
        dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='history-', dir=options.data))
        influxd = stack.enter_context(Influxd(dir))
        influxd.run()
        influxd.query('CREATE DATABASE telegraf')
        load = Load(influxd, options.series, period)
        load.start()
        subscriber = {'influxdb': [{'enabled': True, 'urls': [influxd.url]}]}
        member = stack.enter_context(start_member(options.programs, os.path.join(dir, 'member'), subscriber))
        until('the member gets points', lambda: member.metrics()['kapacitor_points_received_total'])
        one = measure(member, load, period, 'one', {'all': range(options.series)})
        member.api('DELETE', '/tasks/all')
        many = measure(member, load, period, 'many', {'host%d' % n: [n % options.series] for n in range(options.tasks)})
        load.stopping.set()
        load.join()
    return judge(one, many, options.tasks)


if __name__ == '__main__':
    sys.exit(main())
