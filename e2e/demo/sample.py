"""Sample tasks and data: an overloaded host, filling disks, a failed switch, and a buggy task."""

import math
import random

from harness.checks import until
from world import NAMES

INTERVAL = 5  # seconds between two points of a host
HEADLINE = '301 critical, 2 warnings'  # of the web UI, once all data has arrived
HOSTS = [
    'host=web-1,dc=lon,switch=sw-01',
    'host=web-2,dc=lon,switch=sw-01',
    'host=web-3,dc=lon,switch=sw-02',
    'host=db-1,dc=fra,switch=sw-03',
    'host=db-2,dc=fra,switch=sw-03',
    'host=cache-1,dc=fra,switch=sw-04',
]
DASHBOARD = 'https://grafana.example.com/d/hosts?var-host={{ index .Tags "host" }}&from={{ .From }}'
LINK_TO_DASHBOARD = {'http': {'alert-link': DASHBOARD}}  # an option of the members
MINUTE = 60
HOUR = 3600
DAY = 24 * HOUR

GROUP_BY_SWITCH = {'group-by': ['switch'], 'wait': '5s'}
STORM_ID = 'hosts/pager:switch=sw-07'  # of the notification about the failed switch

TASKS = {
    'ping': """stream
    |from()
        .measurement('ping')
        .groupBy(*)
    |alert()
        .id('ping/{{ .Tags.host }}')
        .message('{{ .Tags.host }} is {{ if eq .Level "OK" }}reachable again{{ else }}unreachable{{ end }}')
        .crit(lambda: "percent_packet_loss" >= 100.0)
        .topic('hosts')
""",
    'cpu': """var warn = 80.0
var crit = 90.0

stream
    |from()
        .measurement('cpu')
        .groupBy(*)
    |alert()
        .id('cpu/{{ .Tags.host }}')
        .message('{{ .Tags.host }}: CPU usage is {{ .Fields.usage }}%')
        .warn(lambda: "usage" > warn)
        .crit(lambda: "usage" > crit)
        .stateChangesOnly()
        .topic('servers')
""",
    'disk': """stream
    |from()
        .measurement('disk')
        .groupBy(*)
    |alert()
        .id('disk/{{ .Tags.host }}')
        .message('{{ .Tags.host }}: disk is {{ .Fields.used }}% full')
        .warn(lambda: "used" > 85.0)
        .stateChangesOnly()
        .topic('servers')
""",
    'requests': """var slow_ms = 500.0
var period = 1m

var requests = stream
    |from()
        .measurement('requests')

requests
    |where(lambda: "status" >= 500)
    |window()
        .period(period)
        .every(period)
    |count('status')
    |alert()
        .crit(lambda: "count" > 100)
        .topic('servers')

// The bug: the field is named "seconds".
requests
    |eval(lambda: "secs" * 1000.0)
        .as('ms')
    |alert()
        .warn(lambda: "ms" > slow_ms)
        .topic('servers')
""",
}


def define(world):
    for task, script in TASKS.items():
        define_task(world, task, script)
    for handler, match in [('chat', []), ('on-call', ['level=CRITICAL'])]:
        spec = {'id': handler, 'kind': 'post', 'match': match, 'options': {'url': world.receiver_url}}
        world.members['one'].define_handler('servers', spec)
    pager = {'id': 'pager', 'kind': 'post', 'options': {'url': world.receiver_url}, 'notify': GROUP_BY_SWITCH}
    world.members['one'].define_handler('hosts', pager)
    for name in NAMES:
        for topic, count in [('servers', 2), ('hosts', 1)]:
            until(
                'member %s has the handlers of %s' % (name, topic),
                lambda: len(world.members[name].handlers(topic)) == count,
            )


def define_task(world, task, script):
    world.members['one'].define(task, script, 'telegraf')
    wait_for_task(world, task)


def wait_for_task(world, task):
    for name in NAMES:
        until('member %s runs task %s' % (name, task), lambda: world.get(name, '/tasks/' + task)['executing'])


def storm_notifications(world):
    """The JSON of the notifications that the pager has received about the failed switch."""
    return [request.json for request in world.receiver.received('alerts') if request.json['id'] == STORM_ID]


def cpu_usage(host, time, age):
    """db-1 was busy twice in the last day, and has now been above a threshold for ten minutes."""
    noise = math.sin(time / 23) + random.uniform(-0.8, 0.8)
    if 'db-1' not in host:
        return 84 + noise if 'web-2' in host and 5 * HOUR < age < 6 * HOUR else 35 + 4 * noise
    if age <= 10 * MINUTE:
        return 90 + math.copysign(2 + 5 * math.tanh(abs(5 - age / MINUTE) / 3), 5 * MINUTE - age) + noise
    if age <= 18 * MINUTE:
        return 55 + 23 * ((18 - age / MINUTE) / 8) ** 2 + noise
    if 17 * HOUR < age < 18 * HOUR:
        return 94 + noise
    return 84 + noise if 17 * HOUR < age < 19 * HOUR or 8 * HOUR < age < 8.7 * HOUR else 55 + noise


def current(time, age=0):
    """The points of all hosts at one time, which is `age` seconds ago."""
    lines = []
    for host in HOSTS:
        fills = ('web-3' in host and age < 3 * HOUR) or ('cache-1' in host and age < 0.7 * HOUR)
        lines += [
            'cpu,%s usage=%.1f' % (host, cpu_usage(host, time, age)),
            'disk,%s used=%.1f' % (host, 88.4 - age / HOUR if fills else 41),
            'requests,%s status=%di,seconds=%.3f' % (host, 503 if random.random() < 0.1 else 200, random.random() / 4),
        ]
    return ['%s %d' % (line, time * 1e9) for line in lines]


def earlier_days(now):
    """The week before `last_day`, in which nothing fires. Only previews read it."""
    return [line for age in range(7 * DAY, 25 * HOUR, -10 * MINUTE) for line in current(now - age, age)]


def last_day(now):
    """Recent points are denser, so that the plot of db-1's short incident has no holes."""
    ages = [*range(25 * HOUR, 30 * MINUTE, -2 * MINUTE), *range(30 * MINUTE, -1, -10)]
    return [line for age in ages for line in current(now - age, age)]


def switch_failure(now):
    """300 hosts behind one switch have been unreachable for two minutes."""
    return [
        'ping,host=app-%03d,dc=fra,switch=sw-07,rack=r%d percent_packet_loss=100 %d'
        % (n, (n + 29) // 30, (now - 2 * MINUTE) * 1e9)
        for n in range(1, 301)
    ]
