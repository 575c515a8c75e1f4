#!/usr/bin/env python3
"""Measures an aggregate of one field over a long, sliding window. Also works with the original.

2 000 hosts each send ten floats every 10 s to a window of an hour that is emitted every minute.
Memory is the daemon's growth from the first minutes to the end, for each point in the window. CPU
is that of the whole daemon while the windows are full.
"""

import itertools
import random
import sys

from harness.checks import until
from report import Report, option_parser
from standalone import POLL, heap_bytes, standalone, stats

HOSTS = 2_000
# Each thread may keep the freed memory of a write, so that must be small beside the windows.
HOSTS_PER_WRITE = 250
HOUR = 360  # points of a host
WARM_UP = 12  # the first points also cause one-time allocations
MEASURED = 120  # points of a host after the first hour
FIELDS = ['guest', 'guest_nice', 'iowait', 'irq', 'nice', 'softirq', 'steal', 'system', 'user']
SCRIPT = """stream|from().measurement('cpu').groupBy('host')|window().period(1h).every(1m)|%s.as('v')
    |alert().crit(lambda: "v" < -1).topic('t')"""
# Their windows hold one field; one field and a few whole points; and all points whole.
FUNCTIONS = {'mean': "mean('usage_idle')", 'max': "max('usage_idle')", 'percentile': "percentile('usage_idle', 95.0)"}


def lines():
    """The lines of all hosts for every 10 s. The numbers have as many digits as Telegraf's."""
    number = random.Random(1).random
    others = [','.join('usage_%s=%r' % (name, 10 * number()) for name in FIELDS) for _ in range(HOSTS + 1)]
    line = 'cpu,cpu=cpu-total,host=host%d usage_idle=%r,%s %d000000000'
    return [
        [
            line % (host, 100 * number(), others[(host + n) % len(others)], 1_600_000_000 + 10 * n)
            for host in range(HOSTS)
        ]
        for n in range(HOUR + MEASURED)
    ]


def measure(options, function, points):
    """Returns the bytes and the microseconds of CPU for each point."""
    with standalone(options) as daemon:
        daemon.define('w', SCRIPT % FUNCTIONS[function], 'd')

        def write(start, end):
            for of_time, first in itertools.product(points[start:end], range(0, HOSTS, HOSTS_PER_WRITE)):
                daemon.write('\n'.join(of_time[first : first + HOSTS_PER_WRITE]), 'd')
                stats(daemon, 'w', 'window')  # answered when the task has handled the points
            until(
                'all points have arrived',
                lambda: stats(daemon, 'w', 'window')['collected'] == end * HOSTS,
                interval=POLL,
            )

        write(0, WARM_UP)
        memory = heap_bytes(daemon)
        write(WARM_UP, HOUR)
        cpu = daemon.cpu()
        write(HOUR, HOUR + MEASURED)
        grown = heap_bytes(daemon) - memory
        return grown / ((HOUR - WARM_UP) * HOSTS), (daemon.cpu() - cpu) * 1e6 / (MEASURED * HOSTS)


def main():
    options = option_parser(__doc__).parse_args()
    points = lines()
    report = Report()
    for function in FUNCTIONS:
        size, cpu = measure(options, function, points)
        report.count('bytes per point in a window: ' + function, size)
        report.show('CPU per point: ' + function, '%.1f µs' % cpu)
    return report.status


if __name__ == '__main__':
    sys.exit(main())
