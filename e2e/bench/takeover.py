#!/usr/bin/env python3
"""Measures how much later an alert arrives if the first member in its delivery order was just killed.

takeover.py --programs DIR [--rounds 10] [--data DIR]

Three members on loopback. A first alert shows which member sends first, and the normal latency.
Then that member is killed (-9), and the next alert is raised at once on the two others. Exits with 1 if an alert was lost
or arrived twice, or if the median added delay is above 50 ms.
"""

import argparse
import os
import shutil
import sys
import tempfile
import threading
import time

from harness.member import Member, at, form, settle, until
from timing_receiver import Receiver

TARGET_MS = 50.0
TASK = (
    'dbrp "d"."r"\nstream|from().measurement(\'cpu\').groupBy(\'host\')'
    '|alert().crit(lambda: "n" >= 0).message(\'{{ index .Fields "n" }}\').topic(\'t\')'
)


def arrivals(receiver, n):
    return [when for message, when, _ in receiver.ask('/seen')['arrivals'] if message == str(n)]


def alert(members, receiver, n):
    """Raises an alert on these members, and returns the seconds until it arrives."""
    line, begun = 'cpu,host=h%d n=%di %d' % (n, n, time.time_ns()), time.monotonic()
    threads = [threading.Thread(target=m.write, args=(line,)) for m in members]
    [t.start() for t in threads]
    [t.join() for t in threads]
    until('alert %d arrives' % n, lambda: arrivals(receiver, n))
    return arrivals(receiver, n)[0] - begun


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True, help='directory of kapacitord')
    p.add_argument('--rounds', type=int, default=10)
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    programs = os.path.abspath(a.programs)
    dir, receiver, members, added = tempfile.mkdtemp(prefix='takeover-', dir=a.data), Receiver(), [], []
    try:
        members = [Member(programs, os.path.join(dir, str(i)), 10, 'WARN') for i in range(3)]
        form(members, TASK, [{'id': 'h', 'kind': 'post', 'options': {'url': receiver.url + '/ok'}}])
        time.sleep(2)  # a newly started member waits until the others know it
        sent = lambda m: m.metrics()['kapacitor_alert_primary_handled_total']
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
    finally:
        for m in members:
            m.kill()
        receiver.close()
        shutil.rmtree(dir, ignore_errors=True)
    added.sort()
    good = not often and at(added, 0.5) <= TARGET_MS
    print(
        'kill -9 of the first in line adds p50 %.1f, max %.1f ms (target %.0f)%s'
        % (at(added, 0.5), added[-1], TARGET_MS, '; not once: %s' % often if often else '')
    )
    return 0 if good else 1


if __name__ == '__main__':
    sys.exit(main())
