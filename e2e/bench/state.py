#!/usr/bin/env python3
"""Measures saving, restoring and copying the state of a task.

Each host sends a point every 10 s to a task that keeps the last 10 in a window. The cost of a
snapshot is the difference between a member that takes one every 5 s and one that takes none.

A write waits from the time it is due until the task has processed it. If snapshots held the task
up, many writes would wait about as long as a planned stop takes, which also writes a snapshot.
"""

import contextlib
import glob
import os
import random
import sys
import tempfile
import time

from cluster import start_member
from harness.checks import until
from report import Report, option_parser
from timing_receiver import percentile

SIZED_GROUPS = 20_000  # in the snapshot whose size is recorded
POINTS = 10  # in a window
EVERY = 10  # seconds between two points of a host
BODY = 1_000  # points per write
INTERVAL = 5  # seconds between two snapshots
SECONDS = 40  # of the measurement
MAX_WAIT = 0.25  # for nine of ten writes, as a share of the time of a planned stop
SCRIPT = """stream|from().measurement('cpu').groupBy('host')|window().period(%ds).every(%ds).align()|mean('value')
    |alert().crit(lambda: "mean" > 90.0).topic('t')""" % (POINTS * EVERY, EVERY)


class Hosts:
    """One point of each host per round. Later rounds are shuffled: a snapshot's worst case."""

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


@contextlib.contextmanager
def running(options, snapshot_interval=0):
    settings = {'cluster': {'align-windows': False}, 'task': {'snapshot-interval': '%ds' % snapshot_interval}}
    with (
        tempfile.TemporaryDirectory(prefix='state-', dir=options.data) as dir,
        start_member(options.programs, dir, settings) as member,
    ):
        member.wait_until_it_serves()
        yield member


def fill(member, count):
    """Defines the task, fills the windows of this many hosts, and returns the hosts."""
    hosts = Hosts(count)
    member.define('k', SCRIPT, 'd', 'r')
    for _ in range(POINTS + 2):
        for body in hosts.next():
            member.write(body, 'd', 'r')
            groups(member)
    return hosts


def write_in_real_time(member, hosts):
    """Returns the member's seconds of CPU, and the sorted waits of the writes."""
    cpu = member.cpu()
    due = time.monotonic()
    waits = []
    for _ in range(SECONDS // EVERY):
        for body in hosts.next():
            time.sleep(max(0, due - time.monotonic()))
            member.write(body, 'd', 'r')
            groups(member)
            waits.append(time.monotonic() - due)
            due += EVERY * BODY / hosts.count
    return member.cpu() - cpu, sorted(waits)


def timed(action, what, is_done):
    begun = time.monotonic()
    action()
    until(what, is_done, interval=0.05)
    return time.monotonic() - begun


def measure_size(options, report):
    with running(options, INTERVAL) as member:
        fill(member, SIZED_GROUPS)
        member.stop()
        [snapshot] = glob.glob(member.data_dir + '/snapshots/k-*')
        report.count('bytes per group in a snapshot', os.path.getsize(snapshot) / SIZED_GROUPS)


def measure_times(options, report):
    def has_state(member):
        return member.is_ready() and groups(member) == options.hosts

    with running(options) as member:
        cpu_without, waits = write_in_real_time(member, fill(member, options.hosts))
        report.show('longest wait of a write, without snapshots', '%.0f ms' % (1000 * max(waits)))
    with running(options, INTERVAL) as member:
        cpu, waits = write_in_real_time(member, fill(member, options.hosts))
        report.show('the same with snapshots', '%.0f ms' % (1000 * max(waits)))
        report.show('CPU for one snapshot', '%.2f s' % ((cpu - cpu_without) * INTERVAL / SECONDS))
        stop = timed(member.terminate, 'the member exits', lambda: not member.is_running())
        report.show('planned stop', '%.2f s' % stop)
        report.ratio('p90 of the waits, relative to that stop', percentile(waits, 0.9), stop, MAX_WAIT)
        start = timed(member.start, 'the member has its state', lambda: has_state(member))
        report.show('start, until the task has its state', '%.2f s' % start)
        with running(options) as new:
            copy = timed(lambda: member.add(new), 'the new member has the state', lambda: has_state(new))
        report.show('`member add`, until the new member has the state', '%.2f s' % copy)


def main():
    parser = option_parser(__doc__)
    parser.add_argument('--hosts', type=int, default=200_000)
    parser.add_argument('--size', action='store_true', help='measures the size of a snapshot instead')
    options = parser.parse_args()
    report = Report()
    measure = measure_size if options.size else measure_times
    measure(options, report)
    return report.status


if __name__ == '__main__':
    sys.exit(main())
