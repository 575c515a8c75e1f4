#!/usr/bin/env python3
"""Measures the operator on a Kubernetes of one node, which it starts and stops. Needs root.

Shows the sizes of the images, the times in which a cluster starts, grows and shrinks, and the
memory of the leading operator. While nothing changes, the operator may write only to its lease.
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
from report import Report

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
# Each member requests 50 m of CPU, and a node with two cores has no room for more.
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
    """The process id of the operator whose pod holds the lease."""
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


def show_memory(report, when):
    with open('/proc/%s/status' % leader()) as f:
        kb = dict(re.findall(r'(VmRSS|VmHWM):\s+(\d+) kB', f.read()))
    megabytes = int(kb['VmRSS']) / 1000, int(kb['VmHWM']) / 1000
    report.show('memory of the leading operator, ' + when, '%.1f MB, at most %.1f' % megabytes)


def writes():
    """The operator's writes in the audit log: (verb, resource) -> their number."""
    return collections.Counter(kubernetes.writes_of_the_operator())


def images(report, programs):
    with tempfile.TemporaryDirectory() as folder:
        for name in 'kapacitord', 'kapacitor-operator':
            archive = os.path.join(folder, name)
            run('release/mkimage.py', archive, name + ':bench', '--gzip', '--target', name, '--programs', programs)
            report.show('image %s, compressed' % name, '%.1f MB' % (os.path.getsize(archive) / 1e6))


def install():
    run('kubectl', 'create', 'namespace', SPACE)
    kubernetes.install_operator()
    until(
        'an operator leads',
        lambda: run('kubectl', '-n', SYSTEM, 'get', 'lease', '-o', 'name').strip() != '',
        interval=POLL,
    )
    kubectl('apply', '-f', 'e2e/tests/kube/influxdb.yaml')
    kubectl('rollout', 'status', 'deployment/influxdb', '--timeout=180s')
    INFLUXD.query('CREATE DATABASE telegraf')


def scale(report):
    began = time.time()
    kubectl('apply', '-f', '-', stdin=CLUSTER % ('demo', 3, INFLUXDB))
    until('three are in sync', in_sync(3), 240, POLL)
    took = time.time() - began
    report.show('`kubectl apply` → 3 members InSync', '%.1f s' % took)
    until('all are subscribed', lambda: subscriptions() == 3, interval=POLL)
    for before, n, what in (3, 5, 'InSync'), (5, 3, 'InSync, subscriptions dropped'):
        began = time.time()
        kubectl('scale', 'kc/demo', '--replicas=%d' % n)
        until('%d are in sync' % n, in_sync(n), 240, POLL)
        if n < before:
            until('their subscriptions are dropped', lambda: subscriptions() == n, interval=POLL)
        took = time.time() - began
        report.show('%d → %d, %s' % (before, n, what), '%.1f s' % took)
        until('all are subscribed', lambda: subscriptions() == n, interval=POLL)


def rest(report, minutes):
    """The operator's writes while nothing changes."""
    before = writes()
    if not any(resource == 'statefulsets' for _, resource in before):
        sys.exit('the audit log lacks the creation of the StatefulSet: %s' % before)
    time.sleep(minutes * 60)
    new = writes() - before
    others = {(verb, resource): count for (verb, resource), count in new.items() if resource != 'leases'}
    report.show('writes to its lease in %g min at rest' % minutes, new.total() - sum(others.values()))
    report.equal('its other writes', others or 'none', 'none')


def many(report, n, running):
    for number in range(n):
        kubectl('apply', '-f', '-', stdin=CLUSTER % ('c%d' % number, 1 if number < running else 0, ''))

    def all_well():
        found = {cluster['metadata']['name']: cluster for cluster in resources()}

        def want(number):
            return (1, 'InSync') if number < running else (0, 'Stopped')

        return all(
            ready(found.get('c%d' % number, {'metadata': {'generation': 1}}), *want(number)) for number in range(n)
        )

    until('%d clusters are in sync' % n, all_well, 1800, POLL)
    time.sleep(30)
    show_memory(report, '%d clusters, %d of them running' % (n + 1, running + 1))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--programs', required=True, help='folder of the release programs')
    parser.add_argument('--clusters', type=int, default=100)
    parser.add_argument('--running', type=int, default=MAX_RUNNING, help='how many of the clusters have a member')
    parser.add_argument('--rest-minutes', type=float, default=10)
    options = parser.parse_args()
    programs = os.path.abspath(options.programs)
    kubernetes.check_none_is_running()
    report = Report()
    images(report, programs)
    kubernetes.install()
    try:
        kubernetes.start(programs, audit=True)
        install()
        show_memory(report, 'no cluster')
        scale(report)
        show_memory(report, 'one cluster')
        rest(report, options.rest_minutes)
        if options.clusters:
            many(report, options.clusters, min(options.clusters, options.running))
    finally:
        kubernetes.stop()
    sys.exit(report.status)


if __name__ == '__main__':
    main()
