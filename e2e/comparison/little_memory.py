#!/usr/bin/env python3
"""A member with 128 MiB runs the library for 3 000 hosts, through a stop and a burst of series.

The burst has a million new series, some of which fire. Every second, one of the known hosts fails a
check. The member must survive, and report each of those failures within 30 s.
Needs release programs, and the right to create cgroups. Takes about seven minutes, plus the stop.
"""

import argparse
import itertools
import os
import pathlib
import subprocess
import sys
import tempfile
import threading
import time

from harness.cgroup import MemoryLimit
from harness.checks import until
from harness.influxd import NO_QUERY_LOG, Influxd
from harness.member import NO_LOGIN, Member, kapacitord
from harness.receiver import Receiver

LIBRARY = pathlib.Path(__file__).resolve().parents[2] / 'library'
DATABASE = 'telegraf'
MEMORY = 128 << 20
HOSTS = 3_000
INTERVAL = 10  # seconds between two points of a series
PROMPT = 30  # seconds
BURST_SERIES = 1_000_000
BURST_HOSTS_PER_WRITE = 200
NO_SERIES_LIMIT = {'data': {'max-series-per-database': 0, 'max-values-per-tag': 0}}
RULE = """stream|from().measurement('mem').groupBy('host')
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "failed" > 0).stateChangesOnly().topic('checks')
        .message('{{ index .Fields "failed" }}')"""


def lines_of(host, second, failed):
    """`failed` is the second in which the host fails its check, or 0."""
    disk = 'used_percent=40,inodes_used=1i,inodes_total=10i,inodes_free=9i,used=1i,total=2i,free=1i'
    points = {
        'cpu,cpu=cpu-total': 'usage_idle=80',
        'mem': 'available_percent=50,failed=%di' % failed,
        'system': 'load1=1',
        'net,interface=eth0': 'err_in=0i,err_out=0i,packets_recv=%di,packets_sent=%di' % (second, second),
        'disk,fstype=ext4,mode=rw,device=sda,path=/': disk,
        'disk,fstype=ext4,mode=rw,device=sdb,path=/data': disk,
    }
    return ['%s,host=%s %s %d' % (series, host, fields, second) for series, fields in points.items()]


def write(influxd, lines):
    influxd.write('\n'.join(lines), DATABASE, precision='s')


def run_fleet(influxd, written, done):
    """Notes in `written` when InfluxDB took the points of each second."""
    for second in itertools.count(int(time.time())):
        if done.wait(max(0, second - time.time())):
            return
        lines = []
        for n in range(second % INTERVAL, HOSTS, INTERVAL):
            lines += lines_of('web%d' % n, second, second if n == second % HOSTS else 0)
        write(influxd, lines)
        written[second] = time.time()


def burst(influxd):
    hosts = BURST_SERIES // len(lines_of('', 0, 0))
    for first in range(0, hosts, BURST_HOSTS_PER_WRITE):
        numbers = range(first, first + BURST_HOSTS_PER_WRITE)
        write(influxd, [line for n in numbers for line in lines_of('new%d' % n, int(time.time()), 1)])


def judge(name, since, member, receiver, written):
    """Returns true if all failures since that time have been reported promptly."""
    due = {second: at for second, at in dict(written).items() if second > since}
    time.sleep(PROMPT)
    member.check_is_running()
    arrived = {int(alert['message']): alert['arrived'] for alert in reversed(receiver.alerts())}
    delays = [arrived[second] - at for second, at in due.items() if second in arrived]
    prompt = sum(delay <= PROMPT for delay in delays)
    is_good = 0 < prompt == len(due)
    print(
        '%-6s  %s: %d of %d alerts in time, the slowest after %.1f s; at most %d MiB'
        % ('ok' if is_good else 'FAILED', name, prompt, len(due), max(delays, default=0), member.memory('VmHWM'))
    )
    for problem in member.get('/problems')['problems']:
        print('        %(kind)s: %(text)s' % problem)
    return is_good


def run(options, influxd, member):
    """Yields the verdict of each phase."""
    influxd.run()
    influxd.query('CREATE DATABASE ' + DATABASE)
    member.run()
    receiver = Receiver()
    apply = [os.path.join(options.programs, 'kapacitor'), '-url', member.url, 'apply', LIBRARY]
    subprocess.run(apply, check=True, capture_output=True)
    member.define('checks', RULE, DATABASE)
    member.define_handler('checks', {'id': 'pager', 'kind': 'post', 'options': {'url': receiver.url + '/alerts'}})
    until('the member has subscribed', lambda: influxd.subscriptions(DATABASE))
    written = {}
    done = threading.Event()
    fleet = threading.Thread(target=run_fleet, args=(influxd, written, done), daemon=True)
    fleet.start()
    time.sleep(60)

    member.stop()
    time.sleep(options.stop)
    member.run()
    began = time.time()
    time.sleep(60)
    yield judge('after a stop of %d s' % options.stop, began, member, receiver, written)

    began = time.time()
    burst(influxd)
    # By then `host-down` has fired for the new hosts that it had room for.
    time.sleep(180)
    yield judge('a burst of new series', began, member, receiver, written)
    done.set()
    fleet.join()


def main():
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    parser.add_argument('--programs', required=True, help='directory of kapacitord and kapacitor')
    parser.add_argument('--stop', type=int, default=45, help='length of the stop in seconds; default: %(default)s')
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as dir, MemoryLimit(MEMORY) as limit:
        influxd = Influxd(dir + '/influxd', NO_QUERY_LOG, NO_SERIES_LIMIT)
        settings = {'influxdb': [{'enabled': True, 'urls': [influxd.url]}]}
        member = Member([*limit.prefix, *kapacitord(options.programs)], dir + '/member', NO_LOGIN, settings)
        with influxd, member:
            verdicts = list(run(options, influxd, member))
    return 0 if all(verdicts) else 1


if __name__ == '__main__':
    sys.exit(main())
