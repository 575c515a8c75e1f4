#!/usr/bin/env python3
"""Measures how many alert events per second a cluster of three can store and deliver.

throughput.py --programs DIR [--members 3] [--events 120000] [--topics 100] [--data DIR] [--spread] [--post]

Members on loopback, redundancy 0: every event is durable on every member and done on every member before it counts. The
handler writes a line to a file, which is the closest thing to an instant receiver. Clients, receiver and all members
share the machine. Every member is sent every point, as subscriptions do (--spread: each host writes to one member only;
--post: alerts go to a receiver by HTTP), in requests of a thousand, never more than 5 000 events ahead of what has been
handled. Prints events per second from the first request to the last event done everywhere. Exits with 1 if events were
lost or duplicated, if the target is missed, or if the run takes more than two minutes.
"""

import argparse
import collections
import contextlib
import json
import os
import sys
import tempfile
import threading
import time

from cluster import form, said, start_member
from harness.api import Connection
from timing_receiver import TimingReceiver

TARGET = 8000.0  # events per second
BURST = 1000  # points per request
AHEAD = 5_000  # events that are written, but not yet handled
HOSTS = 1000  # with --spread, for each member
PATIENCE = 120  # seconds for all events
ALERT = """stream|from().measurement('cpu%d').groupBy('host')
    |alert().crit(lambda: "n" >= 0).message('{{ index .Fields "n" }}').topic('t%d')"""


def script(topics):
    """A task with an alert per topic, each for a different measurement."""
    return '\n'.join(['dbrp "d"."r"'] + [ALERT % (t, t) for t in range(topics)])


def handled(members):
    names = ('kapacitor_alert_primary_handled_total', 'kapacitor_alert_secondary_handled_total')
    return sum(m.metrics()[name] for m in members for name in names)


def pending(members):
    return sum(m.metrics()['kapacitor_alert_pending'] for m in members)


def feed(a, members):
    """Writes the points, and returns the seconds until their events are done."""
    progress = [0.0]
    stop = threading.Event()
    problems = []

    def watch():
        while not stop.wait(0.1):
            progress[0] = handled(members)

    def send(number, m):
        connection = Connection(m.address, timeout=60)
        requests = range(a.events // BURST)
        # If members shared a host, its alerts would overtake each other, and the older ones would rightly not be sent.
        first_host = number * HOSTS if a.spread else 0
        for k in requests[number :: len(members)] if a.spread else requests:
            while k * BURST > progress[0] + AHEAD:
                if time.monotonic() > end:
                    return
                time.sleep(0.005)
            lines = '\n'.join(
                'cpu%d,host=h%d n=%di %d' % (n % a.topics, first_host + n % HOSTS, n, wall0 + n * 1000)
                for n in range(k * BURST, (k + 1) * BURST)
            )
            status = connection.ask('POST', '/kapacitor/v1/write?db=d&rp=r', lines).status
            if status != 204:
                problems.append(status)

    wall0 = time.time_ns()
    threads = [threading.Thread(target=send, args=(i, m)) for i, m in enumerate(members)]
    watcher = threading.Thread(target=watch)
    begun = time.monotonic()
    end = begun + PATIENCE
    [t.start() for t in [*threads, watcher]]
    [t.join() for t in threads]
    while (handled(members) < a.events or pending(members)) and time.monotonic() < end:
        time.sleep(0.02)
    took = time.monotonic() - begun
    stop.set()
    watcher.join()
    if problems:
        sys.exit('writes refused: %s' % problems[:3])
    if took > PATIENCE:
        sys.exit('%d of %d events were handled in %d s' % (handled(members), a.events, PATIENCE))
    return took


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True, help='directory of kapacitord')
    p.add_argument('--members', type=int, default=3)
    p.add_argument('--events', type=int, default=120_000)
    p.add_argument('--topics', type=int, default=100)
    p.add_argument('--data', default=None, help='where data directories are created')
    p.add_argument('--spread', action='store_true', help='each host writes to one member only')
    p.add_argument('--post', action='store_true', help='alerts go to a receiver by HTTP, not to a file')
    p.add_argument('--pause', action='store_true', help='show the process ids and wait for a line on standard input')
    a = p.parse_args()
    with contextlib.ExitStack() as stack:
        dir = os.path.abspath(stack.enter_context(tempfile.TemporaryDirectory(prefix='throughput-', dir=a.data)))
        members = [stack.enter_context(start_member(a.programs, os.path.join(dir, str(i)))) for i in range(a.members)]
        topics = ['t%d' % t for t in range(a.topics)]
        handler = {'id': 'h', 'kind': 'log', 'options': {'path': os.path.join(dir, 'alerts')}}
        if a.post:
            receiver = stack.enter_context(TimingReceiver())
            handler = receiver.handler
        form(members, script(a.topics), handler, topics)
        if a.pause:
            print(*[m.pid for m in members], flush=True)
            sys.stdin.readline()
        cpu = [m.cpu_by_thread() for m in members]
        took = feed(a, members)
        cpu = [m.cpu_by_thread() - before for m, before in zip(members, cpu, strict=True)]
        messages = said(members, a.events)
        if a.post:
            copies = collections.Counter(message for message, _, _ in receiver.ask('/seen')['arrivals'])
        else:
            with open(os.path.join(dir, 'alerts'), encoding='utf-8') as alerts:
                copies = collections.Counter(json.loads(line)['message'] for line in alerts)
        lost = a.events - len(copies)
        doubled = sum(n > 1 for n in copies.values())
        rate = a.events / took
        print(
            '%d members, %s: %.0f events/s (target %.0f); %d lost, %d doubled; CPU of all members %.0f us per event'
            % (
                a.members,
                'each point to one' if a.spread else 'each point to all',
                rate,
                TARGET,
                lost,
                doubled,
                sum(c.total() for c in cpu) * 1e6 / a.events,
            )
        )
        print('  said per event', messages)
        for c in cpu:
            print('  us of CPU per event', {k: round(v * 1e6 / a.events) for k, v in c.most_common(6)})
        return 0 if not lost and not doubled and rate >= TARGET else 1


if __name__ == '__main__':
    sys.exit(main())
