#!/usr/bin/env python3
"""Measures the time from a point over the threshold to its alert at the receiver, in a cluster and with one member.

latency.py --programs DIR [--members 1,3] [--rate 1000] [--seconds 60] [--delay 10] [--data DIR]

Members run on loopback and the receiver responds to each POST after 5 ms. Every member is sent the same points at
nearly the same time, as InfluxDB's subscriptions do: `rate` points a second in requests of ten, 1 000 groups, each
point an alert of a persisted topic with one post handler. The time is measured from just before the first member is
sent a point to the arrival of its alert. The script then waits until every member's turn for the last alert has passed,
so that late copies are seen. Prints a line per number of members, and what three add to one. Exits with 1 if an alert
was lost or duplicated, or a target is missed.
"""

import argparse
import collections
import contextlib
import os
import shutil
import sys
import tempfile
import threading
import time

from cluster import NUMBERED_ALERTS, form, said, start_member
from timing_receiver import TimingReceiver, percentile

TARGET_MS = 30.0  # p99 with three members
ADDED_MS = 5.0, 15.0  # ms that three members may add to the median and p99 of one
BURST = 10  # points per request
GROUPS = 1000


def write(members, rate, seconds):
    """Sends every member the same points at the same rate. Returns when each request first began, by number."""
    requests = rate * seconds // BURST
    begun = {}
    problems = []
    start = time.monotonic() + 0.2
    wall = time.time_ns()

    def feed(member):
        connection = member.connection()
        connection.connect()
        login = member.admin_login()
        for k in range(requests):
            due = start + k * BURST / rate
            lines = '\n'.join(
                'cpu,host=h%d n=%di %d' % (n % GROUPS, n, wall + n * 1_000_000)
                for n in range(k * BURST, (k + 1) * BURST)
            )
            pause = due - time.monotonic()
            if pause > 0:
                time.sleep(pause)
            begun.setdefault(k, time.monotonic())
            status = connection.ask('POST', '/subscription/write?db=d&rp=r', lines, login).status
            if status != 204:
                problems.append(status)

    threads = [threading.Thread(target=feed, args=(m,)) for m in members]
    [t.start() for t in threads]
    [t.join() for t in threads]
    if problems:
        sys.exit('writes refused: %s' % problems[:3])
    return begun, requests * BURST


def measure(a, count):
    with contextlib.ExitStack() as stack:
        dir = tempfile.mkdtemp(prefix='latency-', dir=a.data)
        if a.keep:
            stack.callback(print, 'kept', dir)
        else:
            stack.callback(shutil.rmtree, dir, ignore_errors=True)
        receiver = stack.enter_context(TimingReceiver())
        members = [
            stack.enter_context(start_member(a.programs, os.path.join(dir, str(i)), delay=a.delay, level=a.level))
            for i in range(count)
        ]
        form(members, NUMBERED_ALERTS, receiver.handler)
        cpu = [m.cpu_by_thread() for m in members]
        begun, points = write(members, a.rate, a.seconds)
        cpu = [m.cpu_by_thread() - before for m, before in zip(members, cpu, strict=True)]
        end = time.monotonic() + 10
        while receiver.ask('/count') < points and time.monotonic() < end:
            time.sleep(0.2)
        time.sleep(a.delay * (count - 1) + 1)  # every other member's turn
        seen = receiver.ask('/seen')
        return report(a, count, members, begun, points, seen, cpu)


def report(a, count, members, begun, points, seen, cpu):
    arrivals = collections.defaultdict(list)
    for message, when, connection in seen['arrivals']:
        arrivals[int(message)].append((when, connection))
    took = sorted((min(w)[0] - begun[n // BURST]) * 1000 for n, w in arrivals.items())
    late = sorted(x * 1000 for x in seen['late'])
    lost = [n for n in range(points) if n not in arrivals]
    copies = {n: w for n, w in arrivals.items() if len(w) > 1}
    print(
        'members %d: raise -> received p50 %.1f, p99 %.1f, p99.9 %.1f, max %.1f ms; '
        '%d alerts, %d lost, %d with copies; '
        'CPU of all members %.0f us per alert, %.1f of them for the history; '
        'the receiver itself was late p99 %.1f, max %.1f ms; said per alert %s'
        % (
            count,
            percentile(took, 0.5),
            percentile(took, 0.99),
            percentile(took, 0.999),
            took[-1] if took else float('nan'),
            points,
            len(lost),
            len(copies),
            sum(c.total() for c in cpu) * 1e6 / points,
            sum(c['history'] for c in cpu) * 1e6 / points,
            percentile(late, 0.99),
            late[-1] if late else 0,
            said(members, points),
        ),
        flush=True,
    )
    if copies or lost or a.verbose:
        for n, w in list(copies.items())[:10]:
            print(
                '  copy of %d: %s'
                % (n, [('%.1f ms' % ((t - begun[n // BURST]) * 1000), 'connection %d' % c) for t, c in w])
            )
        print('  lost', lost[:20])
        for m, c in zip(members, cpu, strict=True):
            print('  us of CPU per alert', {k: round(v * 1e6 / points) for k, v in c.most_common()})
            print(
                '  ',
                {
                    k: int(v)
                    for k, v in sorted(m.metrics().items())
                    if k.startswith(('kapacitor_alert', 'kapacitor_rpc')) and v
                },
            )
    if a.series:
        with open(a.series, 'w') as f:
            for n in range(points):
                for t, c in arrivals.get(n, []):
                    f.write('%d %.3f %.2f %d\n' % (n, begun[n // BURST], (t - begun[n // BURST]) * 1000, c))
    return not lost and not copies and (count != 3 or percentile(took, 0.99) < TARGET_MS), (
        percentile(took, 0.5),
        percentile(took, 0.99),
    )


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True, help='directory of kapacitord')
    p.add_argument('--members', default='1,3')
    p.add_argument('--rate', type=int, default=1000, help='points a second')
    p.add_argument('--seconds', type=int, default=60)
    p.add_argument('--delay', type=float, default=10, help='delay-per-member, seconds')
    p.add_argument('--level', default='WARN', help='log level of the members')
    p.add_argument('--data', default=None, help='where data directories are created')
    p.add_argument('--series', help='file for one line per alert: number, begun, ms, connection')
    p.add_argument('--keep', action='store_true', help='keep the data directories and logs')
    p.add_argument('--verbose', action='store_true')
    a = p.parse_args()
    measured = {int(n): measure(a, int(n)) for n in a.members.split(',')}
    good = all(well for well, _ in measured.values())
    if {1, 3} <= measured.keys():
        added = [three - one for three, one in zip(measured[3][1], measured[1][1], strict=True)]
        print('three members add to one: p50 %.1f, p99 %.1f ms (targets %.0f and %.0f)' % (*added, *ADDED_MS))
        good &= all(more <= most for more, most in zip(added, ADDED_MS, strict=True))
    return 0 if good else 1


if __name__ == '__main__':
    sys.exit(main())
