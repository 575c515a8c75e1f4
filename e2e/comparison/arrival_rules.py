"""The rules of arrival.py, and what each must report. That follows from the stream alone."""

import collections
import datetime
import itertools
import json
import math
import re
import typing

from arrival_stream import AWKWARD_MEASUREMENT, NANOSECONDS, Point
from lab import LATENESS

DATABASE = 'lab'
PULSE = 'pulse'  # a measurement that is written before, during and after the stream
WINDOW = 10  # seconds
DEADMAN_INTERVAL = 20  # seconds

EVERYTHING = 'stream|from().groupBy(*).groupByMeasurement()'
HOSTS = "stream|from('cpu').groupBy('host')"
ALERT_ON_EACH = "|alert().info(lambda: TRUE).post('$url')"
POST_EACH = "|httpPost('$url')"
SEND_CHANGES = ".stateChangesOnly().post('$url')"


class Output(typing.NamedTuple):
    """One thing that a rule reports. `subject` is a measurement or a host."""

    subject: str
    time: int  # nanoseconds since 1970
    content: str


class Differences(typing.NamedTuple):
    """Each is a list of `Output`s."""

    missing: list
    repeated: list
    unexpected: list

    @classmethod
    def between(cls, expected, seen):
        expected = set(expected)
        counts = collections.Counter(seen)
        repeated = [output for output, count in counts.items() if count > 1]
        return cls(list(expected - counts.keys()), repeated, list(counts.keys() - expected))


class Rule(typing.NamedTuple):
    """In the script, `$url` stands for the receiver and `$results` for a database.

    `compare` takes the stream, the member, and the JSON that the receiver has got from the rule.
    """

    script: str
    compare: typing.Callable
    kind: str = 'stream'


def nanoseconds(timestamp):
    whole, fraction = re.fullmatch(r'(.{19})\.?(\d*)Z', timestamp).groups()
    return int(datetime.datetime.fromisoformat(whole + 'Z').timestamp()) * NANOSECONDS + int(fraction.ljust(9, '0'))


def points_in(series):
    """The stream's points in an alert, a post or a query result. Only they have a number."""
    for one in series:
        tags = {key: value for key, value in (one.get('tags') or {}).items() if value}
        for row in one['values']:
            fields = {key: value for key, value in zip(one['columns'], row, strict=True) if value is not None}
            time = nanoseconds(fields.pop('time'))
            if 'n' in fields:
                yield Point(one['name'], tags, fields, time)


def posted_points(bodies):
    return [point for body in bodies for point in points_in(body.get('data', body)['series'])]


def typed(point):
    return Output(point.measurement, point.time, json.dumps([point.tags, point.fields], sort_keys=True))


def untyped(point):
    """JSON doesn't distinguish the float 3 from the integer 3."""
    fields = {
        key: int(value) if isinstance(value, float) and value.is_integer() and abs(value) < 2**53 else value
        for key, value in point.fields.items()
    }
    return typed(point._replace(fields=fields))


def each_point(measurement=None, where=lambda point: True):
    """The rule reports each of these points once, with all its tags and fields."""

    def compare(stream, member, bodies):
        expected = [point for point in stream.points if measurement in (None, point.measurement) and where(point)]
        return Differences.between(map(untyped, expected), map(untyped, posted_points(bodies)))

    return compare


def each_point_is_written(stream, member, bodies):
    """Also compares the types of the fields.

    InfluxDB overwrites a repeated point, so only its count of written points reveals one.
    """
    written = member.influxd.points_written(member.results)
    stored = list(member.influxd.stored_series(member.results))
    differences = Differences.between(map(typed, stream.points), map(typed, points_in(stored)))
    repeats = written - sum(len(series['values']) for series in stored)
    return differences._replace(repeated=[Output('unknown', stream.start * NANOSECONDS, 'overwritten')] * repeats)


def by_host(stream):
    hosts = collections.defaultdict(list)
    for point in stream.points:
        if point.measurement == 'cpu':
            hosts[point.tags['host']].append(point)
    return hosts.items()


def alerts_in(bodies, content):
    return [
        Output(body['data']['series'][0]['tags']['host'], nanoseconds(body['time']), body[content]) for body in bodies
    ]


def level_changes(levels_of):
    """`levels_of` takes the values of a host, and returns their levels."""

    def compare(stream, member, bodies):
        expected = []
        for host, points in by_host(stream):
            levels = ['OK', *levels_of([point.fields['value'] for point in points])]
            for point, (previous, level) in zip(points, itertools.pairwise(levels), strict=True):
                if level != previous:
                    expected.append(Output(host, point.time, level))
        return Differences.between(expected, alerts_in(bodies, 'level'))

    return compare


def thresholds(values):
    return ['CRITICAL' if value > 80 else 'WARNING' if value > 60 else 'OK' for value in values]


def streaks(values):
    lengths = itertools.accumulate(values, lambda length, value: length + 1 if value > 60 else 0, initial=0)
    return ['CRITICAL' if length >= 2 else 'OK' for length in lengths][1:]


def window_sums(stream, member, bodies):
    """A window is emitted when its host has a later point, so the last one never is."""
    length = WINDOW * NANOSECONDS
    expected = []
    for host, points in by_host(stream):
        sums = collections.Counter()
        for point in points:
            sums[(point.time // length + 1) * length] += point.fields['n']
        expected += [Output(host, end, str(total)) for end, total in sums.items() if end <= points[-1].time]
    return Differences.between(expected, alerts_in(bodies, 'message'))


def one_page(stream, member, bodies):
    """The page is due after the first whole interval without a point, give or take one interval."""

    def end_of_interval(seconds):
        return math.ceil(seconds / DEADMAN_INTERVAL) * DEADMAN_INTERVAL

    last = max(point.time for point in stream.points if point.measurement == 'heartbeat') / NANOSECONDS
    due = end_of_interval(last) + DEADMAN_INTERVAL
    # After a restart, a member waits for the lateness before it judges a silence.
    latest = max(due, end_of_interval(member.restarted_at + LATENESS)) + DEADMAN_INTERVAL
    allowed = range((due - DEADMAN_INTERVAL) * NANOSECONDS, latest * NANOSECONDS + 1)

    page = Output('only', due * NANOSECONDS, 'CRITICAL')
    seen = [alert._replace(time=page.time) if alert.time in allowed else alert for alert in pages_in(bodies)]
    return Differences.between([page], seen)


def no_page(stream, member, bodies):
    return Differences.between([], pages_in(bodies))


def pages_in(bodies):
    return [Output(body['id'], nanoseconds(body['time']), body['level']) for body in bodies]


def deadman(measurement):
    source = "stream|from('%s').groupBy('host')" % measurement
    return source + """|deadman(0.0, %ds).id('{{ index .Tags "host" }}')""" % DEADMAN_INTERVAL + SEND_CHANGES


RULES = {
    # These have no measurement.
    'alert_all': Rule(EVERYTHING + ALERT_ON_EACH, each_point()),
    'post_all': Rule('stream|from()' + POST_EACH, each_point()),
    'write_all': Rule(
        "stream|from()|influxDBOut().database('$results').retentionPolicy('autogen')", each_point_is_written
    ),
    # These have one.
    'alert_shared': Rule("stream|from('requests')" + ALERT_ON_EACH, each_point('requests')),
    'post_shuffled': Rule("stream|from('queue')" + POST_EACH, each_point('queue')),
    'boolean': Rule(
        """stream|from('door').where(lambda: "value")""" + ALERT_ON_EACH,
        each_point('door', lambda point: point.fields['value']),
    ),
    'string': Rule(
        """stream|from('service').where(lambda: "value" == 'down')""" + ALERT_ON_EACH,
        each_point('service', lambda point: point.fields['value'] == 'down'),
    ),
    'odd_values': Rule("stream|from('syslog').groupBy('source')" + ALERT_ON_EACH, each_point('syslog')),
    'odd_names': Rule("stream|from('''%s''')" % AWKWARD_MEASUREMENT + ALERT_ON_EACH, each_point(AWKWARD_MEASUREMENT)),
    'odd_tag': Rule("stream|from('backup').groupBy('job')" + ALERT_ON_EACH, each_point('backup')),
    'lost': Rule("stream|from('audit')" + ALERT_ON_EACH, each_point('audit')),
    'split': Rule(
        """stream|from('system').where(lambda: "load1" > 8 AND "uptime" > 600)""" + ALERT_ON_EACH,
        each_point('system', lambda point: point.fields['load1'] > 8 and point.fields['uptime'] > 600),
    ),
    # These have state, and read only series that arrive in order.
    'thresholds': Rule(
        HOSTS + '|alert().warn(lambda: "value" > 60).crit(lambda: "value" > 80)' + SEND_CHANGES,
        level_changes(thresholds),
    ),
    'streaks': Rule(
        HOSTS + '|stateCount(lambda: "value" > 60)|alert().crit(lambda: "state_count" >= 2)' + SEND_CHANGES,
        level_changes(streaks),
    ),
    'windows': Rule(
        HOSTS
        + "|window().period(%ds).every(%ds).align()|sum('n')" % (WINDOW, WINDOW)
        + ALERT_ON_EACH
        + """.message('{{ index .Fields "sum" }}')""",
        window_sums,
    ),
    'dead_host': Rule(deadman('heartbeat'), one_page),
    'healthy_host': Rule(deadman(PULSE), no_page),
    'batch': Rule(
        """batch|query('''SELECT * FROM %s.autogen.cpu WHERE kind = 'steady' ''')""" % DATABASE
        + '.period(%ds).every(%ds).align().offset(15s).groupBy(*)' % (WINDOW, WINDOW)
        + POST_EACH,
        each_point('cpu', lambda point: point.tags['kind'] == 'steady'),
        kind='batch',
    ),
}
