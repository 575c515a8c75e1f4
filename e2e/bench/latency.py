#!/usr/bin/env python3
"""Measures the time from a point to its alert at the receiver, with one member and with three.

All members get the same points at nearly the same time, as from InfluxDB's subscriptions. Each
point is an alert, and must arrive once. The receiver responds after 5 ms. The time runs from just
before the first member is sent the point. Its tail is shown, but not judged: a single hiccup of the
machine decides it.
"""

import collections
import contextlib
import os
import sys
import tempfile
import time

from cluster import NUMBERED_ALERTS, cpu_by_thread, form, in_parallel, messages_per_event, start_member
from harness.checks import CheckFailed, check, until
from report import Report, option_parser
from timing_receiver import TimingReceiver, percentile

MAX_MEDIAN = 2  # the median time with three members, relative to one member
MAX_CPU = 2.2  # the CPU of three members, relative to one member
MAX_HISTORY = 0.1  # the CPU of the thread that writes the alert history, relative to all others
DELAY = 10  # seconds: the default of delay-per-member
BURST = 10  # points per request
GROUPS = 1000

Result = collections.namedtuple('Result', 'median cpu')


def write(members, rate, points):
    """Sends all members the same points. Returns when each request first began, by its number."""
    begun = {}
    start = time.monotonic() + 0.2
    first_timestamp = time.time_ns()

    def feed(member):
        connection = member.connection()
        connection.connect()
        login = member.admin_login()
        for request in range(points // BURST):
            lines = '\n'.join(
                'cpu,host=h%d n=%di %d' % (n % GROUPS, n, first_timestamp + n * 10**9 // rate)
                for n in range(request * BURST, (request + 1) * BURST)
            )
            time.sleep(max(0, start + request * BURST / rate - time.monotonic()))
            begun.setdefault(request, time.monotonic())
            connection.call('POST', '/subscription/write?db=d&rp=r', lines, login)

    in_parallel(feed, members)
    return begun


def measure(options, report, size):
    points = options.rate * options.seconds // BURST * BURST
    with contextlib.ExitStack() as stack:
        dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='latency-', dir=options.data))
        receiver = stack.enter_context(TimingReceiver())
        members = [stack.enter_context(start_member(options.programs, os.path.join(dir, str(n)))) for n in range(size)]
        form(members, NUMBERED_ALERTS, receiver.handler)
        before = cpu_by_thread(members)
        begun = write(members, options.rate, points)
        cpu = cpu_by_thread(members) - before
        with contextlib.suppress(CheckFailed):  # the missing alerts count as lost
            until('all alerts arrive', lambda: receiver.ask('/count') >= points, interval=0.2)
        time.sleep(DELAY * (size - 1) + 1)  # a duplicate would come in another member's turn
        arrivals = receiver.arrivals_by_number()
        messages = messages_per_event(members, points)

    name = 'cluster of %d: ' % size
    delays = sorted(1000 * (min(times) - begun[number // BURST]) for number, times in arrivals.items())
    report.equal(name + 'alerts that arrived', len(arrivals), points)
    report.equal(name + 'duplicates', sum(len(times) - 1 for times in arrivals.values()), 0)
    report.show(name + 'p50; p99; max', '; '.join('%.1f ms' % percentile(delays, share) for share in (0.5, 0.99, 1)))
    report.show(name + 'CPU per alert', '%.0f µs' % (cpu.total() * 1e6 / points))
    if messages:
        report.show(name + 'messages per alert', messages)
    check('a thread named "history" has worked', cpu['history'], cpu)
    report.ratio(name + 'extra CPU for the history', cpu['history'], cpu.total() - cpu['history'], MAX_HISTORY)
    return Result(percentile(delays, 0.5), cpu.total())


def main():
    parser = option_parser(__doc__)
    parser.add_argument('--rate', type=int, default=1000, help='points a second')
    parser.add_argument('--seconds', type=int, default=30)
    options = parser.parse_args()
    report = Report()
    one = measure(options, report, 1)
    three = measure(options, report, 3)
    report.ratio('p50 of three members, relative to one', three.median, one.median, MAX_MEDIAN)
    report.ratio('CPU of three members, relative to one', three.cpu, one.cpu, MAX_CPU)
    return report.status


if __name__ == '__main__':
    sys.exit(main())
