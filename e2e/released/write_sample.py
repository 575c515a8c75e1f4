#!/usr/bin/env python3
"""Runs the binaries of a released commit, and saves what they store as samples/COMMIT.tar.gz.

write_sample.py COMMIT DIRECTORY_OF_BINARIES
"""

import argparse
import gzip
import json
import math
import pathlib
import sys
import tarfile
import tempfile
import time
import typing
import urllib.parse

import alerts
import definitions
import task_state
from harness.checks import check, until
from harness.influxd import Influxd
from harness.member import Member, kapacitord
from harness.receiver import Receiver, Reply, Request

HERE = pathlib.Path(__file__).resolve().parent
LATENESS = 3  # seconds

# Today's server must repeat the responses to these paths, which are relative to /kapacitor/v1.
TASK_FIELDS = 'template-id type dbrps script vars status executing error created modified modified-by last-enabled'
IN_BACKUP = [
    '/tasks?limit=-1&script-format=raw' + ''.join('&fields=' + field for field in TASK_FIELDS.split()),
    '/templates?script-format=raw',
    *('/alerts/topics/%s/handlers' % topic for topic in ('cpu', 'api', 'set', 'load', 'team.managed')),
    '/managed',
    '/users',
    '/config/slack',
    '/config/smtp',
    '/config/influxdb/default',
    '/silences',
]
IN_DATA_DIRECTORY = [
    *IN_BACKUP,
    '/acknowledgements',
    '/alerts?task=cpu',
    '/alerts/topics/cpu/events?min-level=INFO',
    '/history?task=cpu&match=host!=undelivered',
    '/recordings',
    '/replays',
]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('commit')
    parser.add_argument('binaries')
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        work = pathlib.Path(name)
        sample = work / 'sample'
        with Influxd(work / 'influxdb') as influxd:
            influxd.run()
            write_sample(arguments.binaries, influxd, work / 'member', sample)
        pack(sample, HERE / 'samples' / (arguments.commit + '.tar.gz'))


def write_sample(binaries: str, influxd: Influxd, directory: pathlib.Path, sample: pathlib.Path) -> None:
    # The points are in the recent past, and begin on a whole minute.
    origin = int(time.time()) // 60 * 60 - 60
    manifest: dict[str, typing.Any] = {'origin': origin}
    for database in ('telegraf', 'stored', 'subscribed', 'results'):
        influxd.query('CREATE DATABASE ' + database)
    definitions.write_load_directory(sample / 'load')
    receiver = Receiver(reply=reply_to)

    with Member(kapacitord(binaries), directory, options(sample, influxd, receiver)) as member:
        member.data_dir = str(sample / 'data')
        member.run()
        definitions.define_all(member)
        task_state.define_all(member)
        alerts.define_all(member)
        manifest['backup-responses'] = {path: member.get(path) for path in IN_BACKUP}
        (sample / 'backup.redb').write_bytes(back_up(member))
        definitions.delete_some(member)

        task_state.build_up(member, influxd, origin)
        definitions.replace_running_task(member, origin)
        definitions.record_and_replay(member, influxd, origin)
        alerts.raise_all(member, receiver, origin)
        manifest['polled'] = task_state.poll(member, influxd)
        manifest['subscription-token'] = until('the member subscribes', lambda: subscription_token(influxd))
        manifest['groups'] = task_state.count_groups(member)
        manifest['responses'] = {path: member.get(path) for path in IN_DATA_DIRECTORY}

        holding_since = time.monotonic()
        task_state.write_held_points(member, origin)
        member.stop()
        check('the member stops while it holds the points', time.monotonic() - holding_since < LATENESS)
        check('the member has saved its tasks', (sample / 'data/snapshots/stopped').exists(), member.output())
    manifest['stopped'] = math.ceil(time.time())
    (sample / 'manifest.json').write_text(json.dumps(manifest, indent=1))


def options(sample: pathlib.Path, influxd: Influxd, receiver: Receiver) -> dict[str, typing.Any]:
    """Definitions refer to receivers only by name, so a test can start its own on any port."""
    agent = [str(HERE.parent / 'conformance/udf/agent.py'), 'count']
    endpoints = ('rows', 'plain', 'notify', 'inline', 'down-plain', 'down-notify', 'secret')
    return {
        'data_dir': str(sample / 'data'),
        'http': {'shutdown-timeout': '1s'},
        'auth': {'enabled': True, 'bcrypt-cost': 4},
        'load': {'enabled': True, 'dir': str(sample / 'load')},
        'task': {'lateness': '%ds' % LATENESS, 'snapshot-interval': '1s'},
        'udf': {'functions': {'count': {'prog': sys.executable, 'args': agent, 'timeout': '1m'}}},
        'influxdb': [{'enabled': True, 'urls': [influxd.url], 'subscriptions': {'subscribed': ['autogen']}}],
        'kubernetes': [{'enabled': True, 'id': 'test', 'api-servers': [receiver.url]}],
        'httppost': [{'endpoint': name, 'url': receiver.url + '/' + name} for name in endpoints],
    }


def reply_to(request: Request) -> Reply:
    if request.name == 'apis':
        return Reply(body=request.body or b'{"spec": {"replicas": 5}}')
    return Reply(503 if request.name.startswith('down') else 200)


def back_up(member: Member) -> bytes:
    response = member.ask('GET', '/kapacitor/v1/storage/backup', headers=member.admin_login())
    check('the member writes a backup', response.status == 200, response.body[:300])
    return bytes(response.body)


def subscription_token(influxd: Influxd) -> str | None:
    rows = [row for series in influxd.query('SHOW SUBSCRIPTIONS') for row in series['values']]
    return str(urllib.parse.urlsplit(rows[0][3][0]).password) if rows else None


def pack(sample: pathlib.Path, archive: pathlib.Path) -> None:
    def without_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid = entry.gid = 0
        entry.uname = entry.gname = ''
        return entry

    archive.parent.mkdir(exist_ok=True)
    with gzip.open(archive, 'wb') as file, tarfile.open(fileobj=file, mode='w', format=tarfile.USTAR_FORMAT) as tar:
        for path in sorted(sample.iterdir()):
            tar.add(path, path.name, filter=without_owner)
    print('wrote %s (%d kB)' % (archive, archive.stat().st_size // 1000))


if __name__ == '__main__':
    main()
