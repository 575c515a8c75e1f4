#!/usr/bin/env python3
"""Measures what each member of a cluster takes for a fleet: CPU, memory, and the delay of alerts.

The members run the library. Each host writes 15 points to /cluster every 10 s, over a connection of
its own. A tenth of the hosts become busy, one after another. Takes four minutes.
"""

import asyncio
import contextlib
import sys

from library_cluster import TimedCluster, writing
from report import Report, option_parser
from usual_site import raise_file_limit

WARM_UP = 140  # seconds until all hosts are connected, and the rates over two minutes have their points
MEASURED = 70  # seconds


async def measure(report, options):
    with contextlib.ExitStack() as stack:
        cluster = TimedCluster(options, stack)
        cluster.start_members(subscribes=False)
        async with writing(cluster.write_to_members()):
            await asyncio.sleep(WARM_UP)
            used, problems = await cluster.play(MEASURED)

        name = '%d hosts' % options.hosts
        cluster.show_alerts(report, name, problems)
        report.show(name + ': points a second', '%.0f' % (used.points_received / used.seconds))
        report.show(name + ': CPU of a member', '%.1f %% of a core' % (100 * used.member_cpu / used.seconds))
        peak = max(member.memory('VmHWM') for member in cluster.members)
        report.show(name + ': peak memory of a member', '%.0f MB' % peak)


def main():
    parser = option_parser(__doc__)
    parser.add_argument('--members', type=int, default=3)
    parser.add_argument('--hosts', type=int, default=1000)
    options = parser.parse_args()
    raise_file_limit()
    report = Report()
    asyncio.run(measure(report, options))
    return report.status


if __name__ == '__main__':
    sys.exit(main())
