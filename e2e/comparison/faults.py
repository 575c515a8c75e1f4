"""What goes wrong. Each function causes its trouble, sleeps while it lasts, and ends it.

FAULTS         one member of each task still gets every point
LONG_FAULTS    the same, for longer than any window
GAPS           no member gets the points, but InfluxDB has them, or gets them when it is back
WRITER_FAULTS  the cluster is healthy, but points come late, twice or from long ago
SCENARIOS      all members could take themselves for behind, and leave the sending to each other
"""

import collections
import functools
import os
import random
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import tasks
from fleet import HOSTS, Sample
from harness.checks import check, until
from lab import DELAY, HTTP, INFLUXD
from load import Mishap
from partition import FIRST_SECONDS
from truth import Redefinition

COPIES = 'kapacitor_task_copies_total'
BUSY_LOOPS_PER_CORE = 8
EDITS_AT_A_TIME = 8
MONTH = 30 * 24 * 3600  # seconds
MAX_COPIES_WHEN_SATURATED = 3  # for each task on each member, in a minute


class Stage:
    """What a fault acts on."""

    def __init__(self, lab, load, seed):
        self.lab = lab
        self.load = load
        self.dice = random.Random(seed)
        self.state_count_limit = 5
        self.redefinitions = []
        self.outages = []  # of InfluxDB: (first, last) times
        # The same for members, if the writers write directly to them.
        self.pauses = []
        self.partitions = []
        self.checks = []  # a scenario's own: (what must be true, whether it is, what was seen)

    def victim(self):
        victim = self.dice.choice(self.lab.members)
        self.lab.say('  %s' % victim)
        return victim

    def refuse_writes(self, members):
        for member in members:
            self.lab.network.refuse(member.number, INFLUXD, HTTP)

    def copies(self):
        return sum(member.metric(COPIES) for member in self.lab.members)


def none(stage, seconds=10):
    time.sleep(seconds)


def pause(stage, seconds):
    victim = stage.victim()
    first = time.time()
    victim.pause()
    time.sleep(seconds)
    victim.resume()
    if stage.lab.setup.is_direct:
        stage.pauses.append((first, time.time()))


def refused_writes(stage):
    stage.refuse_writes([stage.victim()])
    time.sleep(10)
    stage.lab.network.heal()


def no_network(stage, seconds):
    network = stage.lab.network
    network.cut(stage.victim().number, network.hosts)
    time.sleep(seconds)
    network.heal()


def slow_return(stage):
    """A member has no network. Then it reaches one member a second before the others."""
    network = stage.lab.network
    victim = stage.victim()
    network.cut(victim.number, network.hosts)
    time.sleep(30)
    others = [member.number for member in stage.lab.members if member is not victim]
    network.heal(except_for=others[1:])
    time.sleep(1)
    network.heal()


def dropped_subscription(stage):
    victim = stage.victim()
    missing = 0
    # A member that was just about to check its subscriptions misses nothing, so try again.
    while missing < 5:
        dropped = time.time()
        stage.lab.drop_subscriptions(victim)
        until('%s subscribes again' % victim, lambda: stage.lab.subscriptions(victim))
        missing = time.time() - dropped


def join(stage):
    lab = stage.lab
    lab.join(lab.start_member(max(host for host in lab.network.hosts if host < INFLUXD) + 1))


def rolling_restart(stage):
    for member in stage.lab.members:
        member.stop()
        time.sleep(2)
        member.start()
        member.wait_until_ready()


def kill(stage):
    victim = stage.victim()
    victim.kill()
    time.sleep(10)
    victim.start()
    victim.wait_until_ready()


def partition(stage, seconds=20):
    """The other members cannot reach one of them. InfluxDB, writers and the receiver reach all."""
    lab = stage.lab
    if lab.setup.is_direct:
        # The first seconds could fill a whole interval of our `deadman`, which they cannot at
        # Telegraf's real pace. So they are divided between two intervals.
        time.sleep(-(time.time() + FIRST_SECONDS / 2) % tasks.DEADMAN_INTERVAL)
    first = time.time()
    lab.network.cut(stage.victim().number, [member.number for member in lab.members])
    time.sleep(seconds)
    lab.network.heal()
    if lab.setup.is_direct:
        stage.partitions.append((first, time.time()))


def redefine(stage):
    """Changes a task between two samples, so that it is known which rule judges each one."""
    lab = stage.lab
    victim = stage.victim()
    stage.state_count_limit = 6 if stage.state_count_limit == 5 else 5
    task = tasks.state_count(stage.state_count_limit)
    fleet = stage.load.fleet
    fleet.hold()
    tasks.wait_until_processed(lab, 'state_count', fleet.end)
    for change in {'script': tasks.script(lab, 'state_count', task)}, {'status': 'disabled'}, {'status': 'enabled'}:
        victim.api('PATCH', '/tasks/state_count', change)
    stage.redefinitions.append(Redefinition('state_count', fleet.end, task.rule))
    fleet.release()


def edit(stage):
    """Makes harmless edits to all tasks. Points keep coming, also while a task is disabled."""
    lab = stage.lab
    victim = stage.victim()
    current = {**tasks.TASKS, 'state_count': tasks.state_count(stage.state_count_limit)}

    def send(steps, name, task):
        for step in steps:
            body = {'script': tasks.script(lab, name, task)} if step == 'script' else {'status': step}
            victim.api('PATCH', '/tasks/' + name, body)
            if step == 'disabled':
                stage.load.wait_for_a_write()

    command_line = ('script', 'disabled', 'enabled')
    chronograf = ('disabled', 'script', 'enabled')
    for steps in command_line, chronograf:
        for change in (lambda task: task), tasks.with_comment, tasks.with_idle_node:
            current = {name: change(task) for name, task in current.items()}
            with ThreadPoolExecutor(EDITS_AT_A_TIME) as pool:
                list(pool.map(functools.partial(send, steps), current, current.values()))
            time.sleep(3)


def wipe(stage):
    """A member loses its disk, and joins again as a new one."""
    victim = stage.victim()
    victim.kill()
    stage.lab.members.remove(victim)
    shutil.rmtree(victim.data_dir)
    time.sleep(5)
    victim.start()
    stage.lab.join(victim)


def remove(stage):
    members = stage.lab.members
    check('remove leaves at least two members', len(members) > 2, 'start more members, or put join before it')
    victim = stage.victim()
    members.remove(victim)
    members[0].api('DELETE', '/cluster/members/' + victim.id())
    time.sleep(20)  # it runs on, and must not send what the cluster sends
    victim.stop()


def remove_offline(stage):
    """A member is removed while it has no network, and is added again after its return."""
    lab = stage.lab
    victim = stage.victim()
    lab.network.cut(victim.number, lab.network.hosts)
    time.sleep(20)
    lab.members.remove(victim)
    lab.members[0].api('DELETE', '/cluster/members/' + victim.id())
    lab.network.heal()
    time.sleep(10)  # it must not send what it raised without a network
    lab.join(victim)


FAULTS = {
    'pause-3s': functools.partial(pause, seconds=3),
    'pause-20s': functools.partial(pause, seconds=20),
    'refused-writes': refused_writes,
    'no-network-4s': functools.partial(no_network, seconds=4),
    'no-network-12s': functools.partial(no_network, seconds=12),
    # InfluxDB gives up a write after 30 s.
    'no-network-40s': functools.partial(no_network, seconds=40),
    'slow-return': slow_return,
    'dropped-subscription': dropped_subscription,
    'join': join,
    'rolling-restart': rolling_restart,
    'kill': kill,
    'partition': partition,
    'redefine': redefine,
    'edit': edit,
    'wipe': wipe,
    'remove-offline': remove_offline,
    'remove': remove,
    'none': none,
}
LONG_FAULTS = {
    'none-60s': functools.partial(none, seconds=60),
    'partition-90s': functools.partial(partition, seconds=90),
}


def mishaps(stage, mishap, most_in_a_row):
    """Each writer in turn has this mishap with its next requests."""
    writers = stage.load.punctual
    for writer in stage.dice.sample(writers, len(writers)):
        writer.mishaps += [mishap] * stage.dice.randint(1, most_in_a_row)
        time.sleep(5 / len(writers))


def backfill(stage):
    """Imports healthy points of last month. Their values are 0, since some tasks add them up."""
    for _ in range(5):
        then = int(time.time()) - MONTH
        stage.load.write_at_once([Sample(host, then) for host in HOSTS])
        time.sleep(1)


def writers_cut_off(stage, seconds, one_in=1):
    # If all hosts are cut off, InfluxDB gets nothing either. Otherwise members would read from it.
    writers = stage.load.writers if one_in == 1 else stage.load.feeding[::one_in]
    for writer in writers:
        writer.is_cut_off = True
    time.sleep(seconds)
    for writer in writers:
        writer.is_cut_off = False


WRITER_FAULTS = {
    'retries': functools.partial(mishaps, mishap=Mishap.RESPONSE_LOST, most_in_a_row=3),
    'abandoned-requests': functools.partial(mishaps, mishap=Mishap.ABANDONED, most_in_a_row=1),
    'backfill': backfill,
    'writers-cut-off-20s': functools.partial(writers_cut_off, seconds=20),
    'writers-cut-off-120s': functools.partial(writers_cut_off, seconds=120),
    'some-writers-cut-off': functools.partial(writers_cut_off, seconds=60, one_in=5),
}


def start_all(stage):
    for member in stage.lab.members:
        member.start()
    for member in stage.lab.members:
        member.wait_until_ready()


def shut_down_all(stage):
    for member in stage.lab.members:
        member.terminate()
    for member in stage.lab.members:
        member.wait()


def stop_all(stage, seconds):
    shut_down_all(stage)
    time.sleep(seconds)
    start_all(stage)


def kill_all(stage):
    for member in stage.lab.members:
        member.kill()
    time.sleep(5)
    start_all(stage)


def all_subscriptions_dropped(stage):
    """Keeps dropping them for 10 s, because the members subscribe again at different times."""
    members = stage.lab.members
    end = time.time() + 10
    while time.time() < end:
        for member in members:
            stage.lab.drop_subscriptions(member)
        time.sleep(0.2)
    until('a member subscribes again', lambda: any(map(stage.lab.subscriptions, members)))


def all_writes_refused(stage):
    stage.refuse_writes(stage.lab.members)
    time.sleep(20)
    stage.lab.network.heal()


def all_writes_blocked(stage):
    """Queries still work. InfluxDB gives up the oldest writes; the rest arrive out of order."""
    for member in stage.lab.members:
        stage.lab.network.block(member.number, INFLUXD, HTTP)
    time.sleep(45)
    stage.lab.network.heal()


def influxdb_down(stage, seconds):
    """The writers keep their samples, and each returns with its next flush."""
    influxd = stage.lab.influxd
    first = time.time()
    influxd.stop()
    time.sleep(seconds)
    influxd.run()
    stage.outages.append((first, time.time()))


def reboot(stage, seconds, is_influxdb_first):
    """InfluxDB and all members share a machine. They start 10s apart, before some writers."""
    lab = stage.lab
    first = time.time()
    shut_down_all(stage)
    lab.influxd.stop()
    time.sleep(seconds)

    slow_writers = stage.load.punctual[::5]
    for writer in slow_writers:
        writer.is_cut_off = True
    if is_influxdb_first:
        lab.influxd.run()
        time.sleep(10)
    for member in lab.members:
        member.start()
    if not is_influxdb_first:
        time.sleep(10)
        lab.influxd.run()
    time.sleep(2)
    for writer in slow_writers:
        writer.is_cut_off = False
    stage.outages.append((first, time.time()))
    for member in lab.members:
        member.wait_until_ready()


def rotate_credentials(stage, seconds):
    """InfluxDB rejects the members' password, until a rolling restart gives them the new one."""
    lab = stage.lab
    check('members that poll, because others would lose what influxDBOut has queued', lab.setup.polls)
    first = time.time()
    lab.influxd.change_password()
    time.sleep(seconds)
    for member in lab.members:
        member.set_password(lab.influxd.password)
    rolling_restart(stage)
    # The results since the last good poll are held back, too.
    stage.outages.append((first - lab.poll_delay, time.time()))


GAPS = {
    'restart-all': functools.partial(stop_all, seconds=2),
    'kill-all': kill_all,
    'down-60s': functools.partial(stop_all, seconds=60),
    'all-subscriptions-dropped': all_subscriptions_dropped,
    'all-writes-refused': all_writes_refused,
    'all-writes-blocked': all_writes_blocked,
    'influxdb-down-10s': functools.partial(influxdb_down, seconds=10),
    'influxdb-down-100s': functools.partial(influxdb_down, seconds=100),
    'influxdb-down-7m': functools.partial(influxdb_down, seconds=420),
    'reboot-influxdb-first': functools.partial(reboot, seconds=20, is_influxdb_first=True),
    'reboot-members-first': functools.partial(reboot, seconds=20, is_influxdb_first=False),
    'reboot-7m': functools.partial(reboot, seconds=420, is_influxdb_first=False),
    'credentials-20s': functools.partial(rotate_credentials, seconds=20),
    'credentials-7m': functools.partial(rotate_credentials, seconds=420),
}


def pause_all(stage):
    for member in stage.lab.members:
        member.pause()
    time.sleep(5)
    for member in stage.lab.members:
        member.resume()


def all_miss_writes(stage):
    """Each member misses different writes, for much longer than the cluster may be silent."""
    members = stage.lab.members
    for turn in range(15):
        stage.refuse_writes([members[turn % len(members)]])
        time.sleep(3)
        stage.lab.network.heal()


def complete_member_dies(stage):
    """The only member with all points stays dead for longer than the others may be silent."""
    victim = stage.victim()
    stage.refuse_writes(member for member in stage.lab.members if member is not victim)
    time.sleep(6)
    victim.kill()
    stage.lab.network.heal()
    time.sleep(4 * DELAY)
    victim.start()
    victim.wait_until_ready()


def direct_write(stage):
    """One member gets a point on its own /write. That does not put the others behind."""
    lab = stage.lab
    copies = stage.copies()
    line = 'direct,host=h00 value=1 %d' % time.time()
    stage.dice.choice(lab.runners()['direct']).write(line, 'lab', precision='s')
    time.sleep(DELAY * len(lab.members))  # by then each member has had its turn to send
    arrivals = sum(alert.id.startswith('direct/') for alert in lab.alerts())
    copies = stage.copies() - copies
    stage.checks += [
        ('the alert of the point arrives once', arrivals == 1, '%d times' % arrivals),
        ('no member copies state', copies == 0, '%d copies' % copies),
    ]


def saturated(stage):
    """A healthy cluster shares the machine with busy loops for a minute."""
    lab = stage.lab
    before = stage.copies()
    limit = MAX_COPIES_WHEN_SATURATED * sum(map(len, lab.runners().values()))
    busy = ['timeout', '--foreground', '60', 'sh', '-c', 'while :; do :; done']
    loops = [subprocess.Popen(busy) for _ in range(BUSY_LOOPS_PER_CORE * len(os.sched_getaffinity(0)))]
    try:
        for loop in loops:
            loop.wait()
    finally:
        for loop in loops:
            loop.terminate()
    lab.wait_until_caught_up()
    during = stage.copies() - before
    time.sleep(2 * DELAY)
    later = stage.copies() - before - during
    stage.checks += [
        ('members copy state at most %d times' % limit, during <= limit, '%d copies' % during),
        ('the copying ends with the load', later == 0, '%d copies after it' % later),
    ]


# `complete`: some member gets all points, so the cluster must also send exactly the right alerts.
Scenario = collections.namedtuple('Scenario', 'play complete')
SCENARIOS = {
    'pause-all': Scenario(pause_all, complete=False),
    'all-miss-writes': Scenario(all_miss_writes, complete=False),
    'complete-member-dies': Scenario(complete_member_dies, complete=False),
    'direct-write': Scenario(direct_write, complete=True),
    'saturated': Scenario(saturated, complete=True),
}
