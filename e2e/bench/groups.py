#!/usr/bin/env python3
"""Measures the memory of a group, and the time of late joins. Also works with the original.

400 000 hosts each send one point to a task with one node. Only the second half of them is measured,
because the first also fills the parser's cache of series. Then ten tasks join two measurements of
25 000 timestamps each, which are written one after the other.
"""

import sys
import time

from harness.checks import until
from report import Report, option_parser
from standalone import BODY, POLL, heap_bytes, standalone, stats

GROUPS = 200_000
NODES = {
    'window': 'window().period(10s).every(10s)',
    'alert': """alert().crit(lambda: "value" > 90.0).topic('t')""",
    'stateDuration': 'stateDuration(lambda: "value" > 90.0)',
}
JOIN = "stream|from().measurement('a')|join(stream|from().measurement('b')).as('a', 'b')"
JOINS = 10
TIMES = 25_000


def write(daemon, lines):
    daemon.write('\n'.join(lines), 'd')


def wait_for_points(daemon, task, node, points):
    until('all points have reached the task', lambda: stats(daemon, task, node)['collected'] == points, 600, POLL)


def add_groups(daemon, first):
    """Returns the bytes for each new group."""
    before = heap_bytes(daemon)
    for start in range(first, first + GROUPS, BODY):
        write(daemon, ['m,host=host%d value=1.5 %d' % (n, 1_600_000_000 * 10**9) for n in range(start, start + BODY)])
        wait_for_points(daemon, 'groups', 'from', start + BODY)
    return (heap_bytes(daemon) - before) / GROUPS


def time_joins(daemon):
    """Seconds until all tasks have all points."""
    for n in range(JOINS):
        daemon.define('join%d' % n, JOIN, 'd')
    begun = time.monotonic()
    for name in 'ab':
        for start in range(0, TIMES, BODY):
            write(daemon, ['%s value=1.5 %d' % (name, (1_600_000_000 + n) * 10**9) for n in range(start, start + BODY)])
    for n in range(JOINS):
        wait_for_points(daemon, 'join%d' % n, 'join', 2 * TIMES)
    return time.monotonic() - begun


def main():
    options = option_parser(__doc__).parse_args()
    report = Report()
    for name, node in NODES.items():
        with standalone(options) as daemon:
            daemon.define('groups', "stream|from().measurement('m').groupBy('host')|" + node, 'd')
            add_groups(daemon, 0)
            report.count('bytes per group: ' + name, add_groups(daemon, GROUPS))
    with standalone(options) as daemon:
        report.show('%d joins, one side late' % JOINS, '%.1f s' % time_joins(daemon))
    return report.status


if __name__ == '__main__':
    sys.exit(main())
