#!/usr/bin/env python3
"""Schemathesis sends generated requests to a member, and compares the responses with openapi.yaml.

The requests come from an admin. The member has a network namespace of its own, and no handlers that
run programs or write files. `server_errors.py` lists the mistakes that may get the status 500.
"""

import argparse
import os
import pathlib
import subprocess
import sys
import tempfile

from harness.checks import until
from harness.influxd import NO_QUERY_LOG, Influxd
from harness.member import Member, kapacitord
from harness.network import Network, isolate

ROOT = pathlib.Path(__file__).resolve().parents[2]
DESCRIPTION = ROOT / 'daemon/server/web/src/api/openapi.yaml'
CHECKS = [
    'no_unexpected_server_error',
    'status_code_conformance',
    'content_type_conformance',
    'response_headers_conformance',
    'response_schema_conformance',
]
ALL_PHASES = 'examples,coverage,fuzzing'
# The methods and the phases of each run. The second reads show what the changes have stored.
# Deletions come last, because they empty the responses.
ROUNDS = [('GET', ALL_PHASES), ('POST|PUT|PATCH', ALL_PHASES), ('GET', 'examples'), ('DELETE', ALL_PHASES)]

DATABASE = 'telegraf'
POINTS = 'cpu,host=db1 usage_idle=2.5\ncpu,host=db2 usage_idle=1\ncpu,host=web1 usage_idle=3'
TEMPLATE = """var idle = 10.0
stream|from('cpu').groupBy('host')|httpOut('latest')|alert().crit(lambda: "usage_idle" < idle).topic('alerts')"""
PENDING = """stream|from('cpu').groupBy('host')|alert().id('slow').warn(lambda: TRUE).for(1h).topic('alerts')"""
BATCH = "batch|query('SELECT mean(usage_idle) FROM telegraf.autogen.cpu').period(1h).every(1h)|log()"
HOOK = {'kind': 'post', 'options': {'url': 'http://localhost:9/alerts'}}


def populate(member):
    """Creates what the examples of the description name, so that responses are not empty."""
    dbrps = [{'db': DATABASE, 'rp': 'autogen'}]
    member.api('POST', '/templates', {'id': 'threshold', 'script': TEMPLATE})
    member.api('POST', '/tasks', {'id': 'cpu-high', 'template-id': 'threshold', 'dbrps': dbrps, 'status': 'enabled'})
    member.define('pending', PENDING, DATABASE)
    member.define('hourly', BATCH, DATABASE, kind='batch')
    for handler in [
        {'id': 'hook', 'match': ['level=CRITICAL']},
        {'id': 'grouped', 'notify': {'group-by': ['host'], 'wait': '1s', 'repeat': '4h'}},
        {'id': 'terse', 'notify': {'group-by': 'host', 'during': 'Mon-Fri 09:00-18:00 UTC', 'wait': 0, 'after': None}},
    ]:
        member.define_handler('alerts', HOOK | handler)
    member.api('POST', '/silences', {'match': ['host=web1'], 'end': '2100-01-01T00:00:00Z', 'comment': 'repair'})
    member.api('POST', '/config/slack', {'add': {'workspace': 'ops', 'default': False}})
    member.api('POST', '/users', {'name': 'ann', 'password': 'correct horse', 'permissions': ['api']})

    member.write(POINTS, DATABASE)
    until('three alerts fire', lambda: len(member.get('/alerts?task=cpu-high')['alerts']) == 3)
    member.api('POST', '/acknowledgements', {'match': ['host=db2'], 'comment': 'looking into it'})

    member.api(
        'POST',
        '/recordings/query',
        {'id': 'last-hour', 'type': 'stream', 'query': 'SELECT * FROM telegraf.autogen.cpu'},
    )
    until('the recording ends', lambda: member.get('/recordings/last-hour')['status'] == 'finished')
    member.api('POST', '/replays', {'id': 'trial', 'task': 'cpu-high', 'recording': 'last-hour'})


def passes(member, methods, phases, arguments):
    """Runs Schemathesis on the operations with these methods."""
    options = {
        'url': member.url,
        'header': 'Authorization: ' + member.admin_login()['Authorization'],
        'checks': ','.join(CHECKS),
        'phases': phases,
        'include-method-regex': methods,
        'exclude-operation-id': 'followLog',  # its response has no end
        'max-examples': arguments.examples,
        'seed': arguments.seed,
        'request-timeout': 120,  # `explain` may wait for 90 s
        'suppress-health-check': 'all',
        'warnings': 'off',
    }
    command = [ROOT / 'target/schemathesis/bin/schemathesis', 'run', DESCRIPTION, '--continue-on-failure']
    command += ['--%s=%s' % option for option in options.items()]
    hooks = {'SCHEMATHESIS_HOOKS': str(ROOT / 'e2e/openapi/server_errors.py'), 'PYTHONDONTWRITEBYTECODE': '1'}
    return subprocess.run(command, cwd=member.dir, env=os.environ | hooks, check=False).returncode == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--programs', required=True, help='the directory of kapacitord')
    parser.add_argument('--examples', type=int, default=10, help='random requests for each operation')
    parser.add_argument('--seed', type=int, default=1)
    arguments = parser.parse_args()
    subprocess.run([ROOT / 'e2e/install/python_tools.sh', 'schemathesis'], check=True)
    isolate()
    Network()

    with tempfile.TemporaryDirectory() as dir, Influxd(dir + '/influxd', NO_QUERY_LOG) as influxd:
        influxd.run()
        influxd.query('CREATE DATABASE ' + DATABASE)
        influxd.write(POINTS, DATABASE)
        command = [*kapacitord(arguments.programs), '-disable-handlers', 'exec,log']
        options = {'auth': {'enabled': True}, 'influxdb': [{'enabled': True, 'urls': [influxd.url]}]}
        with Member(command, dir + '/member', options) as member:
            member.run()
            populate(member)
            failed = [methods for methods, phases in ROUNDS if not passes(member, methods, phases, arguments)]
            member.check_is_running()
    if failed:
        sys.exit('these rounds have failed with --seed %d: %s' % (arguments.seed, ', '.join(failed)))


if __name__ == '__main__':
    main()
