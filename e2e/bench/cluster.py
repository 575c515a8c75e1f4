"""The members of the benchmarks that run only our kapacitord, and how they become a cluster."""

import collections
import time
from concurrent.futures import ThreadPoolExecutor

from harness.checks import until
from harness.member import Member, kapacitord, wait_until_all_are_ready

# Each point is an alert of the topic t, and its field n is the message.
NUMBERED_ALERTS = """dbrp "d"."r"
stream|from().measurement('cpu').groupBy('host')
    |alert().crit(lambda: "n" >= 0).message('{{ index .Fields "n" }}').topic('t')"""


def start_member(programs, dir, *options, within=(), **where):
    """`within` is a command that enters a network namespace. `where` has the host and ports."""
    member = Member([*within, *kapacitord(programs)], dir, *options, **where)
    member.start()
    return member


def join(members):
    for member in members:
        member.wait_until_it_serves()
    for member in members[1:]:
        members[0].add(member)


def form(members, task, handler, topics=('t',)):
    """Forms a cluster that is ready, with the task on each member and a handler for each topic."""
    join(members)
    members[0].api('POST', '/tasks', {'id': 'k', 'type': 'stream', 'script': task, 'status': 'enabled'})
    for topic in topics:
        members[0].define_handler(topic, handler)
    for member in members:
        until('a member runs the task', lambda: member.get('/tasks/k')['executing'])
        for topic in topics:
            until('a member has the handlers', lambda: member.handlers(topic))
    settle(members)


def settle(members):
    wait_until_all_are_ready(members)
    time.sleep(1.5)  # a member that has just joined sends nothing for a second


def cpu_by_thread(members):
    """Seconds of CPU for each name of a thread, summed over the members."""
    return sum((member.cpu_by_thread() for member in members), collections.Counter())


def messages_per_event(members, events):
    """The messages between members by name, and the calls that carried them."""
    name = 'kapacitor_rpc_messages_total{message="'
    counts = collections.Counter()
    for metrics in (member.metrics() for member in members):
        counts['calls'] += metrics['kapacitor_rpc_calls_total']
        counts.update({series[len(name) : -2]: n for series, n in metrics.items() if series.startswith(name)})
    return {what: round(n / events, 2) for what, n in counts.most_common() if n >= events / 100}


def in_parallel(function, items):
    """Calls the function for all items at once. An exception in any call is raised here."""
    with ThreadPoolExecutor(len(items)) as pool:
        list(pool.map(function, items))
