"""A kapacitord as a process: its configuration, its HTTP API and its metrics."""

import collections
import ipaddress
import json
import os
import pathlib
import urllib.parse

from .api import Server
from .checks import DEADLINE, check, until, until_equal
from .config import merged, write_toml
from .ports import free_port
from .process import Process

Ports = collections.namedtuple('Ports', 'gossip rpc http')
DEFAULT_PORTS = Ports(9090, 9091, 9092)

# With these options, no request needs a login.
NO_LOGIN = {'auth': {'anonymous': ['all']}}

# Members on other hosts accept only writes with this token.
WRITE_TOKEN = 'write-token-of-the-tests'
WRITER_LOGIN = {'Authorization': 'Token ' + WRITE_TOKEN}


def kapacitord(programs):
    """The command that runs the daemon in a directory of programs."""
    return [os.path.abspath(os.path.join(programs, 'kapacitord'))]


def options_for_the_original(dir):
    """With these options the original Kapacitor runs, too: it writes only below `dir`, and reports
    to nobody.
    """
    return {
        'hostname': 'localhost',
        'replay': {'dir': dir + '/data/replay'},
        'storage': {'boltdb': dir + '/data/kapacitor.db'},
        'task': {'dir': dir + '/data/tasks'},
        'load': {'dir': dir + '/load'},
        'reporting': {'enabled': False},
    }


class Member(Process, Server):
    """A member that is configured, but not yet started. It has free ports and no InfluxDB, and
    otherwise the defaults that users get.

    `options` are dictionaries in the shape of kapacitor.conf; later ones win. `process` is passed
    to `Process`.
    """

    def __init__(self, command, dir, *options, host='127.0.0.1', ports=None, timeout=DEADLINE, **process):
        self.host = host
        self.ports = ports or Ports(free_port(host), free_port(host), free_port(host))
        self.rpc_address = '%s:%d' % (host, self.ports.rpc)
        self.config = os.path.abspath(os.path.join(dir, 'kapacitor.conf'))
        Process.__init__(self, [*command, '-config', self.config], dir, **process)
        Server.__init__(self, '%s:%d' % (host, self.ports.http), timeout)
        if not ipaddress.ip_address(host).is_loopback:
            self.environment = self.environment | {'KAPACITOR_AUTH_WRITE_TOKEN': WRITE_TOKEN}
            self.writer_login = WRITER_LOGIN
        self.data_dir = os.path.join(self.dir, 'data')
        defaults = {
            'hostname': host,
            'data_dir': self.data_dir,
            'http': {'bind-address': self.address},
            'rpc': {'bind-address': self.rpc_address},
            'cluster': {'bind-address': '%s:%d' % (host, self.ports.gossip)},
            'influxdb': [{'enabled': False}],
        }
        self.options = merged(defaults, *options)
        write_toml(self.config, self.options)

    def __str__(self):
        return 'the member at ' + self.address

    def run(self):
        """Starts the process, and waits until its API responds."""
        self.start()
        self.wait_until_it_serves()

    def wait_until_it_serves(self):
        def serves():
            self.check_is_running()
            return self.ask('GET', '/kapacitor/v1/ping').status in (204, 401)

        until('%s serves' % self, serves)

    def is_ready(self):
        return self.ask('GET', '/kapacitor/v1/ready').status < 300

    def id(self):
        return pathlib.Path(self.data_dir, 'server.id').read_text().strip()

    def admin_login(self):
        """The header with this member's token, if it has written one."""
        token = pathlib.Path(self.data_dir, 'admin.token')
        return {'Authorization': 'Bearer ' + token.read_text().strip()} if token.exists() else {}

    def api(self, method, path, body=None):
        """A request below /kapacitor/v1 that must succeed, as an admin if that needs a login.

        Returns its JSON.
        """
        login = {} if self.options.get('auth') == NO_LOGIN['auth'] else self.admin_login()
        return json.loads(self.call(method, '/kapacitor/v1' + path, body, login) or '{}')

    def get(self, path):
        return self.api('GET', path)

    def define(self, id, script, db, rp='autogen', kind='stream'):
        """Defines an enabled task."""
        task = {'id': id, 'type': kind, 'script': script, 'dbrps': [{'db': db, 'rp': rp}], 'status': 'enabled'}
        self.api('POST', '/tasks', task)

    def define_handler(self, topic, handler):
        self.api('POST', '/alerts/topics/%s/handlers' % topic, handler)

    def handlers(self, topic):
        return self.get('/alerts/topics/%s/handlers' % topic)['handlers']

    def node_stats(self, task):
        """Name of a node -> its counters. Empty while the task does not run."""
        return self.get('/tasks/' + task)['stats'].get('node-stats', {})

    def write(self, lines, db, rp='autogen', **parameters):
        self.post_lines('/kapacitor/v1/write?' + urllib.parse.urlencode({'db': db, 'rp': rp, **parameters}), lines)

    def add(self, other):
        """Adds a standalone member to this one's cluster, with an invitation."""
        self.api('POST', '/cluster/members', other.api('POST', '/cluster/invitation'))

    def metrics(self):
        """Series -> value, and name -> sum over labels. What does not exist is 0."""
        sums = collections.Counter()
        # `splitlines` would also split at a carriage return in a label.
        for line in self.call('GET', '/metrics').split('\n'):
            if line and not line.startswith('#'):
                series, _, value = line.rpartition(' ')
                name = series.partition('{')[0]
                sums[name] += float(value)
                if series != name:
                    sums[series] = float(value)
        return sums

    def metric(self, name):
        """The sum over all labels. A metric that does not exist is an error, not 0."""
        metrics = self.metrics()
        check('%s has the metric %s' % (self, name), name in metrics, 'it is not in /metrics')
        return metrics[name]


def wait_until_all_are_ready(members):
    """Waits until each member lists as many as there are, all alive and ready."""

    def listed():
        return [[(peer['status'], peer['ready']) for peer in member.get('/cluster')['members']] for member in members]

    all_well = [[('alive', True)] * len(members)] * len(members)
    until_equal('%d members see each other alive and ready' % len(members), listed, all_well)
