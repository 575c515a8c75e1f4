#!/usr/bin/env python3
"""Compares kapacitord with Prometheus and Alertmanager: time from a bad sample to the webhook, CPU and memory.

prometheus.py --programs DIR [--hosts 1000] [--busy 100] [--seconds 120] [--picture FILE.svg] [--data DIR]

Four systems run at the same time, and each gets ten CPU values from each host every 10 s. The hosts write to
kapacitord, or to an influxd that it subscribes to. Prometheus scrapes them, once with the intervals of Debian's
configuration and once tuned for latency. All have two rules: a value is above 90, and its mean over a minute is above
80. Once the windows are full, `busy` hosts become busy, one after another over `seconds`, and stay so.

The time runs from when the sample that makes a rule true leaves its host, so it leaves out the wait for that sample.
CPU and memory are means over the time after the windows are full. Takes five minutes. Exits with 1 if a system misses
an alert or sends a false one, or if it did not get its samples.
"""

import argparse
import asyncio
import collections
import contextlib
import json
import os
import pathlib
import resource
import statistics
import sys
import tempfile
import time

from cluster import start_member
from comparison_picture import Result, picture
from harness.checks import check, until
from harness.influxd import Influxd
from harness.ports import free_port
from harness.process import Process
from hosts import EVERY, Hosts
from timing_receiver import TimingReceiver, percentile

PICTURE = pathlib.Path(__file__).parents[2] / 'docs/pictures/comparison.svg'
WARM_UP = 75  # seconds: Prometheus finds its targets, and the windows fill
LAST_ALERT = 105  # seconds after a host becomes busy: five samples, an evaluation, group_wait, and ten to spare
# Rule -> how many bad samples make it true. Five of the six in a window take the mean above 80, and four do not.
BAD_SAMPLES = {'threshold': 1, 'mean': 5}
CPU = "stream|from().measurement('cpu').groupBy('host')"
ALERT = (
    """|alert().crit(lambda: %s).stateChangesOnly().message('{{ .TaskName }} {{ index .Tags "host" }}').topic('t')"""
)
TICKSCRIPTS = {
    'threshold': CPU + ALERT % '"usage_user" > 90.0',
    'mean': CPU + "|window().period(1m).every(10s)|mean('usage_user')" + ALERT % '"mean" > 80.0',
}
PROMQL = {'threshold': 'cpu_usage_user > 90', 'mean': 'avg_over_time(cpu_usage_user[1m]) > 80'}


class System:
    """Processes that watch hosts and send to a receiver. The end of `stack` stops them."""

    def __init__(self, name, a, stack):
        self.name = name
        self.stack = stack
        self.programs = a.programs
        self.dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='prometheus-', dir=a.data))
        self.receiver = stack.enter_context(TimingReceiver())
        self.hosts = Hosts(a.hosts)
        self.processes = {}
        self.memory = collections.defaultdict(list)

    def start_kapacitord(self, *options):
        member = self.stack.enter_context(start_member(self.programs, self.dir + '/kapacitord', *options))
        self.processes['kapacitord'] = member
        until('kapacitord is ready', member.is_ready)
        member.define_handler('t', self.receiver.handler)
        for rule, script in TICKSCRIPTS.items():
            member.define(rule, script, 'telegraf')
        return member

    def start_kapacitord_with_influxd(self):
        influxd = self.stack.enter_context(Influxd(self.dir + '/influxd'))
        influxd.run()
        influxd.query('CREATE DATABASE telegraf')
        self.start_kapacitord({'influxdb': [{'enabled': True, 'urls': [influxd.url]}]})
        self.processes['influxd'] = influxd
        until('kapacitord subscribes', lambda: influxd.subscriptions('telegraf'))
        return influxd

    def start_prometheus(self, targets, evaluation_interval, group_wait):
        alertmanager = '127.0.0.1:%d' % free_port()
        hosts = [{'targets': [target], 'labels': {'instance': 'h%d' % n}} for n, target in enumerate(targets)]
        rules = [
            {'alert': rule, 'expr': query, 'annotations': {'message': rule + ' {{ $labels.instance }}'}}
            for rule, query in PROMQL.items()
        ]
        prometheus = {
            'global': {'scrape_interval': '%ds' % EVERY, 'evaluation_interval': evaluation_interval},
            'scrape_configs': [{'job_name': 'telegraf', 'static_configs': hosts}],
            'rule_files': ['rules.yml'],
            'alerting': {'alertmanagers': [{'static_configs': [{'targets': [alertmanager]}]}]},
        }
        self.start(
            'Prometheus',
            ['prometheus', '--storage.tsdb.path=data', '--web.listen-address=127.0.0.1:0'],
            {'config.yml': prometheus, 'rules.yml': {'groups': [{'name': 'cpu', 'rules': rules}]}},
        )
        # Each alert is a group of its own. Otherwise it would wait for group_interval after an earlier one.
        route = {'receiver': 'webhook', 'group_by': ['...'], 'group_wait': group_wait}
        receiver = {'name': 'webhook', 'webhook_configs': [{'url': self.receiver.url + '/ok', 'send_resolved': False}]}
        listen = ['--web.listen-address=' + alertmanager, '--cluster.listen-address=']
        self.start(
            'Alertmanager',
            ['prometheus-alertmanager', '--storage.path=data', *listen],
            {'config.yml': {'route': route, 'receivers': [receiver]}},
        )

    def start(self, name, command, files):
        process = Process([*command, '--config.file=config.yml'], os.path.join(self.dir, name))
        for file, content in files.items():
            pathlib.Path(process.dir, file).write_text(json.dumps(content))  # JSON is YAML
        self.processes[name] = self.stack.enter_context(process)
        process.start()

    def begin_measuring(self):
        self.began = time.monotonic()
        self.hosts.samples = 0
        self.cpu_before = {name: process.cpu() for name, process in self.processes.items()}

    def record_memory(self):
        for name, process in self.processes.items():
            process.check_is_running()
            self.memory[name].append(process.memory())

    def result(self):
        seconds = time.monotonic() - self.began
        due = self.hosts.count * seconds / EVERY
        check(self.name + ' gets its samples', self.hosts.samples > 0.98 * due, (self.hosts.samples, due))
        cpu = {name: 100 * (it.cpu() - self.cpu_before[name]) / seconds for name, it in self.processes.items()}
        memory = {name: statistics.mean(values) for name, values in self.memory.items()}
        return Result(self.name, self.delays(), cpu, memory)

    def delays(self):
        """Rule -> the median and the 95th percentile, in seconds."""
        arrived = {}
        for message, when, _ in self.receiver.ask('/seen')['arrivals']:
            arrived.setdefault(message, when)
        mistakes = arrived.keys() ^ {'%s h%d' % (rule, host) for rule in BAD_SAMPLES for host in self.hosts.busy}
        check(self.name + ' sends the right alerts', not mistakes, 'missing or false: %s' % sorted(mistakes)[:10])
        delays = {}
        for rule, count in BAD_SAMPLES.items():
            took = sorted(
                arrived['%s h%d' % (rule, host)] - left[count - 1] for host, left in self.hosts.bad_samples.items()
            )
            delays[rule] = percentile(took, 0.5), percentile(took, 0.95)
        return delays


async def play(a, systems):
    """Makes hosts busy, and returns the results."""
    await asyncio.sleep(WARM_UP)
    for system in systems:
        system.begin_measuring()
    began = time.monotonic()
    for second in range(a.seconds + LAST_ALERT):
        busy = min(a.busy, a.busy * (second + 1) // a.seconds)
        for system in systems:
            system.hosts.busy = {n * a.hosts // a.busy for n in range(busy)}
            system.record_memory()
        await asyncio.sleep(began + second + 1 - time.monotonic())
    return [system.result() for system in systems]


async def measure(a):
    with contextlib.ExitStack() as stack:
        names = 'kapacitord alone', 'kapacitord with InfluxDB', 'Prometheus, tuned', 'Prometheus, defaults'
        alone, stored, tuned, default = systems = [System(name, a, stack) for name in names]
        member = alone.start_kapacitord()
        influxd = stored.start_kapacitord_with_influxd()
        tuned.start_prometheus(await tuned.hosts.listen(), evaluation_interval='1s', group_wait='0s')
        default.start_prometheus(await default.hosts.listen(), evaluation_interval='15s', group_wait='30s')
        async with asyncio.TaskGroup() as group:
            writers = [
                group.create_task(alone.hosts.write(member.address, '/write?db=telegraf&rp=autogen')),
                group.create_task(stored.hosts.write(influxd.address, '/write?db=telegraf')),
            ]
            results = await play(a, systems)
            for writer in writers:
                writer.cancel()
        return results


def print_table(results):
    print('| | threshold: median, p95 | mean: median, p95 | CPU, % of a core | memory, MB |\n|---|---|---|---|---|')
    for result in results:
        print('| %s | %s |' % (result.name, ' | '.join(result.cells())))


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True, help='directory of kapacitord')
    p.add_argument('--hosts', type=int, default=1000)
    p.add_argument('--busy', type=int, default=100, help='hosts that become busy')
    p.add_argument('--seconds', type=int, default=120, help='the time over which they become busy')
    p.add_argument('--picture', default=PICTURE, help='where to write the chart; default: in docs/pictures')
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    if not 0 < a.busy <= a.hosts:
        p.error('--busy must be between 1 and --hosts')
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))  # each host takes six sockets
    results = asyncio.run(measure(a))
    print_table(results)
    pathlib.Path(a.picture).write_text(picture(a.hosts, results))


if __name__ == '__main__':
    sys.exit(main())
