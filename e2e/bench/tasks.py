#!/usr/bin/env python3
"""Measures a member with 10 000 small tasks.

Each task wants the points of one host, and has had one. The member is stopped and started twice,
because the second stop replaces the snapshots of the first. The slower restart is shown.
"""

import sys
import time

from harness.checks import until
from report import Report, option_parser
from standalone import POLL, heap_bytes, standalone, stats

SCRIPT = """stream|from().measurement('cpu').where(lambda: "host" == 'h%d')
    |alert().crit(lambda: "value" > 1000.0).topic('t')"""
TASKS = 10_000


def write(daemon):
    daemon.write('\n'.join('cpu,host=h%d value=1.5' % n for n in range(TASKS)), 'd')
    for n in range(TASKS - 8, TASKS):  # one on each worker
        until('the point has arrived', lambda n=n: stats(daemon, 't%d' % n, 'alert')['collected'] > 0, interval=POLL)


def restart(daemon):
    """Returns the seconds until the member has exited, and then until it is ready."""
    begun = time.monotonic()
    daemon.stop()
    stopped = time.monotonic()
    daemon.start()
    until('the member is ready', daemon.is_ready, interval=POLL)
    return stopped - begun, time.monotonic() - stopped


def main():
    options = option_parser(__doc__).parse_args()
    report = Report()
    with standalone(options) as daemon:
        idle = heap_bytes(daemon)
        for number in range(TASKS):
            daemon.define('t%d' % number, SCRIPT % number, 'd')
        write(daemon)
        report.count('bytes per task', (heap_bytes(daemon) - idle) / TASKS)
        restarts = []
        for _ in range(2):
            restarts.append(restart(daemon))
            write(daemon)
        report.show('stop and start', '%.1f s + %.1f s' % max(restarts, key=sum))
        report.show('memory after that', '%.0f MB' % daemon.memory())
    return report.status


if __name__ == '__main__':
    sys.exit(main())
