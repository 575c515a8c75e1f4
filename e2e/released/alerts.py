"""Leaves alerts firing, recovered, ended, silenced, acknowledged or undelivered."""

import typing

import points
from harness.checks import until, until_equal
from harness.member import Member
from harness.receiver import Receiver

SCRIPT = """stream|from('cpu').groupBy('host')
    |alert().id('{{ .Tags.host }}').message('{{ .ID }} is at {{ .Fields.v }}')
        .annotation('runbook', 'Restart {{ .ID }}')
        .warn(lambda: "v" > 70).crit(lambda: "v" > 90).stateChangesOnly().topic('cpu')
        .post().endpoint('inline')"""

FAR_FUTURE = '2100-01-01T00:00:00Z'


def define_all(member: Member) -> None:
    def define_handler(name: str, **more: typing.Any) -> None:
        member.define_handler('cpu', {'id': name, 'kind': 'post', 'options': {'endpoint': name}, **more})

    member.define('cpu', SCRIPT, 'telegraf')
    define_handler('plain')
    define_handler('notify', notify={'repeat': '4h'})
    define_handler('down-plain', match='"host" == \'undelivered\'')
    define_handler('down-notify', match='"host" == \'undelivered\'', notify={})

    member.api('POST', '/silences', {'match': ['host=~silenced.*'], 'end': FAR_FUTURE, 'comment': 'maintenance'})
    weekly = {'task': 'backup-*', 'tags': {'team': 'db'}, 'during': ['Sat-Sun 01:00-03:00 Europe/Berlin']}
    member.api('POST', '/silences', weekly | {'end': FAR_FUTURE, 'comment': 'weekly'})
    ended = member.api('POST', '/silences', {'alert': 'firing', 'end': FAR_FUTURE, 'comment': 'ended'})
    member.api('DELETE', '/silences/' + ended['id'])


def raise_all(member: Member, receiver: Receiver, origin: int) -> None:
    def wait_for_deliveries(count: int) -> None:
        for name in ('plain', 'notify', 'inline'):
            until_equal('the alerts reach ' + name, lambda: len(receiver.received(name)), count)

    hosts = ('firing', 'recovered', 'ended', 'silenced', 'acknowledged', 'undelivered')
    points.write(member, origin, 'cpu,host=warning v=80 0', *('cpu,host=%s,team=web v=95 0' % host for host in hosts))
    wait_for_deliveries(6)

    member.api('POST', '/acknowledgements', {'alert': 'acknowledged', 'comment': 'looking into it'})
    member.api('DELETE', '/alerts?alert=ended')
    points.write(member, origin, 'cpu,host=recovered,team=web v=5 10')
    wait_for_deliveries(8)
    until('the receivers refuse an alert', lambda: receiver.received('down-plain') and receiver.received('down-notify'))
