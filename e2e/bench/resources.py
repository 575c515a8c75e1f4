#!/usr/bin/env python3
"""Measures tasks as resources on a Kubernetes of one node, which it starts and stops (needs root).

1 000 tasks in 50 namespaces, the operator's writes at rest, and the time until a mistake is shown without the webhook,
also during a flood in another namespace. Exit code 1 if a goal is missed.
"""

import argparse
import base64
import concurrent.futures
import http.client
import json
import os
import re
import ssl
import sys
import tempfile
import threading
import time

from harness import kubernetes
from harness.kubernetes import run

GROUP = '/apis/kapacitor.dev/v1alpha1'
NAMESPACES = 50
TASKS = 20  # in each namespace
FLOOD = 1000  # tasks
REST = 35  # seconds
SCRIPT = """var crit float
stream|from().measurement('cpu').groupBy('host')|alert().crit(lambda: "v" > crit).topic('cpu')"""
missed = []


class Api:
    """The API server, without the start-up time and the rate limit of kubectl."""

    def __init__(self):
        config = kubernetes.KUBECONFIG.read_text()

        def pem(key):
            return base64.b64decode(re.search(key + r'-data: ([\w+/=]+)', config).group(1)).decode()

        self.address = re.search(r'https://([^"]+)', config).group(1)
        self.local = threading.local()
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.tls.load_verify_locations(cadata=pem('certificate-authority'))
        with tempfile.NamedTemporaryFile('w') as f:
            f.write(pem('client-certificate') + pem('client-key'))
            f.flush()
            self.tls.load_cert_chain(f.name)

    def call(self, path, body=None):
        if not hasattr(self.local, 'connection'):
            self.local.connection = http.client.HTTPSConnection(self.address, context=self.tls)
        self.local.connection.request(
            'POST' if body else 'GET', path, body and json.dumps(body), {'Content-Type': 'application/json'}
        )
        response = self.local.connection.getresponse()
        answer = json.load(response)
        assert response.status < 300, answer
        return answer

    def task(self, namespace, name, script=SCRIPT):
        spec = {'script': script, 'vars': {'crit': 90}, 'dbrps': [{'db': 'telegraf'}]}
        self.call(
            '%s/namespaces/%s/kapacitortasks' % (GROUP, namespace),
            {'apiVersion': 'kapacitor.dev/v1alpha1', 'kind': 'KapacitorTask', 'metadata': {'name': name}, 'spec': spec},
        )

    def seconds_until(self, namespace, name, script, reason):
        """Creates a task, and returns the time until its status has this reason."""
        self.task(namespace, name, script)
        began = time.time()
        path = '%s/namespaces/%s/kapacitortasks/%s' % (GROUP, namespace, name)
        while (
            not any(c['reason'] == reason for c in self.call(path)['status'].get('conditions', []))
            and time.time() - began < 60
        ):
            time.sleep(0.05)
        return time.time() - began


def report(what, value, unit, goal=None):
    print(
        '| %s | %.3g%s | %s |' % (what, value, unit, '' if goal is None else 'at most %g%s' % (goal, unit)), flush=True
    )
    if goal is not None and value > goal:
        missed.append(what)


def writes():
    """The resources that the operator has written to, in order."""
    return [resource for _, resource in kubernetes.writes_of_the_operator()]


def measure():
    kubernetes.install_operator('sharedClusterNamespaces={default}')
    api = Api()
    teams = ['team-%d' % n for n in range(NAMESPACES)]
    spec = {
        'namespaceSelector': {'matchLabels': {'alerts': 'shared'}},
        'namespaceDatabases': {'*': ['telegraf']},
        'storage': {'size': '64Mi'},
    }
    api.call(
        GROUP + '/namespaces/default/kapacitorclusters',
        {
            'apiVersion': 'kapacitor.dev/v1alpha1',
            'kind': 'KapacitorCluster',
            'metadata': {'name': 'demo'},
            'spec': spec,
        },
    )
    for team in teams + ['flood']:
        api.call('/api/v1/namespaces', {'metadata': {'name': team, 'labels': {'alerts': 'shared'}}})
    run('kubectl', 'wait', '--for=condition=Ready', '--timeout=180s', 'kc/demo')

    print('| tasks as resources, three members | measured | goal |\n|---|---|---|')
    pool = concurrent.futures.ThreadPoolExecutor(8)
    began = time.time()
    list(pool.map(lambda n: api.task(teams[n % NAMESPACES], 'task-%d' % (n // NAMESPACES)), range(NAMESPACES * TASKS)))
    report('creating 1 000 tasks in 50 namespaces, with the webhook', time.time() - began, ' s')

    def is_ready(task):
        return task['status'].get('members') == '3/3'

    for team in teams:
        while (
            not all(map(is_ready, api.call('%s/namespaces/%s/kapacitortasks' % (GROUP, team))['items']))
            and time.time() - began < 120
        ):
            time.sleep(0.3)
    report('from the first one until all are ready', time.time() - began, ' s', 30)
    report('status writes per task', writes().count('kapacitortasks') / (NAMESPACES * TASKS), '')

    time.sleep(5)
    before = len(writes())
    time.sleep(REST)
    report(
        'writes in %d s at rest, other than the lease' % REST, sum(it != 'leases' for it in writes()[before:]), '', 0
    )

    run('kubectl', 'delete', 'service', '-n', 'kapacitor-system', 'kapacitor-operator-webhook')
    time.sleep(1)
    api.local = threading.local()
    report(
        'a mistake is shown, without the webhook',
        api.seconds_until(teams[0], 'typo', 'stream|form()', 'InvalidSpec'),
        ' s',
        2,
    )
    report('a new task is ready', api.seconds_until(teams[0], 'new', SCRIPT, 'InSync'), ' s')
    flood = [pool.submit(api.task, 'flood', 'task-%d' % n) for n in range(FLOOD)]
    flood[FLOOD // 2].result()
    report(
        'a mistake is shown, during a flood of 1 000 tasks in another namespace',
        api.seconds_until(teams[1], 'typo', 'stream|form()', 'InvalidSpec'),
        ' s',
    )
    report('a new task is ready, during that flood', api.seconds_until(teams[1], 'new', SCRIPT, 'InSync'), ' s')
    concurrent.futures.wait(flood)
    time.sleep(3)
    running = run('kubectl', 'exec', 'demo-0', '--', 'kapacitor', 'list', 'tasks', 'flood.*').count('flood.')
    report('tasks of the flood that run', running, '', 200)
    restarts = api.call('/api/v1/namespaces/kapacitor-system/pods')['items']
    report(
        'restarts of the operator',
        sum(pod['status']['containerStatuses'][0]['restartCount'] for pod in restarts),
        '',
        0,
    )


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True, help='directory of the static programs')
    programs = p.parse_args().programs
    kubernetes.check_none_is_running()
    kubernetes.build()
    try:
        kubernetes.start(programs, audit=True)
        measure()
    finally:
        if not os.environ.get('KUBE_KEEP'):
            kubernetes.stop()
    return 'missed: ' + '; '.join(missed) if missed else 0


if __name__ == '__main__':
    sys.exit(main())
