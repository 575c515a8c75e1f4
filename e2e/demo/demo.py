#!/usr/bin/env python3
"""A narrated demo of a three-member cluster. It checks every claim that it makes.

The demo starts three kapacitord processes on 127.0.0.1, a webhook receiver that counts the copies
of each alert and, if it can find or download one, a real InfluxDB 1.x. It demonstrates failover,
loads sample data, and keeps running until Ctrl-C. The exit code is 0 if all checks passed.
"""

import argparse
import os
import re
import signal
import sys
import time
from urllib.parse import urlsplit

import influxd_binary
import sample
from harness.checks import CheckFailed, check, until, until_equal
from harness.member import NO_LOGIN
from world import NAMES, World

TASK = """dbrp "telegraf"."autogen"

stream
    |from()
        .measurement('mem')
        .groupBy('host')
    |alert()
        .crit(lambda: "used_percent" > 90.0)
        .topic('memory')
"""
HANDLER = 'id: webhook\ntopic: memory\nkind: post\noptions:\n  url: {url}\n'
WEB_UI = """
    Web UI:  {page}

    Host db-1 is overloaded, a failed switch has cut off 300 hosts, and one task has a bug.
"""
PREVIEW_AND_EXPLAIN = """
    Open an incident and click Explain:  {page}{incident}
    Preview a different threshold:       {page}{preview}
"""
CLI = """
    To use the CLI, run this in another terminal:

        export PATH={programs}:$PATH KAPACITOR_URL={url}
        kapacitor list tasks
        kapacitor explain cpu/db-1
        kapacitorctl doctor
"""
INCIDENT_PAGE = 'ui/alert?topic=servers&id=cpu/db-1'
PREVIEW_PAGE = 'ui/preview?id=cpu'
HOW_TO_GET_INFLUXDB = 'install InfluxDB 1.x and put influxd on PATH'
INFLUXDB_START_LIMIT = 20  # seconds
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
    # Each alert has its own host. In a single series, the uneven pauses between our writes would
    # look like missing points, and the task would wait for them.
    host = 'web-%d' % (len(before) + 1)
    written = time.time()
    world.write(['mem,host=%s used_percent=97.5 %d' % (host, int(written * 1e6) * 1000)])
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


def start_influxdb(world, is_required):
    """Starts InfluxDB if possible. Otherwise says why not, or fails if it is required."""
    try:
        binary = influxd_binary.find(say)
        world.start_influxd(binary, INFLUXDB_START_LIMIT)
    except (influxd_binary.Unavailable, CheckFailed, OSError) as error:
        reason = influxd_binary.last_line(str(error))
        if is_required:
            sys.exit('InfluxDB is required, but unavailable (%s). To fix this, %s.' % (reason, HOW_TO_GET_INFLUXDB))
        say('Running without InfluxDB (%s). For Preview and full Explain, %s.' % (reason, HOW_TO_GET_INFLUXDB))
        return
    say('InfluxDB is running at %s (%s).' % (world.influxd.url, binary))
    # No member has subscribed yet, so these points are only stored.
    world.write(sample.earlier_days(time.time()))


def subscriptions_of(world, name):
    """(name, destination) of each subscription that leads to this member."""
    subscriptions = world.influxd.subscriptions('telegraf').items()
    address = world.members[name].address
    return [(key, url) for key, urls in subscriptions for url in urls if urlsplit(url).netloc == address]


def show_subscription(world, name):
    subscriptions = until('member %s subscribes' % name, lambda: subscriptions_of(world, name))
    say('Member %s created its InfluxDB subscription:' % name)
    print('        %s -> %s' % subscriptions[0], flush=True)


def wait_for_subscriptions(world):
    for name in NAMES:
        until_equal('member %s has one subscription' % name, lambda: len(subscriptions_of(world, name)), 1)


def form(world):
    say('Starting three standalone members.')
    for name in NAMES:
        world.start_member(name)
    if world.influxd:
        for name in NAMES:
            show_subscription(world, name)
    say('Member one adds the other two to its cluster, using their invitation codes.')
    for name in NAMES[1:]:
        world.add_member(name)
    world.all_alive(NAMES)
    lists = [world.user(name, 'kapacitorctl', 'member', 'list', show=name == 'three') for name in NAMES]
    rows = [text.splitlines()[3:] for text in lists]
    check('every member lists the same three', rows[0] == rows[1] == rows[2] and len(rows[0]) == 4, rows)


def define(world):
    say('Defining a task and a handler. You can do this on any member.')
    task = os.path.join(world.dir, 'memory.tick')
    handler = os.path.join(world.dir, 'webhook.yaml')
    with open(task, 'w') as f:
        f.write(TASK)
    with open(handler, 'w') as f:
        f.write(HANDLER.format(url=world.receiver_url))
    world.user('one', 'kapacitor', 'define', 'memory', '-tick', task)
    world.user('one', 'kapacitor', 'enable', 'memory')
    world.user('two', 'kapacitor', 'define-topic-handler', handler)
    for name in NAMES:
        until('member %s has the handler' % name, lambda: world.members[name].handlers('memory'))
        until('member %s runs the task' % name, lambda: world.get(name, '/tasks/memory')['executing'])
    if world.influxd:
        wait_for_subscriptions(world)


def statuses(world, name):
    return {member['rpc-address']: member['status'] for member in world.get(name, '/cluster')['members']}


def fail_over(world):
    say('Writing a point above the threshold. Every member receives it.')
    took = raise_alert(world, NAMES)
    raised = [world.metric(name, RAISED) for name in NAMES]
    check('every member has raised it once', raised == [1, 1, 1], raised)
    say('All three members raised the alert, and one notification arrived after %.0fms.' % (took * 1000))
    actor = [name for name in NAMES if world.metric(name, 'kapacitor_alert_primary_handled_total') > 0]
    check('one member handled it', len(actor) == 1, actor)
    others = [name for name in NAMES if name not in actor]
    actor = actor[0]
    address = world.members[actor].rpc_address
    say('Member %s sent it. To test failover, we kill that member and trigger another alert.' % actor)
    print('        $ kill -9 %d' % world.members[actor].pid)
    world.kill(actor)
    took = raise_alert(world, others)
    say('Another member took over, and one notification arrived after %.0fms.' % (took * 1000))
    until('the killed member is listed as failed', lambda: statuses(world, others[0])[address] == 'failed')
    world.user(others[0], 'kapacitorctl', 'member', 'list')
    say('Restarting member %s.' % actor)
    world.start_member(actor)
    world.all_alive(NAMES)
    world.user(actor, 'kapacitorctl', 'member', 'list')
    took = raise_alert(world, NAMES)
    say('It rejoined automatically. The next alert was also sent once, after %.0fms.' % (took * 1000))
    until('the crash is reported', lambda: 'member-crashed' in str(world.get(others[0], '/problems')))
    say('The crash is listed as a problem for a day, or until member %s restarts cleanly.' % actor)


def remove(world):
    say('Removing member three from the cluster.')
    leaver = world.get('three', '/cluster')
    world.user('one', 'kapacitorctl', 'member', 'remove', leaver['member-id'])
    world.all_alive(NAMES[:2])
    until('the removed member is standalone', lambda: world.get('three', '/cluster')['state'] == 'uninitialized')
    check('it keeps its id', world.get('three', '/cluster')['member-id'] == leaver['member-id'])
    world.user('three', 'kapacitorctl', 'member', 'list')
    world.user('one', 'kapacitorctl', 'member', 'list')
    took = raise_alert(world, NAMES[:2])
    say('The other two keep alerting: one notification arrived after %.0fms.' % (took * 1000))


def start_playground(world):
    say('Adding member three again, and loading sample tasks and data.')
    world.user('one', 'kapacitor', 'delete', 'tasks', 'memory')
    world.user('one', 'kapacitor', 'delete', 'topic-handlers', 'memory', 'webhook')
    world.user('one', 'kapacitor', 'delete', 'topics', 'memory')
    world.user('three', 'kapacitor', 'delete', 'tasks', 'memory')
    world.add_member('three')
    world.all_alive(NAMES)
    if world.influxd:
        wait_for_subscriptions(world)
    sample.define(world)
    world.write(sample.last_day(time.time()) + sample.switch_failure(time.time()))
    for name in NAMES:
        until(
            'the web UI of member %s shows the failures' % name,
            lambda: sample.HEADLINE in world.read_page(name),
        )


def check_storm_is_grouped(world):
    say('A switch has failed, and 300 hosts are unreachable. The pager groups alerts by switch.')
    notifications = until('the notification about the switch arrives', lambda: sample.storm_notifications(world))
    sizes = [len(notification['alerts']) for notification in notifications]
    check('one notification lists all hosts', sizes == [300], sizes)
    say('The pager received a single notification: %s' % notifications[0]['message'])


def explain(world):
    say('Explain replays the data in InfluxDB to show why an alert fired.')
    answer = world.user('one', 'kapacitor', 'explain', 'cpu/db-1')
    # The value before the alert fired is known only from a replay.
    check('Explain has replayed the incident', 'before: usage=' in answer, answer)


def preview(world):
    fields = {'script': sample.TASKS['cpu'], 'var-warn': '90.0', 'since': '1d'}
    page = world.submit_form('one', '/' + PREVIEW_PAGE, fields)
    text = re.sub('<[^>]*>', '', page)
    fired = re.search(r'Times fired(\d+) → (\d+)', text)
    check('Preview compares both thresholds', fired, text[-500:])
    before, after = map(int, fired.groups())
    check('a higher threshold fires less often', before > after > 0, fired.group())
    say('Preview: with warn = 90, task cpu would have fired %d times in the last day, not %d.' % (after, before))


def check_incident_plot(world):
    # Only a plot of InfluxDB's data has this description.
    until('the incident has a plot', lambda: 'usage over time' in world.members['one'].call('GET', '/' + INCIDENT_PAGE))
    say('The incident on db-1 has a plot of its data from InfluxDB.')


def print_next_steps(world):
    text = WEB_UI + (PREVIEW_AND_EXPLAIN if world.influxd else '') + CLI
    pages = {'page': world.page('one'), 'incident': INCIDENT_PAGE, 'preview': PREVIEW_PAGE}
    print(text.format(**pages, programs=world.programs, url=world.members['one'].url), flush=True)


def keep_running(world):
    """Writes sample data until Ctrl-C. The reader may kill members in the meantime."""
    try:
        say('Press Ctrl-C to stop it.')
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


def narrate(world):
    say('A webhook receiver is listening at %s.' % world.receiver_url)
    form(world)
    define(world)
    fail_over(world)
    remove(world)
    count = check_no_duplicates(world)
    check('four alerts', count == 4, count)
    say('Result: %d alerts, %d notifications, no duplicates.' % (count, count))

    start_playground(world)
    check_storm_is_grouped(world)
    if world.influxd:
        explain(world)
        preview(world)
        check_incident_plot(world)
    print_next_steps(world)
    say('The demo is ready.')


def run(programs, influx, exits):
    """Returns the exit code. `influx` is True to require InfluxDB, False to skip it, or None."""
    # The web UI listens on loopback only, so it needs no authentication.
    with World(programs, NO_LOGIN, sample.LINK_TO_DASHBOARD) as world:
        try:
            if influx is not False:
                start_influxdb(world, is_required=influx)
            narrate(world)
            if not exits:
                keep_running(world)
            world.stop()
        except (CheckFailed, OSError) as error:
            print('\nCHECK FAILED: %s' % error, file=sys.stderr)
            world.print_logs()
            # An optional InfluxDB must not cost a visitor the demo. A test run reports the failure.
            if influx or exits or not world.influxd:
                return 1
        else:
            say('All checks passed, and all processes have stopped.')
            return 0
    say('The demo failed with InfluxDB, so it is starting over without it (INFLUX=0).')
    return run(programs, False, exits)


def main():
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    parser.add_argument('--programs', required=True, help='directory of kapacitord, kapacitorctl and kapacitor')
    parser.add_argument('--influx', action=argparse.BooleanOptionalAction, help='require InfluxDB, or skip it')
    parser.add_argument('--exit', action='store_true', help='stop at the end, instead of waiting for Ctrl-C')
    arguments = parser.parse_args()
    for number in [signal.SIGTERM, signal.SIGHUP]:
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    try:
        return run(arguments.programs, arguments.influx, arguments.exit)
    except KeyboardInterrupt:
        return 130


if __name__ == '__main__':
    sys.exit(main())
