#!/usr/bin/env python3
"""Measures how many alert events a second a cluster can store and deliver.

Every member is sent every point, and each point is an event. The handler writes a line to a file,
which is the closest thing to an instant receiver. The time runs until all events are stored and
done on all members. Each must be delivered once.
"""

import collections
import contextlib
import json
import os
import sys
import tempfile
import time

from cluster import cpu_by_thread, form, in_parallel, messages_per_event, start_member
from harness.checks import until
from report import Report, option_parser

BURST = 1000  # points per request
AHEAD = 5_000  # events that are written, but not yet handled
HOSTS = 1000
POLL = 0.1  # seconds
ALERT = """stream|from().measurement('cpu%d').groupBy('host')
    |alert().crit(lambda: "n" >= 0).message('{{ index .Fields "n" }}').topic('t%d')"""


def script(topics):
    """A task with an alert per topic, each for a different measurement."""
    return '\n'.join(['dbrp "d"."r"'] + [ALERT % (t, t) for t in range(topics)])


def handled(members):
    names = ('kapacitor_alert_primary_handled_total', 'kapacitor_alert_secondary_handled_total')
    metrics = [member.metrics() for member in members]
    return sum(values[name] for values in metrics for name in names)


def pending(members):
    return sum(member.metric('kapacitor_alert_pending') for member in members)


def feed(options, members):
    """Writes the points, and returns the seconds until their events are done."""
    first_timestamp = time.time_ns()
    begun = time.monotonic()
    for first in range(0, options.events, BURST):
        until('events are handled', lambda: handled(members) + AHEAD >= first, interval=POLL)
        lines = '\n'.join(
            'cpu%d,host=h%d n=%di %d' % (n % options.topics, n % HOSTS, n, first_timestamp + n * 1000)
            for n in range(first, min(first + BURST, options.events))
        )
        in_parallel(lambda member: member.write(lines, 'd', 'r'), members)
    until('all events are done', lambda: handled(members) >= options.events and not pending(members), interval=POLL)
    return time.monotonic() - begun


def main():
    parser = option_parser(__doc__)
    parser.add_argument('--members', type=int, default=3)
    parser.add_argument('--events', type=int, default=120_000)
    parser.add_argument('--topics', type=int, default=100)
    options = parser.parse_args()
    report = Report()
    with contextlib.ExitStack() as stack:
        dir = os.path.abspath(stack.enter_context(tempfile.TemporaryDirectory(prefix='throughput-', dir=options.data)))
        members = [
            stack.enter_context(start_member(options.programs, os.path.join(dir, str(n))))
            for n in range(options.members)
        ]
        log = os.path.join(dir, 'alerts')
        handler = {'id': 'h', 'kind': 'log', 'options': {'path': log}}
        form(members, script(options.topics), handler, ['t%d' % n for n in range(options.topics)])
        before = cpu_by_thread(members)
        seconds = feed(options, members)
        cpu = cpu_by_thread(members) - before
        report.show('events per second', round(options.events / seconds))
        report.show('CPU of all members per event', '%.0f µs' % (cpu.total() * 1e6 / options.events))
        report.show('messages per event', messages_per_event(members, options.events))
        with open(log, encoding='utf-8') as alerts:
            copies = collections.Counter(json.loads(line)['message'] for line in alerts)
    report.equal('events that were delivered', len(copies), options.events)
    report.equal('duplicates', copies.total() - len(copies), 0)
    return report.status


if __name__ == '__main__':
    sys.exit(main())
