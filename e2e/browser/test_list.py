"""Tests the list of alerts, the times and the width of all views, against one member."""

import datetime
import re
import time
import urllib.parse
import zoneinfo

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import expect

from browser import PHONE
from harness.checks import until
from harness.member import NO_LOGIN
from world import World

LONG = 'VeryLongNameWithoutAnyPlaceToBreakIt' * 2
LONG_TASK = 'task' + LONG
RULE = """stream
    |from().measurement('%s').groupBy(*)
    |alert()
        .id('{{ .TaskName }}/{{ index .Tags "host" }}')
        .message('{{ .TaskName }} of {{ index .Tags "host" }} at {{ .Time }}')
        .warn(lambda: "value" > 1)
        .crit(lambda: "value" > 2)
        .topic('alerts')
"""
# Four branches, of which one fails and one is pending.
WIDE_RULE = f"""var {LONG} = '{LONG}'
var points = stream|from().measurement('long').groupBy(*)
points|alert().id('{LONG}/{{{{ .Group }}}}').crit(lambda: "value" > 2).warn(lambda: "value" > 1).topic('{LONG}')
points|alert().id('pending{LONG}').crit(lambda: "value" > 2).for(1h).topic('{LONG}')
points|eval(lambda: "{LONG}" + 1).as('x')|log()
points|where(lambda: FALSE)|log()
"""
POINTS = [
    *('disk,host=%s,team=db value=3' % host for host in ['db*', 'db1', r'db\ 2']),
    *('disk,host=%s value=2' % host for host in ['spare1', 'spare2']),
    *('load,host=%s,team=db value=2' % host for host in ['db1', 'db3']),
    *('long,host=%s%d,%s=%s,team=db value=%d' % (LONG, n, LONG, LONG, 2 + n % 2) for n in range(2)),
]
LONG_ID = '%s/%s=%s,host=%s1,team=db' % (LONG, LONG, LONG, LONG)
VIEWS = [
    'alerts',
    'alerts?group=none',
    'alerts?state=pending',
    'alerts?state=silenced',
    'alerts?' + urllib.parse.urlencode({'tag': LONG + '=' + LONG, 'task': LONG_TASK, 'group': 'tag:' + LONG}),
    'alert?' + urllib.parse.urlencode({'topic': LONG, 'id': LONG_ID}),
    'alert?topic=alerts&id=disk/db1',
    'incidents',
    'new-silence',
    'new-silence?task=' + LONG_TASK,
    'silences',
    'tasks',
    'task?id=' + LONG_TASK,
    'explain?task=' + LONG_TASK,
    'preview?id=' + LONG_TASK,
    'preview',
    'handlers',
    'members',
]


@pytest.fixture(scope='module')
def world(programs):
    with World(programs, NO_LOGIN) as world:
        world.start_member('one')
        member = world.members['one']
        for task, script in [('disk', RULE % 'disk'), ('load', RULE % 'load'), (LONG_TASK, WIDE_RULE)]:
            member.define(task, script, 'telegraf')
        chat = {'url': world.receiver_url + '/secret-path', 'channel': '#' + LONG}
        for topic in ['alerts', LONG]:
            member.define_handler(topic, {'id': LONG, 'kind': 'slack', 'options': chat, 'notify': {'after': '1h'}})
        world.write(['%s %d' % (point, time.time_ns()) for point in POINTS])
        until('all alerts fire', lambda: len(alerts(world, 'firing')) == len(POINTS))
        yield world


def alerts(world, state):
    return sorted(alert['id'] for alert in world.get('one', '/alerts?state=' + state)['alerts'])


def titles(page):
    return page.locator('#list > ul > .row > .line .title')


def test_rows_name_their_rules_and_a_click_on_a_tag_filters(world, browser):
    page = browser.open(world.page('one'))
    groups = sorted(' '.join(title.split()) for title in titles(page).all_text_contents())
    assert groups == [
        'rule disk without team',
        'team=db rule disk',
        'team=db rule load',
        'team=db rule ' + LONG_TASK,
    ], 'no title is true of another row'
    page.get_by_role('link', name='without team', exact=True).click()
    expect(page.locator('.state').first).to_have_text('2 WARNING')
    expect(titles(page)).to_have_count(1)
    for host in ['db*', 'db 2']:
        page.goto(world.page('one') + '?group=none')
        page.get_by_role('link', name='host=' + host).click()
        expect(titles(page)).to_contain_text(['disk of ' + host])
        expect(titles(page)).to_have_count(1)
    page.goto(world.page('one') + '?group=none')
    page.get_by_role('link', name='host=db1').first.click()
    expect(titles(page)).to_have_count(2)
    page.get_by_role('link', name='rule load').click()
    expect(titles(page)).to_have_text([re.compile('load of db1')])


@pytest.mark.parametrize('has_script', [True, False])
def test_selected_rows_are_acknowledged_or_silenced_with_a_comment(world, browser, has_script):
    page = browser.open(world.page('one'), PHONE, java_script_enabled=has_script)
    form = page.get_by_role('form', name='Selected rows')
    selected = ['disk/db*', 'load/db1', 'load/db3']

    def select():
        expect(form).to_be_hidden()
        page.locator('.group').filter(has_text='disk of db*').locator('summary').tap()
        page.get_by_label('Select disk/db*').check()
        page.get_by_label('Select team=db, rule load').check()

    select()
    if has_script:
        updated = page.locator('footer time').get_attribute('datetime')
        expect(page.locator('footer time')).not_to_have_attribute('datetime', updated)
        expect(form).to_contain_text('3 alerts selected')  # also after a refresh
        results = Axe().run(page)
        assert results.violations_count == 0, results.generate_report()
    expect(form).to_be_in_viewport(ratio=1)
    form.get_by_label('Comment').fill('Looking at it')
    form.get_by_role('button', name='Acknowledge', exact=True).tap()
    expect(page.get_by_role('link', name='acknowledged 3')).to_be_visible()
    expect(page.locator('#list')).to_contain_text('acknowledged by anonymous (localhost): Looking at it')
    assert alerts(world, 'acknowledged') == selected, 'exactly these are acknowledged'

    select()
    form.get_by_role('button', name='Unacknowledge').tap()
    expect(page.get_by_role('link', name='acknowledged 3')).to_have_count(0)

    select()
    form.get_by_label('Silence duration').select_option('8 hours')
    form.get_by_label('Comment').fill('New disks')
    form.get_by_label('Comment').press('Enter')
    expect(page.get_by_role('link', name='silenced 3')).to_be_visible()
    assert alerts(world, 'silenced') == selected, 'exactly these are silenced'
    page.get_by_role('link', name='Silences').tap()
    active = page.locator('.row').filter(has_text='ACTIVE')
    expect(active).to_contain_text([re.compile('New disks.*(8h|7h 59m) left')] * 2)
    for left in [1, 0]:
        active.first.get_by_role('button', name='End').tap()
        expect(active).to_have_count(left)


def refresh(page):
    page.evaluate('refresh()')


def test_a_refresh_keeps_what_is_selected_or_typed(world, browser):
    page = browser.open(world.page('one') + '?task=load&q=host%3Ddb?')
    box = page.get_by_label('Select team=db, rule load')
    box.check()
    page.locator('#comment-on-selected').fill('Half a sen')

    def load(value):
        world.write(['load,host=db3,team=db value=%d %d' % (value, time.time_ns())])
        until('the level changes', lambda: ('load/db3' in alerts(world, 'firing')) == (value > 1))
        refresh(page)
        expect(box).to_be_checked()
        expect(page.locator('#comment-on-selected')).to_have_value('Half a sen')

    load(0)  # One alert is no group, so the row would be gone.
    expect(page.get_by_role('alert')).to_contain_text('would discard what you have selected')
    load(2)
    expect(page.get_by_role('alert')).to_have_count(0)


def test_a_rejected_login_is_not_shown_as_a_dead_member(world, browser):
    page = browser.open(world.page('one'))
    for response, text in [
        ({'status': 401}, 'Your login is no longer accepted'),
        ({'status': 502}, 'This member is not responding'),
        ({'status': 302, 'headers': {'location': '/sign-on'}}, 'Your login is no longer accepted'),
    ]:
        page.route('**/ui/alerts', lambda route, _, response=response: route.fulfill(**response))
        refresh(page)
        expect(page.get_by_role('alert')).to_contain_text(text)
    browser.complaints.clear()


def test_a_handler_shows_its_channel_and_not_its_webhook(world, browser):
    page = browser.open(world.page('one') + 'ui/handlers')
    expect(page.locator('.destination')).to_have_text(['#' + LONG] * 2)
    assert 'secret-path' not in page.content(), 'the webhook is not shown'


def test_no_view_shows_a_time_in_another_zone(world, browser):
    zone = zoneinfo.ZoneInfo('Asia/Kathmandu')
    page = browser.open('about:blank', timezone_id=zone.key)
    for view in VIEWS:
        page.goto(world.page('one') + 'ui/' + view)
        page.evaluate('document.querySelectorAll("details").forEach(details => details.open = true)')
        text = page.title() + page.locator('body').inner_text()
        assert not re.findall(r'.*(?:\dT\d\d:|\bUTC\b).*', text), view + ' has no time in UTC'
        for stamp, shown in page.evaluate('[...document.querySelectorAll("time")].map(t => [t.dateTime, t.innerText])'):
            local = datetime.datetime.fromisoformat(stamp.replace('Z', '+00:00')).astimezone(zone)
            assert local.strftime('%H:%M') in shown, view + ' shows the local time'
    url = world.page('one') + 'ui/alert?topic=alerts&id=disk/db1'
    due = re.search(r'escalates at (?:<time datetime=")?(\S+?)Z', page.request.get(url).text()).group(1)
    local = datetime.datetime.fromisoformat(due + '+00:00').astimezone(zone)
    page.goto(url)
    expect(page.get_by_role('main')).to_contain_text(re.compile(local.strftime(r'escalates at \w+ \d+, %H:%M:%S')))


def test_a_time_is_typed_in_the_readers_zone(world, browser):
    page = browser.open(world.page('one') + 'ui/new-silence?task=backup', timezone_id='Asia/Kathmandu')
    page.get_by_text('Start later or repeat').click()
    begin = page.get_by_label('Start', exact=True)
    begin.fill('2020-03-01T12:00')
    page.get_by_role('button', name='Create silence').click()
    expect(begin).to_have_accessible_description('the start is in the past')
    expect(begin).to_have_value('2020-03-01T12:00')
    browser.complaints.clear()
    year = datetime.date.today().year + 2
    begin.fill('%d-03-01T12:00' % year)
    page.get_by_role('button', name='Create silence').click()
    expect(page.locator('.row').filter(has_text='task=backup')).to_contain_text('Mar 1, %d, 14:00:00' % year)
    [silence] = [silence for silence in world.get('one', '/silences')['silences'] if silence['task'] == 'backup']
    assert silence['begin'] == '%d-03-01T06:15:00Z' % year, 'the server gets it in UTC'


def test_nothing_is_clipped_on_a_phone(world, browser):
    page = browser.open(world.page('one') + '?group=none', PHONE)
    for host, button in [(LONG + '0', 'Silence for'), (LONG + '1', 'Acknowledge')]:
        page.locator('.row').filter(has_text='host=' + host).get_by_role('checkbox').check()
        page.get_by_label('Comment').fill(LONG)
        page.get_by_label('Silence duration').select_option('1 hour')
        page.get_by_role('button', name=button, exact=True).tap()
        expect(page.locator('#selected')).to_be_hidden()
    until('the failing task is a problem', lambda: world.get('one', '/problems')['problems'])
    clipped = {}
    for view in VIEWS:
        page.goto(world.page('one') + 'ui/' + view)
        closed = browser.clipped(page)
        page.evaluate('document.querySelectorAll("details").forEach(details => details.open = true)')
        page.evaluate('document.querySelectorAll(".pick input").forEach(box => box.checked = true)')
        clipped[view] = closed + browser.clipped(page)
    assert not {view: parts for view, parts in clipped.items() if parts}, 'every view fits'
