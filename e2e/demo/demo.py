#!/usr/bin/env python3
"""A narrated demo of a cluster with three members. Every claim is checked, and the first failure
ends the demo.

demo.py --programs DIR [--influx] [--exit]

Starts three kapacitord processes on 127.0.0.1, an alert receiver and, with --influx, a real influxd
that feeds them through subscriptions. The receiver counts how many copies of each alert arrived.
Afterwards the cluster keeps running with sample data until Ctrl-C, or stops at once with --exit.
Exit code 0 if all checks passed.
"""

import argparse
import os
import signal
import sys
import time

import sample
from harness.checks import CheckFailed, check, until
from harness.member import NO_LOGIN
from world import NAMES, World

TASK = """dbrp "telegraf"."autogen"

stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |alert()
        .crit(lambda: "usage" > 90.0)
        .topic('cpu')
"""
HANDLER = 'id: to-receiver\ntopic: cpu\nkind: post\noptions:\n  url: {url}\n'
PLAYGROUND = """
    The status page:  %s

    Host db-1 is overloaded, a switch has failed with 300 hosts behind it, and one task has a bug.
    To use the command line, in another terminal:

        export PATH=%s:$PATH KAPACITOR_URL=%s
        kapacitor list tasks
        kapacitor history -tag host=db-1
        kapacitorctl doctor
"""
RAISED = 'kapacitor_alert_events_raised_total'
START = time.time()


def say(text):
    print('%5.1fs  %s' % (time.time() - START, text), flush=True)


def warm_copies(world, name):
    """On how many members the task has its state, as far as this member knows."""
    return sum(run['warm'] for task in world.get(name, '/cluster')['tasks'] for run in task['runs'])


def raise_alert(world, names):
    """Writes one point over the threshold, and waits until these members are done with its alert.

    Returns the seconds until the alert arrived.
    """
    # A task that is still starting would copy the state of another member, and skip the point.
    for name in names:
        until('the task is warm everywhere, says member %s' % name, lambda: warm_copies(world, name) >= len(names))
    before = set(world.delivered())
    raised = {name: world.metric(name, RAISED) for name in names}
    written = time.time()
    world.write(['cpu,host=web usage=97.5 %d' % (int(written * 1e6) * 1000)])
    new = until('the alert is delivered', lambda: set(world.delivered()) - before)
    check('one alert', len(new) == 1, new)
    for name in names:
        until('member %s has raised it' % name, lambda: world.metric(name, RAISED) > raised[name])
    check_no_duplicates(world)
    return min(world.delivered()[new.pop()]) - written


def check_no_duplicates(world):
    """Waits until no member has anything left to send, then checks that each alert arrived once."""
    for name, member in world.members.items():
        until('member %s is done' % name, lambda: member.metric('kapacitor_alert_pending') == 0)
    copies = world.delivered()
    check('one copy of each alert', all(len(arrivals) == 1 for arrivals in copies.values()), dict(copies))
    return len(copies)


def form(world):
    say('Three standalone members start.')
    for name in NAMES:
        world.start_member(name)
    world.user('one', 'kapacitorctl', 'member', 'list')
    say('The first one adds the other two to its cluster, each with an invitation code.')
    for name in NAMES[1:]:
        world.add_member(name)
    world.all_alive(NAMES)
    lists = [world.user(name, 'kapacitorctl', 'member', 'list', show=name == 'three') for name in NAMES]
    rows = [text.splitlines()[3:] for text in lists]
    check('every member lists the same three', rows[0] == rows[1] == rows[2] and len(rows[0]) == 4, rows)


def define(world):
    say('A task and a handler for its topic are defined. Any member will do.')
    task = os.path.join(world.dir, 'cpu.tick')
    handler = os.path.join(world.dir, 'to-receiver.yaml')
    with open(task, 'w') as f:
        f.write(TASK)
    with open(handler, 'w') as f:
        f.write(HANDLER.format(url=world.receiver_url))
    world.user('one', 'kapacitor', 'define', 'cpu', '-tick', task)
    world.user('one', 'kapacitor', 'enable', 'cpu')
    world.user('two', 'kapacitor', 'define-topic-handler', handler)
    for name in NAMES:
        until('member %s has the handler' % name, lambda: world.members[name].handlers('cpu'))
        until('member %s runs the task' % name, lambda: world.get(name, '/tasks/cpu')['executing'])
    if world.influxd:
        say('InfluxDB sends every point to each member, because each has created its own subscription.')
        answer = until('three subscriptions', lambda: subscriptions(world))
        for name, destination in answer:
            print('        %s -> %s' % (name, destination))
        check('one subscription per member', len({d for _, d in answer}) == 3, answer)


def subscriptions(world):
    rows = [(name, ' '.join(urls)) for name, urls in world.influxd.subscriptions('telegraf').items()]
    return rows if len(rows) == 3 else None


def statuses(world, name):
    return {member['rpc-address']: member['status'] for member in world.get(name, '/cluster')['members']}


def fail_over(world):
    say('A point above the threshold reaches every member.')
    took = raise_alert(world, NAMES)
    raised = [world.metric(name, RAISED) for name in NAMES]
    check('every member has raised it once', raised == [1, 1, 1], raised)
    say('Three alerts were raised, one was delivered, after %.0f ms.' % (took * 1000))
    actor = [name for name in NAMES if world.metric(name, 'kapacitor_alert_primary_handled_total') > 0]
    check('one member handled it', len(actor) == 1, actor)
    others = [name for name in NAMES if name not in actor]
    actor = actor[0]
    address = world.members[actor].rpc_address
    say('Member %s handled it. It is killed, and the next alert comes at once.' % actor)
    print('        $ kill -9 %d' % world.members[actor].pid)
    world.kill(actor)
    took = raise_alert(world, others)
    say('Another member delivered it, once, after %.0f ms.' % (took * 1000))
    until('the dead member is seen', lambda: statuses(world, others[0])[address] == 'failed')
    world.user(others[0], 'kapacitorctl', 'member', 'list')
    say('Member %s is restarted, with no further commands.' % actor)
    world.start_member(actor)
    world.all_alive(NAMES)
    world.user(actor, 'kapacitorctl', 'member', 'list')
    took = raise_alert(world, NAMES)
    say(
        'It rejoined automatically. An alert that all members raised was delivered once, after %.0f ms.' % (took * 1000)
    )
    until('the crash is reported', lambda: 'member-crashed' in str(world.get(others[0], '/problems')))
    say('The crash stays in the list of problems for a day, or until a planned restart of member %s.' % actor)


def remove(world):
    say('A member is removed.')
    leaver = world.get('three', '/cluster')
    world.user('one', 'kapacitorctl', 'member', 'remove', leaver['member-id'])
    world.all_alive(NAMES[:2])
    until('the removed member is standalone', lambda: world.get('three', '/cluster')['state'] == 'uninitialized')
    check('it keeps its id', world.get('three', '/cluster')['member-id'] == leaver['member-id'])
    world.user('three', 'kapacitorctl', 'member', 'list')
    world.user('one', 'kapacitorctl', 'member', 'list')
    took = raise_alert(world, NAMES[:2])
    say('The remaining two members keep working: one alert, after %.0f ms.' % (took * 1000))


def start_playground(world):
    say('Member three joins again, and the cluster gets sample tasks and data.')
    world.user('one', 'kapacitor', 'delete', 'tasks', 'cpu')
    world.user('one', 'kapacitor', 'delete', 'topic-handlers', 'cpu', 'to-receiver')
    world.user('one', 'kapacitor', 'delete', 'topics', 'cpu')
    world.user('three', 'kapacitor', 'delete', 'tasks', 'cpu')
    world.add_member('three')
    world.all_alive(NAMES)
    if world.influxd:
        until('three subscriptions', lambda: subscriptions(world))
    sample.define(world)
    world.write(sample.last_day(time.time()) + sample.switch_failure(time.time()))
    for name in NAMES:
        until(
            'the page of member %s shows the failures' % name,
            lambda: sample.HEADLINE in world.read_page(name),
        )
    say('A switch has failed, and 300 hosts are unreachable. The pager groups its alerts by switch.')
    until('the message about the switch arrives', lambda: sample.flood_messages(world))
    messages = sample.flood_messages(world)
    check('one message has all hosts', [len(message['alerts']) for message in messages] == [300])
    say('It gets one message: %s' % messages[0]['message'])
    print(PLAYGROUND % (world.page('one'), world.programs, world.members['one'].url), flush=True)


def keep_running(world):
    """Writes sample data until Ctrl-C. The reader may kill members in the meantime."""
    try:
        say('The cluster keeps running. Press Ctrl-C to stop it.')
        while True:
            time.sleep(sample.INTERVAL)
            for name in [name for name, member in world.members.items() if not member.is_running()]:
                say('Member %s has stopped.' % name)
                del world.members[name]
            try:
                world.write(sample.current(time.time()))
            except OSError as error:
                say('Failed to write sample data: %s' % error)
    except KeyboardInterrupt:
        print()


def tell(world, influx, exits):
    say('A receiver listens for alerts at %s.' % world.receiver_url)
    if influx:
        world.start_influxd()
        say('A real influxd runs at %s.' % world.influxd.url)
    form(world)
    define(world)
    fail_over(world)
    remove(world)
    n = check_no_duplicates(world)
    check('four alerts', n == 4, n)
    say('Result: %d alerts were received, one copy of each.' % n)
    start_playground(world)
    if not exits:
        keep_running(world)
    world.stop()


def main():
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    parser.add_argument('--programs', required=True, help='directory of kapacitord, kapacitorctl and kapacitor')
    parser.add_argument('--influx', action='store_true', help='get the points from a real influxd')
    parser.add_argument('--exit', action='store_true', help='stop at the end, instead of waiting for Ctrl-C')
    arguments = parser.parse_args()
    for number in [signal.SIGTERM, signal.SIGHUP]:
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    # The reader may try everything on the status page, which listens on loopback only.
    with World(arguments.programs, NO_LOGIN, sample.LINK_TO_DASHBOARD) as world:
        try:
            tell(world, arguments.influx, arguments.exit)
        except KeyboardInterrupt:
            return 130
        except (CheckFailed, OSError) as e:
            print('\nCHECK FAILED: %s' % e, file=sys.stderr)
            world.print_logs()
            return 1
    say('All checks passed. Nothing is left running.')
    return 0


if __name__ == '__main__':
    sys.exit(main())
