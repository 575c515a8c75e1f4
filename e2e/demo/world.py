"""Three members on this machine, a receiver of alerts and optionally an influxd, for the demo and
the browser tests.
"""

import collections
import os
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.parse

from harness.api import Server
from harness.checks import DEADLINE, CheckFailed, check, until
from harness.influxd import Influxd
from harness.member import DEFAULT_PORTS, Member, Ports, kapacitord, wait_until_all_are_ready
from harness.ports import is_free
from harness.receiver import Receiver

NAMES = ['one', 'two', 'three']
HOST = '127.0.0.1'  # macOS has no other loopback address


def choose_ports():
    """Name -> ports.

    The first member gets the default ports if they are free, and each next one 100 more.
    """
    for offset in [0, *range(10_000, 20_000, 10)]:
        chosen = {name: Ports(*(port + offset + 100 * n for port in DEFAULT_PORTS)) for n, name in enumerate(NAMES)}
        if all(is_free(HOST, port) for ports in chosen.values() for port in ports):
            return chosen
    raise CheckFailed('no free ports')


class World:
    """All running processes. The end of a `with` block kills them.

    `options` are those of all members.
    """

    def __init__(self, programs, *options):
        self.options = options
        self.programs = os.path.abspath(programs)
        self.dir = tempfile.mkdtemp(prefix='kapacitor-demo-')
        self.ports = choose_ports()
        self.members = {}  # by name: those that should be running
        self.influxd = None
        self.receiver = Receiver()
        self.receiver_url = self.receiver.url + '/alerts'

    def processes(self):
        return [*self.members.values(), *([self.influxd] if self.influxd else [])]

    def stop(self):
        for process in self.processes():
            process.stop()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.processes():
            process.kill()
        shutil.rmtree(self.dir, ignore_errors=True)

    def start_influxd(self, binary='influxd', within=DEADLINE):
        """Starts InfluxDB with the database `telegraf`. After a failure, `influxd` stays None."""
        # The user's INFLUXDB_ variables would override our configuration, even the data directory.
        unset = ['-u' + name for name in os.environ if name.startswith('INFLUXDB_')]
        dir = os.path.join(self.dir, 'influxdb')
        influxd = Influxd(dir, command=['env', *unset, binary], host=HOST, ignores_ctrl_c=True)

        def responds():
            influxd.check_is_running()
            return Server(influxd.address, within).ask('GET', '/ping').status == 204

        try:
            influxd.start()
            until('%s responds' % influxd, responds, within)
            influxd.query('CREATE DATABASE telegraf')
        except BaseException:
            influxd.kill()
            raise
        self.influxd = influxd

    def start_member(self, name, environment=None):
        options = list(self.options)
        if self.influxd:
            options.append({'influxdb': [{'enabled': True, 'urls': [self.influxd.url]}]})
        self.members[name] = Member(
            kapacitord(self.programs),
            os.path.join(self.dir, name),
            *options,
            {'http': {'external-url': 'http://%s:%d' % (HOST, self.ports['one'].http)}},
            host=HOST,
            ports=self.ports[name],
            environment=environment,
            ignores_ctrl_c=True,
        )
        self.members[name].run()

    def get(self, name, path):
        return self.members[name].get(path)

    def page(self, name):
        return self.members[name].url + '/'

    def read_page(self, name):
        """Follows the redirect, as a browser does."""
        member = self.members[name]
        return member.call('GET', urllib.parse.urljoin('/', member.ask('GET', '/').headers['Location']))

    def submit_form(self, name, path, fields):
        """Submits the form of a page in the web UI, as a browser does. Returns the next page."""
        member = self.members[name]
        token = re.search(r'name="token" value="([^"]+)"', member.call('GET', path)).group(1)
        form = urllib.parse.urlencode({**fields, 'token': token})
        return member.call('POST', path, form, {'Content-Type': 'application/x-www-form-urlencoded'})

    def metric(self, name, metric):
        return self.members[name].metrics()[metric]

    def user(self, at, *words, show=True):
        """Runs a command as a user would on the host of member `at`."""
        member = self.members[at]
        environment = {**os.environ, 'KAPACITOR_URL': member.url, 'KAPACITOR_CONFIG_PATH': member.config}
        shown = ' '.join(w.replace(self.dir + '/', '') for w in words)
        print('        %s$ %s' % (at, shown), flush=True)
        command = [os.path.join(self.programs, words[0]), *words[1:]]
        done = subprocess.run(command, env=environment, capture_output=True, text=True)
        if show:
            for line in done.stdout.splitlines():
                print('        ' + line, flush=True)
        check('`%s` succeeds' % shown, done.returncode == 0, done.stderr.strip())
        return done.stdout

    def delivered(self):
        """(event id, event time) -> times of arrival."""
        copies = collections.defaultdict(list)
        for alert in self.receiver.alerts():
            copies[alert['id'], alert['time']].append(alert['arrived'])
        return copies

    def all_alive(self, names):
        wait_until_all_are_ready([self.members[name] for name in names])

    def write(self, lines):
        """Delivers points to all running members."""
        if self.influxd:
            self.influxd.write('\n'.join(lines), 'telegraf')
        else:
            for member in self.members.values():
                member.write('\n'.join(lines), 'telegraf')

    def kill(self, name):
        self.members.pop(name).kill()

    def add_member(self, name):
        command = self.user(name, 'kapacitorctl', 'member', 'invite')
        self.user('one', *command.split())

    def print_logs(self):
        for name, member in self.members.items():
            lines = member.output().splitlines()[-15:]
            print('--- last output of %s:\n%s' % (name, '\n'.join(lines)), file=sys.stderr)
