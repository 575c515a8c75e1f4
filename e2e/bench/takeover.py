#!/usr/bin/env python3
"""Measures how much later an alert arrives if the first member in its delivery order was just killed.

takeover.py --programs DIR [--rounds 10] [--data DIR]

Three members on loopback. A first alert shows which member sends first, and the normal latency. Then that member is
killed (-9), and the next alert is raised at once on the two others. Exits with 1 if an alert was lost or arrived twice,
or if the median added delay is above 50 ms.
"""

import argparse
import contextlib
import os
import sys
import tempfile
import threading
import time

from cluster import NUMBERED_ALERTS, form, settle, start_member
from harness.checks import until
from timing_receiver import TimingReceiver, percentile

TARGET_MS = 50.0


def arrivals(receiver, n):
    return [when for message, when, _ in receiver.ask('/seen')['arrivals'] if message == str(n)]


def alert(members, receiver, n):
    """Raises an alert on these members, and returns the seconds until it arrives."""
    line = 'cpu,host=h%d n=%di %d' % (n, n, time.time_ns())
    begun = time.monotonic()
    threads = [threading.Thread(target=m.write, args=(line, 'd', 'r')) for m in members]
    [t.start() for t in threads]
    [t.join() for t in threads]
    until('alert %d arrives' % n, lambda: arrivals(receiver, n), 30, pause=0.05)
    return arrivals(receiver, n)[0] - begun


def sent(member):
    return member.metrics()['kapacitor_alert_primary_handled_total']


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True, help='directory of kapacitord')
    p.add_argument('--rounds', type=int, default=10)
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    added = []
    with contextlib.ExitStack() as stack:
        dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='takeover-', dir=a.data))
        receiver = stack.enter_context(TimingReceiver())
        members = [stack.enter_context(start_member(a.programs, os.path.join(dir, str(i)))) for i in range(3)]
        form(members, NUMBERED_ALERTS, receiver.handler)
        time.sleep(2)  # a newly started member waits until the others know it
        for n in range(a.rounds):
            before = {m: sent(m) for m in members}
            usual = alert(members, receiver, 2 * n)
            until('a member counts it', lambda: any(sent(m) > before[m] for m in members))
            first = next(m for m in members if sent(m) > before[m])
            first.kill()
            added.append((alert([m for m in members if m is not first], receiver, 2 * n + 1) - usual) * 1000)
            first.start()
            settle(members)
            time.sleep(2)
        often = [n for n in range(2 * a.rounds) if len(arrivals(receiver, n)) != 1]
    added.sort()
    good = not often and percentile(added, 0.5) <= TARGET_MS
    print(
        'kill -9 of the first in line adds p50 %.1f, max %.1f ms (target %.0f)%s'
        % (percentile(added, 0.5), added[-1], TARGET_MS, '; not once: %s' % often if often else '')
    )
    return 0 if good else 1


if __name__ == '__main__':
    sys.exit(main())
