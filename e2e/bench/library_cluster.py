"""A cluster that runs the library beside an influxd of its own, and the hosts that it watches."""

import asyncio
import collections
import contextlib
import os
import statistics
import tempfile
import time

from cluster import join, settle, start_member
from harness.checks import until_equal
from harness.influxd import NO_QUERY_LOG, Influxd
from hosts import Hosts
from usual_site import LIBRARY

DATABASE = 'telegraf'
WRITE = '/write?db=%s&rp=autogen' % DATABASE
POINTS_PER_SAMPLE = 15

# CPU is in seconds. That of a member, and the points that it has received, are means.
Usage = collections.namedtuple('Usage', 'seconds points_written points_received queries member_cpu influxd_cpu')


class LibraryCluster:
    """Starts the influxd. The end of `stack` stops all processes."""

    def __init__(self, options, stack):
        self.options = options
        self.stack = stack
        self.dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='library-', dir=options.data))
        self.hosts = Hosts(options.hosts)
        self.members = []
        self.influxd = stack.enter_context(Influxd(self.dir + '/influxd', NO_QUERY_LOG))
        self.influxd.run()
        self.influxd.query('CREATE DATABASE ' + DATABASE)

    def start_members(self, subscribes, proxy_url=None):
        urls = [proxy_url or self.influxd.url]
        settings = {
            'influxdb': [{'enabled': True, 'urls': urls, 'disable-subscriptions': not subscribes}],
            'load': {'enabled': True, 'dir': str(LIBRARY)},
        }
        for n in range(self.options.members):
            member = start_member(self.options.programs, os.path.join(self.dir, str(n)), settings)
            self.members.append(self.stack.enter_context(member))
        join(self.members)
        settle(self.members)

        rules = len(os.listdir(LIBRARY / 'tasks'))
        for member in self.members:
            until_equal('the library is loaded', lambda: member.metric('kapacitor_tasks'), rules)
        if subscribes:
            until_equal('each member subscribes', lambda: len(self.influxd.subscriptions(DATABASE)), len(self.members))

    def write_to_influxd(self):
        return self.hosts.write([self.influxd.address], WRITE)

    def write_to_members(self):
        return self.hosts.write([member.address for member in self.members], '/cluster' + WRITE)

    def usage(self):
        """The totals so far."""
        return Usage(
            time.monotonic(),
            self.hosts.samples * POINTS_PER_SAMPLE,
            statistics.mean(member.metrics()['kapacitor_points_received_total'] for member in self.members),
            self.influxd.http_statistics()['queryReq'],
            statistics.mean(member.cpu() for member in self.members),
            self.influxd.cpu(),
        )

    def usage_since(self, before):
        return Usage(*(now - then for now, then in zip(self.usage(), before, strict=True)))

    def problems(self):
        return {problem['text'] for member in self.members for problem in member.get('/problems')['problems']}


@contextlib.asynccontextmanager
async def writing(*writers):
    """Runs the writers until the block ends."""
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(writer) for writer in writers]
        yield
        for task in tasks:
            task.cancel()
