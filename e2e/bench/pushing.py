#!/usr/bin/env python3
"""Compares what a point costs each member at /cluster and from a subscription.

Two clusters run the library at the same time, and each gets a write of 15 points from each host
every 10 s. The hosts of one write to an influxd that it subscribes to. Those of the other write to
/cluster, and each keeps its connection to one member, as behind a load balancer. CPU is all that a
member uses, including its tasks. Takes a minute and a half.
"""

import asyncio
import contextlib
import sys

from cluster import cpu_by_thread
from library_cluster import LibraryCluster, writing
from report import Report, option_parser
from usual_site import raise_file_limit

WARM_UP = 25  # seconds until all hosts are connected, and all series exist
MAX_RATIO = 1.25
MIN_SHARE_RECEIVED = 0.98  # some points are under way when they are counted


async def cost_per_point(report, name, cluster, seconds):
    """In microseconds of one member."""
    before = cluster.usage()
    threads_before = cpu_by_thread(cluster.members)
    await asyncio.sleep(seconds)
    used = cluster.usage_since(before)
    threads = cpu_by_thread(cluster.members) - threads_before

    share = used.points_received / used.points_written
    target = '≥ %g' % MIN_SHARE_RECEIVED
    report.require(name + ': share of the points received', '%.2f' % share, target, share >= MIN_SHARE_RECEIVED)
    cost = 1e6 * used.member_cpu / used.points_written
    report.show(name + ': CPU per point and member', '%.1f µs' % cost)
    parts = ('%s %.1f' % (thread, cost * cpu / threads.total()) for thread, cpu in threads.most_common(5))
    report.show(name + ': µs by thread', ', '.join(parts))
    report.show(name + ': queries to InfluxDB', used.queries)
    return cost


async def measure(report, options):
    with contextlib.ExitStack() as stack:
        subscribing = LibraryCluster(options, stack)
        subscribing.start_members(subscribes=True)
        pushed = LibraryCluster(options, stack)
        pushed.start_members(subscribes=False)
        async with writing(pushed.write_to_members(), subscribing.write_to_influxd()):
            await asyncio.sleep(WARM_UP)
            cost, base = await asyncio.gather(
                cost_per_point(report, '/cluster', pushed, options.seconds),
                cost_per_point(report, 'subscription', subscribing, options.seconds),
            )
        report.ratio('CPU at /cluster, relative to a subscription', cost, base, MAX_RATIO)


def main():
    parser = option_parser(__doc__)
    parser.add_argument('--members', type=int, default=3)
    parser.add_argument('--hosts', type=int, default=1000)
    parser.add_argument('--seconds', type=int, default=60, help='the time that is measured')
    options = parser.parse_args()
    raise_file_limit()
    report = Report()
    asyncio.run(measure(report, options))
    return report.status


if __name__ == '__main__':
    sys.exit(main())
