"""The ways in which Telegraf's points reach a cluster (docs/telegraf.md).

A set-up returns its outputs. An output is a function that returns the URLs for one write, in the
order in which they are tried.
"""

import random
import threading
import time
import typing

from harness.api import Server

TIMEOUT = 5  # seconds: Telegraf's default
HEALTH_CHECK_INTERVAL = 1  # seconds
WRITE_V1 = '/write?db=lab&rp=autogen&precision=s'
WRITE_V2 = '/api/v2/write?bucket=lab&org=any&precision=s'


class Url(typing.NamedTuple):
    address: str
    path: str

    def accepts(self, lines):
        try:
            Server(self.address, TIMEOUT).post_lines(self.path, lines)
        except OSError:
            return False
        return True


def influxdb(lab):
    """InfluxDB passes the points on through subscriptions."""
    return [lambda: [Url(lab.influxd.address, WRITE_V1)]]


def several_urls(lab):
    """`outputs.influxdb` tries its URLs in random order."""

    def output():
        urls = [Url(member.address, '/cluster' + WRITE_V1) for member in lab.members]
        random.shuffle(urls)
        return urls

    return [output]


def balancer(lab):
    """A write tries only one member, which was ready at the last health check."""
    ready = list(lab.members)

    def is_ready(member):
        try:
            return Server(member.address, TIMEOUT).ask('GET', '/kapacitor/v1/ready').status < 300
        except OSError:
            return False

    def check_health():
        nonlocal ready
        while True:
            time.sleep(HEALTH_CHECK_INTERVAL)
            ready = list(filter(is_ready, lab.members))

    threading.Thread(target=check_health, daemon=True).start()
    return [lambda: [Url(random.choice(ready or lab.members).address, '/cluster' + WRITE_V2)]]


def each_member(lab):
    """Each member has its own output and buffer. A restart shows why the docs advise against it."""
    return [lambda member=member: [Url(member.address, WRITE_V1)] for member in lab.members]


SETUPS = {'influxdb': influxdb, 'several-urls': several_urls, 'balancer': balancer, 'each-member': each_member}
