"""Creates definitions of every owner, users, configuration overrides, recordings and replays."""

import datetime
import json
import pathlib

import points
from harness.checks import check, until_equal
from harness.influxd import Influxd
from harness.member import Member

DBRPS = [{'db': 'telegraf', 'rp': 'autogen'}]
TOTAL = "stream|from('%s')|cumulativeSum('v')|httpOut('out')"


def script(owner: str) -> str:
    """Each owner's tasks keep a running total, and raise an alert if it exceeds the limit."""
    return (
        """// The highest total that is OK.
var limit = 100.0
stream|from('owners')|cumulativeSum('v').as('sum')|httpOut('out')
    |alert().id('{{ .TaskName }}').crit(lambda: "sum" > limit).topic('%s')
"""
        % owner
    )


def files(owner: str, endpoint: str) -> dict[str, str]:
    """A directory of rules, by path."""
    handler = {'id': owner + '-handler', 'topic': owner, 'kind': 'post', 'options': {'endpoint': endpoint}}
    instance = {'template-id': owner + '-template', 'dbrps': DBRPS, 'vars': {'limit': {'type': 'float', 'value': 2}}}
    return {
        'templates/%s-template.tick' % owner: script(owner),
        'tasks/%s-task.tick' % owner: 'dbrp "telegraf"."autogen"\n' + script(owner),
        'tasks/%s-instance.json' % owner: json.dumps(instance),
        'handlers/%s-handler.json' % owner: json.dumps(handler),
    }


def write_load_directory(directory: pathlib.Path) -> None:
    for path, text in files('load', 'plain').items():
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_text(text)


def define_all(member: Member) -> None:
    define_through_api(member)
    member.api('POST', '/apply', {'set': 'team', 'files': files('set', '${NAME}'), 'secrets': {'NAME': 'secret'}})
    define_as_operator(member)

    member.api('POST', '/users', {'name': 'ann', 'password': 'ann-password', 'type': 'admin'})
    member.api('POST', '/users', {'name': 'bob', 'password': 'bob-password', 'type': 'normal', 'permissions': ['api']})

    member.api('POST', '/config/smtp/', {'set': {'from': 'alerts@example.com', 'password': 'smtp-password'}})
    member.api('POST', '/config/slack', {'add': {'workspace': 'ops', 'channel': '#ops'}})
    member.api('POST', '/config/influxdb/default', {'set': {'timeout': '4m0s'}})


def define_through_api(member: Member) -> None:
    member.define('api-task', script('api'), 'telegraf')
    member.api('POST', '/templates', {'id': 'api-template', 'type': 'stream', 'script': script('api')})
    instance = {'id': 'api-instance', 'template-id': 'api-template', 'dbrps': DBRPS, 'status': 'enabled'}
    member.api('POST', '/tasks', instance | {'vars': {'limit': {'type': 'float', 'value': 2}}})
    member.define_handler('api', {'id': 'api-handler', 'kind': 'post', 'options': {'endpoint': 'plain'}})

    member.api('POST', '/tasks', {'id': 'disabled', 'type': 'stream', 'dbrps': DBRPS, 'script': TOTAL % 'recorded'})
    member.define('replaced', TOTAL % 'owners', 'telegraf')
    member.define('deleted', TOTAL % 'deleted', 'telegraf')
    member.api('POST', '/templates', {'id': 'deleted', 'type': 'stream', 'script': TOTAL % 'deleted'})
    member.define_handler('api', {'id': 'deleted', 'kind': 'post', 'options': {'endpoint': 'plain'}})


def define_as_operator(member: Member) -> None:
    task = {'prefix': 'team.', 'influxdb': 'default', 'dbrps': DBRPS, 'enabled': True}
    instance = {'id': 'team.instance', 'revision': '3', 'template-id': 'team.template', 'vars': {'limit': 2}}
    handler = {'id': 'team.handler', 'topic': 'team.managed', 'kind': 'post', 'options': {'endpoint': 'plain'}}
    # 2a1ef338 reads `managed`, and later commits read `owner`.
    owner = {'managed': {'revision': '4'}, 'owner': {'operator': {'revision': '4'}}}
    changes = [
        {'template': {'id': 'team.template', 'revision': '1', 'script': script('managed')}},
        {'task': task | {'id': 'team.task', 'revision': '2', 'script': script('managed')}},
        {'task': task | instance | {'script': script('managed')}},
        {'handler': handler | owner},
    ]
    rejections = member.api('POST', '/managed', {'changes': changes})['rejections']
    check('the member accepts the managed definitions', not rejections, rejections)


def delete_some(member: Member) -> None:
    for path in ('/tasks/deleted', '/templates/deleted', '/alerts/topics/api/handlers/deleted'):
        member.api('DELETE', path)


def replace_running_task(member: Member, origin: int) -> None:
    """The new script takes effect at the next start, which must carry the total over."""
    points.write(member, origin, 'owners v=1 0')
    until_equal('the task has a total', lambda: points.last_value(member, 'replaced'), 1)
    doubled = (
        """stream|from('owners')|cumulativeSum('v')|eval(lambda: "cumulativeSum" * 2.0).as('sum')|httpOut('out')"""
    )
    member.api('PATCH', '/tasks/replaced', {'script': doubled})


def record_and_replay(member: Member, influxd: Influxd, origin: int) -> None:
    def finish(path: str, request: dict[str, object]) -> None:
        member.api('POST', path, request)
        link = '/%s/%s' % (path.split('/')[1], request['id'])
        until_equal(link + ' finishes', lambda: member.get(link)['status'], 'finished')

    influxd.write(points.lines(origin, 'recorded v=1 0', 'recorded v=2 10', 'recorded v=4 20'), 'telegraf')
    query = 'SELECT v FROM "telegraf"."autogen"."recorded"'
    start, stop = (datetime.datetime.fromtimestamp(origin + s, datetime.UTC).isoformat() for s in (10, 12))
    finish('/recordings/query', {'id': 'stream', 'type': 'stream', 'query': query})
    finish('/recordings/batch', {'id': 'batch', 'task': 'query-fill', 'start': start, 'stop': stop})
    finish('/replays', {'id': 'replay', 'task': 'disabled', 'recording': 'stream', 'clock': 'fast'})
