#!/usr/bin/env python3
"""Checks that misbehaving handlers do not slow down other handlers and tasks.

Two members run the same tasks, with six handlers each. On one member, five of them misbehave: one
hangs, one returns 500, one refuses connections, one never finishes its response, and one runs a
program that never exits. The sixth gets 500 events a second, and a busy task gets as many points as
it takes. Both must keep 90 % of their rates on the other member.

The members take short turns, so that they see the same machine. Noise favours either of them, but a
real slowdown shows in nearly every round. So the target must be met in a quarter of the rounds.
"""

import collections
import contextlib
import os
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import start_member
from harness.ports import free_port
from report import Report, option_parser
from standalone import stats
from timing_receiver import TimingReceiver, percentile

MIN_KEPT = 0.9
TURN = 1  # seconds
GRACE = 0.5  # seconds after a turn in which its events still count
BURST = 5  # events of the sixth handler in a request, which also has one for each other handler
INTERVAL = 0.01  # seconds between two requests
KINDS = ['hang', 'refuse', 'closed', 'endless', 'program']
TASK = """dbrp "d"."r"
stream|from().measurement('{0}').groupBy('host')
    |alert().crit(lambda: "n" >= 0).message('{{{{ index .Fields "n" }}}}').topic('{0}')"""
BUSY = """dbrp "busy"."r"
stream|from().measurement('cpu')|where(lambda: "value" > 1000.0)|log()"""
BODY = '\n'.join('cpu,host=h%d value=%d.5' % (n % 200, n % 100) for n in range(5000)).encode()

# The events that the sixth handler has delivered, and the points that the busy task has processed.
Turn = collections.namedtuple('Turn', 'events points')


class Side:
    """A member and its receiver."""

    def __init__(self, member, receiver, misbehave):
        self.member = member
        self.receiver = receiver
        self.misbehave = misbehave
        self.sent = 1
        self.began = time.time_ns()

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
                # The program outlasts an attempt, but does not stay after the benchmark.
                handler = {
                    'id': 'h',
                    'kind': 'exec',
                    'options': {'prog': '/bin/sleep', 'args': ['60' if self.misbehave else '0']},
                }
            self.member.define_handler(kind, handler)

    def task(self, id, script):
        self.member.api('POST', '/tasks', {'id': id, 'type': 'stream', 'script': script, 'status': 'enabled'})

    def processed(self):
        return stats(self.member, 'busy', 'where')['collected']

    def take_turn(self):
        end = time.monotonic() + TURN
        first_event = self.sent
        points_before = self.processed()
        with ThreadPoolExecutor() as pool:
            events = pool.submit(self.raise_events, end)
            self.write_points(end)
            events.result()
        points = self.processed() - points_before
        time.sleep(GRACE)
        # The events of the other handlers have the number 0.
        numbers = self.receiver.arrivals_by_number()
        return Turn(sum(number >= first_event for number in numbers), points)

    def raise_events(self, end):
        connection = self.member.connection()
        due = time.monotonic()
        while time.monotonic() < end:
            # Timestamps rise evenly across turns. After a jump, a point would wait for older ones.
            at = self.began + round(self.sent // BURST * INTERVAL * 1e9)
            lines = ['good,host=h%d n=%di %d' % (n % 500, n, at) for n in range(self.sent, self.sent + BURST)]
            lines += ['%s,host=h%d n=0i %d' % (kind, self.sent % 1000, at) for kind in KINDS]
            self.sent += BURST
            connection.post_lines('/kapacitor/v1/write?db=d&rp=r', '\n'.join(lines))
            due += INTERVAL
            time.sleep(max(0.0, due - time.monotonic()))

    def write_points(self, end):
        connection = self.member.connection()
        while time.monotonic() < end:
            connection.post_lines('/kapacitor/v1/write?db=busy&rp=r', BODY)


def compare(report, what, healthy, troubled):
    """`healthy` and `troubled` have a count for each round."""
    rates = statistics.median(healthy) / TURN, statistics.median(troubled) / TURN
    report.show(what + ' per second: all respond; five misbehave', '%.0f; %.0f' % rates)
    shares = sorted(count / base for count, base in zip(troubled, healthy, strict=True) if base)
    kept = percentile(shares, 0.75)
    report.require(what + ' kept, upper quartile of the rounds', '%.2f' % kept, '≥ %g' % MIN_KEPT, kept >= MIN_KEPT)


def main():
    parser = option_parser(__doc__)
    parser.add_argument('--rounds', type=int, default=20)
    options = parser.parse_args()
    sides = []
    with contextlib.ExitStack() as stack:
        dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='isolation-', dir=options.data))
        for misbehave in False, True:
            receiver = stack.enter_context(TimingReceiver())
            member = start_member(options.programs, os.path.join(dir, str(misbehave)))
            side = Side(stack.enter_context(member), receiver, misbehave)
            side.define()
            side.take_turn()  # to warm up
            sides.append(side)
        rounds = [[side.take_turn() for side in sides] for _ in range(options.rounds)]
    healthy, troubled = zip(*rounds, strict=True)
    report = Report()
    compare(report, 'events', [turn.events for turn in healthy], [turn.events for turn in troubled])
    compare(report, 'points', [turn.points for turn in healthy], [turn.points for turn in troubled])
    return report.status


if __name__ == '__main__':
    sys.exit(main())
