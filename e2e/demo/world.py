"""Three kapacitord processes on this machine, an alert receiver and optionally an influxd, for the demo and the browser tests."""

import collections
import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
DELAY = 2.0  # seconds: delay-per-member
NAMES = ['one', 'two', 'three']
CONF = """hostname = "{host}"
data_dir = "{dir}/data"

[auth]
  anonymous = ["all"]       # the demo listens on loopback only
[http]
  bind-address = "{host}:{port2}"
  alert-link = 'https://grafana.example.com/d/hosts?var-host={{{{ index .Tags "host" }}}}&from={{{{ .From }}}}'
[rpc]
  bind-address = "{host}:{port1}"
[cluster]
  bind-address = "{host}:{port0}"
[alert]
  delay-per-member = "{delay:g}s"       # short, to keep the demo quick: the default is 10s
[logging]
  level = "INFO"
[[influxdb]]
  enabled = {influx}
  urls = ["http://127.0.1.9:{influx_port}"]
  subscriptions-sync-interval = "1s"
"""
INFLUX_CONF = """reporting-disabled = true
bind-address = "127.0.1.9:{backup_port}"
[meta]
  dir = "{dir}/meta"
[data]
  dir = "{dir}/data"
  wal-dir = "{dir}/wal"
[monitor]
  store-enabled = false
[http]
  bind-address = "127.0.1.9:{port}"
  log-enabled = false
"""


class CheckFailed(Exception):
    """A check of the demo failed."""


def until(what, ask, within=20.0):
    """Polls until the result is true, and returns it."""
    end = time.time() + within
    while True:
        try:
            seen = ask()
        except OSError as e:
            seen, why = None, e
        else:
            why = seen
        if seen:
            return seen
        if time.time() > end:
            raise CheckFailed('%s: timed out after %g s (%r)' % (what, within, why))
        time.sleep(0.02)


def check(what, true, seen=''):
    if not true:
        raise CheckFailed('%s (%s)' % (what, seen))


def http(url, body=None):
    with urllib.request.urlopen(urllib.request.Request(url, data=body), timeout=10) as r:
        return r.read().decode()


def free_ports():
    """Returns the default ports if they are free on the demo's addresses, or else other free ports."""
    for base in [9090, *range(19090, 29090, 10)]:
        try:
            with contextlib.ExitStack() as stack:
                for host in ['127.0.1.%d' % (n + 1) for n in range(len(NAMES))]:
                    for port in range(base, base + 3):
                        s = stack.enter_context(socket.socket())
                        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                        s.bind((host, port))
            return base
        except OSError:
            continue
    raise CheckFailed('no free ports')


class World:
    """All running processes. `close` always stops them."""

    def __init__(self, programs, influx):
        self.programs, self.influx = os.path.abspath(programs), influx
        self.dir = tempfile.mkdtemp(prefix='kapacitor-demo-')
        self.processes, self.base = {}, free_ports()
        self.deliveries = os.path.join(self.dir, 'deliveries')
        self.influx_url = 'http://127.0.1.9:%d' % (self.base + 1000)

    def start(self, name, *command, environment=None):
        log = open(os.path.join(self.dir, name + '.log'), 'ab')
        self.processes[name] = subprocess.Popen(
            command, stdout=log, stderr=log, start_new_session=True, env={**os.environ, **(environment or {})}
        )

    def end(self, name, how=signal.SIGTERM):
        process = self.processes.pop(name)
        process.send_signal(how)
        try:
            process.wait(15)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
            raise CheckFailed('%s did not exit' % name)

    def close(self):
        for process in self.processes.values():
            process.kill()
        for process in self.processes.values():
            process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)

    def host(self, name):
        return '127.0.1.%d' % (NAMES.index(name) + 1)

    def address(self, name, service):
        return '%s:%d' % (self.host(name), self.base + ['gossip', 'rpc', 'http'].index(service))

    def conf(self, name):
        return os.path.join(self.dir, name, 'kapacitor.conf')

    def start_receiver(self):
        command = [sys.executable, os.path.join(HERE, 'harness', 'receiver.py'), self.deliveries]
        process = subprocess.Popen(command, stdout=subprocess.PIPE, start_new_session=True)
        self.processes['receiver'] = process
        return process.stdout.readline().decode().strip()

    def start_influxd(self):
        dir = os.path.join(self.dir, 'influxdb')
        os.makedirs(dir)
        conf = os.path.join(dir, 'influxdb.conf')
        with open(conf, 'w') as f:
            f.write(INFLUX_CONF.format(dir=dir, port=self.base + 1000, backup_port=self.base + 1001))
        self.start('influxd', 'influxd', '-config', conf)
        until('influxd answers', lambda: http(self.influx_url + '/ping') == '')
        self.influx_query('CREATE DATABASE telegraf')

    def influx_query(self, text):
        return json.loads(http(self.influx_url + '/query?' + urllib.parse.urlencode({'q': text}), b''))

    def start_member(self, name, environment=None):
        os.makedirs(os.path.dirname(self.conf(name)), exist_ok=True)
        with open(self.conf(name), 'w') as f:
            f.write(
                CONF.format(
                    dir=os.path.dirname(self.conf(name)),
                    host=self.host(name),
                    delay=DELAY,
                    port0=self.base,
                    port1=self.base + 1,
                    port2=self.base + 2,
                    influx=str(self.influx).lower(),
                    influx_port=self.base + 1000,
                )
            )
        self.start(name, os.path.join(self.programs, 'kapacitord'), '-config', self.conf(name), environment=environment)
        until('member %s serves' % name, lambda: self.api(name, '/live') == '')

    def api(self, name, path, body=None):
        return http('http://%s/kapacitor/v1%s' % (self.address(name, 'http'), path), body)

    def page(self, name):
        return 'http://%s/' % self.address(name, 'http')

    def cluster(self, name):
        return json.loads(self.api(name, '/cluster'))

    def metric(self, name, metric):
        text = http('http://%s/metrics' % self.address(name, 'http'))
        return sum(float(line.split()[-1]) for line in text.splitlines() if line.startswith(metric))

    def user(self, at, *words, show=True):
        """Runs a command as a user would on the host of member `at`."""
        environment = {
            **os.environ,
            'KAPACITOR_URL': 'http://' + self.address(at, 'http'),
            'KAPACITOR_CONFIG_PATH': self.conf(at),
        }
        shown = ' '.join(w.replace(self.dir + '/', '') for w in words)
        print('        %s$ %s' % (at, shown), flush=True)
        done = subprocess.run(
            [os.path.join(self.programs, words[0]), *words[1:]], env=environment, capture_output=True, text=True
        )
        if show:
            for line in done.stdout.splitlines():
                print('        ' + line, flush=True)
        check('`%s` succeeds' % shown, done.returncode == 0, done.stderr.strip())
        return done.stdout

    def delivered(self):
        """(event id, event time) -> times of arrival."""
        copies = collections.defaultdict(list)
        with open(self.deliveries) as f:
            for line in f:
                alert = json.loads(line)
                copies[alert['id'], alert['time']].append(alert['arrived'])
        return copies

    def all_alive(self, names):
        def ask():
            for name in names:
                members = self.cluster(name)['members']
                if len(members) != len(names) or any(m['status'] != 'alive' or not m['ready'] for m in members):
                    return False
            return True

        until('%s see each other alive and ready' % ', '.join(names), ask)

    def write(self, lines):
        """Delivers points to all running members."""
        body = '\n'.join(lines).encode()
        if self.influx:
            http(self.influx_url + '/write?db=telegraf', body)
        else:
            for name in NAMES:
                if name in self.processes:
                    self.api(name, '/write?db=telegraf&rp=autogen', body)

    def add_member(self, name):
        command = self.user(name, 'kapacitorctl', 'member', 'invite')
        self.user('one', *command.split())

    def print_logs(self):
        for name in NAMES:
            log = os.path.join(self.dir, name + '.log')
            if os.path.exists(log):
                lines = open(log, errors='replace').read().splitlines()[-15:]
                print('--- last output of %s:\n%s' % (name, '\n'.join(lines)), file=sys.stderr)
