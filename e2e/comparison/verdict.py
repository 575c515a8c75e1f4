"""Compares what the cluster has sent, stored and computed with the truth, and judges it.

lost           the alert follows from the data, and the cluster did not send it
false          the cluster sent it, and it does not follow from the data
duplicates     it arrived again
stuck          when the rest after a fault ends, the receiver has a wrong level for an id
late           it arrived more than 5 s after it was due
out of order   it arrived after a newer one with the same id
other text     it has another computed value in its message
points         of influxDBOut, for single hosts; missing and wrong ones have their own columns
sums           results across hosts: sums, means, ratios and percentiles; a missing one is wrong

Four kinds of difference are by design. They have their own columns, and fail no check:
repeats        an alert from a partition, or from before the last five minutes of a gap, was not
               sent, and would only have repeated a level
twins          a write was under way as an interval of `deadman` ended, and members sent its alert
               for both intervals
undecided      the data allows more than one result (see truth.py)
spoiled        it depends on direct writes in the first seconds of a partition (see partition.py)
"""

import collections
import itertools
import math

import partition
import tasks
from faults import GAPS, WRITER_FAULTS
from fleet import LATE_HOSTS
from lab import DELAY, RESULTS, group_of, seconds
from load import FLUSH_INTERVAL
from tasks import ACROSS_PERIOD, DEADMAN_INTERVAL
from truth import UNDER_WAY

ALERTS_PER_FALSE_ONE = 1000
LATE = 5  # seconds
MAX_SILENCE = 2 * DELAY  # seconds
CATCHING_UP = 5  # seconds after a gap whose points may still be read from InfluxDB
REPEATS_SENT = 300  # seconds at the end of a gap whose repeats are sent
# In these phases, a single duplicate is too many.
NEVER_TWICE = {*WRITER_FAULTS, 'rolling-restart', 'none', 'none-60s'}
NEVER_FALSE = {*NEVER_TWICE, *GAPS, 'edit'}  # the same for a false alert
NOT_FROM_THE_FLEET = {
    'deadman/nil',  # raised if an interval ends between the task's definition and the first write
    'direct/host=h00',  # its scenario checks it
}
TOTALS = {'alerts', 'points', 'sums'}  # the columns that count what is expected, and no differences
COLUMNS = [
    'alerts',
    'lost',
    'false',
    'duplicates',
    'stuck',
    'late',
    'out of order',
    'other text',
    'points',
    'points missing',
    'points wrong',
    'sums',
    'sums wrong',
    'repeats',
    'twins',
    'undecided',
    'spoiled',
]

# A fault, which ends at `recovered`, and the rest after it.
# Alerts and points belong to a phase by their own time, and duplicates by their arrival.
Phase = collections.namedtuple('Phase', 'name first recovered last')
# One count in a column.
Finding = collections.namedtuple('Finding', 'column id time detail')


def key(alert):
    return alert.id, alert.time, alert.level


def task_of(id):
    return id.partition('/')[0]


def is_same(seen, right):
    """`seen` may be a number as text. None stands for a missing value."""
    if seen is None or not isinstance(right, int | float):
        return seen == right
    return math.isclose(float(seen), right, abs_tol=1e-9)


def align_deadman(sent, truth):
    """Gives each `deadman` alert its true time. By a member's clock it may be one interval off.

    Polled points do not count by that clock, so then only a twin can stand for the alert.
    """
    right_keys = set(map(key, truth.alerts))
    sent_keys = set(map(key, sent))
    unmatched = sorted(k for k in right_keys - sent_keys if task_of(k[0]) == 'deadman')
    times = {}
    for id, time, level in unmatched:
        for near in range(time - DEADMAN_INTERVAL, time + DEADMAN_INTERVAL + 1):
            twin = id, near, level
            if truth.is_polled and twin not in truth.twins:
                continue
            if twin in sent_keys and twin not in right_keys and twin not in times:
                times[twin] = time
                break
    return [a._replace(time=times.get(key(a), a.time)) for a in sent]


def judged(alerts, since):
    return [alert for alert in alerts if alert.time >= since and alert.id not in NOT_FROM_THE_FLEET]


def by_key(alerts):
    arrivals = collections.defaultdict(list)
    for alert in alerts:
        arrivals[key(alert)].append(alert)
    return arrivals


def compare_alerts(sent, right, last):
    sent = by_key(sent)
    right = by_key(right)
    newest = {}
    for id, time, level in right:
        yield Finding('alerts', id, time, level)
        if (id, time, level) not in sent:
            yield Finding('lost', id, time, level)
    for (id, time, level), arrivals in sent.items():
        expected = right.get((id, time, level), [])
        if time <= last:
            for again in arrivals[1:]:
                detail = '%s of %.0f s before' % (level, again.arrived - time)
                yield Finding('duplicates', id, min(int(again.arrived), last), detail)
        if time < newest.get(id, time):
            yield Finding('out of order', id, time, level)
        newest[id] = max(time, newest.get(id, time))
        if not expected:
            yield Finding('false', id, time, level)
            continue
        delay = arrivals[0].arrived - expected[0].arrived
        if delay > LATE:
            yield Finding('late', id, time, '%s, by %.0f s' % (level, delay))
        if not is_same(arrivals[0].message, expected[0].message):
            yield Finding('other text', id, time, '%s instead of %s' % (arrivals[0].message, expected[0].message))


def levels_at(time, alerts):
    """What a receiver shows for each id, until the first alert from after this time arrives."""
    levels = {}
    passed = set()
    for alert in alerts:
        if alert.time > time:
            passed.add(alert.id)
        elif alert.id not in passed:
            levels[alert.id] = alert.level
    return levels


def compare_levels(sent, right, time):
    shown = levels_at(time, sent)
    expected = levels_at(time, right)
    for id in sorted({*shown, *expected}):
        levels = shown.get(id, 'OK'), expected.get(id, 'OK')
        if levels[0] != levels[1]:
            yield Finding('stuck', id, time, '%s instead of %s' % levels)


def query_points(lab, name, by, statement, db):
    """(id, time) -> value."""
    series = lab.influxd.query(statement, db=db, epoch='s')
    return {('%s/%s' % (name, group_of(s, by)), time): value for s in series for time, value in s['values']}


def compare_points(lab, truth):
    stored = {}
    for name, task in truth.tasks.items():
        if task.stores_every:
            grouping = ' GROUP BY "%s"' % task.by if task.by else ''
            stored |= query_points(
                lab, name, task.by, 'SELECT "%s" FROM "%s"%s' % (task.field, name, grouping), RESULTS
            )
    for id, time in sorted({*truth.points, *stored}):
        seen = stored.get((id, time))
        right = truth.points.get((id, time))
        kind = 'sums' if truth.tasks[task_of(id)].is_across_hosts else 'points'
        if right is not None:
            yield Finding(kind, id, time, '')
        if seen is None and kind == 'points':
            yield Finding('points missing', id, time, '')
        elif not is_same(seen, right):
            yield Finding(kind + ' wrong', id, time, '%s instead of %s' % (seen, right))


def differences_from_influxdb(lab, truth):
    """Counts the true results across hosts for which InfluxDB has another answer."""
    count = 0
    for name, task in truth.tasks.items():
        if task.select:
            # InfluxDB gives a result the time at which its window begins.
            right = {
                (id, end - ACROSS_PERIOD): value for (id, end), value in truth.points.items() if task_of(id) == name
            }
            first = min(time for _, time in right)
            grouping = 'time(%ds)' % ACROSS_PERIOD + (', "%s"' % task.by if task.by else '')
            statement = 'SELECT %s FROM "cpu" WHERE time >= %ds GROUP BY %s' % (task.select, first, grouping)
            answers = query_points(lab, name, task.by, statement, 'lab')
            count += sum(not is_same(answers.get(point), value) for point, value in right.items())
    return count


def is_between(finding, truth, first, last):
    """Whether the finding is about a point that may have been handled between these times."""
    # Only a `deadman` raises alerts with other ids, when it cannot reach InfluxDB.
    task = truth.tasks.get(task_of(finding.id), truth.tasks['deadman'])
    wait = truth.lateness if task.is_across_hosts else max(LATE_HOSTS.get(host, FLUSH_INTERVAL) for host in task.hosts)
    return first - UNDER_WAY - truth.poll_delay - wait <= finding.time <= last


def repeats_in(truth):
    """The keys of the alerts that have the same level as the previous one with their id."""
    levels = {}
    for alert in truth.alerts:
        if truth.tasks[task_of(alert.id)].rule.repeats and levels.get(alert.id) == alert.level:
            yield key(alert)
        levels[alert.id] = alert.level


def without_repeats(phases, truth):
    """The (first, last) times between which the members don't have to repeat a level."""
    yield from truth.partitions
    for phase in phases:
        polling_goes_on = truth.is_polled and phase.name.startswith('influxdb-down')
        last = phase.recovered - REPEATS_SENT
        if phase.name in GAPS and not polling_goes_on and phase.first < last:
            yield phase.first, last


def excuse(finding, truth, phases, repeats):
    """Moves a difference that is by design to its own column."""
    column, id, time, detail = finding
    if column not in (*TOTALS, 'duplicates') and truth.is_undecided(id, time):
        return finding._replace(column='undecided', detail='%s: %s' % (column, detail))
    if column not in (*TOTALS, 'duplicates') and partition.is_spoiled(truth, id, time):
        return finding._replace(column='spoiled', detail='%s: %s' % (column, detail))
    if column == 'false' and (id, time, detail) in truth.twins:
        return finding._replace(column='twins')
    if column == 'lost' and (id, time, detail) in repeats:
        gaps = without_repeats(phases, truth)
        if any(is_between(finding, truth, first, last + CATCHING_UP) for first, last in gaps):
            return finding._replace(column='repeats')
    return finding


def is_true_state(state, truth, name):
    field = truth.tasks[name].field
    return state.keys() == truth.states[name].keys() and all(
        seconds(state[group]['time']) == time and is_same(state[group][field], value)
        for group, (time, value) in truth.states[name].items()
        if not partition.is_spoiled(truth, '%s/%s' % (name, group), time)
    )


def compare_states(lab, truth, complete):
    """Describes tasks whose members differ from each other or, if `complete`, from the truth."""
    runners = lab.runners()
    for name, task in truth.tasks.items():
        if len(runners[name]) != lab.members_per_task():
            yield '%s runs on %d members' % (name, len(runners[name]))
        elif name not in tasks.WITHOUT_SHARED_STATE:
            states = {str(member): member.state(name, task.by) for member in runners[name]}
            wrong = [member for member, state in states.items() if not is_true_state(state, truth, name)]
            if not all(states.values()):
                yield '%s has no state' % name
            elif complete and wrong:
                yield '%s on %s' % (name, ', '.join(wrong))
            elif any(one != other for one, other in itertools.pairwise(states.values())):
                yield '%s differs between members' % name


def longest_silence(sent, first, last):
    """The most seconds between two new alerts of a pulse."""
    longest = 0
    for pulse in tasks.PULSES:
        arrivals = [copies[0].arrived for (id, _, _), copies in by_key(sent).items() if task_of(id) == pulse]
        times = [first, *(time for time in arrivals if first < time < last), last]
        longest = max(longest, *(later - earlier for earlier, later in itertools.pairwise(times)))
    return longest


class Comparison:
    """The differences at this moment. `complete`: some member of each task has had all points."""

    def __init__(self, lab, truth, phases, complete):
        self.truth = truth
        self.phases = phases
        self.complete = complete
        first = phases[0].first
        last = phases[-1].last
        repeats = set(repeats_in(truth))
        right = judged(truth.alerts, first)
        sent = judged(align_deadman(lab.alerts(), truth), first)
        findings = [*compare_alerts(sent, right, last), *compare_points(lab, truth)]
        for phase in phases if complete else phases[-1:]:
            stuck = compare_levels(sent, right, phase.last)
            findings += [f for f in stuck if complete or task_of(f.id) not in tasks.NEVER_FORGET]
        self.findings = [excuse(f, truth, phases, repeats) for f in findings if first <= f.time <= last]
        self.total = collections.Counter(f.column for f in self.findings)
        self.states = list(compare_states(lab, truth, complete))
        self.partition_checks = list(partition.checks(truth, lab.alerts())) if truth.partitions else []
        self.other_answers = differences_from_influxdb(lab, truth)
        self.silence = longest_silence(sent, first, last) if tasks.PULSES.keys() <= truth.tasks.keys() else None

    def checks(self):
        """(what must be true, whether it is, what was seen)."""
        n = self.total
        totals = n['alerts'], n['points'], n['sums']
        yield 'alerts, points and sums follow from the data', all(totals), '%d, %d, %d' % totals
        yield "the true sums are InfluxDB's answers", not self.other_answers, '%d differ' % self.other_answers
        if self.silence is not None:
            yield (
                'the cluster is never silent for more than %d s' % MAX_SILENCE,
                self.silence <= MAX_SILENCE,
                '%.1f s' % self.silence,
            )
        if self.complete:
            yield 'no alert is lost', not n['lost'], '%d lost' % n['lost']
            yield (
                'at most 1 alert in %d is false' % ALERTS_PER_FALSE_ONE,
                n['false'] * ALERTS_PER_FALSE_ONE <= n['alerts'],
                '%d in %d' % (n['false'], n['alerts']),
            )
            yield from self.strict_checks()
            yield from self.partition_checks
            yield 'no sum is wrong', not n['sums wrong'], '%d wrong' % n['sums wrong']
            yield (
                'no point of influxDBOut is missing or wrong',
                not n['points missing'] and not n['points wrong'],
                '%d missing, %d wrong' % (n['points missing'], n['points wrong']),
            )
        yield 'no alert is stuck at a wrong level', not n['stuck'], '%d stuck' % n['stuck']
        yield 'all members of a task have the right state', not self.states, '; '.join(self.states) or 'no difference'

    def strict_checks(self):
        false = [f for f in self.findings if f.column == 'false']
        duplicates = [f for f in self.findings if f.column == 'duplicates']
        for name, first, _, last in self.phases:
            if name in NEVER_FALSE or self.truth.is_polled:
                count = sum(is_between(f, self.truth, first, last) for f in false)
                yield '%s causes no false alert' % name, not count, '%d false' % count
            if name in NEVER_TWICE:
                count = sum(first <= f.time <= last for f in duplicates)
                yield '%s causes no duplicate' % name, not count, '%d duplicates' % count

    def table(self):
        """In Markdown, one row for each phase."""
        counts = [
            (phase.name, collections.Counter(f.column for f in self.findings if phase.first <= f.time <= phase.last))
            for phase in self.phases
        ]
        rows = [['fault', *COLUMNS]]
        rows += [[name, *(str(n[column]) for column in COLUMNS)] for name, n in [*counts, ('all', self.total)]]
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        rows.insert(1, ['-' * width for width in widths])
        return '\n'.join('| %s |' % ' | '.join(map(str.ljust, row, widths, strict=True)) for row in rows)

    def differences(self):
        return sorted((f for f in self.findings if f.column not in TOTALS), key=lambda f: f.time)

    def by_task(self):
        """One line for each task that has differences."""
        counts = collections.defaultdict(collections.Counter)
        for finding in self.differences():
            counts[task_of(finding.id)][finding.column] += 1
        return [
            '%-12s %s' % (task, ', '.join('%s %d' % count for count in sorted(n.items())))
            for task, n in sorted(counts.items())
        ]
