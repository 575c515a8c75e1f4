#!/usr/bin/env python3
"""Resends the same firing alerts to one member and to one Alertmanager, and compares their cost.

Each alert has eight labels, three annotations and a generatorURL. As with Prometheus, it's sent
once a minute, in requests of 256 alerts, and is valid for four minutes. Both systems group the
alerts by name, and notify a webhook. The first minute raises the alerts; the others only repeat
them. The member must need less CPU and memory than Alertmanager. The goal is half of each.
"""

import argparse
import contextlib
import datetime
import json
import pathlib
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass

from cluster import start_member
from harness.api import Server
from harness.checks import until
from harness.ports import free_port
from harness.process import Process
from report import Report, option_parser
from timing_receiver import TimingReceiver

RULES = 100
BATCH = 256
JSON = {'Content-Type': 'application/json'}


@dataclass
class System:
    name: str
    process: Process
    server: Server
    receiver: TimingReceiver

    def notifications(self) -> int:
        return int(self.receiver.ask('/count'))

    def files_written_since(self, since: float) -> int:
        files = pathlib.Path(self.process.dir, 'data').rglob('*')
        return sum(file.stat().st_mtime > since for file in files)


def start_ours(options: argparse.Namespace, dir: pathlib.Path, stack: contextlib.ExitStack) -> System:
    receiver = stack.enter_context(TimingReceiver())
    member = stack.enter_context(start_member(options.programs, str(dir / 'member')))
    member.wait_until_it_serves()
    notify = {'group-by': ['alertname'], 'wait': '%gs' % (options.period / 2), 'interval': '%gs' % (5 * options.period)}
    member.define_handler('alerts', receiver.handler | {'notify': notify})
    return System('Kapacitor', member, member, receiver)


def start_alertmanager(options: argparse.Namespace, dir: pathlib.Path, stack: contextlib.ExitStack) -> System:
    receiver = stack.enter_context(TimingReceiver())
    server = Server('127.0.0.1:%d' % free_port('127.0.0.1'))
    command = [options.alertmanager, '--config.file=alertmanager.yml', '--storage.path=data']
    command += ['--web.listen-address=' + server.address, '--cluster.listen-address=', '--log.level=warn']
    process = stack.enter_context(Process(command, dir / 'alertmanager'))
    # With a period of a minute, these are the defaults of both systems.
    timers = {'group_wait': '%ds' % (options.period / 2), 'group_interval': '%ds' % (5 * options.period)}
    webhook = {'url': receiver.url + '/ok'}
    config = {
        'route': {'receiver': 'w', 'group_by': ['alertname'], **timers},
        'receivers': [{'name': 'w', 'webhook_configs': [webhook]}],
    }
    pathlib.Path(process.dir, 'alertmanager.yml').write_text(json.dumps(config))
    process.start()
    until('Alertmanager serves', lambda: server.ask('GET', '/-/ready').status == 200)
    return System('Alertmanager', process, server, receiver)


def timestamp(seconds: float) -> str:
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).isoformat(timespec='milliseconds')


def alert(number: int, alerts: int, starts_at: str) -> dict[str, object]:
    rule, host = divmod(number, max(1, alerts // RULES))
    instance = 'node-%05d.example.org:9100' % host
    return {
        'labels': {
            'alertname': 'ResourceExhausted%d' % rule,
            'cluster': 'production-eu',
            'instance': instance,
            'job': 'node-exporter',
            'namespace': 'team-%d' % (host % 20),
            'pod': 'service-%d-%08x' % (rule, number * 2654435761 % 2**32),
            'prometheus': 'monitoring/main',
            'severity': 'warning' if rule % 2 else 'critical',
        },
        'annotations': {
            'summary': 'A resource is almost exhausted.',
            'description': 'Resource %d on %s has been more than 90%% used for 15 minutes.' % (rule, instance),
            'runbook_url': 'https://runbooks.example.org/resources/%d' % rule,
        },
        'generatorURL': 'http://prometheus:9090/graph?g0.expr=resource_%d_used_ratio+%%3E+0.9&g0.tab=1' % rule,
        'startsAt': starts_at,
        'endsAt': 'ENDS_AT',
    }


def requests(alerts: int) -> Iterator[str]:
    starts_at = timestamp(time.time())
    for first in range(0, alerts, BATCH):
        yield json.dumps([alert(number, alerts, starts_at) for number in range(first, min(alerts, first + BATCH))])


def send_rounds(systems: list[System], bodies: list[str], period: float, rounds: int) -> list[float]:
    """Spreads the requests over each period. Returns the seconds of CPU that each system took."""
    before = [system.process.cpu() for system in systems]
    start = time.monotonic()
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(contextlib.closing(system.server.connection())) for system in systems]
        for step, body in enumerate(bodies * rounds):
            time.sleep(max(0.0, start + step * period / len(bodies) - time.monotonic()))
            dated = body.replace('ENDS_AT', timestamp(time.time() + 4 * period))
            for connection in connections:
                connection.call('POST', '/api/v2/alerts', dated, JSON)
    time.sleep(max(0.0, start + rounds * period - time.monotonic()))
    return [system.process.cpu() - cpu for system, cpu in zip(systems, before, strict=True)]


def compare(options: argparse.Namespace, report: Report, alerts: int) -> None:
    def show(what: str, values: list[float], unit: str) -> None:
        figures = '; '.join('%.2f %s' % (value, unit) for value in values)
        report.show('%d alerts, %s: ours; Alertmanager' % (alerts, what), figures)

    def row(what: str, values: list[float], unit: str) -> None:
        show(what, values, unit)
        report.ratio('%d alerts, %s: ours / Alertmanager' % (alerts, what), values[0], values[1], 1)

    with contextlib.ExitStack() as stack:
        dir = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.data)))
        systems = [start(options, dir, stack) for start in (start_ours, start_alertmanager)]
        ours = systems[0]
        bodies = list(requests(alerts))

        # The last groups are sent during the second round.
        raising = send_rounds(systems, bodies, options.period, 2)
        notified, raised_at = ours.notifications(), time.time()
        resending = send_rounds(systems, bodies, options.period, options.rounds)

        show('CPU of the first two rounds', raising, 's')
        row('CPU of each later round', [cpu / options.rounds for cpu in resending], 's')
        row('CPU of all rounds', [first + rest for first, rest in zip(raising, resending, strict=True)], 's')
        row('resident memory', [system.process.memory() for system in systems], 'MB')
        row('peak memory', [system.process.memory('VmHWM') for system in systems], 'MB')
        for system in systems:
            count = system.notifications()
            report.require(
                '%d alerts, notifications by %s' % (alerts, system.name), count, '≥ %d' % RULES, count >= RULES
            )
        report.equal('%d alerts, our notifications in later rounds' % alerts, ours.notifications() - notified, 0)
        report.equal('%d alerts, files that we wrote in later rounds' % alerts, ours.files_written_since(raised_at), 0)


def main() -> int:
    parser = option_parser(__doc__)
    parser.add_argument('--alerts', type=int, nargs='+', default=[10_000, 100_000])
    parser.add_argument('--period', type=float, default=60, help='seconds between two copies of an alert')
    parser.add_argument('--rounds', type=int, default=3, help='rounds that only repeat the alerts')
    parser.add_argument('--alertmanager', default='prometheus-alertmanager', help='its program')
    options = parser.parse_args()
    report = Report()
    for alerts in options.alerts:
        compare(options, report, alerts)
    return int(report.status)


if __name__ == '__main__':
    sys.exit(main())
