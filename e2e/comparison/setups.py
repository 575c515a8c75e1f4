"""The ways in which Telegraf's points reach a cluster (docs/telegraf.md).

A set-up has outputs. An output is a function that sends one write, and returns whether it was
accepted.
"""

import http.client
import random
import threading
import time
import typing
from http import HTTPStatus

from harness.api import Server
from harness.member import WRITER_LOGIN, Member
from lab import ADMIN

TIMEOUT = 5  # seconds: Telegraf's default
HEALTH_CHECK_INTERVAL = 1  # seconds
WRITE_V1 = '/write?db=lab&rp=autogen&precision=s'
WRITE_V2 = '/api/v2/write?bucket=lab&org=any&precision=s'


class Url(typing.NamedTuple):
    address: str
    path: str
    headers: dict[str, str] | None = None

    def post(self, lines):
        """Returns the status, or None if there is no response."""
        try:
            return Server(self.address, TIMEOUT).ask('POST', self.path, lines, self.headers).status
        except OSError, http.client.HTTPException:
            return None

    def accepts(self, lines):
        return self.post(lines) == HTTPStatus.NO_CONTENT


def member_url(member: Member, path: str) -> Url:
    return Url(member.address, path, WRITER_LOGIN)


def influxdb(lab):
    credentials = '&u=%s&p=%s' % (ADMIN, ADMIN) if lab.is_locked else ''
    return [Url(lab.influxd.address, WRITE_V1 + credentials).accepts]


def several_urls(lab):
    """`outputs.influxdb` tries its URLs in random order."""

    def output(lines):
        urls = [member_url(member, '/cluster' + WRITE_V1) for member in lab.members]
        random.shuffle(urls)
        return any(url.accepts(lines) for url in urls)

    return [output]


def balancer(lab):
    """A write goes to a member that was ready at the last health check. Only a 503 is retried."""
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

    def output(lines):
        members = ready or lab.members
        for member in random.sample(members, len(members)):
            status = member_url(member, '/cluster' + WRITE_V2).post(lines)
            if status != HTTPStatus.SERVICE_UNAVAILABLE:
                return status == HTTPStatus.NO_CONTENT
        return False

    threading.Thread(target=check_health, daemon=True).start()
    return [output]


def each_member(lab):
    """Each member has its own output and buffer. A restart shows why the docs advise against it."""
    return [member_url(member, WRITE_V1).accepts for member in lab.members]


class Setup(typing.NamedTuple):
    outputs: typing.Callable  # takes the lab
    subscribes: bool = False
    polls: bool = False

    @property
    def is_direct(self):
        """Whether the outputs lead to the members. Each writer then has one more, for InfluxDB."""
        return not self.subscribes and not self.polls


SETUPS = {
    'influxdb': Setup(influxdb, subscribes=True),
    'polling': Setup(influxdb, polls=True),
    'several-urls': Setup(several_urls),
    'balancer': Setup(balancer),
    'each-member': Setup(each_member),
}
