#!/usr/bin/env python3
"""Measures a usual site beside Prometheus: CPU, memory, and the time from a sample to the webhook.

usual_site.py --programs DIR [--baseline DIR] [--hosts 1000] [--picture FILE.svg] [--data DIR]

Four systems run at the same time, and each gets 15 points from each host every 10 s. The hosts
write to an influxd that kapacitord subscribes to, or to kapacitord alone. Prometheus scrapes them,
once with the intervals of Debian's configuration and once tuned for latency. With --baseline, the
first system runs only beside another build of kapacitord.

kapacitord and InfluxDB have their default options. kapacitord runs the library, and Prometheus
those of its rules that get data. Two more rules are timed: a value is above 90, and its mean over a
minute is above 80. Once their windows are full, `busy` hosts become busy, one after another over
`seconds`.

The time runs from when the sample that makes a rule true leaves its host. CPU and memory are means
over the time after the windows are full. Takes five minutes. Fails if a system misses samples or
alerts or sends a false one, or if kapacitord takes more than 0.275 of the CPU of InfluxDB.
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

from comparison_picture import Result, picture
from harness.checks import check, until
from harness.influxd import Influxd
from harness.member import Member, kapacitord
from harness.ports import free_port
from harness.process import Process
from hosts import EVERY, Hosts
from timing_receiver import TimingReceiver, percentile

ROOT = pathlib.Path(__file__).resolve().parents[2]
PICTURE = ROOT / 'docs/pictures/comparison.svg'
LIBRARY = ROOT / 'library'
MAX_SHARE_OF_INFLUXD = 0.275
WARM_UP = 75  # seconds: Prometheus finds its targets, and the windows fill
# Seconds after a host becomes busy: five samples, an evaluation, group_wait, and ten to spare.
LAST_ALERT = 105
# Rule -> how many bad samples make it true. It takes five of a window's six for a mean above 80.
BAD_SAMPLES = {'threshold': 1, 'mean': 5}
CPU = """stream|from().measurement('cpu').where(lambda: "cpu" == 'cpu-total').groupBy('host')"""
ALERT = (
    """|alert().crit(lambda: %s).stateChangesOnly().message('{{ .TaskName }} {{ index .Tags "host" }}').topic('t')"""
)
TICKSCRIPTS = {
    'threshold': CPU + ALERT % '"usage_user" > 90.0',
    'mean': CPU + "|window().period(1m).every(10s)|mean('usage_user')" + ALERT % '"mean" > 80.0',
}
PROMQL = {
    'threshold': 'cpu_usage_user{cpu="cpu-total"} > 90',
    'mean': 'avg_over_time(cpu_usage_user{cpu="cpu-total"}[1m]) > 80',
}
LIBRARY_IN_PROMQL = {
    'cpu_high': 'cpu_usage_idle{cpu="cpu-total"} < 10',
    'disk_filling': 'predict_linear(disk_used_percent{mode!="ro"}[1h], 4 * 3600) > 99',
    'disk_full': 'disk_used_percent{mode!="ro"} > 90',
    'disk_inodes': 'disk_inodes_used{mode!="ro"} / disk_inodes_total > 0.9',
    'host_down': 'up == 0',
    'memory_low': 'mem_available_percent < 10',
    'network_errors': 'rate(net_err_in[2m]) + rate(net_err_out[2m])'
    ' > 0.01 * (rate(net_packets_recv[2m]) + rate(net_packets_sent[2m]))',
}
# The harness turns these off, but they are on by default.
ACCESS_LOG = {'http': {'log-enabled': True}}
SELF_MONITORING = {'monitor': {'store-enabled': True}}


class System:
    """Processes that watch hosts and send to a receiver. The end of `stack` stops them."""

    def __init__(self, name, arguments, stack):
        self.name = name
        self.stack = stack
        self.dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='site-', dir=arguments.data))
        self.receiver = stack.enter_context(TimingReceiver())
        self.hosts = Hosts(arguments.hosts)
        self.processes = {}
        self.memory = collections.defaultdict(list)

    def start_kapacitord(self, programs, library, *options):
        load = {'load': {'enabled': True, 'dir': os.path.abspath(library)}}
        member = Member(kapacitord(programs), self.dir + '/kapacitord', ACCESS_LOG, load, *options)
        self.processes['kapacitord'] = self.stack.enter_context(member)
        member.run()
        until('kapacitord is ready', member.is_ready)
        rules = len(os.listdir(os.path.join(library, 'tasks')))
        until('the library is loaded', lambda: member.metric('kapacitor_tasks') == rules)
        member.define_handler('t', self.receiver.handler)
        for rule, script in TICKSCRIPTS.items():
            member.define(rule, script, 'telegraf')
        return member

    def start_kapacitord_with_influxd(self, programs, library):
        influxd = self.stack.enter_context(Influxd(self.dir + '/influxd', ACCESS_LOG, SELF_MONITORING))
        influxd.run()
        influxd.query('CREATE DATABASE telegraf')
        self.start_kapacitord(programs, library, {'influxdb': [{'enabled': True, 'urls': [influxd.url]}]})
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
        library = [{'alert': rule, 'expr': query, 'for': '10m'} for rule, query in LIBRARY_IN_PROMQL.items()]
        groups = [{'name': 'timed', 'rules': rules}, {'name': 'library', 'interval': '15s', 'rules': library}]
        prometheus = {
            'global': {'scrape_interval': '%ds' % EVERY, 'evaluation_interval': evaluation_interval},
            'scrape_configs': [{'job_name': 'telegraf', 'static_configs': hosts}],
            'rule_files': ['rules.yml'],
            'alerting': {'alertmanagers': [{'static_configs': [{'targets': [alertmanager]}]}]},
        }
        self.start(
            'Prometheus',
            ['prometheus', '--storage.tsdb.path=data', '--web.listen-address=127.0.0.1:0'],
            {'config.yml': prometheus, 'rules.yml': {'groups': groups}},
        )
        # Each alert is a group of its own. Otherwise it would wait for group_interval.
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
        cpu = {
            name: 100 * (process.cpu() - self.cpu_before[name]) / seconds for name, process in self.processes.items()
        }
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


async def play(arguments, systems):
    """Makes hosts busy, and returns the results."""
    await asyncio.sleep(WARM_UP)
    for system in systems:
        system.begin_measuring()
    began = time.monotonic()
    for second in range(arguments.seconds + LAST_ALERT):
        busy = min(arguments.busy, arguments.busy * (second + 1) // arguments.seconds)
        for system in systems:
            system.hosts.busy = {n * arguments.hosts // arguments.busy for n in range(busy)}
            system.record_memory()
        await asyncio.sleep(began + second + 1 - time.monotonic())
    return [system.result() for system in systems]


async def measure(arguments):
    with contextlib.ExitStack() as stack:
        systems = []
        writers = []

        def add(name):
            systems.append(System(name, arguments, stack))
            return systems[-1]

        def add_with_influxd(name, programs, library):
            system = add(name)
            influxd = system.start_kapacitord_with_influxd(programs, library)
            writers.append(system.hosts.write([influxd.address], '/write?db=telegraf'))

        add_with_influxd('kapacitord with InfluxDB', arguments.programs, LIBRARY)
        if arguments.baseline:
            add_with_influxd('baseline with InfluxDB', arguments.baseline, arguments.baseline_library)
        else:
            alone = add('kapacitord alone')
            member = alone.start_kapacitord(arguments.programs, LIBRARY)
            writers.append(alone.hosts.write([member.address], '/write?db=telegraf&rp=autogen'))
            tuned = add('Prometheus, tuned')
            tuned.start_prometheus(await tuned.hosts.listen(), evaluation_interval='1s', group_wait='0s')
            default = add('Prometheus, defaults')
            default.start_prometheus(await default.hosts.listen(), evaluation_interval='15s', group_wait='30s')
        async with asyncio.TaskGroup() as group:
            writing = [group.create_task(writer) for writer in writers]
            results = await play(arguments, systems)
            for task in writing:
                task.cancel()
        return results


def print_table(results):
    print('| | threshold: median, p95 | mean: median, p95 | CPU, % of a core | memory, MB |\n|---|---|---|---|---|')
    for result in results:
        print('| %s | %s |' % (result.name, ' | '.join(result.cells())))


def raise_file_limit():
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))  # each host takes six sockets


def main():
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    parser.add_argument('--programs', required=True, help='directory of kapacitord')
    parser.add_argument('--baseline', help='directory of another build, to compare with instead of Prometheus')
    parser.add_argument('--baseline-library', default=LIBRARY, help='the library of that build')
    parser.add_argument('--hosts', type=int, default=1000)
    parser.add_argument('--busy', type=int, default=100, help='hosts that become busy')
    parser.add_argument('--seconds', type=int, default=120, help='the time over which they become busy')
    parser.add_argument('--picture', default=PICTURE, help='where to write the chart; default: in docs/pictures')
    parser.add_argument('--data', default=None, help='where data directories are created')
    arguments = parser.parse_args()
    if not 0 < arguments.busy <= arguments.hosts:
        parser.error('--busy must be between 1 and --hosts')
    raise_file_limit()
    results = asyncio.run(measure(arguments))
    print_table(results)
    if not arguments.baseline:
        pathlib.Path(arguments.picture).write_text(picture(arguments.hosts, results))
    share = results[0].cpu['kapacitord'] / results[0].cpu['influxd']
    print('kapacitord takes %.2f of the CPU of InfluxDB' % share)
    check('its share is at most %g' % MAX_SHARE_OF_INFLUXD, share <= MAX_SHARE_OF_INFLUXD, share)


if __name__ == '__main__':
    sys.exit(main())
