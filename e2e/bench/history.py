#!/usr/bin/env python3
"""Measures how soon new tasks with a long window are right, on a real influxd that has their history.

history.py --programs DIR [--series 2000] [--minutes 60] [--tasks 1000] [--data DIR]

Each series has a point like those of Telegraf's cpu every 10 s, in the past and during the run. One member subscribes
to them. First, one task computes the count and the mean of each series over the whole history. Then many tasks do so
for one host each. Their first evaluations and their alerts must be right. The time runs from the first request that
defines a task. Queries and bytes are from InfluxDB's own log and statistics. Exits with 1 if a target is missed.
"""

import argparse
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

EVERY = 10  # seconds between two points of a series, and between two evaluations
READY_WITHIN = 30  # seconds, for one task
MAX_READS = 5  # the many tasks may read this many times as much as the one task
PATIENCE = 300  # seconds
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
    """It varies, so that a mean shows a point that is missing or counted twice."""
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
    """Host -> (time, value). Older results are left out: they are steps on the way through the history."""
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
    before = reads(load.influxd)
    since = load.newest
    began = time.monotonic()
    end = began + PATIENCE
    for task, hosts in tasks.items():
        where = """.where(lambda: "host" == 'h%d')""" % hosts[0] if len(hosts) == 1 else ''
        script = SCRIPT.format(where=where, period=period, every=EVERY, task=task, topic=topic)
        member.define(task, script, 'telegraf')
    first = {task: first_evaluations(member, task, hosts, since, end) for task, hosts in tasks.items()}
    busy = {'%s/host=h%d' % (task, host) for task, hosts in tasks.items() for host in hosts if host % BUSY_EVERY == 0}
    while (differing := critical(member, topic) ^ busy) and time.monotonic() < end:
        time.sleep(0.25)
    seconds = time.monotonic() - began
    after = reads(load.influxd)
    mistakes = [mistake for task, hosts in tasks.items() for mistake in mistakes_in(first[task], task, hosts, period)]
    mistakes += ['the alert %s is %s' % (id, 'missing' if id in busy else 'false') for id in sorted(differing)]
    return Result(seconds, mistakes, after[0] - before[0], after[1] - before[1])


def report(one, many, tasks):
    """Prints the table, and returns whether all targets are met."""
    rows = []
    for name, result, limit in ('one task', one, READY_WITHIN), ('%d tasks' % tasks, many, None):
        rows += [
            (name + ': wrong first results', len(result.mistakes), '0', not result.mistakes),
            (
                name + ': time until ' + ('evaluated' if result.mistakes else 'right'),
                '%.1f s' % result.seconds,
                '≤ %d s' % limit if limit else '',
                not limit or result.seconds <= limit,
            ),
            (name + ': queries; responses', '%d; %.1f MB' % (result.queries, result.bytes / 1e6), '', True),
        ]
    for what, base, value in ('queries', one.queries, many.queries), ('bytes', one.bytes, many.bytes):
        rows.append(
            (
                '%d tasks: %s, relative to one task' % (tasks, what),
                '%.1f' % (value / base) if one.queries else 'nothing was read',
                '≤ %d' % MAX_READS,
                one.queries > 0 and value <= MAX_READS * base,
            )
        )
    print('| measure | value | target | |\n|---|---|---|---|')
    for what, value, target, met in rows:
        print('| %s | %s | %s | %s |' % (what, value, target, '' if not target else 'met' if met else '**missed**'))
    for mistake in one.mistakes[:2] + many.mistakes[:2]:
        print(mistake, file=sys.stderr)
    return all(met for *_, met in rows)


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True, help='directory of kapacitord')
    p.add_argument('--series', type=int, default=2000)
    p.add_argument('--minutes', type=int, default=60, help='length of the window and of the history')
    p.add_argument('--tasks', type=int, default=1000)
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    period = a.minutes * 60
    with contextlib.ExitStack() as stack:
        dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='history-', dir=a.data))
        influxd = stack.enter_context(Influxd(dir, timeout=60))
        influxd.run()
        influxd.query('CREATE DATABASE telegraf')
        load = Load(influxd, a.series, period)
        load.start()
        subscriber = {'influxdb': [{'enabled': True, 'urls': [influxd.url]}]}
        member = stack.enter_context(start_member(a.programs, os.path.join(dir, 'member'), subscriber, level='ERROR'))
        until('the member gets points', lambda: member.metrics()['kapacitor_points_received_total'], 60)
        one = measure(member, load, period, 'one', {'all': range(a.series)})
        member.api('DELETE', '/tasks/all')
        many = measure(member, load, period, 'many', {'host%d' % n: [n % a.series] for n in range(a.tasks)})
        load.stopping.set()
        load.join()
    return 0 if report(one, many, a.tasks) else 1


if __name__ == '__main__':
    sys.exit(main())
