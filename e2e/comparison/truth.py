"""The alerts and results that follow from the data: each sample counts once, in order of time.

In four cases the result also depends on when the samples were written. It is then *undecided*:
- A host was silent so briefly that a `deadman` may or may not have had an interval without it.
- A host fell silent or returned while its `deadman` was on hold for an outage of InfluxDB.
- The batch task made a query before InfluxDB had all of its points.
- A window across hosts has a sample that lagged behind the others by more than `lateness`. The
  time in which InfluxDB was down does not count.
Only the writers' own records decide this, and nothing that a member reports.

A `deadman` usually counts a point when it is written. But members may poll, and a paused member may
get a direct write long after its retry. In such runs, a point may count at any moment from its own
time to its last arrival.
"""

import collections
import itertools
import math

import nodes
from lab import Alert
from partition import FIRST_SECONDS
from setups import TIMEOUT
from tasks import ACROSS_PERIOD, DEADMAN_INTERVAL, QUERY_EVERY, QUERY_OFFSET, QUERY_PERIOD

UNDER_WAY = 2  # seconds that a point may take from its writer to a task
FORWARDED_WITHIN = 1  # seconds from the response to a direct write until all members have it
NOTICED_WITHIN = 5  # seconds until a member knows that InfluxDB is down

# The rule of a task changes for the samples from this time on.
Redefinition = collections.namedtuple('Redefinition', 'name time rule')


def requests_of(writers):
    return sorted((request for writer in writers for request in writer.requests), key=lambda request: request.ended)


def first_accepted(writers):
    """(host, time) -> the first accepted request with that sample."""
    requests = [request for request in reversed(requests_of(writers)) if request.is_accepted]
    return {(sample.host, sample.time): request for request in requests for sample in request.samples}


def next_deadman_check(time):
    return math.ceil(time / DEADMAN_INTERVAL) * DEADMAN_INTERVAL


class Truth:
    """Ids are TASK/GROUP. The `arrived` of an alert is the time at which it was due."""

    def __init__(self, tasks, stage):
        load = stage.load
        self.tasks = tasks
        self.fleet = load.fleet
        self.redefinitions = stage.redefinitions
        self.lateness = stage.lab.lateness
        self.is_polled = stage.lab.setup.polls
        self.poll_delay = stage.lab.poll_delay
        self.outages = stage.outages
        self.pauses = stage.pauses
        self.partitions = stage.partitions
        # The times at which a `deadman` may be on hold.
        margin = UNDER_WAY + self.poll_delay
        wait = self.lateness + DEADMAN_INTERVAL  # for the writers, and then for the next count
        self.holds = [(first - margin, last + wait + margin) for first, last in self.outages]
        self.fed = first_accepted(load.feeding)
        self.stored = first_accepted(load.storing)
        self.alerts = []
        self.points = {}  # of influxDBOut: (id, time) -> value
        self.states = collections.defaultdict(dict)  # task -> group -> its last (time, value)
        self.undecided = collections.defaultdict(list)  # id -> (first, last) times
        # The (id, time, level) of `deadman` alerts that a member may raise one interval late,
        # because it got the deciding write just after the end of an interval. Also the recoveries
        # from silences that it may or may not report.
        self.twins = set()
        for name, task in tasks.items():
            if name == 'deadman':
                self.add_deadman(requests_of(load.feeding))
                continue
            groups = collections.defaultdict(list)
            for sample in load.fleet.collect(task.hosts):
                groups['%s=%s' % (task.by, getattr(sample, task.by)) if task.by else 'nil'].append(sample)
            for group, samples in groups.items():
                if name == 'batch':
                    self.add_batch(group, samples)
                else:
                    self.add_stream(name, group, samples)

    def is_undecided(self, id, time):
        is_about_outage = id.startswith('InfluxDB:')
        return any(first <= time <= last for first, last in (self.holds if is_about_outage else self.undecided[id]))

    def events(self, name, results):
        """Yields the (time, level, value) that an `alert` node sends for one group's results."""
        rule = self.tasks[name].rule
        later_rules = {change.time: change.rule for change in self.redefinitions if change.name == name}
        flapping = rule.flapping and nodes.Flapping(*rule.flapping)
        level = sent = 'OK'
        # An alert that recovers while it flaps, and is raised again, is sent when the flapping ends
        # (docs/differences.md).
        has_recovered = False
        for time, value in results:
            rule = later_rules.get(time, rule)
            previous = level
            level = rule.level(value, previous)
            if flapping and flapping.suppresses(level):
                has_recovered |= level == 'OK'
                continue
            if level != sent or level != previous or (rule.repeats or has_recovered) and level != 'OK':
                yield time, level, value
            sent = level
            has_recovered = False

    def add_stream(self, name, group, samples):
        task = self.tasks[name]
        id = '%s/%s' % (name, group)
        hosts = {sample.host for sample in samples}
        results = list(task.compute(samples))

        def due(time):
            fed = min(self.fed[host, time].began for host in hosts)
            if not task.is_across_hosts:
                return fed
            returns = [last for first, last in self.outages if first < fed + self.lateness - NOTICED_WITHIN]
            return max([fed, *returns]) + self.lateness

        self.states[name][group] = results[-1]
        if task.stores_every:
            self.points.update({(id, time): value for time, value in results if time % task.stores_every == 0})
        if task.rule:
            self.alerts += [
                Alert(id, time, level, value, due(time) + self.poll_delay)
                for time, level, value in self.events(name, results)
            ]
        if task.is_across_hosts:
            for end, _ in results:
                if max(self.fed[host, end - 1].ended for host in hosts) + UNDER_WAY > due(end):
                    # Whether the next window changes the level depends on this one.
                    self.undecided[id].append((end, end + ACROSS_PERIOD))

    def add_batch(self, group, samples):
        id = 'batch/' + group
        results = list(self.tasks['batch'].compute(samples))
        wait = max(QUERY_OFFSET, self.lateness)
        for end, level, value in self.events('batch', results):
            # An alert has the time of its point, which InfluxDB puts at the start of the period.
            self.alerts.append(Alert(id, end if level == 'OK' else end - QUERY_PERIOD, level, value, end + wait))
        for end, _ in results:
            if self.stored[samples[0].host, end - 1].ended > end + QUERY_OFFSET:
                self.undecided[id].append((end - QUERY_PERIOD, end + QUERY_EVERY))

    def add_deadman(self, requests):
        if self.is_polled or self.pauses or self.partitions:
            for host, levels in self.deadman_levels(requests):
                self.add_deadman_by_levels('deadman/host=' + host, levels)
        else:
            self.add_deadman_by_writes(requests)

    def deadman_levels(self, requests):
        """Yields each host with the (time, level) of those checks that have only one right level.

        The level is OK if the interval holds both the time of a point and its first write, even a
        refused one. It is CRITICAL if no point can count in the interval.
        """
        margin = 0 if self.is_polled else FORWARDED_WITHIN
        certain = collections.defaultdict(set)
        possible = collections.defaultdict(set)
        for request in requests:
            reaches_all = not any(
                cut - margin <= request.ended and request.began <= cut + FIRST_SECONDS for cut, _ in self.partitions
            )
            latest = next_deadman_check(self.last_arrival(request) + margin)
            for sample in (sample for sample in request.samples if sample.has_beat):
                earliest = next_deadman_check(sample.time)
                possible[sample.host].update(range(earliest, latest + 1, DEADMAN_INTERVAL))
                if reaches_all and request.ended + margin < earliest:
                    certain[sample.host].add(earliest)

        checks = range(next_deadman_check(self.fleet.began), self.fleet.end + 4 * DEADMAN_INTERVAL, DEADMAN_INTERVAL)
        for host in possible:
            decided = (time for time in checks if time in certain[host] or time not in possible[host])
            yield host, [(time, 'OK' if time in certain[host] else 'CRITICAL') for time in decided]

    def last_arrival(self, request):
        """A request that has timed out at a paused member arrives there when the pause ends."""
        has_timed_out = request.ended - request.began >= TIMEOUT
        return max([request.ended, *(last for first, last in self.pauses if has_timed_out and first < request.ended)])

    def add_deadman_by_levels(self, id, levels):
        start = next_deadman_check(self.fleet.began) - DEADMAN_INTERVAL, 'OK'
        for (before, previous), (time, level) in itertools.pairwise([start, *levels]):
            earliest = before + DEADMAN_INTERVAL
            if level != previous:
                self.expect_deadman(id, earliest, level)
            if level != previous and time == earliest + DEADMAN_INTERVAL:
                self.twins.add((id, time, level))
            elif time > earliest:
                self.undecided[id].append((earliest, time))

    def add_deadman_by_writes(self, requests):
        """A refused request counts, too: its hosts are alive, and must not be reported."""
        beats = collections.defaultdict(list)
        for request in requests:
            for host in {sample.host for sample in request.samples if sample.has_beat}:
                beats['deadman/host=' + host].append(request)
        for id, heard in beats.items():
            for earlier, later in itertools.pairwise([*heard, None]):
                if not later or later.began - earlier.ended > 2 * DEADMAN_INTERVAL + UNDER_WAY:
                    self.add_deadman_alert(id, 'CRITICAL', earlier, DEADMAN_INTERVAL)
                    if later:
                        self.add_deadman_alert(id, 'OK', later, 0)
                elif later.ended - earlier.began > DEADMAN_INTERVAL - UNDER_WAY:
                    self.undecided[id].append((earlier.began, next_deadman_check(later.ended + UNDER_WAY)))
        self.add_silences_in_outages(requests)

    def add_silences_in_outages(self, requests):
        """A writer retries old beats during an outage, even if its host has stopped producing them.

        A task that reads this time from InfluxDB sees only timestamps, and may report the silence
        and the recovery that ends it.
        """
        counted = collections.defaultdict(set)
        for request in requests:
            for sample in (sample for sample in request.samples if sample.has_beat):
                # An interval includes its start, but not its end.
                counted['deadman/host=' + sample.host].add(next_deadman_check(sample.time + 1))
        for first, last in self.outages:
            checks = range(next_deadman_check(first), int(last) + 1, DEADMAN_INTERVAL)
            for id, times in counted.items():
                silent = [time for time in checks if time not in times]
                self.undecided[id] += [(time, time) for time in silent]
                self.twins.update((id, time + DEADMAN_INTERVAL, 'OK') for time in silent)

    def add_deadman_alert(self, id, level, request, wait):
        time = next_deadman_check(request.began + wait)
        if request.ended + wait + UNDER_WAY > time:
            self.twins.add((id, time + DEADMAN_INTERVAL, level))
        self.expect_deadman(id, time, level)

    def expect_deadman(self, id, time, level):
        self.undecided[id] += [(first, last) for first, last in self.holds if first <= time <= last]
        self.alerts.append(Alert(id, time, level, '-', time + self.poll_delay))
