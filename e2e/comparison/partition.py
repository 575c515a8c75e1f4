"""What is promised in a partition if the writers write both to the members and to InfluxDB.

No living host is paged dead, and no incident is lost. But until the member that is cut off refuses
writes, each write reaches only one side. What those writes spoil may be wrong until it has left the
windows, and totals may stay off.
"""

import collections
import itertools
import math

from fleet import LATE_HOSTS
from load import FLUSH_INTERVAL, FLUSH_JITTER
from tasks import ACROSS_PERIOD, DEADMAN_INTERVAL, NEVER_FORGET

FIRST_SECONDS = 5  # until the member refuses writes
# The seconds for which a point affects the alerts and results of a task. This includes one more
# result, because it takes two to tell a change of level.
MEMORY = {
    **dict.fromkeys(['threshold', 'every_point', 'change', 'join', 'reset'], 1),
    **dict.fromkeys(['derivative', 'difference'], 2),
    'state_count': 6,
    'average': 8,
    'downsample': 10,
    'duration': 11,
    'mean': 15,
    **dict.fromkeys(['by_dc', 'fleet_sum', 'dc_mean', 'fleet_ratio'], 2 * ACROSS_PERIOD),
    'flapping': 31,  # the longest time for which a host flaps, and the history of the rule
    'count': 40,
    **dict.fromkeys(NEVER_FORGET, math.inf),
}


def spoiled_times(truth, id):
    """Yields the (first, last) times of what may be wrong with this id, for each partition."""
    name, _, group = id.partition('/')
    if name not in MEMORY:
        return
    host = group.removeprefix('host=')
    buffered = LATE_HOSTS.get(host, 0) + FLUSH_INTERVAL + FLUSH_JITTER
    for cut, _ in truth.partitions:
        last = math.floor(cut + FIRST_SECONDS) + MEMORY[name]
        if name == 'reset':
            last = first_decisive_time(truth.tasks[name].rule, truth.fleet.collect([host], last))
        yield math.floor(cut - buffered), last


def first_decisive_time(rule, samples):
    """The time of the first sample whose level does not depend on the previous level."""
    decisive = (sample for sample in samples if rule.level(sample.value, 'OK') == rule.level(sample.value, 'CRITICAL'))
    return next((sample.time for sample in decisive), math.inf)


def is_spoiled(truth, id, time):
    return any(first <= time <= last for first, last in spoiled_times(truth, id))


def living_hosts_paged(truth, sent):
    """The hosts that were reported for an interval in which they had a beat in each second."""
    since = truth.partitions[0][0]
    hosts = set()
    for alert in sent:
        host = alert.id.partition('deadman/host=')[2]
        if host and alert.level == 'CRITICAL' and since <= alert.time < truth.fleet.end:
            interval = range(alert.time - DEADMAN_INTERVAL, alert.time)
            if all(truth.fleet.samples[host, time].has_beat for time in interval):
                hosts.add(host)
    return hosts


def by_id(alerts):
    """Id -> its alerts, in order of time."""
    groups = collections.defaultdict(list)
    for alert in sorted(alerts, key=lambda alert: alert.time):
        groups[alert.id].append(alert)
    return groups


def is_critical_between(alerts, first, last):
    return any(
        alert.level == 'CRITICAL' and alert.time <= last and (not later or later.time > first)
        for alert, later in itertools.pairwise([*alerts, None])
    )


def lost_incidents(truth, sent):
    """An incident may begin at a wrong time if that is spoiled. If it goes on, it must be sent."""
    sent = by_id(sent)
    return {
        id
        for id, right in by_id(truth.alerts).items()
        for first, last in spoiled_times(truth, id)
        if last < truth.fleet.end
        and is_critical_between(right, last, last)
        and not is_critical_between(sent[id], first, last)
    }


def checks(truth, sent):
    """(what must be true, whether it is, what was seen)."""
    paged = sorted(living_hosts_paged(truth, sent))
    yield 'no living host is paged dead', not paged, ', '.join(paged) or 'none'
    lost = sorted(lost_incidents(truth, sent))
    yield 'no incident that outlasts the spoiled results is lost', not lost, ', '.join(lost) or 'none'
