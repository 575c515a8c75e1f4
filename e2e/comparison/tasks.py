"""The tasks, each as a script and as what it must compute.

Nearly all have state. Some change their alerts if one point is missing, repeated or out of order.
"""

import operator
import typing

import nodes
from fleet import HOSTS, LATE_HOSTS
from harness.checks import until
from lab import RESULTS, seconds

DEADMAN_INTERVAL = 5  # seconds
QUERY_PERIOD = 10  # seconds, of the batch task
QUERY_EVERY = 5  # seconds
QUERY_OFFSET = 5  # seconds
ACROSS_PERIOD = 10  # seconds in each window across hosts
# Only integers have a remainder, so the last one also shows a point that has become a float.
COMPARISONS = {
    '>': operator.gt,
    '>=': operator.ge,
    '<': operator.lt,
    '==': operator.eq,
    '% 140 >=': lambda value, limit: value % 140 >= limit,
}


class Rule(typing.NamedTuple):
    """An `alert` node with one level."""

    comparison: str
    limit: float | str
    repeats: bool = False  # it also sends an alert when its level stays the same
    reset_below: int | None = None
    flapping: tuple | None = None  # low, high, history

    def level(self, value, previous):
        keeps_firing = previous != 'OK' and self.reset_below is not None and value >= self.reset_below
        return 'CRITICAL' if keeps_firing or COMPARISONS[self.comparison](value, self.limit) else 'OK'

    def script(self, field):
        text = '|alert().crit(lambda: "%s" %s %r)' % (field, self.comparison, self.limit)
        text += """.message('{{ index .Fields "%s" }}')""" % field
        if self.reset_below is not None:
            text += '.critReset(lambda: "%s" < %d)' % (field, self.reset_below)
        if self.flapping:
            text += '.flapping(%r, %r).history(%d)' % self.flapping
        return text if self.repeats else text + '.stateChangesOnly()'


class Deadman:
    repeats = False

    def script(self, _field):
        return "|deadman(0.0, %ds).message('-').stateChangesOnly()" % DEADMAN_INTERVAL


class Task(typing.NamedTuple):
    chain: str  # the nodes that compute `field`
    field: str | None
    compute: typing.Callable | None  # the same in Python
    rule: Rule | Deadman | None = None
    # influxDBOut gets the results whose times are multiples of this.
    stores_every: int | None = None
    hosts: typing.Collection = HOSTS
    by: str | None = 'host'
    select: str | None = None  # the same in InfluxQL
    head: str = ''  # the lines before the chain
    tail: str = ''  # the nodes directly before the outputs

    @property
    def is_across_hosts(self):
        return self.by != 'host'


def stream(measurement='cpu', by='host'):
    return "stream|from().measurement('%s')" % measurement + (".groupBy('%s')" % by if by else '')


def window(period, every):
    return '|window().period(%ds).every(%ds).align()' % (period, every)


def plain(field, rule):
    return Task(stream(), field, nodes.each(operator.attrgetter(field)), rule)


def state_count(limit):
    return Task(stream() + '|stateCount(lambda: "value" > 80)', 'state_count', nodes.streaks(1), Rule('>=', limit))


def windows_by(by):
    return stream(by=by) + window(ACROSS_PERIOD, ACROSS_PERIOD)


def across_hosts(by, chain, aggregate, select, rule, head=''):
    """Its results are stored, too, so that each one is judged, and not only its level."""
    compute = nodes.windows(ACROSS_PERIOD, ACROSS_PERIOD, aggregate)
    chain = windows_by(by) + chain + ".as('result')"
    return Task(chain, 'result', compute, rule, stores_every=1, by=by, select=select, head=head)


TASKS = {
    'threshold': plain('value', Rule('>', 80)),
    'every_point': plain('value', Rule('>', 97, repeats=True)),
    'reset': plain('value', Rule('>', 95, reset_below=22)),
    'mean': Task(stream() + window(10, 5) + "|mean('value')", 'mean', nodes.windows(10, 5, nodes.mean), Rule('>', 60)),
    'count': Task(
        stream() + window(30, 10) + ".fillPeriod()|count('value')",
        'count',
        nodes.windows(30, 10, len, fill_period=True),
        Rule('<', 25),
    ),
    'by_dc': across_hosts(
        'dc', "|percentile('value', 90.0)", nodes.percentile_90, 'percentile("value", 90)', Rule('>', 80)
    ),
    'duration': Task(
        stream() + '|stateDuration(lambda: "value" > 80).unit(1s)', 'state_duration', nodes.streaks(0), Rule('>=', 10)
    ),
    'state_count': state_count(5),
    'derivative': Task(
        stream() + "|derivative('counter').unit(1s).nonNegative().as('rate')",
        'rate',
        nodes.counter_steps,
        Rule('>', 80),
    ),
    'difference': Task(stream() + "|difference('counter').as('step')", 'step', nodes.counter_steps, Rule('>', 98)),
    'cumulative': Task(
        stream() + """|where(lambda: "host" < 'h05')|cumulativeSum('direction').as('sum')""",
        'sum',
        nodes.cumulative_sum('direction'),
        Rule('>', 15),
        hosts=HOSTS[:5],
    ),
    'sigma': Task(stream() + """|eval(lambda: sigma("value")).as('sigma')""", 'sigma', nodes.sigma, Rule('>', 3.5)),
    'average': Task(
        stream() + "|movingAverage('value', 8).as('average')", 'average', nodes.moving_average(8), Rule('>', 70)
    ),
    'join': Task(
        stream() + """|join(mem).as('cpu', 'mem')|eval(lambda: "cpu.value" + "mem.value").as('sum')""",
        'sum',
        nodes.each(lambda sample: sample.value + sample.memory),
        Rule('>', 120),
        head='var mem = %s\n' % stream('mem'),
    ),
    'deadman': Task(stream('beat'), None, None, Deadman()),
    'flapping': plain('flag', Rule('>', 0, flapping=(0.25, 0.5, 11))),
    'change': Task(
        stream() + "|changeDetect('status')", 'status', nodes.status_changes, Rule('==', 'bad', repeats=True)
    ),
    'batch': Task(
        """batch|query('SELECT mean("value") FROM "lab"."autogen"."cpu"')"""
        ".period(%ds).every(%ds).offset(%ds).align().groupBy('host')" % (QUERY_PERIOD, QUERY_EVERY, QUERY_OFFSET),
        'mean',
        nodes.windows(QUERY_PERIOD, QUERY_EVERY, nodes.mean),
        Rule('>', 60),
    ),
    'late_sum': Task(
        stream('late') + "|cumulativeSum('value').as('sum')",
        'sum',
        nodes.cumulative_sum('value'),
        Rule('% 140 >=', 70),
        hosts=LATE_HOSTS,
    ),
    'fleet_sum': across_hosts(None, "|sum('value')", nodes.total, 'sum("value")', Rule('>', 17500)),
    'dc_mean': across_hosts('dc', "|mean('value')", nodes.mean, 'mean("value")', Rule('>', 36)),
    'fleet_ratio': across_hosts(
        None,
        """|sum('flag')|join(all).as('flags', 'all')|eval(lambda: "flags.sum" / float("all.count"))""",
        nodes.share_of_flags,
        'sum("flag") / count("value")',
        Rule('>', 0.1),
        head="var all = %s|count('value')\n" % windows_by(None),
    ),
    'downsample': Task(
        stream() + window(10, 10) + "|sum('value')", 'sum', nodes.windows(10, 10, nodes.total), stores_every=1
    ),
    'total': Task(
        stream() + "|cumulativeSum('value').as('sum')", 'sum', nodes.cumulative_sum('value'), stores_every=10
    ),
    'late_total': Task(
        stream('late') + "|cumulativeSum('value').as('sum')",
        'sum',
        nodes.cumulative_sum('value'),
        stores_every=1,
        hosts=LATE_HOSTS,
    ),
}
# Only scenarios have these tasks. A pulse alerts on each sample of a host, so that silence shows.
ALWAYS = plain('value', Rule('>', 0, repeats=True))
PULSE = ALWAYS._replace(chain=stream() + """|where(lambda: "host" == 'h00')""", hosts=['h00'])
PULSES = {'pulse_1': PULSE, 'pulse_2': PULSE}
DIRECT = {'direct': ALWAYS._replace(chain=stream('direct'), hosts=[])}

# These tasks depend on more than the points that all members get, so their state is not compared.
WITHOUT_SHARED_STATE = {'deadman', 'batch', 'direct'}
# These tasks never forget a point. Once all members have missed one, they differ from the truth.
# So does a member that starts them without their state, however much history it reads.
NEVER_FORGET = {'cumulative', 'sigma', 'total', 'late_sum', 'late_total'}
# Half of the alerts go through a topic handler, and half through a handler in the script.
WITH_TOPIC = {*[name for name, task in TASKS.items() if task.rule][1::2], 'pulse_2'}


def with_comment(task):
    return task._replace(head='// Reviewed.\n' + task.head)


def with_idle_node(task):
    """The new node changes nothing that the outputs use."""
    return task._replace(tail="|default().field('unused', 0)" + task.tail)


def script(lab, name, task):
    state = '' if name in WITHOUT_SHARED_STATE else "|httpOut('state')"
    text = task.head + 'var results = ' + task.chain + state + task.tail
    if task.rule:
        handler = ".topic('%s')" % name if name in WITH_TOPIC else ".post('%s')" % lab.receiver_url()
        text += '\nresults' + task.rule.script(task.field) + ".id('%s/{{ .Group }}')" % name + handler
    if task.stores_every:
        text += '\nresults' + ('|sample(%ds)' % task.stores_every if task.stores_every > 1 else '')
        text += "|influxDBOut().database('%s').retentionPolicy('autogen').measurement('%s')" % (RESULTS, name)
        text += ".precision('s').flushInterval(2s)"
    return text


def define(lab, tasks):
    member = lab.members[0]
    for name, task in tasks.items():
        if name in WITH_TOPIC:
            member.define_handler(name, {'id': 'receiver', 'kind': 'post', 'options': {'url': lab.receiver_url()}})
        member.define(name, script(lab, name, task), 'lab', kind='batch' if name == 'batch' else 'stream')

    def all_run():
        runners = lab.runners()
        return all(len(runners[name]) == lab.members_per_task() for name in tasks)

    until('each task runs on its members', all_run)
    if lab.setup.polls:
        lab.wait_for_first_poll()


def wait_until_deadman_resumes(lab):
    """After a restart of all members, the deadman takes no points until writers have returned."""

    def has_resumed(member):
        return member.get('/tasks/deadman')['stats']['node-stats']['stream0']['emitted'] > 0

    for member in lab.runners().get('deadman', []):
        until('the deadman has resumed on %s' % member, lambda: has_resumed(member), 60 + lab.poll_delay, interval=0.5)


def wait_until_processed(lab, name, end):
    """Waits until all members of a task with a result per sample have had those before `end`."""

    def is_done(member):
        return sum(seconds(row['time']) >= end - 1 for row in member.state(name).values()) == len(TASKS[name].hosts)

    for member in lab.runners()[name]:
        until('%s has processed the points of %s' % (member, name), lambda: is_done(member), interval=0.1)
