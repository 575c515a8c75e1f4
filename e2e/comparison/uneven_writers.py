#!/usr/bin/env python3
"""Checks that three members that poll are exact with uneven writers, at Telegraf's real pace.

The cases run side by side, each in a database of its own, and in each one a host dies:
  slow_clock    some hosts have clocks that are minutes behind
  rare_flushes  some hosts flush every 60 s
  backlog       a host cannot write for three minutes, and takes as long again to catch up
  cloudwatch    points come ten minutes late, five at once, newest first
  changeover    the hosts begin to push, one by one. Once polling has ended, they stop again

What is right follows only from the writers' own records. Takes ten minutes, prints the checks, and
exits with 1 if one fails.
"""

import argparse
import collections
import itertools
import math
import random
import sys
import threading
import time
import typing

from harness.checks import CheckFailed, until, until_equal
from lab import DELAY, LATENESS, POLL_INTERVAL, POLL_TAKES, Lab, seconds
from main import isolate, report
from overload import Monitor
from setups import SETUPS, Url, member_url

MEMBERS = 3
# All times and lengths are in seconds.
INTERVAL = 10  # Telegraf's default, for samples and for flushes
OVERDUE_READ_WITHIN = 60 + POLL_INTERVAL  # for a series that lags, and is new or has been silent
POLLING_ENDS_AFTER = 90  # from when the last host begins to push
AFTER_PUSHING = 130  # long enough for a false page
DURATION = 580  # at least; long enough for the slowest `deadman`
CHANCE_OF_CHANGE = 0.3  # that a point has another level than the previous one
SOURCE = "stream|from('cpu').groupBy('host')"
SEND = """.id('{{ .TaskName }}/{{ index .Tags "host" }}').post('%s')"""

# `number` counts the points of a host, from 1.
Point = collections.namedtuple('Point', 'time number level')
Write = collections.namedtuple('Write', 'time points')


class Host(typing.NamedTuple):
    """Moments are counted from the host's first flush."""

    name: str
    interval: int = INTERVAL
    flush_interval: int = INTERVAL
    lag: int = 0  # of the times of its points
    batch: int | None = None  # the most points in a flush
    is_newest_first: bool = False
    cut_off: range = range(0)
    pushes_from: float = math.inf
    dies_at: float = math.inf


class Case(typing.NamedTuple):
    hosts: list
    deadman_interval: int = 60
    read_within: int = POLL_INTERVAL  # for the last points of the run

    def scripts(self):
        return {
            'count': """|cumulativeSum('one').as('count')|httpOut('state')"""
            """|alert().info(lambda: TRUE).message('{{ index .Fields "count" }}')""",
            'level': """|alert().crit(lambda: "level" == 'CRITICAL').stateChangesOnly()""",
            'dead': '|deadman(0.0, %ds, lambda: isPresent("host")).stateChangesOnly()' % self.deadman_interval,
        }


STEADY = [Host('steady1'), Host('steady2')]
# This is twice the pace of CloudWatch, so that the run has several flushes and a page.
CLOUDWATCH = {'interval': 30, 'flush_interval': 150, 'lag': 600, 'is_newest_first': True}
CASES = {
    'slow_clock': Case([*STEADY, Host('slow1', lag=120), Host('slow2', lag=300), Host('dying', lag=180, dies_at=200)]),
    'rare_flushes': Case(
        [
            *STEADY,
            Host('rare1', flush_interval=60),
            Host('rare2', flush_interval=60),
            Host('dying', flush_interval=60, dies_at=200),
        ],
        deadman_interval=120,
    ),
    'backlog': Case(
        [
            *STEADY,
            Host('long', cut_off=range(60, 240), batch=2),
            Host('brief', cut_off=range(460, 490)),
            Host('dying', dies_at=200),
        ]
    ),
    'cloudwatch': Case(
        [Host('late1', **CLOUDWATCH), Host('late2', **CLOUDWATCH), Host('dying', dies_at=1, **CLOUDWATCH)],
        deadman_interval=240,
        read_within=OVERDUE_READ_WITHIN,
    ),
    'changeover': Case(
        [
            Host('first', pushes_from=20),
            Host('dying', pushes_from=30, dies_at=200),
            Host('third', pushes_from=40),
            Host('last', pushes_from=80),
        ]
    ),
}


class Writer(threading.Thread):
    """The Telegraf of one host."""

    def __init__(self, lab, database, host, seed):
        super().__init__(daemon=True)
        self.database = database
        self.host = host
        path = '/write?db=%s&rp=autogen&precision=s' % database
        self.influxdb = Url(lab.influxd.address, path)
        self.members = [member_url(member, '/cluster' + path) for member in lab.members]
        self.dice = random.Random('%d/%s/%s' % (seed, database, host.name))
        self.may_push = True
        self.writes = []
        self.failures = 0

    def run(self):
        host = self.host
        began = time.time() + self.dice.uniform(0, INTERVAL)
        per_flush = host.flush_interval // host.interval
        points = self.measure((int(began) // host.interval - per_flush + 1) * host.interval - host.lag)
        buffer = []
        for moment in itertools.count(0, host.flush_interval):
            if moment >= host.dies_at:
                return
            time.sleep(max(0, began + moment - time.time()))
            buffer += itertools.islice(points, per_flush)
            if moment not in host.cut_off:
                self.write(buffer[: host.batch], pushes=self.may_push and moment >= host.pushes_from)
                del buffer[: host.batch]

    def measure(self, first):
        is_bad = False
        for number, at in enumerate(itertools.count(first, self.host.interval), 1):
            is_bad ^= self.dice.random() < CHANCE_OF_CHANGE
            yield Point(at, number, 'CRITICAL' if is_bad else 'OK')

    def write(self, points, pushes):
        lines = '\n'.join(
            'cpu,host=%s one=1i,level="%s" %d' % (self.host.name, point.level, point.time)
            for point in sorted(points, reverse=self.host.is_newest_first)
        )
        self.writes.append(Write(time.time(), points))
        if not self.influxdb.accepts(lines):
            self.failures += 1
        if pushes and not any(url.accepts(lines) for url in random.sample(self.members, MEMBERS)):
            self.failures += 1


class Verdict:
    """Compares what the cluster has done for a host with its writes. Methods yield mistakes."""

    def __init__(self, lab, writer):
        self.case = CASES[writer.database]
        self.host = writer.host.name
        due = time.time() - self.case.read_within - POLL_TAKES - DELAY
        self.states = {member: member.state(writer.database + '_count') for member in lab.members}
        alerts = lab.alerts()
        self.sent = {
            task: [alert for alert in alerts if alert.id == '%s_%s/%s' % (writer.database, task, self.host)]
            for task in self.case.scripts()
        }
        # The writer goes on. Its records are read last, so that no member is ahead of them.
        self.writes = list(writer.writes)
        self.points = [point for write in self.writes for point in write.points]
        self.last_due = max(write.points[-1].time for write in self.writes if write.time < due)
        self.numbers = {point.time: point.number for point in self.points}

    def counts(self):
        for member, state in self.states.items():
            row = state.get('host=' + self.host)
            if not row or seconds(row['time']) < self.last_due:
                yield '%s lacks the newest points' % member
            elif row['count'] != (number := self.numbers[seconds(row['time'])]):
                yield '%s has counted %d of %d' % (member, row['count'], number)
        for alert in self.sent['count']:
            if int(alert.message) != self.numbers[alert.time]:
                yield 'point %d was counted as %s' % (self.numbers[alert.time], alert.message)

    def events(self):
        return self.compare('count', {(point.time, 'INFO') for point in self.points})

    def changes(self):
        pairs = itertools.pairwise([Point(None, 0, 'OK'), *self.points])
        return self.compare('level', {(point.time, point.level) for old, point in pairs if point.level != old.level})

    def compare(self, task, right):
        sent = collections.Counter((alert.time, alert.level) for alert in self.sent[task])
        for at, level in sorted({*right, *sent}):
            what = '%s of point %d' % (level, self.numbers[at])
            if (at, level) not in right:
                yield what + ' is false'
            elif sent[at, level] > 1:
                yield what + ' came again'
            elif not sent[at, level] and at <= self.last_due:
                yield what + ' is lost'

    def pages(self):
        """In all cases, a host is silent either for less than one interval or for more than two."""
        interval = self.case.deadman_interval
        read_within = self.case.read_within
        now = time.time()
        right = []  # the level, and its earliest and latest time
        for earlier, later in itertools.pairwise([*(write.time for write in self.writes), now]):
            if later - earlier > 2 * interval:
                earliest = earlier - read_within - POLL_TAKES + interval
                right.append(('CRITICAL', earliest, earlier + read_within + 2 * interval))
                if later < now:
                    right.append(('OK', later - POLL_INTERVAL, later + OVERDUE_READ_WITHIN + interval))

        began = self.writes[0].time
        for alert, expected in itertools.zip_longest(self.sent['dead'], right):
            seen = '%s at %d s' % (alert.level, alert.time - began) if alert else 'nothing'
            if not expected:
                yield seen + ' is false'
                continue
            level, first, last = expected
            if not alert or alert.level != level or not first <= alert.time <= last:
                yield '%s instead of %s at %d to %d s' % (seen, level, first - began, last - began)


CHECKS = {
    'each point counts once, and in order': Verdict.counts,
    'the event of each point arrives once': Verdict.events,
    'each change of level arrives once': Verdict.changes,
    'silent hosts are paged, and no others': Verdict.pages,
}


def judge(lab, database, writers):
    verdicts = [Verdict(lab, writer) for writer in writers if writer.database == database]
    for what, find_mistakes in CHECKS.items():
        seen = [
            '%s: %d wrong, first: %s' % (verdict.host, len(mistakes), mistakes[0])
            for verdict in verdicts
            if (mistakes := list(find_mistakes(verdict)))
        ]
        points = sum(len(verdict.points) for verdict in verdicts)
        yield '%s: %s' % (database, what), not seen, '; '.join(seen) or '%d points' % points


def define(lab):
    names = set()
    for database, case in CASES.items():
        lab.influxd.query('CREATE DATABASE "%s"' % database)
        for task, script in case.scripts().items():
            name = '%s_%s' % (database, task)
            lab.members[0].define(name, SOURCE + script + SEND % lab.receiver_url(), database)
            names.add(name)
    until('all members run the tasks', lambda: all(member.running_tasks() == names for member in lab.members))


def expect_polling(lab, what, databases, within):
    """Waits until each member polls that many databases, and returns the check."""
    began = time.time()
    try:
        until_equal('polled databases', lab.polled_databases, [databases] * MEMBERS, within, interval=1)
    except CheckFailed as error:
        return 'changeover: ' + what, False, error
    lab.say(what)
    return 'changeover: ' + what, True, 'after %.0f s' % (time.time() - began)


def change_over(lab, writers):
    """Yields the checks."""
    time.sleep(max(host.pushes_from for host in CASES['changeover'].hosts) + INTERVAL)
    yield expect_polling(lab, 'polling goes on until all hosts push', len(CASES), within=0)
    yield expect_polling(lab, 'polling ends', len(CASES) - 1, POLLING_ENDS_AFTER + 3 * POLL_INTERVAL)

    time.sleep(2 * INTERVAL)  # these points arrive only by pushing
    for writer in writers:
        writer.may_push = False
    end = time.time() + AFTER_PUSHING
    yield expect_polling(lab, 'polling begins again when pushes stop', len(CASES), AFTER_PUSHING)
    time.sleep(max(0, end - time.time()))


def run(lab, seed):
    """Returns the checks."""
    lab.start(MEMBERS)
    define(lab)
    lab.wait_for_first_poll(len(CASES))
    writers = [Writer(lab, database, host, seed) for database, case in CASES.items() for host in case.hosts]
    monitors = [Monitor(member) for member in lab.members]
    for thread in *writers, *monitors:
        thread.start()
    lab.say('%d hosts write; seed %d' % (len(writers), seed))

    end = time.time() + DURATION
    checks = list(change_over(lab, writers))
    time.sleep(max(0, end - time.time()))

    failures = sum(thread.failures for thread in [*writers, *monitors])
    checks.append(('all requests succeed', not failures, '%d failures' % failures))
    for database in CASES:
        checks += judge(lab, database, writers)
    listed = (problem for monitor in monitors for problem in monitor.problems)
    problems = {(problem['kind'], problem['subject']): problem['text'] for problem in listed}
    return [*checks, ('no problem is ever listed', not problems, '; '.join(problems.values()) or 'none')]


def main():
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    parser.add_argument('--programs', required=True, help='directory of kapacitord')
    parser.add_argument('--seed', type=int, default=1, help='chooses the levels, and the moments of the flushes')
    parser.add_argument('--keep', metavar='DIR', help='keeps the logs and the alerts there')
    options = parser.parse_args()
    isolate()
    lab = Lab(options.programs, task_members=0, lateness=LATENESS, setup=SETUPS['polling'])
    try:
        checks = run(lab, options.seed)
    except (CheckFailed, OSError) as error:
        checks = [('the run comes to its end', False, '%s; --keep DIR keeps the logs' % error)]
    finally:
        lab.close(options.keep)
    return report(checks)


if __name__ == '__main__':
    sys.exit(main())
