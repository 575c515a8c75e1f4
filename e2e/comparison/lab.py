"""The processes of a comparison: one influxd, a cluster, an undisturbed member, and a receiver for each of the two sides."""

import collections
import datetime
import json
import os
import shutil
import signal
import sys
import tempfile
import time
import urllib.parse

sys.path.append(os.path.join(os.path.dirname(__file__), '..', 'demo'))

from harness import member
from harness.network import HERE, Network, address, within
from world import check, http, until

UNDISTURBED, INFLUXD = 90, 99  # hosts; those of the cluster are 1, 2, …
HTTP, RPC, GOSSIP = 9092, 9091, 9090
DELAY = 10  # seconds: delay-per-member, the default
PATIENCE = 90  # seconds for a step that only a busy machine makes slow
SIDES = ['undisturbed', 'cluster']  # each has a receiver, and a database for influxDBOut
INFLUXD_CONF = """reporting-disabled = true
[meta]
  dir = "{dir}/data/meta"
[data]
  dir = "{dir}/data/data"
  wal-dir = "{dir}/data/wal"
  query-log-enabled = false
[monitor]
  store-enabled = false
[http]
  log-enabled = false
"""
SUBSCRIBER = """[[influxdb]]
  enabled = true
  urls = ["%s"]
  subscriptions-sync-interval = "15s"
  [influxdb.subscriptions]
    lab = ["autogen"]
"""

Alert = collections.namedtuple('Alert', 'id time level message arrived')


class Influxd(member.Server):
    def __init__(self, dir):
        os.makedirs(dir)
        self.dir, self.url = dir, 'http://%s:8086' % address(INFLUXD)
        conf = os.path.join(dir, 'influxdb.conf')
        with open(conf, 'w') as f:
            f.write(INFLUXD_CONF.format(dir=dir))
        self.command = [*within(INFLUXD), 'influxd', '-config', conf]
        self.start()

    def query(self, text, database='lab'):
        form = urllib.parse.urlencode({'q': text, 'db': database, 'epoch': 's'})
        result = json.loads(http(self.url + '/query', form.encode()))['results'][0]
        check('InfluxDB accepts `%s`' % text, 'error' not in result, result.get('error'))
        return result.get('series', [])

    def write(self, lines):
        http(self.url + '/write?db=lab&precision=s', '\n'.join(lines).encode())

    def subscriptions(self, subscriber):
        """The names of the subscriptions that lead to a member."""
        rows = [row for series in self.query('SHOW SUBSCRIPTIONS') for row in series['values']]
        return [name for _, name, _, urls in rows if urllib.parse.urlsplit(urls[0]).hostname == subscriber.host]

    def drop_subscriptions(self, subscriber):
        for name in self.subscriptions(subscriber):
            self.query('DROP SUBSCRIPTION "%s" ON "lab"."autogen"' % name)


class Receiver(member.Server):
    def __init__(self, dir, port):
        os.makedirs(dir)
        listen = '%s:%d' % (address(HERE), port)
        self.dir, self.file, self.url = dir, os.path.join(dir, 'alerts'), 'http://%s/alerts' % listen
        self.command = [sys.executable, os.path.join(os.path.dirname(__file__), 'harness', 'receiver.py'), self.file, '--address', listen]
        self.start()

    def alerts(self):
        """In order of arrival. Times are in seconds."""
        with open(self.file) as f:
            lines = [json.loads(line) for line in f if line.endswith('\n')]
        seconds = lambda text: int(datetime.datetime.fromisoformat(text[:19] + '+00:00').timestamp())
        return [Alert(a['id'], seconds(a['time']), a['level'], a['message'], a['arrived']) for a in lines]


class Member(member.Member):
    def __init__(self, programs, dir, number, influxd, task_members):
        self.number = number
        super().__init__(
            programs,
            dir,
            DELAY,
            'INFO',
            address(number),
            (HTTP, RPC, GOSSIP),
            within(number),
            cluster='task-members = %d' % task_members,
            sections=SUBSCRIBER % influxd.url,
        )

    def __str__(self):
        return 'member %d' % self.number

    def api(self, method, path, data=None):
        return json.loads(self.call(method, '/kapacitor/v1' + path, data) or '{}')

    def id(self):
        with open(os.path.join(self.dir, 'data', 'server.id')) as f:
            return f.read().strip()

    def wait_until_ready(self):
        until('%s is ready' % self, lambda: self.call('GET', '/kapacitor/v1/ready') is not None, PATIENCE)

    def stop(self):
        self.process.terminate()
        self.wait_until_stopped()

    def wait_until_stopped(self):
        until('%s exits' % self, lambda: self.process.poll() is not None, PATIENCE)

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def write_directly(self, line):
        http('http://%s:%d/kapacitor/v1/write?db=lab&rp=autogen&precision=s' % (self.host, HTTP), line.encode())

    def metric(self, name):
        """The sum over all labels. A metric that does not exist is an error, not 0."""
        metrics = self.metrics()
        check('%s has the metric %s' % (self, name), name in metrics, 'it is not in /metrics')
        return metrics[name]

    def running_tasks(self):
        id = self.id()
        return {
            task['id']
            for task in self.api('GET', '/cluster')['tasks']
            if any(run['member'] == id for run in task['runs'])
        }

    def state(self, task):
        """What the task's httpOut serves: the newest values of each group."""
        series = self.api('GET', '/tasks/%s/state' % task)['series'] or []
        return {','.join(s['tags'].values()): [dict(zip(s['columns'], row)) for row in s['values']] for s in series}


class Lab:
    """All processes. `close` always stops them."""

    def __init__(self, programs, task_members):
        self.programs, self.task_members = os.path.abspath(programs), task_members
        self.dir, self.began = tempfile.mkdtemp(prefix='kapacitor-comparison-'), time.time()
        self.network = Network()
        self.servers = []
        self.members = []  # those that belong to the cluster now

    def say(self, text):
        print('%5.0f s  %s' % (time.time() - self.began, text), flush=True)

    def start(self, members):
        self.network.add(INFLUXD)
        self.influxd = self.own(Influxd(os.path.join(self.dir, 'influxd')))
        self.receivers = {
            side: self.own(Receiver(os.path.join(self.dir, 'receiver-' + side), 8000 + n))
            for n, side in enumerate(SIDES)
        }
        until('influxd answers', lambda: http(self.influxd.url + '/ping') == '', PATIENCE)
        until('the receivers listen', lambda: all(os.path.exists(r.file) for r in self.receivers.values()), PATIENCE)
        for database in ['lab', *SIDES]:
            self.influxd.query('CREATE DATABASE "%s"' % database)
        self.undisturbed = self.start_member(UNDISTURBED)
        for new in [self.start_member(n + 1) for n in range(members)]:
            self.join(new)
        self.undisturbed.wait_until_ready()
        for m in [self.undisturbed, *self.members]:
            until('%s has one subscription' % m, lambda: len(self.influxd.subscriptions(m)) == 1, PATIENCE)

    def own(self, server):
        self.servers.append(server)
        return server

    def start_member(self, number):
        self.network.add(number)
        dir, task_members = (
            os.path.join(self.dir, 'member-%d' % number),
            0 if number == UNDISTURBED else self.task_members,
        )
        return self.own(Member(self.programs, dir, number, self.influxd, task_members))

    def join(self, new):
        new.wait_until_ready()
        if self.members:
            until('%s is added' % new, lambda: self.members[0].add(new) is None, 40)
        self.members.append(new)
        new.wait_until_ready()

    def runners(self):
        """Task -> the members of the cluster that run it."""
        runners = collections.defaultdict(list)
        for m in self.members:
            for task in m.running_tasks():
                runners[task].append(m)
        return runners

    def members_per_task(self):
        return min(self.task_members or len(self.members), len(self.members))

    def close(self, keep):
        """`keep`: a directory for the logs and the alerts, or None."""
        for server in self.servers:
            server.kill()
        if keep:
            shutil.copytree(self.dir, keep, dirs_exist_ok=True, ignore=shutil.ignore_patterns('data'))
        shutil.rmtree(self.dir, ignore_errors=True)
