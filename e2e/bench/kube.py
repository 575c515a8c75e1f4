#!/usr/bin/env python3
"""Measures the operator on a Kubernetes of one node, which it starts and stops (needs root).

kube.py --programs DIR [--clusters N] [--running R] [--rest-minutes M]

Sizes of the images; how long a cluster takes to come, to grow and to shrink; memory of the operator that leads, alone
and with N clusters (100), of which R (30) have a member that runs; what is written to the API server while nothing
changes. Exit code 1 when a target is missed.
"""

import argparse
import collections
import json
import os
import re
import sys
import tempfile
import time

from harness import kubernetes
from harness.checks import until
from harness.kubernetes import InfluxdService, run

SYSTEM = 'kapacitor-system'
SPACE = 'bench'
INFLUXD = InfluxdService(SPACE)
POLL = 0.05  # seconds
CLUSTER = """apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata: {name: %s}
spec: {replicas: %d, storage: {size: 64Mi}%s}
"""
INFLUXDB = ", influxdb: [{name: main, default: true, urls: ['http://influxdb:8086'], subscriptionsSyncInterval: 2s}]"
# Each asks for 50 m of CPU; a node of two cores has room for no more beside the others.
MAX_RUNNING = 30


def kubectl(*words, **more):
    return run('kubectl', '-n', SPACE, *words, **more)


def resources():
    return json.loads(kubectl('get', 'kc', '-o', 'json'))['items']


def ready(resource, n, reason='InSync'):
    status = resource.get('status', {})
    conditions = {c['type']: (c['status'], c['reason']) for c in status.get('conditions', [])}
    return (
        status.get('observedGeneration') == resource['metadata']['generation']
        and conditions.get('Ready', ('?', '?'))[1] == reason
        and status.get('replicas', 0) == n
        and (n == 0 or status.get('readyReplicas') == n)
    )


def in_sync(n):
    return lambda: ready(json.loads(kubectl('get', 'kc', 'demo', '-o', 'json')), n)


def subscriptions():
    return len(INFLUXD.subscriptions('telegraf'))


def leader():
    """Process that leads: the one whose host name (of the pod) holds the lease."""
    holder = run('kubectl', '-n', SYSTEM, 'get', 'lease', 'kapacitor-operator', '-o', 'jsonpath={.spec.holderIdentity}')
    for pid in filter(str.isdigit, os.listdir('/proc')):
        try:
            with open('/proc/%s/comm' % pid) as f, open('/proc/%s/environ' % pid) as e:
                host = re.search(r'(?:^|\0)HOSTNAME=([^\0]*)', e.read())
                if f.read().startswith('kapacitor-opera') and host and holder.startswith(host.group(1)):
                    return pid
        except OSError:
            continue
    sys.exit('no process of the leader %s' % holder)


def resident():
    """MB of the operator that leads: (now, most)."""
    with open('/proc/%s/status' % leader()) as f:
        kb = dict(re.findall(r'(VmRSS|VmHWM):\s+(\d+) kB', f.read()))
    return int(kb['VmRSS']) / 1000, int(kb['VmHWM']) / 1000


def writes():
    """Writing requests of the operator that the API server noted: how many of each (verb, resource)."""
    return collections.Counter(kubernetes.writes_of_the_operator())


class Table:
    def __init__(self):
        self.missed = False

    def row(self, measure, value, text, target, target_text):
        good = target is None or value <= target
        self.missed |= not good
        print(
            '| %s | %s | %s | %s |'
            % (measure, text, target_text, '' if target is None else 'holds' if good else '**missed**'),
            flush=True,
        )


def images(table, programs):
    with tempfile.TemporaryDirectory() as folder:
        for name, target in [('kapacitord', 25), ('kapacitor-operator', 20)]:
            archive = os.path.join(folder, name)
            run('release/mkimage.py', archive, name + ':bench', '--gzip', '--target', name, '--programs', programs)
            mb = os.path.getsize(archive) / 1e6
            table.row('image %s, packed' % name, mb, '%.1f MB' % mb, target, '≤ %d MB' % target)


def install():
    run('kubectl', 'create', 'namespace', SPACE)
    kubernetes.install_operator()
    until(
        'an operator leads', lambda: run('kubectl', '-n', SYSTEM, 'get', 'lease', '-o', 'name').strip() != '', 60, POLL
    )
    kubectl('apply', '-f', 'e2e/tests/kube/influxdb.yaml')
    kubectl('rollout', 'status', 'deployment/influxdb', '--timeout=180s')
    INFLUXD.query('CREATE DATABASE telegraf')


def scale(table):
    began = time.time()
    kubectl('apply', '-f', '-', stdin=CLUSTER % ('demo', 3, INFLUXDB))
    until('three are in sync', in_sync(3), 240, POLL)
    took = time.time() - began
    table.row('`kubectl apply` → 3 members InSync', took, '%.1f s' % took, 15, '≤ 15 s')
    until('all are subscribed', lambda: subscriptions() == 3, 60, POLL)
    for n, target, what in [(5, 10, 'InSync'), (3, 30, 'InSync, forgotten, subscriptions dropped')]:
        before = 8 - n
        began = time.time()
        kubectl('scale', 'kc/demo', '--replicas=%d' % n)
        until('%d are in sync' % n, in_sync(n), 240, POLL)
        if n < before:
            until('their subscriptions are dropped', lambda: subscriptions() == n, 60, POLL)
        took = time.time() - began
        table.row('%d → %d, %s' % (before, n, what), took, '%.1f s' % took, target, '≤ %d s' % target)
        until('all are subscribed', lambda: subscriptions() == n, 60, POLL)


def rest(table, minutes):
    """The operator's writes while nothing changes."""
    before = writes()
    began = time.time()
    if not any(resource == 'statefulsets' for _, resource in before):
        sys.exit('the API server has not noted how the operator made a StatefulSet: %s' % before)
    time.sleep(minutes * 60)
    new = {key: n - before.get(key, 0) for key, n in writes().items() if n > before.get(key, 0)}
    leases = sum(new.pop(key) for key in list(new) if key[1] == 'leases')
    text = '%d, and %d of its lease%s' % (
        sum(new.values()),
        leases,
        ''.join('; %d %s %s' % (n, *key) for key, n in sorted(new.items())),
    )
    table.row(
        'its writes to the API server, %.0f min at rest' % ((time.time() - began) / 60),
        sum(new.values()),
        text,
        0,
        '0 beside the lease',
    )


def many(table, n, running):
    for number in range(n):
        kubectl('apply', '-f', '-', stdin=CLUSTER % ('c%d' % number, 1 if number < running else 0, ''))

    def all_well():
        found = {it['metadata']['name']: it for it in resources()}

        def want(number):
            return (1, 'InSync') if number < running else (0, 'Stopped')

        return all(
            ready(found.get('c%d' % number, {'metadata': {'generation': 1}}), *want(number)) for number in range(n)
        )

    until('%d clusters are in sync' % n, all_well, 1800, POLL)
    time.sleep(30)
    now, most = resident()
    table.row(
        'operator, resident, %d clusters, %d of them running' % (n + 1, running + 1),
        now,
        '%.1f MB, at most %.1f' % (now, most),
        60,
        '≤ 60 MB',
    )


def main():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument('--programs', required=True, help='folder of the release programs')
    options.add_argument('--clusters', type=int, default=100)
    options.add_argument('--running', type=int, default=MAX_RUNNING, help='of them, with a member that runs')
    options.add_argument('--rest-minutes', type=float, default=10)
    options = options.parse_args()
    programs = os.path.abspath(options.programs)
    kubernetes.check_none_is_running()
    table = Table()
    print('| measure | value | target | |\n|---|---|---|---|')
    images(table, programs)
    kubernetes.build()
    try:
        kubernetes.start(programs, audit=True)
        install()
        now, most = resident()
        table.row('operator, resident, no cluster', now, '%.1f MB, at most %.1f' % (now, most), 20, '≤ 20 MB')
        scale(table)
        now, most = resident()
        table.row('operator, resident, one cluster', now, '%.1f MB, at most %.1f' % (now, most), 20, '≤ 20 MB')
        rest(table, options.rest_minutes)
        if options.clusters:
            many(table, options.clusters, min(options.clusters, options.running))
    finally:
        kubernetes.stop()
    sys.exit(table.missed)


if __name__ == '__main__':
    main()
