#!/usr/bin/env python3
"""Measures a member with very many small tasks.

tasks.py --kapacitord PATH [--tasks N] [--data DIR]

Each task wants the points of one host, and has had some. The member is stopped and started twice, because the second
stop replaces the snapshots of the first. The figures are the worst that were seen. Exits with 1 if a target is missed.
"""

import argparse
import sys
import time

from harness.checks import until
from standalone import POLL, standalone, stats

SCRIPT = """stream|from().measurement('cpu').where(lambda: "host" == 'h%d')
    |alert().crit(lambda: "value" > 1000.0).topic('t')"""
MAX_SECONDS = 3
MAX_MEGABYTES = 110


def write(daemon, tasks):
    daemon.write('\n'.join('cpu,host=h%d value=1.5' % n for n in range(tasks)), 'd')
    for n in range(tasks - 8, tasks):  # one on each worker
        until('the point has arrived', lambda n=n: stats(daemon, 't%d' % n, 'alert')['collected'] > 0, 60, POLL)


def restart(daemon):
    """Returns the seconds until the member has exited, and then until it is ready."""
    begun = time.monotonic()
    daemon.stop(within=120)
    stopped = time.monotonic()
    daemon.start()
    until('the member is ready', daemon.is_ready, 120, POLL)
    return stopped - begun, time.monotonic() - stopped


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--kapacitord', required=True)
    p.add_argument('--tasks', type=int, default=10_000)
    p.add_argument('--data', default=None, help='where data directories are created (a real disk)')
    a = p.parse_args()
    with standalone(a.kapacitord, a.data) as daemon:
        for n in range(a.tasks):
            daemon.define('t%d' % n, SCRIPT % n, 'd')
        write(daemon, a.tasks)
        sizes, restarts = [daemon.memory()], []
        for _ in range(2):
            restarts.append(restart(daemon))
            write(daemon, a.tasks)
            sizes.append(daemon.memory())
    stop, start = max(restarts, key=sum)
    print('| measure | value | target |\n|---|---|---|')
    print('| stop and start | %.1f s + %.1f s | ≤ %d s |' % (stop, start, MAX_SECONDS))
    print('| memory | %.0f MB | ≤ %d MB |' % (max(sizes), MAX_MEGABYTES))
    return stop + start > MAX_SECONDS or max(sizes) > MAX_MEGABYTES


if __name__ == '__main__':
    sys.exit(main())
