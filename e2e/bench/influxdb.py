#!/usr/bin/env python3
"""Measures writes and queries against a real influxd, and an idle daemon. Works with any kapacitord.

influxdb.py --kapacitord PATH [--rounds 3] [--data DIR]

Written: a task writes each point back with influxDBOut, 50 000 per second for 8 s. Queried: 200 batch tasks query and check
the means of 50 hosts every 10 s; measured for 30 s, after each has run once. They start together, as they do when a
daemon starts; for "queried, spread" one starts every 50 ms. Idle: the daemon has no task, and its program was not in
the page cache, as after a reboot. Each round uses new daemons and the same influxd, and the median of the rounds is
reported. CPU is the user and system time of kapacitord alone. Exits with 1 if a target is missed.
"""

import argparse
import http.client
import json
import os
import shutil
import statistics
import sys
import tempfile
import time
import urllib.parse

from measure import BODY, Daemon, body
from harness.member import Server, free_ports, until

RATE, REQUESTS = 50_000, 80  # points per second, requests of BODY points
TASKS, QUERIED_HOSTS, EVERY, ROUNDS = 200, 50, 10, 3
IDLE = 10  # seconds until a daemon counts as idle
INFLUXD = """reporting-disabled = true
bind-address = "127.0.0.1:{backup}"
[meta]
  dir = "{dir}/meta"
[data]
  dir = "{dir}/data"
  wal-dir = "{dir}/wal"
[monitor]
  store-enabled = false
[http]
  bind-address = "127.0.0.1:{port}"
  log-enabled = false
"""
# Without subscriptions: influxd would send the daemon what it has just written.
INFLUXDB = """enabled = true
  name = "default"
  default = true
  urls = ["http://127.0.0.1:%d"]
  disable-subscriptions = true"""
WRITE = "stream|from().measurement('cpu')|influxDBOut().database('%s')"
QUERY = (
    """batch|query('SELECT mean("usage") AS "usage" FROM "telegraf"."autogen"."cpu"').period(1m).every(%ds).groupBy('host')
    |alert().crit(lambda: "usage" > 100.0).topic('t')"""
    % EVERY
)
# Each measure, its unit and its target.
TARGETS = {
    'written: CPU': ('us/point', 1.5),
    'written: memory, peak': ('MB', 60),
    'queried: CPU': ('% of a core', 1),
    'queried: memory, peak': ('MB', 40),
    'queried, spread: CPU': ('% of a core', 1),
    'idle: memory': ('MB', 15),
    'program': ('MB', 22),
}


class Influxd(Server):
    def __init__(self, dir):
        self.dir = dir
        self.port, backup = free_ports(2)
        conf = os.path.join(dir, 'influxdb.conf')
        with open(conf, 'w') as f:
            f.write(INFLUXD.format(dir=dir, port=self.port, backup=backup))
        self.command = ['influxd', '-config', conf]
        self.start()
        until('influxd answers', lambda: self.call('GET', '/ping') == b'')

    def call(self, method, path, data=None):
        c = http.client.HTTPConnection('127.0.0.1', self.port, timeout=60)
        c.request(method, path, data)
        r = c.getresponse()
        text = r.read()
        if r.status >= 300:
            raise OSError('%s %s: %d %s' % (method, path, r.status, text[:300]))
        return text

    def query(self, text):
        return json.loads(self.call('POST', '/query?' + urllib.parse.urlencode({'q': text})))['results'][0].get(
            'series', []
        )

    def count(self, database):
        series = self.query('SELECT count("value") FROM "%s"."autogen"."cpu"' % database)
        return series[0]['values'][0][1] if series else 0


def define(daemon, id, kind, database, script):
    task = {'id': id, 'type': kind, 'dbrps': [{'db': database, 'rp': 'autogen'}], 'script': script, 'status': 'enabled'}
    status, answer = daemon.call('POST', '/tasks', task)
    if status != 200:
        sys.exit('task refused: %s' % answer[:300])


def stats(daemon, id, node):
    nodes = json.loads(daemon.call('GET', '/tasks/' + id)[1])['stats']['node-stats']
    return next(values for name, values in nodes.items() if name.startswith(node))


def written(daemon, influxd, database, bodies):
    influxd.query('CREATE DATABASE "%s"' % database)
    define(daemon, 'write', 'stream', 'd', WRITE % database)
    c = http.client.HTTPConnection('127.0.0.1', daemon.port, timeout=60)
    points, cpu, due = len(bodies) * BODY, daemon.cpu(), time.monotonic()
    for b in bodies:
        time.sleep(max(0.0, due - time.monotonic()))
        due += BODY / RATE
        c.request('POST', '/kapacitor/v1/write?db=d&rp=autogen', body=b)
        r = c.getresponse()
        r.read()
        if r.status != 204:
            sys.exit('write refused: %d' % r.status)
    until('every point is written', lambda: stats(daemon, 'write', 'influxdb_out')['points_written'] == points, 120)
    cpu = daemon.cpu() - cpu
    if influxd.count(database) != points:
        sys.exit('InfluxDB has %d of %d points' % (influxd.count(database), points))
    return {'written: CPU': cpu * 1e6 / points, 'written: memory, peak': daemon.memory('VmHWM')}


def queried(daemon, influxd, apart=0.0):
    """`apart`: seconds between the starts of two tasks."""
    influxd.query('CREATE DATABASE telegraf')
    now = int(time.time())
    # Data for the queries of the whole round: one point per host every 10 s.
    lines = [
        'cpu,host=h%d usage=%d.5 %d' % (host, (host + at) % 100, at * 10**9)
        for at in range(now - 120, now + 120, 10)
        for host in range(QUERIED_HOSTS)
    ]
    influxd.call('POST', '/write?db=telegraf', '\n'.join(lines))
    for i in range(TASKS):
        define(daemon, 'query%d' % i, 'batch', 'telegraf', QUERY)
        time.sleep(apart)
    time.sleep(EVERY + 1)  # a task's first check of a host costs more
    cpu = daemon.cpu()
    time.sleep(EVERY * ROUNDS)
    cpu = daemon.cpu() - cpu
    for i in range(TASKS):
        seen = stats(daemon, 'query%d' % i, 'query')
        if seen['batches_queried'] < QUERIED_HOSTS * ROUNDS or seen['errors']:
            sys.exit('a task got no results: %s' % seen)
    return {'queried: CPU': cpu * 100 / (EVERY * ROUNDS), 'queried: memory, peak': daemon.memory('VmHWM')}


def spread(daemon, influxd):
    return {'queried, spread: CPU': queried(daemon, influxd, EVERY / TASKS)['queried: CPU']}


def idle(daemon):
    time.sleep(IDLE)
    return {'idle: memory': daemon.memory('VmRSS')}


def forget_pages(path):
    """A program that was just built or used has more of its pages in memory than it needs."""
    with open(path) as program:
        os.fsync(program.fileno())
        os.posix_fadvise(program.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--kapacitord', required=True)
    p.add_argument('--rounds', type=int, default=3)
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    dir, path = tempfile.mkdtemp(prefix='influxdb-', dir=a.data), os.path.abspath(a.kapacitord)
    influxd, rounds, bodies = Influxd(dir), [], [body(k) for k in range(REQUESTS)]
    try:
        for n in range(a.rounds):
            seen = {'program': os.path.getsize(path) / 1e6}
            forget_pages(path)
            for work in (
                idle,
                lambda d: written(d, influxd, 'out%d' % n, bodies),
                lambda d: queried(d, influxd),
                lambda d: spread(d, influxd),
            ):
                daemon = Daemon(path, a.data, influxdb=INFLUXDB % influxd.port)
                try:
                    seen.update(work(daemon))
                finally:
                    daemon.stop()
            rounds.append(seen)
    finally:
        influxd.kill()
        shutil.rmtree(dir, ignore_errors=True)
    missed = False
    for what, (unit, target) in TARGETS.items():
        values = [seen[what] for seen in rounds]
        missed |= statistics.median(values) > target
        print(
            '%-22s %6.2f %s (target %g; rounds %s)'
            % (what, statistics.median(values), unit, target, ', '.join('%.2f' % v for v in values))
        )
    return 1 if missed else 0


if __name__ == '__main__':
    sys.exit(main())
