#!/usr/bin/env python3
"""Checks that misbehaving handlers do not slow down other handlers and tasks.

isolation.py --programs DIR [--rounds 5] [--seconds 4] [--data DIR]

Two members run the same tasks and get the same events, with six handlers each. On the first member, five respond at
once. On the second, one hangs, one returns 500, one refuses connections, one never finishes its response and one runs a
program that never exits. The members take turns of `seconds`, so that both see the same machine. The script compares
the sixth handler (500 events per second) and a task that gets points as fast as it accepts them. Exits with 1 if either
keeps less than 90 % of its rate.
"""

import argparse
import contextlib
import os
import sys
import tempfile
import threading
import time

from cluster import start_member
from harness.ports import free_port
from timing_receiver import TimingReceiver, percentile

TARGET = 0.9
BURST = 5  # events of the sixth handler in a request, which also has one for each other handler
INTERVAL = 0.01  # seconds between two requests
KINDS = ['hang', 'refuse', 'closed', 'endless', 'program']
TASK = """dbrp "d"."r"
stream|from().measurement('{0}').groupBy('host')
    |alert().crit(lambda: "n" >= 0).message('{{{{ index .Fields "n" }}}}').topic('{0}')"""
BUSY = """dbrp "busy"."r"
stream|from().measurement('cpu')|where(lambda: "value" > 1000.0)|log()"""
BODY = '\n'.join(
    'cpu,host=h%d value=%d.5 %d' % (i % 200, i % 100, 1_600_000_000_000_000_000 + i) for i in range(5000)
).encode()


class Side:
    """A member, its receiver, and their measurements."""

    def __init__(self, member, receiver, misbehave):
        self.member = member
        self.receiver = receiver
        self.misbehave = misbehave
        self.sent = 1
        self.forget_measurements()

    def forget_measurements(self):
        self.delivered = 0
        self.points = 0
        self.time = 0.0
        self.took = []

    def define(self):
        self.member.wait_until_it_serves()
        closed = 'http://127.0.0.1:%d/' % free_port()
        self.task('busy', BUSY)
        for kind in ['good', *KINDS]:
            self.task(kind, TASK.format(kind))
            url = self.receiver.url + '/ok'
            if self.misbehave and kind != 'good':
                url = closed if kind == 'closed' else self.receiver.url + '/' + kind
            handler = {'id': 'h', 'kind': 'post', 'options': {'url': url}}
            if kind == 'program':
                # Longer than an attempt may last, but finite, so that it exits after the benchmark.
                handler = {
                    'id': 'h',
                    'kind': 'exec',
                    'options': {'prog': '/bin/sleep', 'args': ['60' if self.misbehave else '0']},
                }
            self.member.define_handler(kind, handler)

    def task(self, id, script):
        self.member.api('POST', '/tasks', {'id': id, 'type': 'stream', 'script': script, 'status': 'enabled'})

    def collected(self):
        stats = self.member.node_stats('busy')
        return min(v['collected'] for k, v in stats.items() if k.startswith('where'))

    def turn(self, seconds):
        end = time.monotonic() + seconds
        begun = {}
        before = len(self.arrivals())
        points = self.collected()
        threads = [threading.Thread(target=t, args=(end, begun)) for t in (self.events, self.load)]
        [t.start() for t in threads]
        [t.join() for t in threads]
        self.points += self.collected() - points
        self.time += seconds
        time.sleep(0.5)
        for message, when, _ in self.arrivals()[before:]:
            if int(message) in begun:
                self.delivered += 1
                self.took.append((when - begun[int(message)]) * 1000)

    def arrivals(self):
        """Events of the sixth handler; those of the others have no number."""
        return [arrival for arrival in self.receiver.ask('/seen')['arrivals'] if int(arrival[0]) > 0]

    def events(self, end, begun):
        connection = self.member.connection()
        connection.connect()
        due = time.monotonic()
        while due < end:
            now = time.monotonic()
            wall = time.time_ns()
            for n in range(self.sent, self.sent + BURST):
                begun[n] = now
            lines = ['good,host=h%d n=%di %d' % (n % 500, n, wall) for n in range(self.sent, self.sent + BURST)]
            lines += ['%s,host=h%d n=0i %d' % (kind, self.sent % 1000, wall) for kind in KINDS]
            self.sent += BURST
            connection.post_lines('/kapacitor/v1/write?db=d&rp=r', '\n'.join(lines))
            due += INTERVAL
            time.sleep(max(0.0, due - time.monotonic()))

    def load(self, end, _):
        connection = self.member.connection()
        while time.monotonic() < end:
            connection.post_lines('/kapacitor/v1/write?db=busy&rp=r', BODY)


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True, help='directory of kapacitord')
    p.add_argument('--rounds', type=int, default=5)
    p.add_argument('--seconds', type=float, default=4.0)
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    sides = []
    with contextlib.ExitStack() as stack:
        dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='isolation-', dir=a.data))
        for misbehave in (False, True):
            receiver = stack.enter_context(TimingReceiver())
            member = stack.enter_context(start_member(a.programs, os.path.join(dir, str(misbehave)), level='ERROR'))
            sides.append(Side(member, receiver, misbehave))
            sides[-1].define()
            sides[-1].turn(1.0)
        for side in sides:
            side.forget_measurements()
        for _ in range(a.rounds):
            for side in sides:
                side.turn(a.seconds)
    for side, name in zip(sides, ('all answer', 'five misbehave'), strict=True):
        took = sorted(side.took)
        print(
            '%-15s %6.0f events/s delivered, p50 %.1f, p99 %.1f ms; %9.0f points/s of the busy task'
            % (
                name,
                side.delivered / side.time,
                percentile(took, 0.5),
                percentile(took, 0.99),
                side.points / side.time,
            ),
            flush=True,
        )
    kept = [sides[1].delivered / sides[0].delivered, sides[1].points / sides[0].points]
    print('kept: %.0f %% of the deliveries, %.0f %% of the points' % (kept[0] * 100, kept[1] * 100))
    return 0 if min(kept) >= TARGET else 1


if __name__ == '__main__':
    sys.exit(main())
