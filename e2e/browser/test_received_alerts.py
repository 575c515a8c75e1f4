"""A real Prometheus raises an alert, and a person acknowledges and silences it from its page."""

import json
import pathlib
import re
import subprocess

import pytest
from playwright.sync_api import expect

from browser import PHONE
from harness.checks import until
from harness.member import NO_LOGIN
from test_incident import check_fits_and_is_accessible, link, start
from world import World

SUMMARY = 'db-1 has <b>no</b> space left'
RULE = {
    'alert': 'DiskFull',
    'expr': 'vector(1)',
    'labels': {'severity': 'critical', 'instance': 'db-1'},
    'annotations': {'summary': SUMMARY, 'description': 'Delete old backups.'},
}


@pytest.fixture
def world(programs):
    with World(programs, NO_LOGIN) as world:
        start(world)
        member = world.members['one']
        member.define_handler('alerts', {'id': 'pager', 'kind': 'pagerduty2', 'notify': {}})
        directory = pathlib.Path(world.dir)
        config = {
            'global': {'evaluation_interval': '1s'},
            'rule_files': ['rules.yml'],
            'alerting': {'alertmanagers': [{'static_configs': [{'targets': [member.url.removeprefix('http://')]}]}]},
        }
        (directory / 'prometheus.yml').write_text(json.dumps(config))
        (directory / 'rules.yml').write_text(json.dumps({'groups': [{'name': 'disks', 'rules': [RULE]}]}))
        command = [
            'prometheus',
            '--config.file=prometheus.yml',
            '--storage.tsdb.path=prometheus',
            '--web.listen-address=127.0.0.1:0',
            # Its first copy is sent before it has discovered the member.
            '--rules.alert.resend-delay=1s',
        ]
        with subprocess.Popen(command, cwd=directory) as prometheus:
            yield world
            prometheus.kill()


def test_an_alert_from_prometheus_is_acknowledged_and_silenced(world, browser):
    def states():
        return [alert['state'] for alert in world.get('one', '/alerts?tag=alertname=DiskFull')['alerts']]

    paged = until('PagerDuty gets the alert', lambda: world.receiver.received('pager'))[0].json
    page = browser.open(paged['client_url'], PHONE)
    expect(page.get_by_role('heading', level=1)).to_have_text(SUMMARY)
    expect(page.locator('main')).to_contain_text('Delete old backups.')
    check_fits_and_is_accessible(page)

    page.get_by_role('button', name='Acknowledge').tap()
    expect(page.locator('#acknowledged')).to_contain_text('Acknowledged by anonymous (localhost)')
    assert states() == ['acknowledged']

    notification = browser.open(link(paged, 'Silence'), PHONE)
    expect(notification.get_by_role('button', name='Silence 1 alert')).to_be_visible()
    page.locator('#silence').tap()
    page.get_by_role('button', name='Silence 1 alert').tap()
    expect(page).to_have_url(re.compile('/ui/silences'))
    expect(page.locator('.row')).to_contain_text(re.compile('ACTIVE.*1 firing alert'))
    assert states() == ['silenced']

    (listed,) = json.loads(world.members['one'].call('GET', '/api/v2/alerts?filter=alertname=DiskFull'))
    assert listed['status']['state'] == 'suppressed', 'amtool and Grafana see the silence'
    assert len(world.receiver.received('pager')) == 1, 'the repeats from Prometheus page no one'
