#!/usr/bin/env python3
"""Sends the same alerts to three members and three Alertmanagers, and compares what arrives.

Each of three network namespaces holds one member and one Alertmanager. Both systems use their
default delays, and send each alert at once and by itself. There are three phases: no fault, kill -9
of each system's first sender, and a partition. The members must lose no alert, repeat none without
a fault, and take over from a killed member much sooner than Alertmanager does.
"""

import collections
import contextlib
import json
import os
import random
import shutil
import sys
import tempfile
import time

from cluster import NUMBERED_ALERTS, form, in_parallel, settle, start_member
from harness.api import Server
from harness.checks import until
from harness.member import DEFAULT_PORTS
from harness.network import HERE, Network, address, isolate, within
from harness.process import Process
from report import Report, option_parser
from timing_receiver import TimingReceiver, percentile

HOSTS = [1, 2, 3]
CONF = """route: {{receiver: w, group_by: ['...'], group_wait: 0s, group_interval: 1h, repeat_interval: 24h}}
receivers: [{{name: w, webhook_configs: [{{url: '{url}/ok', send_resolved: false}}]}}]
"""
COUNTED = 'kapacitor_alert_primary_handled_total'
MAX_TAKEOVER = 0.1  # our p99 with a killed sender, relative to Alertmanager's

Outcome = collections.namedtuple('Outcome', 'lost duplicates p99')


class Alertmanager(Process, Server):
    def __init__(self, host, dir, url, peer_timeout):
        command = [
            *within(host),
            'prometheus-alertmanager',
            '--config.file=alertmanager.yml',
            '--storage.path=data',
            '--web.listen-address=%s:9093' % address(host),
            '--cluster.listen-address=%s:9094' % address(host),
            '--cluster.advertise-address=%s:9094' % address(host),
            '--cluster.peer-timeout=%gs' % peer_timeout,
            '--log.level=warn',
            *['--cluster.peer=%s:9094' % address(peer) for peer in HOSTS if peer != host],
        ]
        Process.__init__(self, command, dir)
        Server.__init__(self, '%s:9093' % address(host), timeout=10)
        with open(os.path.join(dir, 'alertmanager.yml'), 'w') as f:
            f.write(CONF.format(url=url))

    def cluster(self):
        return json.loads(self.call('GET', '/api/v2/status'))['cluster']

    def post(self, n):
        alert = [{'labels': {'alertname': 'a%d' % n}, 'annotations': {'message': str(n)}}]
        self.ask('POST', '/api/v2/alerts', alert, {'Content-Type': 'application/json'})


def settle_alertmanagers(peers):
    def settled(peer):
        cluster = peer.cluster()
        return cluster['status'] == 'ready' and len(cluster['peers']) == len(peers)

    for peer in peers:
        until('an Alertmanager has its peers', lambda: settled(peer))


class Clusters:
    """Three members and three Alertmanagers. The end of `stack` stops them."""

    def __init__(self, options, dir, stack):
        self.options = options
        self.begun = {}  # the number of an alert -> when it was raised
        self.network = Network()
        self.our_receiver = stack.enter_context(TimingReceiver(address(HERE)))
        self.their_receiver = stack.enter_context(TimingReceiver(address(HERE)))
        self.members = []
        self.alertmanagers = []
        for host in HOSTS:
            self.network.add(host)
            where = {'within': within(host), 'host': address(host), 'ports': DEFAULT_PORTS}
            delay = {'alert': {'delay-per-member': '%gs' % options.delay}}
            member = start_member(options.programs, os.path.join(dir, 'm%d' % host), delay, **where)
            self.members.append(stack.enter_context(member))
            peer = Alertmanager(host, os.path.join(dir, 'a%d' % host), self.their_receiver.url, options.peer_timeout)
            self.alertmanagers.append(stack.enter_context(peer))
            peer.start()
        form(self.members, NUMBERED_ALERTS, self.our_receiver.handler)
        settle_alertmanagers(self.alertmanagers)

    def first_senders(self):
        """The member that has handled the most alerts, and the first Alertmanager by name."""
        counted = [member.metrics()[COUNTED] for member in self.members]
        ours = self.members[counted.index(max(counted))]
        return ours, min(self.alertmanagers, key=lambda peer: peer.cluster()['name'])

    def raise_alert(self):
        """Raises a new alert at all peers that run, and returns its number."""
        number = len(self.begun)
        line = 'cpu,host=h%d n=%di %d' % (number, number, time.time_ns())

        def send(peer):
            if peer in self.members:
                peer.write(line, 'd', 'r')
            else:
                peer.post(number)

        running = [peer for peer in self.members + self.alertmanagers if peer.is_running()]
        random.shuffle(running)  # so that neither system has a head start
        self.begun[number] = time.monotonic()
        in_parallel(send, running)
        return number

    def feed(self, seconds):
        """Raises alerts at an even rate, and returns their numbers."""
        start = time.monotonic()
        numbers = []
        for step in range(seconds * self.options.rate):
            time.sleep(max(0.0, start + step / self.options.rate - time.monotonic()))
            numbers.append(self.raise_alert())
        return numbers

    def outcome(self, report, name, receiver, numbers):
        arrivals = receiver.arrivals_by_number()
        arrived = [number for number in numbers if number in arrivals]
        delays = sorted(min(arrivals[number]) - self.begun[number] for number in arrived)
        lost = len(numbers) - len(arrived)
        duplicates = sum(len(arrivals[number]) - 1 for number in arrived)
        report.show(name + ': alerts; lost; duplicates', '%d; %d; %d' % (len(numbers), lost, duplicates))
        report.show(
            name + ': p50; p99; max', '; '.join('%.3f s' % percentile(delays, share) for share in (0.5, 0.99, 1))
        )
        return Outcome(lost, duplicates, percentile(delays, 0.99))

    def compare(self, report, phase, numbers):
        """Waits until each peer has had its turn. Returns our outcome and Alertmanager's."""
        time.sleep(2 * max(self.options.delay, self.options.peer_timeout) + 5)
        ours = self.outcome(report, phase + ', kapacitord', self.our_receiver, numbers)
        theirs = self.outcome(report, phase + ', Alertmanager', self.their_receiver, numbers)
        report.equal(phase + ': alerts that we lost', ours.lost, 0)
        return ours, theirs


def no_fault(clusters, report):
    ours, _ = clusters.compare(report, 'no fault', clusters.feed(30))
    report.equal('no fault: our duplicates', ours.duplicates, 0)


def kill(clusters, report):
    victims = clusters.first_senders()
    numbers = clusters.feed(10)
    for peer in victims:
        peer.kill()
    numbers += clusters.feed(20)
    ours, theirs = clusters.compare(report, 'kill -9', numbers)
    report.ratio("kill -9: our p99, relative to Alertmanager's", ours.p99, theirs.p99, MAX_TAKEOVER)
    for peer in victims:
        peer.start()
    settle(clusters.members)
    settle_alertmanagers(clusters.alertmanagers)


def partition(clusters, report):
    victim, _ = clusters.first_senders()
    numbers = clusters.feed(5)
    clusters.network.cut(HOSTS[clusters.members.index(victim)], HOSTS)
    numbers += clusters.feed(60)
    clusters.network.heal()
    numbers += clusters.feed(10)
    clusters.compare(report, 'partition', numbers)


def main():
    parser = option_parser(__doc__)
    parser.add_argument('--rate', type=int, default=20, help='alerts a second')
    parser.add_argument('--delay', type=float, default=10, help='delay-per-member, seconds')
    parser.add_argument('--peer-timeout', type=float, default=15, help='peer timeout of Alertmanager, seconds')
    options = parser.parse_args()
    if not shutil.which('prometheus-alertmanager'):
        sys.exit("needs Debian's prometheus-alertmanager")
    isolate()
    with contextlib.ExitStack() as stack:
        dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='peers-', dir=options.data))
        clusters = Clusters(options, dir, stack)
        report = Report()
        for phase in no_fault, kill, partition:
            phase(clusters, report)
    return report.status


if __name__ == '__main__':
    sys.exit(main())
