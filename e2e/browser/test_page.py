"""Tests the status page, against a cluster of three with the demo's sample data.

The tests share one cluster and run in order. Those that change what the others see come last.
"""

import datetime
import json
import os
import re
import time
import urllib.error
import urllib.parse
import urllib.request
import zoneinfo

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import expect

import sample
from browser import DESKTOP, PHONE, ZONE, other_site
from harness.checks import until
from harness.member import NO_LOGIN
from harness.socket_receivers import MailReceiver
from world import NAMES, World

DB_1 = 'ui/alert?topic=servers&id=cpu/db-1'
VIEWS = [
    'ui/alerts',
    'ui/alerts?tag=switch=sw-07&group=none',
    'ui/alerts?state=pending',
    DB_1,
    'ui/incidents',
    'ui/new-silence?tag=switch=sw-07',
    'ui/new-silence',
    'ui/silences',
    'ui/tasks',
    'ui/task?id=requests',
    'ui/explain?task=requests',
    'ui/preview?id=requests',
    'ui/handlers',
    'ui/members',
]


@pytest.fixture(scope='module')
def world(programs):
    # Previews, tests of handlers and ending alerts would need a login. The last test is about that.
    with World(programs, NO_LOGIN, sample.LINK_TO_DASHBOARD) as world:
        prepare(world)
        yield world


def prepare(world):
    for name in NAMES:
        world.start_member(name)
    for name in NAMES[1:]:
        world.add_member(name)
    world.all_alive(NAMES)
    sample.define(world)
    world.write(sample.last_day(time.time()))
    world.write(sample.switch_failure(time.time()))
    for name in NAMES:
        until('member %s has the problem' % name, lambda: world.get(name, '/problems')['problems'])


def is_on_first_screen(locator):
    expect(locator).to_be_in_viewport(ratio=1)


def silences(world, name):
    return world.get(name, '/silences')['silences']


def deliveries(world, alert):
    return [sent for sent in world.receiver.alerts() if sent['id'] == alert]


def post(url, fields, headers=None):
    """Submits a form without a browser. Returns the status of the last response."""
    try:
        return urllib.request.urlopen(
            urllib.request.Request(url, urllib.parse.urlencode(fields).encode(), headers or {})
        ).status
    except urllib.error.HTTPError as error:
        return error.code


def test_the_first_screen_of_a_phone_names_the_failed_switch(world, browser):
    page = browser.open(world.page('one'), PHONE)
    expect(page.get_by_role('heading', level=1)).to_have_text(sample.HEADLINE)
    is_on_first_screen(page.get_by_text('300 alerts share switch=sw-07'))
    is_on_first_screen(page.locator('#problems').filter(has_text='task requests fails'))
    group = page.locator('.group').first
    expect(group).to_contain_text(re.compile('300 CRITICAL.*switch=sw-07 rule ping.*app-001 is unreachable'))
    is_on_first_screen(group)
    is_on_first_screen(page.get_by_role('link', name='db-1: CPU'))
    height = page.evaluate('document.documentElement.scrollHeight')
    assert height < 1.2 * PHONE['height'], 'the whole page is about one screen'
    tabs = page.get_by_role('navigation', name='Sections').get_by_role('link').all()
    assert len({tab.bounding_box()['y'] for tab in tabs}) == 1, 'the tabs fit on one line'
    browser.picture(page, 'alerts-phone')
    for tab, text in [('Members', '3 of 3 up'), ('Tasks', 'FAILING')]:
        page.goto(world.page('one'))
        is_on_first_screen(page.get_by_role('link', name=tab))
        page.get_by_role('link', name=tab).tap()
        is_on_first_screen(page.get_by_role('main').get_by_text(text, exact=True))
    for picture, theme in [('alerts', 'light'), ('alerts-dark', 'dark')]:
        browser.picture(browser.open(world.page('two'), {**DESKTOP, 'height': 620}, color_scheme=theme), picture)


def test_groups_and_filters_are_in_the_address(world, browser):
    page = browser.open(world.page('two'))
    page.locator('.group summary').first.click()
    page.get_by_role('link', name='Show all 300 alerts').click()
    page.get_by_role('link', name='Next').click()
    expect(page.get_by_role('navigation', name='Pages')).to_contain_text(re.compile(r'^[2-5]\d–\d+ of 300'))
    page.get_by_label('Group by').select_option('tag:rack')
    expect(page.locator('.group')).to_have_count(10)
    page.get_by_label('Search alerts').fill('APP-00')
    expect(page.locator('.group > .line')).to_have_text([re.compile('9 CRITICAL.*rack=r1')])
    shared = browser.open(page.url.replace(world.page('two'), world.page('three')))
    expect(shared.locator('.group > .line')).to_have_text([re.compile('9 CRITICAL.*rack=r1')])
    for query, rows in [('level=warning', ['cache-1: disk', 'web-3: disk']), ('state=recovered', ['web-2: CPU'])]:
        page.goto(world.page('one') + '?group=none&' + query)
        expect(page.locator('.row .title')).to_contain_text(rows)
        expect(page.locator('.row')).to_have_count(len(rows))


def test_an_alert_shows_its_day_its_values_its_notifications_and_its_dashboard(world, browser):
    for name in NAMES:  # Only one of them has sent it.
        page = browser.open(world.page(name), {**DESKTOP, 'height': 830})
        page.get_by_role('link', name='db-1: CPU').click()
        for handler in ['on-call', 'chat']:
            expect(page.locator('#told')).to_contain_text(handler + ' at ')
            expect(page.locator('#events')).to_contain_text(re.compile(handler + r' sent CRITICAL by 127\.0\.0\.1:\d+'))
    expect(page.locator('#events > li').first).to_contain_text('WARNING')
    expect(page.locator('#events > li').first).not_to_contain_text('on-call')  # It only matches CRITICAL.
    expect(page.locator('.strip .critical')).to_have_count(2)
    expect(page.locator('.strip .warning')).to_have_count(3)
    start = float(page.locator('.strip .critical').first.get_attribute('x').rstrip('%'))
    assert 24 < start < 27, 'the first critical spell began about 18 hours ago'
    expect(page.get_by_role('img', name=re.compile(r'usage: 60 values between 8\d.* and 9\d'))).to_be_visible()
    assert len(page.locator('polyline').get_attribute('points').split()) == 60, 'the line has 60 points'
    expect(page.locator('.threshold')).to_have_count(2)
    expect(page.get_by_text('CRITICAL if "usage" > 90.0')).to_be_visible()
    expect(page.get_by_role('link', name='Dashboard')).to_have_attribute(
        'href', re.compile(r'^https://grafana\.example\.com/d/hosts\?var-host=db-1&from=\d{13}$')
    )


def test_a_task_is_a_graph_in_which_the_failing_node_stands_out(world, browser):
    page = browser.open(world.page('one') + 'ui/tasks', {**DESKTOP, 'height': 810})
    rows = page.locator('#tasks tbody tr')
    expect(rows.first).to_contain_text(re.compile(r'FAILING.*requests.*fails on every input.* ago'))
    expect(rows.filter(has_text='ping').get_by_role('link', name='300 CRITICAL')).to_be_visible()
    page.get_by_role('link', name='requests').click()
    expect(page.locator('.node')).to_have_count(8)
    expect(page.locator('.node.critical, .node.warning')).to_have_text([re.compile(r'eval6.*errors')])
    expect(page.locator('.losses li')).to_have_text([re.compile(r'eval6: .*errors')])
    graph = page.locator('.graph').bounding_box()
    for heading, text in [
        ('Last error', '"secs"'),
        ('Activity', 'of a core'),
        ('Variables', 'slow_ms500.0'),
        ('Script', '|where(lambda: "status" >= 500)'),
    ]:
        card = page.locator('section').filter(has=page.get_by_role('heading', name=heading))
        expect(card).to_contain_text(text)
        assert card.bounding_box()['x'] > graph['x'] + graph['width'], heading + ' is beside the graph'
    browser.picture(page, 'task')
    before = int(re.search(r'sends (\d+) to from1', page.locator('#node-stream0').get_attribute('aria-label')).group(1))
    world.write(['requests status=200i,seconds=1'])
    expect(page.locator('#node-stream0')).to_have_attribute('aria-label', re.compile('sends %d to' % (before + 1)))


def test_every_view_is_accessible_and_small_in_both_themes(world, browser):
    backgrounds = set()
    for viewport, theme in [({**PHONE, 'width': 340}, 'light'), (DESKTOP, 'dark')]:
        page = browser.open(world.page('one'), viewport, color_scheme=theme)
        for view in VIEWS:
            page.goto(world.page('one') + view)
            loaded = page.evaluate(
                'performance.getEntries().filter(e => e.initiatorType).map(e => [e.name, e.decodedBodySize])'
            )
            foreign = [url for url, _ in loaded if not url.startswith(world.page('one'))]
            assert not foreign, view + ' loads only from its member'
            assert 10_000 < sum(dict(loaded).values()) <= 100_000, view + ' is at most 100 KB'
            page.evaluate('document.querySelectorAll("details").forEach(details => details.open = true)')
            assert page.evaluate('document.documentElement.scrollWidth') <= viewport['width'], view + ' fits the width'
            # The rows of a long list are all alike.
            page.evaluate('document.querySelectorAll(".row:nth-child(n+6)").forEach(row => row.remove())')
            results = Axe().run(page)
            assert results.violations_count == 0, '%s, %s: %s' % (view, theme, results.generate_report())
        backgrounds.add(page.evaluate('getComputedStyle(document.body).backgroundColor'))
    assert len(backgrounds) == 2, 'the themes differ'


def test_times_are_in_the_readers_zone_and_reading_needs_no_javascript(world, browser):
    for options, zone in [
        ({}, ZONE),
        ({'timezone_id': 'Asia/Kathmandu'}, 'Asia/Kathmandu'),
        ({'java_script_enabled': False}, 'UTC'),
    ]:
        page = browser.open(world.page('one') + DB_1, **options)
        since = page.locator('#heading time')
        moment = datetime.datetime.fromisoformat(since.get_attribute('datetime').replace('Z', '+00:00'))
        expect(since).to_contain_text(moment.astimezone(zoneinfo.ZoneInfo(zone)).strftime('%H:%M:%S'))
    expect(since).to_contain_text('UTC')
    expect(page.locator('polyline')).to_be_visible()
    page.get_by_role('link', name='Alerts').click()
    page.locator('.group summary').first.click()
    expect(page.get_by_role('link', name='app-002 is unreachable')).to_be_visible()
    page.get_by_label('Search alerts').fill('web-3')
    page.get_by_role('button', name='Apply').click()
    expect(page.locator('.row .title')).to_have_text([re.compile('web-3: disk')])


def test_an_explanation_takes_a_time_in_the_readers_zone(world, browser):
    for options, sent in [
        ({'timezone_id': 'Asia/Kathmandu'}, '2020-01-01T00%3A00%3A30.000Z'),
        ({'java_script_enabled': False}, '2020-01-01T05%3A45%3A30'),
    ]:
        page = browser.open(world.page('one') + 'ui/task?id=requests', **options)
        page.get_by_label('Time in the past').fill('2020-01-01T05:45:30')
        page.get_by_role('button', name='Explain').click()
        expect(page).to_have_url(re.compile('at=' + sent + '$'))
        expect(page.get_by_label('Time in the past')).to_have_value('2020-01-01T05:45:30')
        expect(page.locator('#explanation')).not_to_contain_text('nvalid time')


def test_a_flood_becomes_one_message(world, browser):
    until('the message arrives', lambda: sample.storm_notifications(world))
    for name in NAMES:
        until('member %s has nothing left to send' % name, lambda: world.metric(name, 'kapacitor_alert_pending') == 0)
    messages = sample.storm_notifications(world)
    assert [len(message['alerts']) for message in messages] == [300], 'one message lists each host'
    page = browser.open(world.page('two') + 'ui/alert?topic=hosts&id=ping/app-001')
    page.get_by_role('link', name='a grouped notification').click()
    expect(page.get_by_role('heading', level=1)).to_have_text('300 alerts firing')
    page.get_by_role('link', name='Incidents', exact=True).click()
    expect(page.locator('.row').filter(has_text='unreachable')).to_have_text([re.compile('and 299 more')])
    assert not deliveries(world, 'ping/app-001'), 'no single alert was sent'
    expect(browser.open(world.page('one')).get_by_role('heading', level=1)).to_have_text(sample.HEADLINE)


def test_a_mail_about_the_flood_leads_to_an_alert_or_to_all_and_one_tap_acknowledges_them(world, browser):
    mails = MailReceiver()
    settings = {'enabled': True, 'host': '127.0.0.1', 'port': mails.port, 'from': 'kapacitor@example.com'}
    world.members['one'].api('POST', '/config/smtp/', {'set': settings})
    notify = {'group-by': ['switch'], 'wait': '0s'}
    handler = {'id': 'mail', 'kind': 'smtp', 'options': {'to': ['ops@example.com']}, 'notify': notify}
    world.members['one'].define_handler('hosts', handler)
    until('the mail arrives', lambda: mails.messages)
    mail = mails.messages[0]
    # The hosts have had one point each, which may be minutes old by now.
    subject, text = (re.sub(r' \(as of [^)]+\)', '', mail[part]) for part in ('subject', 'text'))
    assert subject == 'CRITICAL: app-001 is unreachable; 299 more are firing', 'its subject'
    assert '\n- app-002 is unreachable\n' in text, 'it has a plain-text part'
    page = browser.open('about:blank', {'width': 680, 'height': 580})
    page.set_content(mail['body'])
    browser.picture(page, 'mail')
    group = page.get_by_role('link', name='Open or acknowledge').get_attribute('href')
    page = browser.open(page.get_by_role('link', name='app-003 is unreachable').get_attribute('href'), PHONE)
    is_on_first_screen(page.get_by_role('button', name='Acknowledge'))
    page.get_by_role('button', name='Acknowledge').tap()
    expect(page.locator('#acknowledged')).to_contain_text('Acknowledged by anonymous (localhost)')
    other = browser.open(world.page('three') + 'ui/alerts?q=app-003', PHONE)
    expect(other.locator('.row')).to_contain_text('acknowledged by')
    page.get_by_role('button', name='Unacknowledge').tap()
    expect(page.locator('#acknowledged')).to_have_count(0)

    page.goto(group)
    button = page.get_by_role('button', name='Acknowledge 300 alerts', exact=True)
    is_on_first_screen(button)
    browser.picture(page, 'group-phone')
    button.tap()
    expect(page.locator('.group > .action')).to_have_attribute('href', re.compile('tag=switch%3Dsw-07'))
    expect(page.locator('.group > .line')).to_contain_text('300 acknowledged')
    other.goto(world.page('three'))
    expect(other.get_by_role('link', name='acknowledged 300')).to_be_visible()
    expect(other.get_by_role('link', name='firing 3', exact=True)).to_be_visible()
    other.goto(world.page('three') + '?state=acknowledged')
    is_on_first_screen(other.get_by_role('link', name='acknowledged 300'))
    page.get_by_role('button', name='Unacknowledge 300 alerts').tap()
    expect(button).to_be_visible()


def test_the_handlers_show_their_last_results_and_send_a_test(world, browser):
    page = browser.open(world.page('two') + 'ui/alerts', PHONE)
    page.get_by_role('link', name='Handlers').tap()
    pager = page.locator('.row').filter(has_text='hosts/pager')
    expect(pager).to_contain_text(re.compile('to 127.0.0.1.*group-by.*switch.*ping/app-.* sent at'))
    browser.picture(page, 'handlers-phone')
    page.get_by_role('button', name='Send a test alert to hosts/pager').tap()
    expect(pager).to_contain_text('the receiver accepted')
    page.reload()
    assert len(deliveries(world, 'kapacitor-test')) == 2, 'the receiver has the test and its end'


def test_two_clicks_silence_a_group_on_all_members(world, browser):
    page = browser.open(world.page('two'), PHONE, color_scheme='dark')
    page.get_by_role('link', name='Silence switch=sw-07').tap()
    is_on_first_screen(page.get_by_role('heading', name='Will be silenced 300 CRITICAL'))
    is_on_first_screen(page.get_by_role('link', name='app-001 is unreachable'))
    assert not silences(world, 'two'), 'the first click changes nothing'
    browser.picture(page, 'silence-phone')
    page.get_by_role('button', name='Silence 300 alerts').tap()
    expect(page.locator('.row')).to_contain_text(
        re.compile('ACTIVE.*switch=sw-07.*300 firing alerts.*(2h|1h 59m) left')
    )
    for name in NAMES:
        until('member %s has the silence' % name, lambda: silences(world, name))
        page.goto(world.page(name))
        expect(page.get_by_role('heading', level=1)).to_have_text('1 critical, 2 warnings')
        expect(page.get_by_role('link', name='silenced 300')).to_be_visible()
    page.get_by_role('link', name='Silences').tap()
    page.get_by_role('button', name='End silence task=ping switch=sw-07').tap()
    expect(page.locator('.row').first).to_contain_text('ENDED')
    expect(browser.open(world.page('one')).get_by_role('heading', level=1)).to_have_text(sample.HEADLINE)


def test_a_silence_can_begin_later_and_recur(world, browser):
    page = browser.open(world.page('one') + 'ui/new-silence?task=backup', PHONE)
    page.get_by_text('Start later or repeat').tap()
    page.get_by_label('Start', exact=True).fill('2100-01-01T12:00')
    page.get_by_label('Only during').fill('Sun 02:00-04:00 Europe/Berlin')
    expect(page.get_by_role('radio', name='1 year')).to_be_checked()
    page.get_by_role('button', name='Create silence').tap()
    row = page.locator('.row').filter(has_text='task=backup')
    expect(row).to_contain_text(re.compile('SCHEDULED.*Sun 02:00-04:00 Europe/Berlin.*until Dec 31, 2100'))
    row.get_by_role('button').tap()
    expect(row).to_contain_text('ENDED')


def test_a_search_with_matchers_becomes_a_silence_that_can_be_extended_and_edited(world, browser):
    page = browser.open(world.page('one') + 'ui/alerts', PHONE)
    page.get_by_label('Search alerts').fill('host=~app-00[1-3')
    expect(page.locator('#invalid')).to_contain_text('at column 13')
    page.get_by_label('Search alerts').fill('host=~app-00[1-3]')
    page.locator('#actions').get_by_role('link', name='Silence').tap()
    page.get_by_role('button', name='Silence 3 alerts').tap()
    page.get_by_role('link', name='Extend or edit silence host=~app-00[1-3]').tap()
    page.get_by_text('Edit matchers').tap()
    page.get_by_label('Matcher').last.fill('host!=app-002')
    page.get_by_label('2 hours').check()
    page.get_by_role('button', name='Preview').tap()
    expect(page.locator('#preview .row')).to_have_count(2)
    assert 'token' not in page.url, 'the preview has no token in its address'
    page.get_by_role('button', name='Save').tap()
    row = page.locator('.row').filter(has_text='host!=app-002')
    expect(row).to_contain_text(re.compile('ACTIVE.*2 firing alerts.*3h 59m left'))
    row.get_by_role('button').tap()
    expect(row).to_contain_text('ENDED')


def test_the_keyboard_silences_one_alert_and_its_receivers_get_nothing(world, browser):
    page = browser.open(world.page('one'))

    def tab_to(locator):
        for _ in range(80):
            page.keyboard.press('Tab')
            if locator.evaluate('element => element === document.activeElement'):
                return expect(locator).to_have_css('outline-style', 'solid')
        pytest.fail('the Tab key does not reach %s' % locator)

    group = page.locator('.group summary').first
    tab_to(group)
    page.keyboard.press('Enter')
    updated = page.locator('footer time').get_attribute('datetime')
    expect(page.locator('footer time')).not_to_have_attribute('datetime', updated)
    expect(group).to_be_focused()  # A refresh neither moves the focus nor closes the group.
    expect(page.get_by_role('link', name='app-001 is unreachable')).to_be_visible()
    tab_to(page.get_by_role('link', name='Silence cpu/db-1'))
    page.keyboard.press('Enter')
    expect(page.locator('#preview .title')).to_have_text([re.compile('db-1: CPU')])
    tab_to(page.get_by_label('Reason'))
    page.keyboard.type('Rebuilding an index\n')
    expect(page.locator('.row').first).to_contain_text(re.compile('alert=cpu/db-1.*Rebuilding an index'))
    for name in NAMES:
        until('member %s has the silence' % name, lambda: any(silence['comment'] for silence in silences(world, name)))
    sent = len(deliveries(world, 'cpu/db-1'))
    now = time.time_ns()
    world.write(['cpu,%s usage=85 %d' % (host, now) for host in sample.HOSTS if 'db-' in host])
    until('the alert of another host arrives', lambda: deliveries(world, 'cpu/db-2'))
    page.goto(world.page('three') + DB_1)
    expect(page.locator('#silenced')).to_contain_text('Rebuilding an index')
    expect(page.locator('#events > li').last).to_contain_text('chat not sent: silenced')
    assert len(deliveries(world, 'cpu/db-1')) == sent, 'the silenced alert is not sent'


def test_hostile_texts_stay_text(world, browser):
    attack = '"><img/src=x/onerror=alert(1)></svg></title><script>alert(2)</script>'
    field, tag = '<i/id=injected>', '"><img>'
    script = """// %s
        var note = '%s'
        stream|from().measurement('evil').groupBy(*)
            |alert().id('{{ index .Tags "host" }}').crit(lambda: "%s" > 0).details('%s').topic('evil')
                .message('{{ index .Fields "text" }}')
            |eval(lambda: int("text")).as('n')""" % (attack, attack, field, attack)
    sample.define_task(world, 'evil', script)

    def escape(text):
        return text.replace('=', r'\=')

    text = attack.replace('"', r'\"') + 'x' * 200_000
    world.write(
        [
            'evil,host=%s,%s=%s %s=1e308,text="%s"' % (escape(host), tag, escape(attack), escape(field), text)
            for host in ['javascript:alert(3)', attack, '*']
        ]
    )
    page = browser.open(
        world.page('one') + '?' + urllib.parse.urlencode({'task': 'evil', 'q': attack, 'group': 'tag:' + tag})
    )

    def is_harmless():
        expect(page.get_by_role('main')).to_contain_text('<script>' if 'task?' in page.url else 'onerror')
        expect(page.locator('main img, main script, #injected, a[href^=javascript]')).to_have_count(0)
        assert len(page.content()) < 60_000, 'long texts are cut'
        assert page.evaluate('document.documentElement.scrollWidth') <= DESKTOP['width'], 'the page fits the width'

    expect(page.locator('.group > .line')).to_contain_text('3 CRITICAL')
    is_harmless()
    page.locator('.group > .action').click()
    is_harmless()
    page.get_by_label('Reason').fill(attack)
    page.get_by_role('button', name='Silence 3 alerts').click()
    is_harmless()
    for host in ['javascript:alert(3)', attack, '*']:
        page.goto(world.page('one') + 'ui/alert?' + urllib.parse.urlencode({'topic': 'evil', 'id': host}))
        is_harmless()
        link = page.get_by_role('link', name='Dashboard').get_attribute('href')
        parameters = urllib.parse.parse_qs(urllib.parse.urlsplit(link).query)
        assert parameters['var-host'] == [host], 'the tag stays one parameter'
    page.goto(world.page('one') + 'ui/task?id=evil')
    is_harmless()
    page.goto(world.page('one') + '?task=evil&state=silenced&group=none')
    expect(page.locator('.row')).to_have_count(3)
    page.get_by_text('End…').click()
    page.get_by_role('button', name='End 3 alerts').click()
    expect(page.get_by_role('link', name='recovered 3')).to_be_visible()
    # Even if markup got through, the content security policy would not let it run.
    page.evaluate("""() => { const script = document.createElement("script");
                             script.textContent = "window.ran = true"; document.body.append(script); }""")
    assert not page.evaluate('window.ran'), 'an inline script does not run'
    until('the browser reports it', lambda: page.wait_for_timeout(10) or browser.complaints)
    assert 'Content Security Policy' in browser.complaints.pop() and not browser.complaints, 'and nothing else'


def test_other_sites_can_link_but_not_submit_fetch_or_frame(world, browser):
    member = world.page('one')
    before = silences(world, 'one')
    token = browser.open(member + 'ui/new-silence?task=cpu').locator('[name=token]').get_attribute('value')
    fields = {'token': token, 'task': 'forged', 'for': '1h'}
    inputs = ''.join('<input name="%s" value="%s">' % field for field in fields.items())
    form = '<form method="post" action="%sui/new-silence">%s<button>submit</button></form>' % (member, inputs)
    html = '<a href="%s">link</a> %s' % (member, form)
    with other_site(html, proxied=member) as site:
        page = browser.open(site)
        with page.expect_response(member + 'ui/alerts') as framed:
            page.evaluate(
                'src => document.body.append(Object.assign(document.createElement("iframe"), {src}))',
                member + 'ui/alerts',
            )
        assert framed.value.status == 403, 'a frame is refused'
        fetched = page.evaluate(
            'url => fetch(url, {mode: "no-cors"}).then(() => true, () => false)', member + 'ui/alerts'
        )
        assert not fetched, 'a fetch is refused'
        page.get_by_role('button').click()  # even with a stolen token
        expect(page.get_by_role('heading')).to_have_text('Forbidden')
        page.goto(site)
        page.get_by_role('link').click()
        expect(page.locator('#headline')).to_be_visible()
        for change, status in [
            ({'token': ''}, 403),
            ({'token': '9' + token}, 403),
            ({'for': '-1h'}, 400),
            ({'task': ''}, 400),
            ({'comment': 'x' * 100_000}, 413),
        ]:
            assert post(member + 'ui/new-silence', {**fields, **change}) == status, '%.40s is refused' % change
        assert post(member + 'ui/end-silence', {'id': 'any'}) == 403, 'ending needs the token'
        assert silences(world, 'one') == before, 'no silence was made'
        browser.complaints.clear()
        # Behind a load balancer, another member may get the form.
        assert post(world.page('two') + 'ui/new-silence', fields) == 200, 'another member accepts the token'
        page.goto(site + 'kapacitor/')
        page.get_by_role('link', name='Silence switch=sw-07').click()
        page.get_by_role('button', name='Silence 300 alerts').click()
        page.get_by_role('button', name='End silence task=ping switch=sw-07').click()
        expect(page).to_have_url(site + 'kapacitor/ui/silences')
        expect(page.get_by_role('button', name='End silence task=ping switch=sw-07')).to_have_count(0)
        page.close()


def test_a_stopped_member_is_noticed_and_logins_are_those_of_the_api(world, browser):
    own = browser.open(world.page('three'))
    other = browser.open(world.page('one') + 'ui/members')
    world.kill('three')
    expect(own.get_by_role('alert')).to_contain_text('This member is not responding')
    expect(other.get_by_role('link', name='Members 1 down')).to_be_visible()
    own.close()
    users = os.path.join(world.dir, 'users.yaml')
    with open(users, 'w') as f:
        json.dump(
            [
                {'name': 'ann', 'password': 'secret', 'permissions': ['api']},
                {'name': 'telegraf', 'password': 'secret', 'permissions': ['write_points']},
            ],
            f,
        )
    world.start_member(
        'three',
        {
            'KAPACITOR_AUTH_ENABLED': 'true',
            'KAPACITOR_AUTH_USERS_FILE': users,
            'KAPACITOR_HTTP_AUTH_ENABLED': 'true',
            'KAPACITOR_AUTH_ANONYMOUS_0': 'default',
        },
    )
    for user, password, status in [('ann', 'wrong', 401), ('telegraf', 'secret', 403), ('ann', 'secret', 200)]:
        page = browser.open('about:blank', http_credentials={'username': user, 'password': password})
        assert page.goto(world.page('three') + 'ui/alerts').status == status, '%s gets %d' % (user, status)
        if status != 200:
            expect(page.locator('main')).to_contain_text('this requires the "read" permission')
            expect(page.locator('header')).to_have_css('display', 'flex')
            response = page.request.post(world.page('three') + 'ui/new-silence', form={'task': 'x', 'for': '1h'})
            assert response.status == status, '%s cannot silence' % user
    # No point has arrived since the restart, yet the member knows the tags of its alerts.
    page.get_by_role('link', name='Silence switch=sw-07').click()
    token = page.locator('[name=token]').get_attribute('value')
    status = post(world.page('one') + 'ui/new-silence', {'token': token, 'task': 'x', 'for': '1h'})
    assert status == 403, "ann's token is hers alone"
    page.get_by_role('button', name='Silence 300 alerts').click()
    expect(page.locator('.row').first).to_contain_text(re.compile('switch=sw-07.*by ann'))
    browser.complaints.clear()
