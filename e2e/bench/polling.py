#!/usr/bin/env python3
"""Measures polling beside a subscription: the delay of alerts, the queries, and the CPU.

Two clusters run the library at the same time, each with an influxd that gets 15 points from each
host every 10 s. One subscribes, and the other polls through a proxy that counts the rows. A tenth
of the hosts become busy, one after another. The delay runs from when the bad sample leaves its host
until the alert of a threshold arrives. Takes three minutes.
"""

import asyncio
import collections
import contextlib
import re
import sys
import threading
import time

from harness.receiver import Receiver, Reply
from library_cluster import POINTS_PER_SAMPLE, TimedCluster, writing
from report import Report, option_parser
from telegraf import gather
from usual_site import raise_file_limit

WARM_UP = 50  # seconds until a poll finds points in all the time that it goes back
MAX_READS = 5  # of a point by a member
SERIES = re.compile(rb'\{"name":"(\w+)"')


class CountingProxy:
    """Passes requests on to an influxd, and counts the rows in its responses."""

    def __init__(self, influxd):
        self.influxd = influxd
        self.rows = collections.Counter()
        self.lock = threading.Lock()
        self.url = Receiver(reply=self.forward).url

    def forward(self, request):
        headers = {'Content-Type': request.headers.get('Content-Type', '')}
        response = self.influxd.ask(request.method, request.path, request.body, headers)
        # Parsing the JSON would delay the polls and the hosts.
        _, *parts = SERIES.split(response.body)
        with self.lock:
            for name, series in zip(parts[::2], parts[1::2], strict=True):
                self.rows[name.decode()] += series.count(b'[[') + series.count(b'],[')
        headers = {name: response.headers.get(name, '') for name in ('Content-Type', 'X-Influxdb-Version')}
        return Reply(response.status, headers, response.body)

    def take_rows(self):
        """Measurement -> its rows since the last call."""
        with self.lock:
            rows = self.rows
            self.rows = collections.Counter()
        return rows


def show(report, name, cluster, used, problems):
    cluster.show_alerts(report, name, problems)
    queries = 60 * used.queries / used.seconds / len(cluster.members)
    report.show(name + ': queries per minute and member', '%.0f' % queries)
    report.show(name + ': CPU of InfluxDB', '%.1f %% of a core' % (100 * used.influxd_cpu / used.seconds))
    report.show(name + ': CPU of a member', '%.1f %% of a core' % (100 * used.member_cpu / used.seconds))


def show_reads(report, rows, used, members):
    """Judges the measurement that is read most often. Those that no task reads lower a mean."""
    samples = used.points_written / POINTS_PER_SAMPLE
    per_sample = collections.Counter(point.measurement for point in gather(usage_user=0, uptime=0))
    reads = max(rows[measurement] / (points * samples * members) for measurement, points in per_sample.items())
    report.require('polling: reads of a point by a member', '%.2f' % reads, '≤ %d' % MAX_READS, 0 < reads <= MAX_READS)


async def measure(report, options):
    with contextlib.ExitStack() as stack:
        polling = TimedCluster(options, stack)
        proxy = CountingProxy(polling.influxd)
        polling.start_members(subscribes=False, proxy_url=proxy.url)
        subscribing = TimedCluster(options, stack)
        subscribing.start_members(subscribes=True)

        async with writing(polling.write_to_influxd(), subscribing.write_to_influxd()):
            await asyncio.sleep(WARM_UP)
            # Members poll at seconds 5, 15, 25…. No poll should be under way when counting begins.
            await asyncio.sleep((4 - time.time()) % 10)
            proxy.take_rows()
            (used, problems), base = await asyncio.gather(
                polling.play(60 * options.minutes), subscribing.play(60 * options.minutes)
            )
            rows = proxy.take_rows()

        show_reads(report, rows, used, options.members)
        show(report, 'polling', polling, used, problems)
        show(report, 'subscription', subscribing, *base)


def main():
    parser = option_parser(__doc__)
    parser.add_argument('--members', type=int, default=3)
    parser.add_argument('--hosts', type=int, default=1000)
    parser.add_argument('--minutes', type=int, default=2, help='the time that is measured')
    options = parser.parse_args()
    raise_file_limit()
    report = Report()
    asyncio.run(measure(report, options))
    return report.status


if __name__ == '__main__':
    sys.exit(main())
