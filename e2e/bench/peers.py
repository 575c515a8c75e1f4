#!/usr/bin/env python3
"""Sends the same alerts to three members and three Alertmanagers in one run, and compares duplicates and delay.

peers.py --programs DIR [--rate 20] [--data DIR] [--delay 10] [--peer-timeout 15]

Each of three network namespaces holds one member and one Alertmanager (Debian's prometheus-alertmanager); client and
receivers are outside and reach all. Both use their default delays (delay-per-member, cluster.peer-timeout) and send an
alert at once (group_wait 0, one group per alert). Three phases: no fault (30 s); kill -9 of the first sender of each
system (60 s, killed after 10); the first sender cut off from the other two for 60 s. The script measures the time from
just before the first peer receives an alert to its first arrival, and how many more arrive. Exits with 1 if the members
lost an alert, or sent one twice without a fault.
"""

import argparse
import collections
import contextlib
import json
import os
import shutil
import sys
import tempfile
import threading
import time

from cluster import NUMBERED_ALERTS, form, settle, start_member
from harness.api import Server
from harness.checks import until
from harness.member import DEFAULT_PORTS
from harness.network import HERE, Network, address, isolate, within
from harness.process import Process
from timing_receiver import TimingReceiver, percentile

HOSTS = [1, 2, 3]
CONF = """route: {{receiver: w, group_by: ['...'], group_wait: 0s, group_interval: 1h, repeat_interval: 24h}}
receivers: [{{name: w, webhook_configs: [{{url: '{url}/ok', send_resolved: false}}]}}]
"""
COUNTED = 'kapacitor_alert_primary_handled_total'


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
        until('an Alertmanager has its peers', lambda: settled(peer), 120)


class Clusters:
    """Three members and three Alertmanagers. The end of `stack` stops them."""

    def __init__(self, a, dir, stack):
        self.a = a
        self.next = 1
        self.begun = [{}, {}]
        self.network = Network()
        self.receivers = [stack.enter_context(TimingReceiver(address(HERE))) for _ in range(2)]
        self.members = []
        self.alertmanagers = []
        for host in HOSTS:
            self.network.add(host)
            where = {'within': within(host), 'host': address(host), 'ports': DEFAULT_PORTS}
            member = start_member(a.programs, os.path.join(dir, 'm%d' % host), delay=a.delay, **where)
            self.members.append(stack.enter_context(member))
            peer = Alertmanager(host, os.path.join(dir, 'a%d' % host), self.receivers[1].url, a.peer_timeout)
            self.alertmanagers.append(stack.enter_context(peer))
            peer.start()
        form(self.members, NUMBERED_ALERTS, self.receivers[0].handler)
        settle_alertmanagers(self.alertmanagers)

    def first(self):
        """The first senders: the member that has handled the most alerts, and the first Alertmanager by name."""
        counted = [m.metrics()[COUNTED] for m in self.members]
        ours = self.members[counted.index(max(counted))]
        return ours, min(self.alertmanagers, key=lambda peer: peer.cluster()['name'])

    def tell(self, peers, which, n, send):
        def one(peer):
            with contextlib.suppress(OSError):  # it is dead
                send(peer)

        self.begun[which][n] = time.monotonic()
        threads = [threading.Thread(target=one, args=(p,)) for p in peers if p.is_running()]
        [t.start() for t in threads]
        [t.join() for t in threads]

    def feed(self, seconds, events):
        """Sends alerts to all at an even rate; `events` are (second, action). Returns the alerts' numbers."""
        start = time.monotonic()
        first = self.next
        events = sorted(events, key=lambda event: event[0])
        for k in range(int(seconds * self.a.rate)):
            due = start + k / self.a.rate
            while events and time.monotonic() >= start + events[0][0]:
                events.pop(0)[1]()
            time.sleep(max(0.0, due - time.monotonic()))
            n = self.next
            self.next += 1
            line = 'cpu,host=h%d n=%di %d' % (n, n, time.time_ns())
            ours = threading.Thread(target=self.tell, args=(self.members, 0, n, lambda m: m.write(line, 'd', 'r')))
            ours.start()
            self.tell(self.alertmanagers, 1, n, lambda peer: peer.post(n))
            ours.join()
        for _, what in events:
            what()
        return range(first, self.next)


def rows(clusters, phase, numbers):
    """Prints a table row for each system. True if the members met their targets."""
    good = True
    for which, name in enumerate(('kapacitord', 'Alertmanager')):
        seen = collections.defaultdict(list)
        for message, when, _ in clusters.receivers[which].ask('/seen')['arrivals']:
            seen[int(message)].append(when)
        took = sorted(min(seen[n]) - clusters.begun[which][n] for n in numbers if n in seen)
        lost = sum(1 for n in numbers if n not in seen)
        more = [len(seen[n]) - 1 for n in numbers if n in seen]
        print(
            '| %s | %s | %d | %d | %d | %d | %.0f ms | %.2f s | %.2f s |'
            % (
                phase,
                name,
                len(numbers),
                lost,
                sum(m > 0 for m in more),
                max(more, default=0) + 1,
                percentile(took, 0.5) * 1000,
                percentile(took, 0.99),
                took[-1] if took else float('nan'),
            ),
            flush=True,
        )
        if which == 0:
            good = not lost and (phase != 'no fault' or not any(more))
    return good


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True, help='directory of kapacitord')
    p.add_argument('--rate', type=int, default=20, help='alerts a second')
    p.add_argument('--delay', type=float, default=10, help='delay-per-member, seconds')
    p.add_argument('--peer-timeout', type=float, default=15, help='peer timeout of Alertmanager, seconds')
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    if not shutil.which('prometheus-alertmanager'):
        sys.exit("needs Debian's prometheus-alertmanager")
    isolate()
    waits = 2 * max(a.delay, a.peer_timeout) + 5  # every other peer's turn
    with contextlib.ExitStack() as stack:
        dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='peers-', dir=a.data))
        clusters = Clusters(a, dir, stack)
        print(
            '| phase | | alerts | lost | with copies | most arrivals | p50 | p99 | max |\n'
            '|---|---|---|---|---|---|---|---|---|'
        )
        numbers = clusters.feed(30, [])
        time.sleep(waits)
        good = rows(clusters, 'no fault', numbers)
        killed = clusters.first()
        numbers = clusters.feed(60, [(10, lambda: [peer.kill() for peer in killed])])
        time.sleep(waits)
        good &= rows(clusters, 'kill -9 of the first', numbers)
        [peer.start() for peer in killed]
        settle(clusters.members)
        settle_alertmanagers(clusters.alertmanagers)
        alone = HOSTS[clusters.members.index(clusters.first()[0])]
        numbers = clusters.feed(75, [(5, lambda: clusters.network.cut(alone, HOSTS)), (65, clusters.network.heal)])
        time.sleep(waits)
        good &= rows(clusters, 'one cut off for 60 s', numbers)
        return 0 if good else 1


if __name__ == '__main__':
    sys.exit(main())
