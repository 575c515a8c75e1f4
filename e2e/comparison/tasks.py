"""The tasks that both sides run. Nearly all have state, and some change their alerts when a single point is missing."""

import collections

from harness.checks import until
from lab import PATIENCE

# `nodes` compute values from the points. `output` ends in an alert or in influxDBOut.
Task = collections.namedtuple('Task', 'nodes output')
CHANGES = '.stateChangesOnly()'


def stream(measurement='cpu', by='host'):
    return "stream|from().measurement('%s').groupBy('%s')" % (measurement, by)


def window(period, every):
    return '|window().period(%ds).every(%ds).align()' % (period, every)


def alert(field, condition, options=CHANGES):
    return """|alert().crit(lambda: "%s" %s).message('{{ index .Fields "%s" }}')%s""" % (
        field,
        condition,
        field,
        options,
    )


def state_count(limit):
    return Task(stream() + '|stateCount(lambda: "value" > 80)', alert('state_count', '>= %d' % limit))


ALERTING = {
    'threshold': Task(stream(), alert('value', '> 80')),
    'every_point': Task(stream(), alert('value', '> 97', '')),
    'reset': Task(stream(), alert('value', '> 95', '.critReset(lambda: "value" < 22)' + CHANGES)),
    'mean': Task(stream() + window(10, 5) + "|mean('value')", alert('mean', '> 60')),
    'count': Task(stream() + window(30, 10) + ".fillPeriod()|count('value')", alert('count', '< 25')),
    'by_dc': Task(stream(by='dc') + window(10, 10) + "|percentile('value', 90.0)", alert('percentile', '> 80')),
    'duration': Task(stream() + '|stateDuration(lambda: "value" > 80).unit(1s)', alert('state_duration', '>= 10')),
    'state_count': state_count(5),
    'derivative': Task(stream() + "|derivative('counter').unit(1s).nonNegative().as('rate')", alert('rate', '> 80')),
    'difference': Task(stream() + "|difference('counter').as('step')", alert('step', '> 98')),
    'cumulative': Task(
        stream() + """|where(lambda: "host" < 'h05')|cumulativeSum('direction').as('sum')""", alert('sum', '> 15')
    ),
    'sigma': Task(stream() + """|eval(lambda: sigma("value")).as('sigma')""", alert('sigma', '> 3.5')),
    'average': Task(stream() + "|movingAverage('value', 8).as('average')", alert('average', '> 70')),
    'join': Task(
        'var cpu = %s\nvar mem = %s\n' % (stream(), stream('mem'))
        + """cpu|join(mem).as('cpu', 'mem')|eval(lambda: "cpu.value" + "mem.value").as('sum')""",
        alert('sum', '> 120'),
    ),
    'deadman': Task(stream('beat'), "|deadman(0.0, 5s).message('-')" + CHANGES),
    'flapping': Task(stream(), alert('flag', '> 0', '.flapping(0.25, 0.5).history(11)' + CHANGES)),
    'change': Task(stream() + "|changeDetect('status')", alert('status', "== 'bad'", '')),
    'batch': Task(
        """batch|query('SELECT mean("value") FROM "lab"."autogen"."cpu"')"""
        ".period(10s).every(5s).offset(5s).align().groupBy('host')",
        alert('mean', '> 60'),
    ),
    # Only integers have a remainder, so this also shows a point that has become a float.
    'late_sum': Task(stream('late') + "|cumulativeSum('value').as('sum')", alert('sum', '% 140 >= 70')),
}
STORING = {
    'downsample': Task(stream() + window(10, 10) + "|sum('value').as('stored')", '|influxDBOut()'),
    'total': Task(stream() + "|cumulativeSum('value').as('stored')", '|sample(10s)|influxDBOut()'),
    'late_total': Task(stream('late') + "|cumulativeSum('value').as('stored')", '|influxDBOut()'),
}
# Only the scenarios have these. A pulse is an alert for each write, so that silence shows.
PULSE = Task(stream() + """|where(lambda: "host" == 'h00')""", alert('value', '> 0', ''))
PULSES = {'pulse_1': PULSE, 'pulse_2': PULSE}
DIRECT = {'direct': Task(stream('direct'), alert('value', '> 0', ''))}

# The values of these tasks depend on more than the points that all members get, so their state is not compared.
WITHOUT_SHARED_STATE = {'deadman', 'batch', 'direct'}
# These tasks never forget a point. Once all members have missed one, they differ from the undisturbed member's.
# For the same reason, no history from InfluxDB is long enough for a member that starts them without their state.
NEVER_FORGET = {'cumulative', 'sigma', 'total', 'late_sum', 'late_total'}
WITH_LATE_POINTS = {'late_sum', 'late_total'}
# These tasks also send an alert when its level stays the same.
REPEATING = {name for name, task in {**ALERTING, **PULSES, **DIRECT}.items() if CHANGES not in task.output}
# Half of the alerts go through a topic handler, and half through a handler in the script.
WITH_TOPIC = {*list(ALERTING)[1::2], 'pulse_2'}


def with_comment(task):
    return task._replace(nodes='// Reviewed.\n' + task.nodes)


def with_idle_node(task):
    """The new node comes directly before the output, and changes nothing that the output uses."""
    return task._replace(output="|default().field('unused', 0)" + task.output)


def script(lab, side, name, task):
    text = task.nodes + ('' if name in WITHOUT_SHARED_STATE else "|httpOut('state')") + task.output
    if name in STORING:
        return (
            text
            + ".database('%s').retentionPolicy('autogen').measurement('%s').precision('s').flushInterval(2s)"
            % (side, name)
        )
    handler = ".topic('%s')" % name if name in WITH_TOPIC else ".post('%s')" % lab.receiver_url(side)
    return text + ".id('%s/{{ .Group }}')" % name + handler


def define(lab, tasks):
    for side, member in ('undisturbed', lab.undisturbed), ('cluster', lab.members[0]):
        for name, task in tasks.items():
            if name in WITH_TOPIC:
                handler = {'id': 'receiver', 'kind': 'post', 'options': {'url': lab.receiver_url(side)}}
                member.define_handler(name, handler)
            member.api(
                'POST',
                '/tasks',
                {
                    'id': name,
                    'script': script(lab, side, name, task),
                    'status': 'enabled',
                    'dbrps': [{'db': 'lab', 'rp': 'autogen'}],
                },
            )

    def all_run():
        runners = lab.runners()
        return all(len(runners[name]) == lab.members_per_task() for name in tasks)

    until('each task runs on its members', all_run, PATIENCE)


def wait_until_processed(lab, names):
    """Waits until these tasks have come as far on each of their members as on the undisturbed one."""
    runners = lab.runners()

    def newest(member, name):
        return max((rows[-1]['time'] for rows in member.state(name).values()), default='')

    for name in names:
        for member in runners[name]:
            until(
                '%s has processed the points of %s' % (member, name),
                lambda: newest(member, name) >= newest(lab.undisturbed, name),
                PATIENCE,
            )
