#!/usr/bin/env python3
"""Measures tasks as resources on a Kubernetes of one node, which it starts and stops. Needs root.

Shows how soon 1 000 tasks in 50 namespaces are ready, and how soon a mistake is reported without
the webhook, also during a flood in another namespace. The operator must write nothing at rest,
enforce the quota of tasks, and survive the flood.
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
from harness.checks import until
from harness.kubernetes import run
from report import Report

GROUP = '/apis/kapacitor.dev/v1alpha1'
NAMESPACES = 50
TASKS = 20  # in each namespace
FLOOD = 1000  # tasks
QUOTA = 200  # tasks of one namespace: the default
REST = 35  # seconds
SCRIPT = """var crit float
stream|from().measurement('cpu').groupBy('host')|alert().crit(lambda: "v" > crit).topic('cpu')"""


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

        def has_reason():
            return any(condition['reason'] == reason for condition in self.call(path)['status'].get('conditions', []))

        until('%s is %s' % (name, reason), has_reason, interval=0.05)
        return time.time() - began


def writes():
    """The resources that the operator has written to, in order."""
    return [resource for _, resource in kubernetes.writes_of_the_operator()]


def show_reactions(report, api, team, when):
    seconds = api.seconds_until(team, 'typo', 'stream|form()', 'InvalidSpec')
    report.show('a mistake is shown, ' + when, '%.2f s' % seconds)
    seconds = api.seconds_until(team, 'new', SCRIPT, 'InSync')
    report.show('a new task is ready, ' + when, '%.2f s' % seconds)


def measure(report):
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

    pool = concurrent.futures.ThreadPoolExecutor(8)
    began = time.time()
    list(pool.map(lambda n: api.task(teams[n % NAMESPACES], 'task-%d' % (n // NAMESPACES)), range(NAMESPACES * TASKS)))
    report.show('creating 1 000 tasks in 50 namespaces, with the webhook', '%.1f s' % (time.time() - began))

    def is_ready(team):
        tasks = api.call('%s/namespaces/%s/kapacitortasks' % (GROUP, team))['items']
        return all(task['status'].get('members') == '3/3' for task in tasks)

    for team in teams:
        until('the tasks of %s are ready' % team, lambda: is_ready(team), interval=0.3)
    report.show('from the first one until all are ready', '%.1f s' % (time.time() - began))
    report.show('status writes per task', writes().count('kapacitortasks') / (NAMESPACES * TASKS))

    time.sleep(5)
    before = len(writes())
    time.sleep(REST)
    at_rest = sum(resource != 'leases' for resource in writes()[before:])
    report.equal('writes in %d s at rest, other than the lease' % REST, at_rest, 0)

    run('kubectl', 'delete', 'service', '-n', 'kapacitor-system', 'kapacitor-operator-webhook')
    time.sleep(1)
    api.local = threading.local()  # drops the connections, which have been idle
    show_reactions(report, api, teams[0], 'without the webhook')
    flood = [pool.submit(api.task, 'flood', 'task-%d' % n) for n in range(FLOOD)]
    flood[FLOOD // 2].result()
    show_reactions(report, api, teams[1], 'during a flood in another namespace')
    concurrent.futures.wait(flood)
    time.sleep(3)
    running = run('kubectl', 'exec', 'demo-0', '--', 'kapacitor', 'list', 'tasks', 'flood.*').count('flood.')
    report.require('tasks of the flood that run', running, '≤ %d' % QUOTA, running <= QUOTA)
    pods = api.call('/api/v1/namespaces/kapacitor-system/pods')['items']
    restarts = sum(pod['status']['containerStatuses'][0]['restartCount'] for pod in pods)
    report.equal('restarts of the operator', restarts, 0)


def main():
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    parser.add_argument('--programs', required=True, help='directory of the static programs')
    programs = parser.parse_args().programs
    kubernetes.check_none_is_running()
    kubernetes.install()
    report = Report()
    try:
        kubernetes.start(programs, audit=True)
        measure(report)
    finally:
        if not os.environ.get('KUBE_KEEP'):
            kubernetes.stop()
    return report.status


if __name__ == '__main__':
    sys.exit(main())
