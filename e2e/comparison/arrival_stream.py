"""The seeded stream of points that arrival.py writes, and when each point is written.

The stream stays within what is guaranteed: no two points of a series have the same timestamp.
"""

import collections
import itertools
import random
import re
import typing

NANOSECONDS = 10**9  # in a second
# All moments and lengths are in seconds. Moments are counted from the start of the stream.
DURATION = 60
MAX_DELAY = 15  # from a point's timestamp until it is written
STEP = 4  # between two samples of a host

# In Python, the surrogate U+DCxx stands for the byte xx of invalid UTF-8.
INVALID_BYTE = re.compile('[\udc80-\udcff]')
AWKWARD_TEXTS = [
    'space, comma=equals',
    "it's",
    'a "quote"',
    'C:\\dir\\\\new',
    '^(a|b)*/.$',
    'tab\tescape\x1bdelete\x7f',
    'Zürich 東京 🔥',
    'latin1 caf\udce9',
    'truncated \udce2\udc82 character',
]
# These are possible only in a string field.
AWKWARD_STRINGS = ['', 'two\nlines\r\n', 'nul\x00', 'backslash\\', '\\"', '12', 'true', '2020-01-01T00:00:00Z']
# Writes with this field reach only InfluxDB.
LOST = 'lost'
# Telegraf writes each field of this measurement in a line of its own.
SPLIT_MEASUREMENT = 'system'
# A member that polls finds the old points of these only if it was already running at their times.
OLD_AFTER_RESTART = {'slow_requests', 'clock_set_back'}
AWKWARD_MEASUREMENT = 'it\'s an "odd", a\\b/c.* 名前'


class Point(typing.NamedTuple):
    measurement: str
    tags: dict
    fields: dict
    time: int  # nanoseconds since 1970

    def line(self):
        series = [escape(self.measurement, ', ')]
        series += ['%s=%s' % (escape(key, ',= '), escape(value, ',= ')) for key, value in self.tags.items()]
        fields = ['%s=%s' % (escape(key, ',= "'), literal(value)) for key, value in self.fields.items()]
        parts = fields if self.measurement == SPLIT_MEASUREMENT else [','.join(fields)]
        lines = ['%s %s %d\n' % (','.join(series), part, self.time) for part in parts]
        return ''.join(lines).encode(errors='surrogateescape')

    def as_read(self):
        """The point as InfluxDB returns it, with a replacement character for each invalid byte."""

        def valid(value):
            return INVALID_BYTE.sub('\ufffd', value) if isinstance(value, str) else value

        tags = {valid(key): valid(value) for key, value in self.tags.items()}
        fields = {valid(key): valid(value) for key, value in self.fields.items()}
        return Point(valid(self.measurement), tags, fields, self.time)


def escape(text, characters):
    return ''.join('\\' + character if character in characters else character for character in text)


def literal(value):
    if isinstance(value, str):
        return '"%s"' % escape(value, '"\\')
    return '%di' % value if type(value) is int else repr(value)


Write = collections.namedtuple('Write', 'moment points')


class Stream:
    """`start` is in whole seconds since 1970. `writes` are in the order of their moments.

    Each point has a unique number in the field `n`. The field `value` has a different type from one
    measurement to the next.
    """

    def __init__(self, seed, start):
        self.dice = random.Random(seed)
        self.start = start
        self.numbers = itertools.count(1)
        stop = self.dice.uniform(14, 22)
        self.downtime = (stop, stop + self.dice.uniform(10, 15))  # of the members that restart

        sources = [
            self.steady_hosts,
            self.hosts_with_backlogs,
            self.new_hosts,
            self.new_log_with_backlog,
            self.shared_series,
            self.shuffled_writes,
            self.field_types,
            self.awkward_values,
            self.awkward_names,
            self.carriage_return,
            self.dying_host,
            self.lost_write,
            self.slow_request,
            self.clock_steps,
            self.split_lines,
        ]
        self.writes = sorted((write for source in sources for write in source()), key=lambda write: write.moment)
        self.points = sorted(
            (point.as_read() for write in self.writes for point in write.points), key=lambda point: point.time
        )

    def point(self, moment, measurement, tags, fields):
        time = self.start * NANOSECONDS + round(moment * NANOSECONDS)
        return Point(measurement, tags, fields | {'n': next(self.numbers)}, time)

    def prompt_write(self, moment, measurement, tags, fields):
        return Write(moment, [self.point(moment, measurement, tags, fields)])

    def random_moments(self, count, first=1, last=DURATION):
        """One in each of `count` equal parts of the range, so that all phases of a run get some."""
        part = (last - first) / count
        return [first + part * (index + self.dice.random()) for index in range(count)]

    def host(self, name, kind, first=1, cut_off=(0, 0)):
        """A host's samples arrive in order. It buffers them while it is cut off."""
        buffer = []
        for moment in range(first, DURATION + 1, STEP):
            fields = {'value': float(self.dice.choice([10, 50, 70, 70, 90, 90])) + self.dice.choice([0, 0.5])}
            buffer.append(self.point(moment, 'cpu', {'host': name, 'kind': kind}, fields))
            if not cut_off[0] <= moment < cut_off[1]:
                yield Write(moment + self.dice.random(), buffer)
                buffer = []

    def steady_hosts(self):
        for name in 'web1', 'web2', 'web3':
            yield from self.host(name, 'steady')

    def hosts_with_backlogs(self):
        """One backlog spans the moment at which members stop, and one their return."""
        length = MAX_DELAY - 1
        for name, moment in zip(('early', 'late'), self.downtime, strict=True):
            begin = moment - self.dice.uniform(STEP, length - STEP)
            yield from self.host(name, 'backlog', cut_off=(begin, begin + length // STEP * STEP))

    def new_hosts(self):
        """The last point of each backlog is fresh. The long one goes back beyond the lateness."""
        yield from self.host('no-backlog', 'new', first=self.dice.randrange(5, 45))
        first = int(self.downtime[0]) - 2 * STEP
        yield from self.host('short-backlog', 'new', first, cut_off=(first, first + 3 * STEP))
        yield from self.host('long-backlog', 'new', cut_off=(0, DURATION - STEP))

    def new_log_with_backlog(self):
        """Only the fresh last line is within reach of an ordinary poll."""
        moments = [*self.random_moments(2, last=4), DURATION - self.dice.random()]
        lines = [self.point(moment, 'service', {'unit': 'reconnected'}, {'value': 'down'}) for moment in moments]
        yield Write(DURATION, lines)

    def shared_series(self):
        """Three instances of an application write to one series, each at its own pace."""
        for flush_interval in 2, 7, MAX_DELAY - 1:
            phase = self.dice.uniform(0, flush_interval)
            flushes = collections.defaultdict(list)
            for moment in self.random_moments(10, last=DURATION - flush_interval):
                point = self.point(moment, 'requests', {'app': 'shop'}, {'value': self.dice.randrange(1000)})
                flushes[int((moment - phase) // flush_interval) + 1].append(point)
            yield from (Write(phase + flush * flush_interval, points) for flush, points in flushes.items())

    def shuffled_writes(self):
        """A regular series, of which every third point is overtaken by the next ones."""
        for index, moment in enumerate(range(1, DURATION - MAX_DELAY, 3)):
            delay = self.dice.uniform(7, MAX_DELAY) if index % 3 == 1 else 0
            yield Write(moment + delay, [self.point(moment, 'queue', {'name': 'jobs'}, {'value': index})])

    def field_types(self):
        """`status` is also a tag. Some points lack a tag or a field, and some names appear late."""
        for index, moment in enumerate(self.random_moments(6)):
            yield self.prompt_write(moment, 'door', {'status': 'used'}, {'value': index % 3 != 1})
        for index, moment in enumerate(self.random_moments(6)):
            tags = {'unit': 'db'} if index % 2 else {}
            yield self.prompt_write(moment, 'service', tags, {'value': 'up' if index % 3 == 1 else 'down'})
        extremes = [
            {'status': 2**53 + 1, 'ratio': 3.0},
            {'status': -(2**63), 'ok': False},
            {'status': 2**63 - 1, 'ratio': 1e300},
            {'ratio': 0.1 + 0.2, 'text': 'new'},
            {'ratio': -5e-324, 'count': 0},
        ]
        for moment, fields in zip(self.random_moments(len(extremes)), extremes, strict=True):
            yield self.prompt_write(moment, 'extremes', {}, fields)
        for moment in self.random_moments(3, first=self.dice.uniform(15, 45)):
            yield self.prompt_write(moment, 'new_measurement', {}, {'value': True, 'status': 'new'})

    def awkward_values(self):
        """Each awkward series has a second point, which is read when the series is known."""
        for text in AWKWARD_TEXTS:
            for moment in self.random_moments(2):
                yield self.prompt_write(moment, 'syslog', {'source': text}, {'value': text})
        strings = self.dice.sample(AWKWARD_STRINGS, len(AWKWARD_STRINGS))
        for moment, text in zip(self.random_moments(len(strings)), strings, strict=True):
            yield self.prompt_write(moment, 'syslog', {'source': 'plain'}, {'value': text})

    def awkward_names(self):
        for moment in self.random_moments(3):
            tags = {'tag ' + text: 'x' for text in AWKWARD_TEXTS}
            yield self.prompt_write(moment, AWKWARD_MEASUREMENT, tags, dict.fromkeys(AWKWARD_TEXTS, 1))
        # InfluxQL can't quote these names.
        for measurement in 'carriage\rreturn', 'invalid\udcffbyte':
            for moment in self.random_moments(3):
                yield self.prompt_write(moment, measurement, {'tag\r': 'x'}, {'field\r': 1.0})

    def carriage_return(self):
        """A script with Windows line endings writes a tag value that InfluxQL can't quote."""
        for job in 'nightly\r', 'weekly':
            for moment in self.random_moments(4):
                yield self.prompt_write(moment, 'backup', {'job': job}, {'ok': self.dice.randrange(2)})

    def dying_host(self):
        """The only host of its measurement dies before, during or after the downtime."""
        for moment in range(1, self.dice.randrange(10, 45), STEP):
            yield self.prompt_write(moment, 'heartbeat', {'host': 'only'}, {'value': 1})

    def lost_write(self) -> typing.Iterator[Write]:
        """The lost point is early, so that members find it soon after the end of the stream."""
        yield self.prompt_write(self.dice.uniform(1.5, 2.5), 'audit', {}, {LOST: True})
        for moment in range(1, DURATION, STEP):
            yield self.prompt_write(moment, 'audit', {}, {'value': 1})

    def slow_request(self) -> typing.Iterator[Write]:
        """A request has the time at which it began, and ends beyond the reach of a poll."""
        yield Write(44, [self.point(self.dice.uniform(0.1, 0.9), 'slow_requests', {}, {'value': 504})])
        for moment in range(1, DURATION, STEP):
            yield self.prompt_write(moment, 'slow_requests', {}, {'value': 200})

    def clock_steps(self) -> typing.Iterator[Write]:
        """Two clocks step by minutes, one either way."""
        steps = ('clock_set_back', -self.dice.uniform(120, 240)), ('clock_set_ahead', self.dice.uniform(120, 240))
        for measurement, step in steps:
            for moment in range(1, DURATION, STEP):
                time = moment + step if moment > 2 * DURATION / 3 else moment
                yield Write(moment, [self.point(time, measurement, {}, {'value': 1})])

    def split_lines(self) -> typing.Iterator[Write]:
        for moment in self.random_moments(6):
            fields = {'load1': self.dice.choice([0.5, 9.5]), 'uptime': self.dice.choice([10, 1000])}
            yield self.prompt_write(moment, SPLIT_MEASUREMENT, {'host': 'web1'}, fields)
