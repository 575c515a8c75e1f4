#!/usr/bin/env python3
"""Measures the most common rule: an aggregate of one field over a long, sliding window. Works with any kapacitord.

windows.py --kapacitord PATH [--baseline PATH] [--functions mean,max] [--rounds N] [--data DIR]

2 000 hosts each send ten floats every 10 s to a window of an hour that is emitted every minute. Memory is the daemon's
growth from the first minutes to the end, for each point that the window holds. CPU is that of the whole daemon while
the windows are full. A baseline takes turns with the program, and gets the same points. Each figure is the median of
the rounds, whose CPU times differ by up to a third. Exits with 1 if a target is missed.
"""

import argparse
import random
import statistics
import sys

from harness.checks import until
from standalone import POLL, standalone, stats

HOSTS = 2_000
HOUR = 360  # points of a host
WARM_UP = 12  # the first points also cause one-time allocations
MEASURED = 120
FIELDS = ['guest', 'guest_nice', 'iowait', 'irq', 'nice', 'softirq', 'steal', 'system', 'user']
SCRIPT = """stream|from().measurement('cpu').groupBy('host')|window().period(1h).every(1m)|%s.as('v')
    |alert().crit(lambda: "v" < -1).topic('t')"""
FUNCTIONS = {
    name: "%s('usage_idle')" % name
    for name in ['mean', 'sum', 'count', 'stddev', 'spread', 'median', 'mode', 'min', 'max', 'last', 'first']
} | {'percentile': "percentile('usage_idle', 95.0)", 'top': "top(3, 'usage_idle')"}
# They pass on all fields of a point, and any point of the window may be that one.
KEEP_ALL_FIELDS = {'first', 'percentile'}
MAX_BYTES = 40
MIN_SPEEDUP = 8  # over commit dae665a, whose windows held whole points


def bodies():
    """One for every 10 s. The numbers have as many digits as Telegraf's."""
    number = random.Random(1).random
    others = [','.join('usage_%s=%r' % (name, 10 * number()) for name in FIELDS) for _ in range(HOSTS + 1)]
    line = 'cpu,cpu=cpu-total,host=host%d usage_idle=%r,%s %d000000000'
    return [
        '\n'.join(
            line % (host, 100 * number(), others[(host + n) % len(others)], 1_600_000_000 + 10 * n)
            for host in range(HOSTS)
        )
        for n in range(HOUR + MEASURED)
    ]


def measure(program, data, function, points):
    """Returns the bytes and the microseconds of CPU for each point."""
    with standalone(program, data) as daemon:
        daemon.define('w', SCRIPT % FUNCTIONS[function], 'd')

        def write(start, end):
            for body in points[start:end]:
                daemon.write(body, 'd')
                stats(daemon, 'w', 'window')  # answered when the task has handled the points
            until('all points have arrived', lambda: stats(daemon, 'w', 'window')['collected'] == end * HOSTS, 60, POLL)

        write(0, WARM_UP)
        memory = daemon.memory()
        write(WARM_UP, HOUR)
        cpu = daemon.cpu()
        write(HOUR, HOUR + MEASURED)
        grown = (daemon.memory() - memory) * 2**20
        return grown / ((HOUR - WARM_UP) * HOSTS), (daemon.cpu() - cpu) * 1e6 / (MEASURED * HOSTS)


def medians(rounds):
    return [statistics.median(values) for values in zip(*rounds, strict=True)]


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--kapacitord', required=True)
    p.add_argument('--baseline', help='the kapacitord of commit dae665a')
    p.add_argument('--functions', default=','.join(FUNCTIONS))
    p.add_argument('--rounds', type=int, default=3)
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    points = bodies()
    programs = [a.kapacitord, a.baseline] if a.baseline else [a.kapacitord]
    missed = False
    header = ['function', 'bytes/point', 'CPU µs/point'] + ['baseline: bytes', 'µs', 'CPU ratio'] * bool(a.baseline)
    print('| %s |\n%s|' % (' | '.join(header), '|---' * len(header)))
    for function in a.functions.split(','):
        rounds = [[measure(program, a.data, function, points) for program in programs] for _ in range(a.rounds)]
        size, cpu = medians(results[0] for results in rounds)
        missed |= size > MAX_BYTES and function not in KEEP_ALL_FIELDS
        row = '| `%s` | %.0f | %.1f |' % (function, size, cpu)
        if a.baseline:
            base_size, base_cpu = medians(results[1] for results in rounds)
            missed |= base_cpu < MIN_SPEEDUP * cpu
            row += ' %.0f | %.1f | 1 : %.1f |' % (base_size, base_cpu, base_cpu / cpu)
        print(row, flush=True)
    return missed


if __name__ == '__main__':
    sys.exit(main())
