"""Compares what the two sides have sent, stored and computed, and judges the differences.

lost           the undisturbed member sent the alert, and the cluster did not
false          the cluster sent it, and the undisturbed member did not
duplicates     it arrived again
stuck          when the rest after a fault ends, the two receivers have different levels for an id
late           it arrived more than 5 s after the undisturbed member's
out of order   it arrived after a newer one with the same id
other text     it has another computed value in its message
points missing, points wrong      the same for the points of influxDBOut

One kind of difference is by design. It has its own column, and fails no check:
repeats        an alert from the time of a gap was not sent, and has the same level as the one before it
"""

import collections
import itertools

import tasks
from faults import GAPS
from lab import DELAY, SIDES
from load import LATE_HOSTS

ALERTS_PER_FALSE_ONE = 1000
LATE = 5  # seconds
DEADMAN_INTERVAL = 5  # seconds
MAX_SILENCE = 2 * DELAY  # seconds
UNDER_WAY = 2  # seconds before a fault whose points may not have been handled yet
CATCHING_UP = 5  # seconds after a gap whose points may still be read from InfluxDB
NEVER_FALSE = {*GAPS, 'edit'}  # phases in which a single false alert is too many
BEFORE_ANY_POINT = 'deadman/nil'  # raised if an interval ends between the task's definition and the first write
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
    'repeats',
]

# A fault, which ends at `recovered`, and the rest after it.
# Alerts and points belong to a phase by their own time, not by their arrival.
Phase = collections.namedtuple('Phase', 'name first recovered last')
# One count in a column.
Finding = collections.namedtuple('Finding', 'column id time detail')


def key(alert):
    return alert.id, alert.time, alert.level


def task_of(id):
    return id.partition('/')[0]


def align_deadman(sent, right):
    """`deadman` counts by the clock, so two members may see an event one interval apart. This gives it one time."""
    right_keys, sent_keys = {key(a) for a in right}, {key(a) for a in sent}
    unmatched = sorted(k for k in right_keys - sent_keys if task_of(k[0]) == 'deadman')
    times = {}
    for id, time, level in unmatched:
        for near in range(time - DEADMAN_INTERVAL, time + DEADMAN_INTERVAL + 1):
            twin = id, near, level
            if twin in sent_keys and twin not in right_keys and twin not in times:
                times[twin] = time
                break
    return [a._replace(time=times.get(key(a), a.time)) for a in sent]


def by_key(alerts):
    arrivals = collections.defaultdict(list)
    for alert in alerts:
        arrivals[key(alert)].append(alert)
    return arrivals


def compare_alerts(sent, right):
    sent, right = by_key(sent), by_key(right)
    newest = {}
    for id, time, level in right:
        yield Finding('alerts', id, time, level)
        if (id, time, level) not in sent:
            yield Finding('lost', id, time, level)
    for (id, time, level), arrivals in sent.items():
        expected = right.get((id, time, level), [])
        for _ in arrivals[max(1, len(expected)) :]:
            yield Finding('duplicates', id, time, level)
        if time < newest.get(id, time):
            yield Finding('out of order', id, time, level)
        newest[id] = max(time, newest.get(id, time))
        if not expected:
            yield Finding('false', id, time, level)
            continue
        delay = arrivals[0].arrived - expected[0].arrived
        if delay > LATE:
            yield Finding('late', id, time, '%s, by %.0f s' % (level, delay))
        if arrivals[0].message != expected[0].message:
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
    shown, expected = levels_at(time, sent), levels_at(time, right)
    for id in sorted({*shown, *expected}):
        levels = shown.get(id, 'OK'), expected.get(id, 'OK')
        if levels[0] != levels[1]:
            yield Finding('stuck', id, time, '%s instead of %s' % levels)


def stored_points(lab, side):
    series = lab.influxd.query('SELECT "stored" FROM %s GROUP BY "host"' % ', '.join(tasks.STORING), db=side, epoch='s')
    return {('%s/%s' % (s['name'], s['tags']['host']), time): value for s in series for time, value in s['values']}


def compare_points(lab):
    right, stored = (stored_points(lab, side) for side in SIDES)
    for point in sorted({*right, *stored}):
        if point in right:
            yield Finding('points', *point, '')
        if point not in stored:
            yield Finding('points missing', *point, '')
        elif stored[point] != right.get(point):
            yield Finding('points wrong', *point, '%s instead of %s' % (stored[point], right.get(point)))


def is_between(finding, first, last):
    """Whether it is about a point that reached InfluxDB, or may have, between these times."""
    lateness = max(LATE_HOSTS.values()) if task_of(finding.id) in tasks.WITH_LATE_POINTS else 0
    return first - UNDER_WAY - lateness <= finding.time <= last


def repeats_in(alerts):
    """The keys of the alerts that have the same level as the previous one with their id."""
    levels = {}
    for alert in sorted(alerts, key=lambda a: a.time):
        if task_of(alert.id) in tasks.REPEATING and levels.get(alert.id) == alert.level:
            yield key(alert)
        levels[alert.id] = alert.level


def excuse(finding, phases, repeats):
    """Moves a difference that is by design to its own column."""
    column, id, time, detail = finding
    is_in_gap = any(
        is_between(finding, phase.first, phase.recovered + CATCHING_UP) for phase in phases if phase.name in GAPS
    )
    if column == 'lost' and (id, time, detail) in repeats and is_in_gap:
        return finding._replace(column='repeats')
    return finding


def compare_states(lab, names, complete):
    """Describes each task whose members differ from the undisturbed one or, if none was complete, from each other."""
    runners = lab.runners()
    for name in names:
        if len(runners[name]) != lab.members_per_task():
            yield '%s runs on %d members' % (name, len(runners[name]))
        elif name not in tasks.WITHOUT_SHARED_STATE:
            right = (lab.undisturbed if complete else runners[name][0]).state(name)
            differing = [str(member) for member in runners[name] if member.state(name) != right]
            if not right:
                yield '%s has no state' % name
            elif differing:
                yield '%s on %s' % (name, ', '.join(differing))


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

    def __init__(self, lab, names, phases, complete):
        self.phases = phases
        self.complete = complete
        first, last = phases[0].first, phases[-1].last
        right, sent = (lab.alerts(side) for side in SIDES)
        repeats = set(repeats_in(right))
        right, sent = (
            [a for a in alerts if a.time >= first and a.id != BEFORE_ANY_POINT]
            for alerts in (right, align_deadman(sent, right))
        )
        findings = [*compare_alerts(sent, right), *compare_points(lab)]
        for phase in phases if complete else phases[-1:]:
            stuck = compare_levels(sent, right, phase.last)
            findings += [f for f in stuck if complete or task_of(f.id) not in tasks.NEVER_FORGET]
        self.findings = [excuse(f, phases, repeats) for f in findings if first <= f.time <= last]
        self.total = collections.Counter(f.column for f in self.findings)
        self.states = list(compare_states(lab, names, complete))
        self.silence = longest_silence(sent, first, last) if tasks.PULSES.keys() <= set(names) else None

    def checks(self):
        """(what must be true, whether it is, what was seen)."""
        n = self.total
        yield (
            'the undisturbed member has sent alerts and points',
            n['alerts'] and n['points'],
            '%d, %d' % (n['alerts'], n['points']),
        )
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
            strict = [phase for phase in self.phases if phase.name in NEVER_FALSE]
            if strict:
                false = sum(
                    f.column == 'false' and any(is_between(f, p.first, p.last) for p in strict) for f in self.findings
                )
                yield 'no gap or edit causes a false alert', not false, '%d false' % false
            yield (
                'no point of influxDBOut is missing or wrong',
                not n['points missing'] and not n['points wrong'],
                '%d missing, %d wrong' % (n['points missing'], n['points wrong']),
            )
        yield 'no alert is stuck at a wrong level', not n['stuck'], '%d stuck' % n['stuck']
        yield 'all members of a task have the same state', not self.states, '; '.join(self.states) or 'no difference'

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
        return '\n'.join('| %s |' % ' | '.join(map(str.ljust, row, widths)) for row in rows)

    def differences(self):
        return sorted((f for f in self.findings if f.column not in ('alerts', 'points')), key=lambda f: f.time)

    def by_task(self):
        """One line for each task that has differences."""
        counts = collections.defaultdict(collections.Counter)
        for finding in self.differences():
            counts[task_of(finding.id)][finding.column] += 1
        return [
            '%-12s %s' % (task, ', '.join('%s %d' % count for count in sorted(n.items())))
            for task, n in sorted(counts.items())
        ]
