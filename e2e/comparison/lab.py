"""The processes of a comparison: one influxd, a cluster, and a receiver."""

import base64
import collections
import datetime
import os
import shutil
import signal
import tempfile
import time
import urllib.parse

from harness.checks import until, until_equal
from harness.config import write_toml
from harness.influxd import NO_QUERY_LOG, Influxd
from harness.member import DEFAULT_PORTS, Member, kapacitord
from harness.network import HERE, Network, address, within
from harness.receiver import Receiver

INFLUXD = 99  # a host; those of the cluster are 1, 2, …
HTTP = DEFAULT_PORTS.http
DELAY = 10  # seconds: delay-per-member, the default
LATENESS = 30  # seconds: the default of `[task] lateness`
POLL_INTERVAL = 10  # seconds
POLL_TAKES = 2  # seconds, at most
RESULTS = 'results'  # the database for influxDBOut
ADMIN = 'admin'  # the user of writers and of the checks, and its password

Alert = collections.namedtuple('Alert', 'id time level message arrived')


def seconds(timestamp):
    return int(datetime.datetime.fromisoformat(timestamp[:19] + '+00:00').timestamp())


def group_of(series, by):
    """The group of a series in a response, as in the id of an alert. `by` is a tag, or None."""
    return '%s=%s' % (by, series['tags'][by]) if by else 'nil'


class LockedInfluxd(Influxd):
    """An influxd that requires authentication. Members have a user of their own."""

    def __init__(self, dir, *options, **where):
        super().__init__(dir, *options, {'http': {'auth-enabled': True}}, **where)
        self.password = None  # of the members

    def ask(self, method, path, body=None, headers=None):
        credentials = base64.b64encode(('%s:%s' % (ADMIN, ADMIN)).encode()).decode()
        return super().ask(method, path, body, {**(headers or {}), 'Authorization': 'Basic ' + credentials})

    def create_users(self):
        self.password = 'first'
        for user, password in (ADMIN, ADMIN), ('kapacitor', self.password):
            self.query("CREATE USER %s WITH PASSWORD '%s' WITH ALL PRIVILEGES" % (user, password))

    def change_password(self):
        self.password += '-changed'
        self.query("SET PASSWORD FOR kapacitor = '%s'" % self.password)


class LabMember(Member):
    """A member on a host of its own, which uses the lab's InfluxDB and the options of the run."""

    def __init__(self, lab, number):
        self.number = number
        influxdb = {'enabled': True, 'urls': [lab.influxd.url]}
        options = {'influxdb': [influxdb]}
        if lab.is_locked:
            influxdb.update(username='kapacitor', password=lab.influxd.password)
        if not lab.setup.subscribes:
            influxdb['disable-subscriptions'] = True
        if lab.task_members:
            options['cluster'] = {'task-members': lab.task_members}
        if lab.lateness != LATENESS:
            options['task'] = {'lateness': '%ds' % lab.lateness}
        dir = os.path.join(lab.dir, 'member-%d' % number)
        command = [*within(number), *kapacitord(lab.programs)]
        super().__init__(command, dir, options, host=address(number), ports=DEFAULT_PORTS)

    def __str__(self):
        return 'member %d' % self.number

    def wait_until_ready(self):
        until('%s is ready' % self, self.is_ready)

    def set_password(self, password):
        """Takes effect with the next start."""
        self.options['influxdb'][0]['password'] = password
        write_toml(self.config, self.options)

    def pause(self):
        self.signal(signal.SIGSTOP)

    def resume(self):
        self.signal(signal.SIGCONT)

    def running_tasks(self):
        id = self.id()
        return {
            task['id'] for task in self.get('/cluster')['tasks'] if any(run['member'] == id for run in task['runs'])
        }

    def state(self, task, by='host'):
        """What the task's httpOut serves: the newest values of each group."""
        series = self.get('/tasks/%s/state' % task)['series'] or []
        return {group_of(s, by): dict(zip(s['columns'], s['values'][-1], strict=True)) for s in series}


class Lab:
    """All processes. `close` always stops them."""

    def __init__(self, programs, task_members, lateness, setup, is_locked=False):
        self.programs = programs
        self.task_members = task_members
        self.lateness = lateness
        self.setup = setup
        self.is_locked = is_locked  # whether InfluxDB requires authentication
        self.poll_delay = POLL_INTERVAL if setup.polls else 0  # seconds by which all may be later
        self.dir = tempfile.mkdtemp(prefix='kapacitor-comparison-')
        self.began = time.time()
        self.network = Network()
        self.processes = []
        self.members = []  # those that belong to the cluster now

    def say(self, text):
        print('%5.0f s  %s' % (time.time() - self.began, text), flush=True)

    def start(self, members):
        self.network.add(INFLUXD)
        where = {'command': [*within(INFLUXD), 'influxd'], 'host': address(INFLUXD), 'port': 8086}
        self.influxd = (LockedInfluxd if self.is_locked else Influxd)(
            os.path.join(self.dir, 'influxd'), NO_QUERY_LOG, **where
        )
        self.processes.append(self.influxd)
        self.influxd.run()
        if self.is_locked:
            self.influxd.create_users()
        self.receiver = Receiver(address(HERE), file=os.path.join(self.dir, 'alerts'))
        for database in 'lab', RESULTS:
            self.influxd.query('CREATE DATABASE "%s"' % database)
        for new in [self.start_member(n + 1) for n in range(members)]:
            self.join(new)
        if self.setup.subscribes:
            for m in self.members:
                until('%s has one subscription' % m, lambda: len(self.subscriptions(m)) == 1)

    def start_member(self, number):
        self.network.add(number)
        member = LabMember(self, number)
        self.processes.append(member)
        member.start()
        return member

    def join(self, new):
        new.wait_until_ready()
        if self.members:
            until('%s is added' % new, lambda: self.members[0].add(new) is None)
        self.members.append(new)
        new.wait_until_ready()

    def wait_until_caught_up(self):
        until(
            'no task is behind',
            lambda: not any(member.metric('kapacitor_tasks_behind') for member in self.members),
            2 * DELAY + self.poll_delay,
        )

    def polled_databases(self):
        """Their number on each member."""
        return [member.metric('kapacitor_polled_databases') for member in self.members]

    def wait_for_first_poll(self, databases=1):
        """New tasks get only the last 30 s of what was stored before their first poll."""
        # The metric may be from a poll that began before the last task was defined.
        time.sleep(POLL_INTERVAL + POLL_TAKES)
        until_equal('all members poll', self.polled_databases, [databases] * len(self.members), interval=0.5)

    def subscriptions(self, member):
        """The names of the subscriptions that lead to a member."""
        subscriptions = self.influxd.subscriptions('lab').items()
        return [name for name, urls in subscriptions if urllib.parse.urlsplit(urls[0]).hostname == member.host]

    def drop_subscriptions(self, member):
        for name in self.subscriptions(member):
            self.influxd.query('DROP SUBSCRIPTION "%s" ON "lab"."autogen"' % name)

    def receiver_url(self):
        return self.receiver.url + '/alerts'

    def alerts(self):
        """In order of arrival. Times are in seconds."""
        alerts = self.receiver.alerts()
        return [Alert(a['id'], seconds(a['time']), a['level'], a['message'], a['arrived']) for a in alerts]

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
        for process in self.processes:
            process.kill()
        if keep:
            shutil.copytree(self.dir, keep, dirs_exist_ok=True, ignore=shutil.ignore_patterns('data'))
        shutil.rmtree(self.dir, ignore_errors=True)
