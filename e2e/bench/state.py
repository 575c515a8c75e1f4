#!/usr/bin/env python3
"""Measures saving, restoring and copying the state of a task.

state.py --programs DIR [--data DIR]

200 000 hosts each send a point every 10 s to a task that keeps the last 10 in a window. The cost of a snapshot is the
difference between a member that takes one every 5 s and one that takes none. A point has waited from the beginning of
its write until the task has processed it. Exits with 1 if a target is missed.
"""

import argparse
import glob
import os
import random
import sys
import tempfile
import time

from cluster import SHARED_DEFINITIONS, start_member
from harness.checks import until

GROUPS = 200_000
COPIED_GROUPS = 10_000
POINTS = 10  # in a window
EVERY = 10  # seconds between two points of a host
BODY = 1_000  # points per write
INTERVAL = 5  # seconds between two snapshots
SECONDS = 40  # of the measurement
SCRIPT = """stream|from().measurement('cpu').groupBy('host')|window().period(%ds).every(%ds).align()|mean('value')
    |alert().crit(lambda: "mean" > 90.0).topic('t')""" % (POINTS * EVERY, EVERY)


class Hosts:
    """One point for each host per round. Later rounds have another order, the worst case for a snapshot."""

    def __init__(self, count):
        self.count = count
        self.round = 0
        hosts = list(range(count))
        self.first = self.bodies(hosts)
        random.Random(1).shuffle(hosts)
        self.later = self.bodies(hosts)

    def bodies(self, hosts):
        return [
            '\n'.join('cpu,dc=dc%d,host=host%d value=1.5 @' % (n % 3, n) for n in hosts[at : at + BODY])
            for at in range(0, self.count, BODY)
        ]

    def next(self):
        self.round += 1
        now = str((1_600_000_000 + self.round * EVERY) * 10**9)
        return (body.replace('@', now) for body in (self.first if self.round == 1 else self.later))


def groups(member):
    """The groups in the window, after the task has processed all points so far."""
    return member.node_stats('k').get('window2', {}).get('working_cardinality')


def start(a, name, interval=0):
    options = {'cluster': {'align-windows': False}, 'task': {'snapshot-interval': '%ds' % interval}}
    member = start_member(a.programs, os.path.join(a.dir, name), SHARED_DEFINITIONS, options)
    a.members.append(member)
    member.wait_until_it_serves()
    return member


def filled(a, name, count, interval=0):
    member = start(a, name, interval)
    hosts = Hosts(count)
    member.define('k', SCRIPT, 'd', 'r')
    for _ in range(POINTS + 2):
        for body in hosts.next():
            member.write(body, 'd', 'r')
            groups(member)
    return member, hosts


def loaded(member, hosts):
    """Returns the CPU seconds for SECONDS of points, and the longest wait of a point."""
    cpu = member.cpu()
    due = time.monotonic()
    longest = 0
    for _ in range(SECONDS // EVERY):
        for body in hosts.next():
            time.sleep(max(0, due - time.monotonic()))
            member.write(body, 'd', 'r')
            groups(member)
            longest = max(longest, time.monotonic() - due)
            due += EVERY * BODY / GROUPS
    return member.cpu() - cpu, longest


def timed(action, what, is_done):
    begun = time.monotonic()
    action()
    until(what, is_done, 60, pause=0.05)
    return time.monotonic() - begun


def copied(a, source, name, count):
    other = start(a, name)
    seconds = timed(lambda: source.add(other), 'the new member has the state', lambda: groups(other) == count)
    other.kill()
    return seconds


def measure(a):
    member, hosts = filled(a, 'without', GROUPS)
    cpu_without, wait_without = loaded(member, hosts)
    member.kill()
    member, hosts = filled(a, 'with', GROUPS, INTERVAL)
    cpu, wait = loaded(member, hosts)
    each = (cpu - cpu_without) / (SECONDS / INTERVAL)
    yield 'CPU for one snapshot', each, 's', None
    yield 'the same as a share of one core, at one snapshot a minute', each / 60 * 100, '%', 5
    yield 'longest wait of a point, without snapshots', wait_without * 1000, 'ms', None
    yield 'longest wait of a point, with snapshots', wait * 1000, 'ms', 50
    yield 'planned stop', timed(member.terminate, 'it exits', lambda: not member.is_running()), 's', None
    yield 'size of the snapshot', os.path.getsize(glob.glob(member.data_dir + '/snapshots/k-*')[0]) / 2**20, 'MB', None

    def is_ready():
        return member.is_ready() and groups(member) == GROUPS

    yield (
        'start, until the member is ready and the task has its state',
        timed(member.start, 'it is ready', is_ready),
        's',
        5,
    )
    yield '`member add`, until the new member has the state', copied(a, member, 'copy', GROUPS), 's', None
    member.kill()
    member, _ = filled(a, 'small', COPIED_GROUPS)
    yield 'the same with 10 000 groups', copied(a, member, 'small-copy', COPIED_GROUPS), 's', 2


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True)
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    a.members = []
    missed = False
    print('| measure | value | target |\n|---|---|---|')
    with tempfile.TemporaryDirectory(prefix='state-', dir=a.data) as a.dir:
        try:
            for name, value, unit, target in measure(a):
                missed |= target is not None and value > target
                print(
                    '| %s | %.*f %s | %s |'
                    % (name, 2 if value < 10 else 0, value, unit, '≤ %g %s' % (target, unit) if target else ''),
                    flush=True,
                )
        finally:
            for member in a.members:
                member.kill()
    return missed


if __name__ == '__main__':
    sys.exit(main())
