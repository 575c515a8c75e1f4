#!/usr/bin/env python3
"""Measures the cost of many groups and of late joins. Works with any kapacitord.

groups.py --kapacitord PATH [--data DIR]

400 000 hosts each send one point to a task with one node, and the memory growth per host is measured for each half.
The target applies to the second half: the first also fills the parser's cache of series, whose size is fixed. Then ten
tasks join two measurements of 25 000 timestamps each, written one after the other. Exits with 1 if a target is missed.
"""

import argparse
import sys
import time

from harness.checks import until
from standalone import BODY, POLL, standalone, stats

GROUPS = 200_000
# Maximum bytes per group, by node. Of these, 100 are for ordering its points.
TARGETS = {
    'window().period(10s).every(10s)': 500,
    """alert().crit(lambda: "value" > 90.0).topic('t')""": 400,
    'stateDuration(lambda: "value" > 90.0)': 350,
}
JOIN = "stream|from().measurement('a')|join(stream|from().measurement('b')).as('a', 'b')"
JOINS = 10
TIMES = 25_000
SECONDS = 1.5


def write(daemon, lines):
    daemon.write('\n'.join(lines), 'd')


def reached(daemon, task, node, points):
    until('all points have reached the task', lambda: stats(daemon, task, node)['collected'] == points, 600, POLL)


def grown(daemon, first):
    """Adds groups, and returns the bytes for each."""
    before = daemon.memory()
    for start in range(first, first + GROUPS, BODY):
        write(daemon, ['m,host=host%d value=1.5 %d' % (n, 1_600_000_000 * 10**9) for n in range(start, start + BODY)])
        reached(daemon, 'groups', 'from', start + BODY)
    return (daemon.memory() - before) * 2**20 / GROUPS


def joined(daemon):
    """Seconds until all tasks have all points."""
    for n in range(JOINS):
        daemon.define('join%d' % n, JOIN, 'd')
    begun = time.monotonic()
    for name in 'ab':
        for start in range(0, TIMES, BODY):
            write(daemon, ['%s value=1.5 %d' % (name, (1_600_000_000 + n) * 10**9) for n in range(start, start + BODY)])
    for n in range(JOINS):
        reached(daemon, 'join%d' % n, 'join', 2 * TIMES)
    return time.monotonic() - begun


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--kapacitord', required=True)
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    missed = False
    for node, target in TARGETS.items():
        with standalone(a.kapacitord, a.data) as daemon:
            daemon.define('groups', "stream|from().measurement('m').groupBy('host')|" + node, 'd')
            first, second = grown(daemon, 0), grown(daemon, GROUPS)
        missed |= second > target
        print('%-48s %4.0f, then %4.0f bytes/group (target %d)' % (node, first, second, target), flush=True)
    with standalone(a.kapacitord, a.data) as daemon:
        seconds = joined(daemon)
    missed |= seconds > SECONDS
    print('%-48s %4.1f s (target %g)' % ('%d joins, one side late' % JOINS, seconds, SECONDS))
    return missed


if __name__ == '__main__':
    sys.exit(main())
