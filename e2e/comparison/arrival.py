#!/usr/bin/env python3
"""Checks that rules report the same points and alerts, however the points arrive.

One seeded stream (arrival_stream.py) is written to a real InfluxDB. Standalone members run the same
rules (arrival_rules.py), and each receives the points in a different way: by subscription, by push
or by polling. For one of them, only some hosts push. Some are stopped during part of the stream,
and have to catch up. One write reaches no member, neither by push nor by subscription. At the same
time, the stream goes to a second InfluxDB, whose `max-row-limit` truncates almost every result.

The expected output is computed from the stream alone. Takes two minutes, prints the differences for
each way and rule, and exits with 1 if there are any.
"""

import argparse
import collections
import contextlib
import http.client
import itertools
import json
import math
import os
import shutil
import string
import sys
import tempfile
import threading
import time
import typing
from concurrent.futures import ThreadPoolExecutor

from arrival_rules import DATABASE, PULSE, RULES
from arrival_stream import DURATION, LOST, MAX_DELAY, NANOSECONDS, OLD_AFTER_RESTART, STEP, Point, Stream
from harness import network
from harness.checks import CheckFailed, check, until
from harness.influxd import NO_QUERY_LOG, Influxd
from harness.member import Member, kapacitord
from harness.receiver import Receiver, Reply, Request
from lab import LATENESS, POLL_INTERVAL
from main import isolate, report

ROW_LIMIT = 4
FIRST_POLL_WITHIN = 4 * POLL_INTERVAL
# These are in seconds after the end of the stream.
REPEATS_SHOW_WITHIN = 3 * POLL_INTERVAL
GIVE_UP_AFTER = 75
EXAMPLES = 2  # of each kind of difference, and of problems


class Way(typing.NamedTuple):
    name: str
    subscribes: bool = False
    is_pushed: bool = False
    restarts: bool = False
    unpushed_hosts: tuple[str, ...] = ()

    @property
    def polls(self) -> bool:
        return not self.subscribes and (not self.is_pushed or bool(self.unpushed_hosts))

    def pushes(self, point: Point) -> bool:
        return self.is_pushed and LOST not in point.fields and point.tags.get('host') not in self.unpushed_hosts


WAYS = [
    Way('subscription', subscribes=True),
    Way('push', is_pushed=True),
    Way('polling'),
    Way('partial_push', is_pushed=True, unpushed_hosts=('web2', 'late', 'long-backlog', 'unpushed')),
    Way('subscription_restart', subscribes=True, restarts=True),
    Way('push_restart', is_pushed=True, restarts=True),
    Way('polling_restart', restarts=True),
]
# These cover all queries that a row limit can affect.
ROW_LIMIT_WAYS = [way for way in WAYS if way.name in ('polling', 'subscription_restart', 'push_restart')]


class InspectedInfluxd(Influxd):
    """An influxd whose contents can be read in full, whatever its row limit."""

    def section(self):
        """The `[[influxdb]]` of a member."""
        return {'enabled': True, 'urls': [self.url]}

    def create_database(self, name):
        self.query('CREATE DATABASE "%s"' % name)

    def query_in_chunks(self, statement, **parameters):
        response = self.ask_query(statement, chunked='true', **parameters)
        for chunk in response.body.splitlines():
            [result] = json.loads(chunk)['results']
            check('InfluxDB accepts `%s`' % statement, 'error' not in result, result.get('error'))
            yield from result.get('series', [])

    def stored_series(self, db):
        """Floats are floats, even if they are whole numbers."""
        for keys in self.query_in_chunks('SHOW FIELD KEYS', db=db):
            floats = {name for name, kind in keys['values'] if kind == 'float'}
            # Only a regular expression can express every name.
            pattern = ''.join('\\x{%x}' % ord(character) for character in keys['name'])
            for series in self.query_in_chunks('SELECT * FROM /^(?:%s)+$/ GROUP BY *' % pattern, db=db):
                for row in series['values']:
                    for index, column in enumerate(series['columns']):
                        if column in floats and row[index] is not None:
                            row[index] = float(row[index])
                yield series

    def points_written(self, db):
        statistics = json.loads(self.call('GET', '/debug/vars'))
        shards = [entry for name, entry in statistics.items() if name.startswith('shard:')]
        return sum(shard['values']['writePointsOk'] for shard in shards if shard['tags']['database'] == db)


class WayMember(Member):
    """A standalone member that receives points in one way, with a receiver of its own."""

    def __init__(self, programs, dir, influxd, way):
        link = Receiver(reply=self.pass_on)
        section = influxd.section() | {'disable-subscriptions': not way.subscribes, 'http-port': link.port}
        super().__init__(kapacitord(programs), os.path.join(dir, way.name), {'influxdb': [section]})
        self.influxd = influxd
        self.way = way
        self.results = 'results_' + way.name  # the database for influxDBOut
        self.receiver = Receiver()
        self.pusher = ThreadPoolExecutor(1)
        self.restarted_at = 0  # seconds since 1970

    def pass_on(self, request: Request) -> Reply:
        """Stands between the subscription and the member, and fails the write to be lost."""
        if b'%s=' % LOST.encode() in request.body:
            return Reply(503)
        with contextlib.closing(http.client.HTTPConnection(self.address)) as connection:
            login = {name: value for name, value in request.headers.items() if name == 'Authorization'}
            connection.request(request.method, request.path, request.body, login)
            return Reply(connection.getresponse().status)

    def push(self, lines):
        """Queues a write, so that a slow member doesn't delay the others.

        A failed write is not retried, so a member that was down has to catch up.
        """
        self.pusher.submit(self.post_lines, '/cluster/write?db=%s&rp=autogen' % DATABASE, lines)

    def define_rules(self):
        # A member that has no points yet would start to poll.
        if self.way.subscribes or self.way.is_pushed:
            until('%s receives points' % self.way.name, lambda: self.metrics()['kapacitor_points_received_total'])
        for name, rule in RULES.items():
            script = string.Template(rule.script).substitute(url=self.receiver.url + '/' + name, results=self.results)
            self.define(name, script, DATABASE, kind=rule.kind)

        # A task sends nothing about its history, so the stream must wait until that has been read.
        def are_all_live():
            return not self.metric('kapacitor_tasks_behind') and self.receiver.received('alert_all')

        # If this member is broken, its differences will show that, and the others are still tested.
        with contextlib.suppress(CheckFailed):
            until('%s runs the rules' % self.way.name, are_all_live, within=FIRST_POLL_WITHIN, interval=0.5)

    def restart(self, stream):
        stop, start = stream.downtime
        sleep_until(stream.start + stop)
        self.stop()
        sleep_until(stream.start + start)
        self.run()
        self.restarted_at = time.time()

    def compare(self, stream):
        """Rule -> its differences, for the rules that have any."""
        results = {
            name: rule.compare(stream, self, [request.json for request in self.receiver.received(name)])
            for name, rule in RULES.items()
        }
        if self.way.polls and self.way.restarts:
            for missing, _, _ in results.values():
                missing[:] = [output for output in missing if output.subject not in OLD_AFTER_RESTART]
        return {name: differences for name, differences in results.items() if any(differences)}


class Site:
    """An InfluxDB and a member for each way. The end of `stack` stops them."""

    def __init__(self, name, influxd, ways, programs, stack):
        self.name = name
        self.influxd = stack.enter_context(influxd)
        dir = os.path.dirname(influxd.dir)
        self.members = [stack.enter_context(WayMember(programs, dir, influxd, way)) for way in ways]
        self.has_stream_begun = False
        self.longest_lag = 0  # seconds by which a write was behind its schedule

    def start(self):
        self.influxd.run()
        for database in *(member.results for member in self.members), DATABASE:
            self.influxd.create_database(database)
        for member in self.members:
            member.run()

    def write(self, points):
        for _, run in itertools.groupby(points, lambda point: LOST in point.fields):
            run = list(run)
            self.influxd.write(b''.join(point.line() for point in run), DATABASE)
            for member in self.members:
                if lines := b''.join(point.line() for point in run if member.way.pushes(point)):
                    member.push(lines)

    def write_pulse(self, is_over):
        """The host that will die also reports until the stream takes over."""
        while True:
            hosts = {PULSE: 'healthy', 'uptime': 'unpushed'} | ({} if self.has_stream_begun else {'heartbeat': 'only'})
            self.write(Point(name, {'host': host}, {'value': 1}, time.time_ns()) for name, host in hosts.items())
            if is_over.wait(STEP):
                return

    def write_stream(self, stream):
        """Combines the writes that are due, so that it keeps up on a busy machine."""
        self.has_stream_begun = True
        writes = collections.deque(stream.writes)
        while writes:
            due = stream.start + writes[0].moment
            sleep_until(due)
            points = list(writes.popleft().points)
            while writes and stream.start + writes[0].moment <= time.time():
                points += writes.popleft().points
            self.write(points)
            self.longest_lag = max(self.longest_lag, time.time() - due)


def sleep_until(moment):
    time.sleep(max(0, moment - time.time()))


def wait_for(futures):
    for future in list(futures):
        future.result()


def compare_when_done(members, stream):
    """Member -> rule -> differences. Only missing output is worth waiting for."""
    end = stream.start + DURATION
    sleep_until(end + REPEATS_SHOW_WITHIN)
    waiting = members
    while waiting and time.time() < end + GIVE_UP_AFTER:
        waiting = [member for member in waiting if any(found.missing for found in member.compare(stream).values())]
        time.sleep(5 if waiting else 0)
    return {member: member.compare(stream) for member in members}


def play(sites, seed):
    """Returns the stream and the differences."""
    members = [member for site in sites for member in site.members]
    is_over = threading.Event()
    with ThreadPoolExecutor(2 * len(sites) + len(members)) as pool:
        wait_for(pool.submit(site.start) for site in sites)
        pulses = [pool.submit(site.write_pulse, is_over) for site in sites]
        try:
            wait_for(pool.submit(member.define_rules) for member in members)
            stream = Stream(seed, start=math.ceil(time.time()))
            downtime = 'restarting members are down from %.0fs to %.0fs' % stream.downtime
            print('seed %d: %d points in %ds; %s' % (seed, len(stream.points), DURATION, downtime), flush=True)
            writers = [pool.submit(site.write_stream, stream) for site in sites]
            restarts = [pool.submit(member.restart, stream) for member in members if member.way.restarts]
            wait_for([*restarts, *writers])
            return stream, compare_when_done(members, stream)
        finally:
            is_over.set()
            wait_for(pulses)


def show(title, member, rules, stream):
    print('\n%s' % title)
    for rule, differences in rules.items():
        for kind, outputs in differences._asdict().items():
            if not outputs:
                continue
            subjects = collections.Counter(output.subject for output in outputs).most_common()
            print('  %s: %d %s (%s)' % (rule, len(outputs), kind, ', '.join('%r %d' % item for item in subjects)))
            for output in sorted(outputs, key=lambda output: output.time)[:EXAMPLES]:
                moment = output.time / NANOSECONDS - stream.start
                print('      at %.1fs: %r %.160s' % (moment, output.subject, output.content))
    for problem in member.get('/problems')['problems'][:EXAMPLES]:
        print('  problem: %r' % problem['text'])


def judge(site, stream, differences):
    """Prints the differences, and yields the checks."""
    lag = site.longest_lag
    yield site.name + ': points are stored within the lateness', lag < LATENESS - MAX_DELAY, 'writes lag %.1fs' % lag
    wrong = [m.way.name for m in site.members if m.metric('kapacitor_polled_databases') != int(m.way.polls)]
    yield site.name + ': members poll only if nothing sends the points', not wrong, ', '.join(wrong) or 'all'

    for member in site.members:
        title = '%s, %s' % (site.name, member.way.name)
        rules = differences[member]
        if rules:
            show(title, member, rules, stream)
        yield title + ': the rules report what is expected', not rules, ', '.join(rules) or '%d rules' % len(RULES)


def run(sites, seed):
    """Returns the checks."""
    stream, differences = play(sites, seed)
    checks = [result for site in sites for result in judge(site, stream, differences)]
    print()
    return checks


def run_with_and_without_row_limit(programs, seed, dir, stack):
    def site(name, ways, *options):
        influxd = InspectedInfluxd(os.path.join(dir, name, 'influxd'), NO_QUERY_LOG, *options)
        return Site(name, influxd, ways, programs, stack)

    limited = site('row-limit', ROW_LIMIT_WAYS, {'http': {'max-row-limit': ROW_LIMIT}})
    checks = run([site('plain', WAYS), limited], seed)
    [result] = json.loads(limited.influxd.ask_query('SELECT * FROM cpu GROUP BY *', db=DATABASE).body)['results']
    rows = sum(len(series['values']) for series in result['series'])
    return [*checks, ('row-limit: InfluxDB truncates results', rows == ROW_LIMIT, '%d rows' % rows)]


def main():
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    parser.add_argument('--programs', required=True, help='directory of kapacitord')
    parser.add_argument('--seed', type=int, default=1, help='chooses the points, their delays, and the downtime')
    parser.add_argument('--keep', metavar='DIR', help='keeps the logs there')
    options = parser.parse_args()
    isolate()
    network.run(network.HERE, 'ip link set lo up')
    with tempfile.TemporaryDirectory(prefix='kapacitor-arrival-') as dir:
        try:
            with contextlib.ExitStack() as stack:
                checks = run_with_and_without_row_limit(options.programs, options.seed, dir, stack)
        except (CheckFailed, OSError) as error:
            checks = [('the run comes to its end', False, '%s; --keep DIR keeps the logs' % error)]
        if options.keep:
            shutil.copytree(dir, options.keep, dirs_exist_ok=True, ignore=shutil.ignore_patterns('data'))
    return report(checks)


if __name__ == '__main__':
    sys.exit(main())
