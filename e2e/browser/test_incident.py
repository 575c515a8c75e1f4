"""Follows the links of real messages on a phone, before and after the recovery.

The tests with InfluxDB share one member and run in order.
"""

import base64
import concurrent.futures
import json
import math
import pathlib
import re
import time
import urllib.parse
import urllib.request

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import expect

from browser import DESKTOP, PHONE
from harness.checks import until
from harness.member import NO_LOGIN
from world import World

# As a header, because a browser would send its login only after it was asked for one.
ANN = {'Authorization': 'Basic ' + base64.b64encode(b'ann:secret').decode()}
BOB = {'Authorization': 'Basic ' + base64.b64encode(b'bob:secret').decode()}
STEP = 10  # seconds between two points
MINUTE = 60
HOUR = 3600
DISK = """var warn = 85.0
var crit = 90.0
stream
    |from().measurement('disk').groupBy('host')
    |alert()
        .id('disk/{{ index .Tags "host" }}')
        .message('{{ index .Tags "host" }}: disk is {{ index .Fields "used" }}% full')
        .warn(lambda: "used" > warn)
        .crit(lambda: "used" > crit)
        .stateChangesOnly()
        .topic('alerts')
"""
LOAD = """stream
    |from().measurement('system').groupBy('host')
    |window().period(1m).every(1m).align()
    |mean('load').as('load')
    |alert()
        .id('load/{{ index .Tags "host" }}')
        .message('{{ index .Tags "host" }}: load is {{ index .Fields "load" | printf "%.0f" }}')
        .crit(lambda: "load" > 20.0)
        .topic('alerts')
"""
HEALTH = """stream
    |from().measurement('health').groupBy('host')
    |alert()
        .id('health/{{ index .Tags "host" }}')
        .crit(lambda: "status" == 'unhealthy' AND "host" != 'spare')
        .topic('alerts')
"""
CHECK = """stream
    |from().measurement('http').groupBy('host')
    |alert()
        .id('check/{{ index .Tags "host" }}')
        .crit(lambda: "code" >= 500)
        .stateChangesOnly()
        .topic('alerts')
"""


def start(world, environment=None):
    pager = {'KAPACITOR_PAGERDUTY2_ENABLED': 'true', 'KAPACITOR_PAGERDUTY2_URL': world.receiver.url + '/pager'}
    world.start_member('one', {**pager, 'KAPACITOR_PAGERDUTY2_ROUTING_KEY': 'key', **(environment or {})})


def define(world, tasks):
    member = world.members['one']
    notify = {'group-by': ['alertname'], 'wait': '1s', 'interval': '1s'}
    pager = {'id': 'pager', 'kind': 'pagerduty2', 'match': 'level() == CRITICAL', 'notify': notify}
    member.define_handler('alerts', pager)
    member.define_handler('alerts', {'id': 'chat', 'kind': 'post', 'options': {'url': world.receiver_url}})
    for task, script in tasks.items():
        member.define(task, script, 'telegraf')


@pytest.fixture(scope='module')
def world(programs):
    with World(programs) as world:
        world.start_influxd()
        users = pathlib.Path(world.dir, 'users.yaml')
        users.write_text(json.dumps([{'name': 'ann', 'password': 'secret', 'permissions': ['api']}]))
        login = {'KAPACITOR_AUTH_ENABLED': 'true', 'KAPACITOR_AUTH_USERS_FILE': str(users)}
        start(world, {**login, 'KAPACITOR_AUTH_ANONYMOUS_0': 'read'})
        define(world, {'disk-full': DISK, 'load-high': LOAD})
        until('the member has subscribed', lambda: world.influxd.subscriptions('telegraf'))
        yield world


def points(series, field, start, end, value):
    """`value` gets the seconds since `start`."""
    times = range(int(start), int(end), STEP)
    return ['%s %s=%.1f %d' % (series, field, value(at - start), at * 10**9) for at in times]


def disk(host, used):
    return ['disk,host=%s used=%s %d' % (host, used, time.time_ns())]


def page_for(world, lines, action):
    """Writes points, and returns the next event with this action that PagerDuty gets."""
    before = len(world.receiver.received('pager'))
    world.write(lines)

    def new():
        return [sent.json for sent in world.receiver.received('pager')[before:] if sent.json['event_action'] == action]

    return until('PagerDuty gets a ' + action, new)[0]


def link(message, text):
    return next(link['href'] for link in message['links'] if link['text'].startswith(text))


def check_fits_and_is_accessible(page):
    assert page.evaluate('document.documentElement.scrollWidth') <= page.viewport_size['width'], 'the page fits'
    results = Axe().run(page)
    assert results.violations_count == 0, results.generate_report()


def expect_timeline(page, *entries):
    expect(page.locator('#events > li')).to_contain_text([re.compile(entry) for entry in entries])


def test_the_message_of_a_group_leads_to_its_incidents_also_when_they_are_over(world, browser):
    night = time.time() - 7 * HOUR

    def load(start, end, values):
        lines = []
        for host, value in zip(['web-1', 'web-2', 'web-3'], values, strict=True):
            series = 'system,host=' + host
            lines += points(series, 'load', night + start * MINUTE, night + end * MINUTE, lambda _, value=value: value)
        return lines

    paged = page_for(world, load(0, 30, [2, 3, 4]) + load(30, 50, [40, 900, 4]), 'trigger')
    page = browser.open(link(paged, 'Open'), PHONE)
    expect(page.get_by_role('heading', level=1)).to_have_text('2 alerts firing')
    expect(page.get_by_role('link', name='Log in to acknowledge')).to_be_in_viewport(ratio=1)

    resolved = page_for(world, load(50, 90, [2, 3, 4]), 'resolve')
    for address in [link(paged, 'Open'), paged['client_url'], link(resolved, 'Open')]:
        page.goto(address)
        expect(page.get_by_role('heading', level=1)).to_have_text('2 alerts, no longer firing')
        expect(page.locator('.row')).to_contain_text([re.compile('web-1.*pager.*lasted (19|2.)m'), 'web-2'])
    expect(page.get_by_role('button')).to_have_count(0)
    check_fits_and_is_accessible(page)

    page.get_by_role('link', name='web-1: load').tap()
    plot = page.get_by_role('img', name='load over time, between 2 and 40')
    expect(plot).to_be_visible()
    band, whole = plot.locator('rect.critical').bounding_box(), plot.bounding_box()
    assert band['x'] > whole['x'] + 30 and band['x'] + band['width'] < whole['x'] + whole['width'] - 30, 'margins'

    # The address can't choose the series or an arbitrary range, and a crowd costs no query.
    queries = world.influxd.http_statistics()['queryReq']
    address = page.url + '&tag=host%3Dweb-2&host=web-2&since=30d'
    with concurrent.futures.ThreadPoolExecutor(10) as crowd:
        for text in crowd.map(lambda _: urllib.request.urlopen(address).read().decode(), range(30)):
            assert 'load over time, between 2 and 40' in text, 'each viewer gets the same plot'
    assert world.influxd.http_statistics()['queryReq'] - queries < 15, 'the plot is reused'

    # Only the longer ranges reach back to these points.
    for hours, value in [(10, 1), (72, 0)]:
        world.influxd.write('system,host=web-1 load=%d %d' % (value, (night - hours * HOUR) * 10**9), 'telegraf')
    ranges = page.get_by_role('navigation', name='Plot range')
    for label, lowest in [('Day', 1), ('Week', 0), ('Incident', 2)]:
        ranges.get_by_role('link', name=label).tap()
        expect(ranges.locator('[aria-current]')).to_have_text(label)
        expect(page.get_by_role('img', name='load over time, between %d and 40' % lowest)).to_be_visible()
        assert not browser.clipped(page), label
    assert page.request.get(page.url.replace('range=incident', 'range=30d')).status == 400


def test_the_link_of_a_page_tells_its_story_before_and_after_the_recovery(world, browser):
    now = time.time()

    def filling(seconds):
        return 62 + 35 / (1 + math.exp((24 * MINUTE - seconds) / 150)) + math.sin(seconds / 40) / 3

    paged = page_for(world, points('disk,host=db-1', 'used', now - 40 * MINUTE, now, filling), 'trigger')
    page = browser.open(link(paged, 'Open or acknowledge'), PHONE, extra_http_headers=ANN)
    expect(page.get_by_role('heading', level=1)).to_contain_text('db-1: disk')
    expect(page.locator('#told')).to_contain_text(re.compile('chat at .*pager at '))
    expect(page.locator('#told')).to_be_in_viewport(ratio=1)
    expect(page.get_by_role('img', name=re.compile('used over time, between 6.* and 9'))).to_be_in_viewport()
    expect(page.locator('.threshold')).to_have_count(2)
    expect(page.get_by_role('button', name='Acknowledge')).to_be_in_viewport(ratio=1)
    browser.picture(page, 'incident-firing-phone')

    page.get_by_role('button', name='Acknowledge').tap()
    page.get_by_role('button', name='Unacknowledge').tap()
    page.get_by_label('Comment').fill('On it')
    page.get_by_role('button', name='Acknowledge', exact=True).tap()
    expect(page.locator('#acknowledged')).to_contain_text(re.compile('ann.*On it'))
    page.goto(link(paged, 'Silence'))
    page.get_by_label('Reason').fill('Deleting old backups')
    page.get_by_role('button', name='Silence 1 alert').tap()
    page.get_by_role('button', name='End silence').tap()
    expect(page.locator('.row').first).to_contain_text('ENDED')
    edit = {'vars': {'crit': {'type': 'float', 'value': 92}}}
    world.members['one'].api('PATCH', '/tasks/disk-full', edit)

    resolved = page_for(world, disk('db-1', 64), 'resolve')
    story = [
        'WARNING db-1: disk is 85',
        'CRITICAL db-1: disk is 90',
        'pager sent CRITICAL',
        'Acknowledged by ann',
        'The acknowledgement was removed',
        'Acknowledged by ann',
        'Silenced until .* by ann: Deleting old backups',
        'The silence ended',
        'The rule was edited by admin$',
        'OK db-1: disk is 64',
        'pager sent OK',
    ]
    # Without a login, the page does not say what the edit has changed.
    page = browser.open(link(paged, 'Open or acknowledge'), PHONE)
    expect(page.locator('#heading')).to_contain_text(re.compile(r'RECOVERED.*Lasted 1\dm'))
    expect(page.locator('#told')).to_be_in_viewport(ratio=1)
    expect(page.get_by_role('img', name='used over time')).to_be_in_viewport()
    expect(page.locator('#edited')).to_be_visible()
    expect_timeline(page, *story)
    expect(page.get_by_role('button', name='Acknowledge')).to_have_count(0)
    check_fits_and_is_accessible(page)
    browser.picture(page, 'incident-phone')
    explain = page.get_by_role('link', name='Explain').get_attribute('href')
    assert re.fullmatch(r'explain\?task=disk-full&alert=disk%2Fdb-1&at=.+', explain), explain
    assert page.request.get(urllib.parse.urljoin(page.url, explain)).status == 200, 'a reader may ask'

    wide = browser.open(link(resolved, 'Open'), {**DESKTOP, 'height': 1170}, extra_http_headers=ANN)
    expect(wide.locator('#events')).to_contain_text('The rule was edited by admin: crit: default → 92')
    expect(wide.get_by_role('img', name='used over time')).to_be_visible()
    browser.picture(wide, 'incident')

    again = page_for(world, disk('db-1', 99), 'trigger')
    for address in [link(paged, 'Open or acknowledge'), paged['client_url'], link(resolved, 'Open')]:
        page.goto(address)
        expect(page.locator('#heading')).to_contain_text('RECOVERED')
        expect_timeline(page, *story)
        expect(page.locator('#events')).not_to_contain_text('99% full')
    page.get_by_role('link', name='fired again').tap()
    expect(page.get_by_role('heading', level=1)).to_have_text('db-1: disk is 99% full')
    expect(page.locator('#events')).not_to_contain_text('Acknowledged')
    assert page.url == again['client_url'], 'the new message leads to the new incident'


def test_the_incidents_of_the_last_day_name_the_rules_that_notified_most(world, browser):
    page_for(world, disk('db-2', 95), 'trigger')
    page = browser.open(world.page('one'), PHONE)
    page.get_by_role('link', name='Incidents').tap()
    expect(page.locator('#summary')).to_contain_text(re.compile('5 incidents .* 5 notified someone, 2 still firing'))
    expect(page.locator('#ranking li')).to_contain_text(['disk-full 3 of 3 notified', 'load-high 2 of 2 notified'])
    expect(page.locator('.row')).to_contain_text(['db-2', 'firing for', 'lasted', 'load is', 'load is'])
    check_fits_and_is_accessible(page)
    browser.picture(browser.open(page.url, {**DESKTOP, 'height': 690}), 'incidents')
    page.get_by_role('link', name='load-high').tap()
    expect(page.locator('.row')).to_have_count(2)
    # The load was high hours ago, but its points have only just arrived and paged.
    for hours, rows in [('since=1h', 5), ('since=8h&until=1h', 2), ('since=5h&until=1h', 0)]:
        page.goto(world.page('one') + 'ui/incidents?' + hours)
        expect(page.locator('.row')).to_have_count(rows)
    page.get_by_role('link', name='12 hours').tap()
    page.get_by_label('Until').fill('2020-01-01T12:00')
    page.get_by_role('button', name='Show').tap()
    expect(page.locator('#summary')).to_contain_text(re.compile('0 incidents since Jan 1, 2020, 00:00.* until .*12:00'))
    expect(page.get_by_label('Until')).to_have_value('2020-01-01T12:00')
    page.goto(world.page('one') + 'ui/incidents?match=level!=OK')
    expect(page.locator('.row')).to_contain_text(['db-2', 'firing for', 'lasted', 'load is', 'load is'])

    page.goto(world.page('one') + 'ui/incidents?since=nonsense')
    expect(page.locator('main')).to_contain_text('a time such as 2026-01-31T03:00:00Z')
    browser.complaints.clear()


def test_the_links_of_a_message_leave_alone_the_alerts_that_join_its_group_later(programs, browser):
    with World(programs, NO_LOGIN) as world:
        start(world)
        define(world, {'disk-full': DISK})
        ahead = 'disk,host=ahead used=95 %d' % (time.time_ns() + 4 * MINUTE * 10**9)
        page_for(world, [ahead], 'trigger')
        paged = page_for(world, [line for n in range(30) for line in disk('db-%02d' % n, 95)], 'trigger')
        assert 'group=' in link(paged, 'Silence'), 'the IDs do not fit into the link'
        page_for(world, disk('web-1', 95), 'trigger')

        page = browser.open(link(paged, 'Silence'), PHONE)
        page.get_by_role('button', name='Silence 31 alerts').tap()
        expect(page.locator('.row')).to_contain_text('31 firing alerts')
        page.goto(link(paged, 'Open'))
        expect(page.get_by_role('heading', level=1)).to_have_text('31 alerts firing')
        page.get_by_role('button', name='Acknowledge 31 alerts').tap()
        expect(page).to_have_url(re.compile('/ui/alerts'))
        acknowledged = {one['alert'] for one in world.members['one'].get('/acknowledgements')['acknowledgements']}
        assert len(acknowledged) == 31 and 'disk/web-1' not in acknowledged, acknowledged
        page.close()


def test_the_silence_link_follows_its_alerts_and_never_covers_another_team(programs, browser):
    def responses(code, *hosts):
        line = 'http,host=%s,team=%s,status_code=%d code=%di %d'
        return [line % (host, host.split('-')[0], code, code, time.time_ns()) for host in hosts]

    def alerts(state):
        return sorted(alert['id'] for alert in world.get('one', '/alerts?state=' + state)['alerts'])

    with World(programs, NO_LOGIN) as world:
        start(world)
        define(world, {'check': CHECK})
        paged = page_for(world, responses(502, 'db-1', 'db-2'), 'trigger')
        page_for(world, responses(502, 'db-3', 'web-1'), 'trigger')

        page = browser.open(link(paged, 'Silence'), PHONE)
        matchers = page.locator('#confirm .tag')
        expect(matchers).to_have_text(['topic=alerts', re.compile('alert=~')])
        page.get_by_role('button', name='Silence 2 alerts').tap()
        expect(page).to_have_url(re.compile('/ui/silences'))
        world.write(responses(200, 'db-1') + responses(503, 'db-1', 'web-2'))
        until('the last point is evaluated', lambda: 'check/web-2' in alerts('firing'))
        assert alerts('silenced') == ['check/db-1', 'check/db-2'], 'a new status code does not escape the silence'

        # Removing the IDs selects the shared tags, in a new silence and in an existing one.
        edit = page.get_by_role('link', name='Extend or edit').evaluate('link => link.href')
        for address in [link(paged, 'Silence'), edit]:
            page.goto(address)
            page.get_by_text('Edit matchers').tap()
            page.get_by_label('Matcher').first.clear()
            page.get_by_role('button', name='Preview').tap()
            expect(matchers).to_have_text(['topic=alerts', 'alertname=check', 'team=db'])
        page.get_by_role('button', name='Save').tap()
        expect(page).to_have_url(re.compile('/ui/silences'))
        assert alerts('silenced') == ['check/db-1', 'check/db-2', 'check/db-3']
        page.close()


def test_a_reader_sees_values_and_limits_but_no_condition(programs, browser):
    with World(programs) as world:
        users = pathlib.Path(world.dir, 'users.yaml')
        users.write_text(json.dumps([{'name': 'bob', 'password': 'secret', 'permissions': ['read', 'silence']}]))
        start(world, {'KAPACITOR_AUTH_ENABLED': 'true', 'KAPACITOR_AUTH_USERS_FILE': str(users)})
        define(world, {'disk-full': DISK, 'unhealthy': HEALTH})
        paged = page_for(world, disk('db-1', 95), 'trigger')
        page = browser.open(paged['client_url'], PHONE, extra_http_headers=BOB)
        expect(page.locator('.conditions li')).to_have_text(['CRITICAL 90', 'WARNING 85'])
        expect(page.get_by_role('link', name='Explain')).to_have_count(1)

        paged = page_for(world, ['health,host=db-1 status="unhealthy"'], 'trigger')
        page_for(world, ['health,host=db-1 status="healthy"'], 'resolve')
        page.goto(paged['client_url'])
        expect(page.locator('#heading')).to_contain_text('RECOVERED')
        expect(page.locator('main')).to_contain_text("The conditions don't use any numeric fields.")

        page.goto(world.page('one') + 'ui/explain?task=disk-full')
        expect(page.locator('main')).to_contain_text('this requires the "api" permission')
        page.close()
        browser.complaints.clear()


def test_a_link_leads_to_a_login_and_then_to_its_incident(programs, browser):
    with World(programs) as world:
        start(world)
        define(world, {'disk-full': DISK})
        paged = page_for(world, disk('db-1', 95), 'trigger')
        # With a proxy in its configuration, a member takes no client for a local one.
        world.members['one'].stop()
        start(world, {'KAPACITOR_AUTH_TRUSTED_PROXIES_0': '192.0.2.1'})
        password = world.user('one', 'kapacitorctl', 'user', 'add', 'ann', show=False).strip()

        page = browser.open('about:blank', PHONE, http_credentials={'username': 'ann', 'password': 'a guess'})
        assert page.goto(link(paged, 'Open')).status == 401
        expect(page.get_by_role('heading', level=1)).to_have_text('Login required')
        check_fits_and_is_accessible(page)

        # The browser sends these only after the member has asked for them.
        page = browser.open(link(paged, 'Open'), PHONE, http_credentials={'username': 'ann', 'password': password})
        expect(page.get_by_role('heading', level=1)).to_contain_text('db-1: disk is 95% full')
        page.get_by_role('button', name='Acknowledge').tap()
        expect(page.locator('#acknowledged')).to_contain_text('Acknowledged by ann')
        page.close()
        browser.complaints.clear()


def test_without_influxdb_the_values_outlive_the_recovery_and_a_restart(programs, browser):
    with World(programs, NO_LOGIN) as world:
        start(world)
        define(world, {'disk-full': DISK})
        paged = page_for(world, disk('db-1', 95), 'trigger')
        page_for(world, disk('db-1', 97) + disk('db-1', 40), 'resolve')
        world.members['one'].stop()
        start(world)
        page = browser.open(paged['client_url'], PHONE)
        expect(page.get_by_role('img', name='used: 3 values between 40 and 97')).to_be_visible()
        expect(page.locator('.threshold')).to_have_count(2)
        expect(page.get_by_role('navigation', name='Plot range')).to_have_count(0)
        expect(page.locator('.strip rect')).to_have_class(['ok', 'ok', 'critical'])

        long_ago = re.sub('at=.*', 'at=2001-01-01T00:00:00Z', page.url)
        assert page.request.get(long_ago).status == 404, 'no other incident stands in for one that is gone'
        page.close()
