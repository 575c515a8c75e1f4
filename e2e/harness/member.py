"""A member as a process, for measurements: its configuration, its HTTP API, its metrics and its use of the CPU."""

import collections
import contextlib
import http.client
import json
import os
import random
import socket
import subprocess
import sys
import time

CONF = """hostname = "{host}"
data_dir = "{dir}/data"
[http]
  bind-address = "{host}:{http}"
  log-enabled = false
[rpc]
  bind-address = "{host}:{rpc}"
[cluster]
  {cluster}
  bind-address = "{host}:{gossip}"
  keys = ["BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwc="]     # shared by all members, so that they can join each other
[alert]
  delay-per-member = "{delay:g}s"
  allow-exec = true
[logging]
  file = "{dir}/log"
  level = "{level}"
{sections}
"""
NO_INFLUXDB = '[[influxdb]]\n  enabled = false\n'


def free_ports(n):
    """Currently free, and below the kernel's ephemeral range."""
    with contextlib.ExitStack() as stack:
        ports = []
        for port in random.sample(range(10_000, 32_000), 1000):
            s = stack.enter_context(socket.socket())
            try:
                s.bind(('127.0.0.1', port))
            except OSError:
                continue
            ports.append(port)
            if len(ports) == n:
                return ports
    sys.exit('no free ports')


class Server:
    """A process with a command and a directory, which can be killed and started again."""

    def start(self):
        with open(os.path.join(self.dir, 'out'), 'ab') as out:
            self.process = subprocess.Popen(self.command, stdout=out, stderr=out)

    def kill(self):
        self.process.kill()
        self.process.wait()


class Member(Server):
    def __init__(
        self,
        programs,
        dir,
        delay,
        level,
        host='127.0.0.1',
        ports=None,
        within=(),
        cluster='share-definitions = false',
        sections=NO_INFLUXDB,
    ):
        """`within`: a command that runs the program somewhere else, as in a network namespace. `cluster`: options of
        [cluster]. `sections`: the rest of the configuration."""
        os.makedirs(dir, exist_ok=True)
        self.dir, self.host, self.within = dir, host, list(within)
        self.http, self.rpc, gossip = ports or free_ports(3)
        conf = os.path.join(dir, 'kapacitor.conf')
        with open(conf, 'w') as f:
            f.write(
                CONF.format(
                    dir=dir,
                    host=host,
                    http=self.http,
                    rpc=self.rpc,
                    gossip=gossip,
                    delay=delay,
                    level=level,
                    cluster=cluster,
                    sections=sections,
                )
            )
        self.command = [*self.within, os.path.join(programs, 'kapacitord'), '-config', conf]
        self.start()

    def call(self, method, path, data=None):
        c = http.client.HTTPConnection(self.host, self.http, timeout=30)
        token = os.path.join(self.dir, 'data', 'admin.token')  # this member's token, needed to change the cluster
        headers = {'Authorization': 'Bearer ' + open(token).read().strip()} if os.path.exists(token) else {}
        c.request(method, path, None if data is None else json.dumps(data), headers)
        r = c.getresponse()
        text = r.read()
        if r.status >= 300:
            raise OSError('%s %s: %d %s' % (method, path, r.status, text[:300]))
        return text.decode()

    def write(self, lines):
        c = http.client.HTTPConnection(self.host, self.http, timeout=30)
        c.request('POST', '/kapacitor/v1/write?db=d&rp=r', body=lines)
        status = c.getresponse().status
        if status != 204:
            raise OSError('write: %d' % status)

    def metrics(self):
        """Series -> value, and name -> sum over labels."""
        sums = collections.Counter()
        for line in self.call('GET', '/metrics').splitlines():
            if not line.startswith('#'):
                series, _, value = line.rpartition(' ')
                name = series.partition('{')[0]
                sums[name] += float(value)
                if series != name:
                    sums[series] = float(value)
        return sums

    def define(self, id, script):
        task = {'id': id, 'script': script, 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled'}
        self.call('POST', '/kapacitor/v1/tasks', task)

    def add(self, other):
        until('a member serves', lambda: other.call('GET', '/kapacitor/v1/ping') == '')
        self.call('POST', '/kapacitor/v1/cluster/members', {'rpc-address': '%s:%d' % (other.host, other.rpc)})

    def total_cpu(self):
        """Seconds of CPU, including threads that have ended."""
        fields = open('/proc/%d/stat' % self.process.pid).read().rpartition(')')[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf('SC_CLK_TCK')

    def memory(self):
        """Resident megabytes."""
        return (
            next(
                int(line.split()[1]) for line in open('/proc/%d/status' % self.process.pid) if line.startswith('VmRSS')
            )
            / 1024
        )

    def cpu(self):
        """Seconds of CPU per thread name."""
        seconds, tasks = collections.Counter(), '/proc/%d/task' % self.process.pid
        for task in os.listdir(tasks):
            name, _, rest = open(os.path.join(tasks, task, 'stat')).read().partition('(')[2].rpartition(')')
            fields = rest.split()
            seconds[name.rstrip('0123456789')] += (int(fields[11]) + int(fields[12])) / os.sysconf('SC_CLK_TCK')
        return seconds


def until(what, ask, within=30.0):
    end = time.monotonic() + within
    while True:
        try:
            if ask():
                return
        except OSError:
            pass
        if time.monotonic() > end:
            sys.exit('not within %g s: %s' % (within, what))
        time.sleep(0.05)


def form(members, task, handlers, topics=('t',)):
    """Forms a cluster, defines the task on each member and the handlers once, and waits until all are ready."""
    for m in members:
        until('a member serves', lambda: m.call('GET', '/kapacitor/v1/ping') == '')
    for m in members[1:]:
        members[0].add(m)
    for m in members:
        m.call('POST', '/kapacitor/v1/tasks', {'id': 'k', 'type': 'stream', 'script': task, 'status': 'enabled'})
    for topic in topics:
        for handler in handlers:
            members[0].call('POST', '/kapacitor/v1/alerts/topics/%s/handlers' % topic, handler)
    for m in members:
        for topic in topics:
            path = '/kapacitor/v1/alerts/topics/%s/handlers' % topic
            until('a member has the handlers', lambda: json.loads(m.call('GET', path))['handlers'])
    settle(members)


def settle(members):
    """Waits until all members show all as alive and ready."""

    def settled(m):
        seen = json.loads(m.call('GET', '/kapacitor/v1/cluster'))['members']
        return len(seen) == len(members) and all(s['status'] == 'alive' and s['ready'] for s in seen)

    for m in members:
        until('all are alive', lambda: settled(m), 60)
    time.sleep(1.5)  # a member that has just joined sends nothing for a second


def at(values, share):
    """The value below which a share of the sorted values lies."""
    return values[min(len(values) - 1, int(len(values) * share))] if values else float('nan')


def said(members, events):
    """Traffic between members per event: messages by name, and the calls that these travelled in."""
    counts, name = collections.Counter(), 'kapacitor_rpc_messages_total{message="'
    for metrics in (m.metrics() for m in members):
        counts['calls'] += metrics['kapacitor_rpc_calls_total']
        counts.update({series[len(name) : -2]: n for series, n in metrics.items() if series.startswith(name)})
    return {what: round(n / events, 2) for what, n in counts.most_common() if n >= events / 100}
