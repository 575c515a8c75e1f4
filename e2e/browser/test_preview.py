"""Tests the preview of a task, against one member with a real InfluxDB."""

import json
import math
import pathlib
import random
import re
import time

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import expect

from browser import PHONE
from harness.checks import until
from world import World

WIDE = {'width': 1280, 'height': 1085}
ANN = {'username': 'ann', 'password': 'secret'}
SECRET = 'token-of-the-pager'
STEP = 300  # seconds between two points
# Host -> its busy spells of 40 minutes: how many hours ago each began, and the idle percentage.
SPELLS = {
    'db-1': [(70, 2), (19, 15), (14.5, 3), (6, 14)],
    'web-1': [(21.5, 16), (10, 13)],
    'web-2': [(3, 4)],
    'web-3': [],
    'cache-1': [],
}
BATCH = """dbrp "telegraf"."autogen"
batch
    |query('SELECT min(usage_idle) FROM telegraf.autogen.cpu')
        .period(1h)
        .every(1h)
        .groupBy('host')
    |alert()
        .crit(lambda: "min" < 20.0)
        .stateChangesOnly()
        .topic('alerts')
"""


def history(now):
    noise = random.Random(1)
    for number, (host, spells) in enumerate(SPELLS.items()):
        for ago in range(STEP, 4 * 86400, STEP):
            usual = 52 + 8 * number + 9 * math.sin(ago / 9000 + number) + noise.uniform(-3, 3)
            busy = (idle + noise.uniform(-1, 1) for hours, idle in spells if 0 <= hours * 3600 - ago < 2400)
            yield 'cpu,host=%s,cpu=cpu-total usage_idle=%f %d' % (host, next(busy, usual), now - ago)
    yield 'cpu,host=db-1,cpu=cpu0 usage_idle=50 %d' % (now - 3600)


def apply(world, files):
    rules = pathlib.Path(world.dir, 'rules')
    for name, text in files.items():
        (rules / name).parent.mkdir(parents=True, exist_ok=True)
        (rules / name).write_text(text)
    world.user('one', 'kapacitor', 'apply', str(rules), show=False)


@pytest.fixture(scope='module')
def world(programs):
    with World(programs) as world:
        prepare(world)
        yield world


def prepare(world):
    world.start_influxd()
    world.influxd.write('\n'.join(history(time.time())), 'telegraf', precision='s')
    users = pathlib.Path(world.dir, 'users.yaml')
    users.write_text(json.dumps([{'name': 'ann', 'password': 'secret', 'permissions': ['api']}]))
    environment = {
        'KAPACITOR_AUTH_ENABLED': 'true',
        'KAPACITOR_AUTH_USERS_FILE': str(users),
        'KAPACITOR_AUTH_ANONYMOUS_0': 'read',
        'KAPACITOR_TASK_MEMORY_LIMIT': '16',
    }
    world.start_member('one', environment)
    post = {'topic': 'alerts', 'kind': 'post', 'options': {'url': world.receiver_url + '?' + SECRET}}
    files = {
        'templates/cpu-high.tick': pathlib.Path('library/templates/cpu-high.tick').read_text(),
        'tasks/cpu-high.yaml': 'template-id: cpu-high\ndbrps: [telegraf.autogen]\nvars: {idle: 20}',
        'tasks/hourly.tick': BATCH,
        'handlers/chat.json': json.dumps({**post, 'id': 'chat'}),
        'handlers/db-pager.json': json.dumps({**post, 'id': 'db-pager', 'match': '"host" =~ /^db/'}),
    }
    apply(world, files)


def open_preview(world, browser, task, viewport=WIDE, **options):
    page = browser.open(world.page('one') + 'ui/task?id=' + task, viewport, http_credentials=ANN, **options)
    page.get_by_role('link', name='Log in to preview a change').click()
    page.get_by_role('link', name='Preview a change', exact=True).click()
    page.wait_for_load_state()
    return page


def run(page, script=None):
    if script:
        page.get_by_label('Script').fill(script)
    page.get_by_role('button', name='Run preview').click()


def start_long_preview(page):
    """Its 8 million timers take far longer than a test."""
    run(page, "stream|from('cpu')|stats(10ms)|where(lambda: FALSE)")
    expect(page.locator('#running .meta')).to_have_text(re.compile(r'^[1-9]\d?%'))


def expect_totals(page, fired, messages):
    expect(page.locator('#totals dd')).to_have_text([fired, messages, re.compile('.')])


def files_for_git(page):
    page.wait_for_load_state()  # without JavaScript, the totals show while the rest is still loading
    return dict(tuple(file.locator('code').all_text_contents()) for file in page.locator('.file').all())


def check_is_accessible(page):
    results = Axe().run(page)
    assert results.violations_count == 0, results.generate_report()


def test_a_preview_compares_two_thresholds_as_the_command_does(world, browser):
    page = open_preview(world, browser, 'cpu-high')
    page.get_by_label('idle', exact=True).fill('8')
    run(page)
    expect_totals(page, '6 → 2', '18 → 6')
    expect(page.locator('#fired summary')).to_have_text(
        [re.compile(row) for row in ['db-1.*3 → 1', 'web-1.*2 → 0', 'web-2.*1 → 1']]
    )
    expect(page.locator('.values .conditions')).to_have_text(['WARNING 20', 'WARNING 8'])
    changed = page.locator('.values .plot').last
    expect(changed.locator('path')).to_have_count(4)
    starts = [round(float(band.get_attribute('x').rstrip('%')), -1) for band in changed.locator('rect').all()]
    assert starts == [40, 90], 'the bands begin about 14 and 3 hours ago'
    expect(page.locator('#sent summary')).to_have_text(['alerts/chat12 → 4', 'alerts/db-pager6 → 2'])
    said = world.user('one', 'kapacitor', 'test', 'cpu-high', '-since', '1d', '-var', 'idle=8', show=False)
    assert 'alerts/chat 12 → 4, alerts/db-pager 6 → 2' in said, 'the command agrees'
    browser.picture(page, 'preview')
    page.get_by_text('alerts/db-pager').click()
    expect(page.locator('#sent [open] li').first).to_contain_text(
        re.compile(r'WARNING.*db-1: CPU usage is high \(1\d% idle')
    )
    check_is_accessible(page)
    assert SECRET not in page.content(), "no handler's option is shown"

    page.get_by_label('Last week').check()
    run(page, page.get_by_label('Script').input_value().replace('.warn(', '.crit('))
    expect_totals(page, '7 → 3', '22 → 10')
    saved = open_preview(world, browser, 'cpu-high')
    expect(saved.get_by_label('idle', exact=True)).to_have_value('20.0')
    apply(world, files_for_git(page))
    saved.reload()
    run(saved)
    expect_totals(saved, '2', '6')
    expect(saved.locator('.values .conditions')).to_have_text(['CRITICAL 8'])


def test_a_preview_of_a_batch_task_works_on_a_phone_and_without_javascript(world, browser):
    script = BATCH.replace('20.0', '8.0')
    for options in [{'java_script_enabled': False}, {'color_scheme': 'dark'}]:
        page = open_preview(world, browser, 'hourly', PHONE, **options)
        run(page, script)
        expect_totals(page, '6 → 2', '18 → 6')
        assert files_for_git(page) == {'tasks/hourly.tick': script}, 'Git gets the script'
    expect(page.locator('#totals')).to_be_in_viewport(ratio=1)
    assert not browser.clipped(page), 'the page fits the width'
    check_is_accessible(page)
    page.get_by_role('button', name='Copy').tap()
    expect(page.get_by_text('Copied')).to_be_visible()


def test_a_preview_of_a_new_rule_needs_no_task(world, browser):
    page = browser.open(world.page('one') + 'ui/tasks', PHONE, http_credentials=ANN)
    page.get_by_role('link', name='Log in to preview a rule').tap()
    page.get_by_role('link', name='Preview a new rule').tap()
    page.wait_for_load_state()
    run(page)
    expect_totals(page, '2', '6')
    page.get_by_label('Task ID').fill('busy')
    run(page, BATCH.partition('\n')[2])
    expect(page.locator('#mistake')).to_contain_text('Line 1: name the database first')
    run(page, BATCH + "|sideload().source('file:///etc').order('a.yml').field('a', '')")
    expect(page.locator('#mistake')).to_contain_text('requires the "exec" permission')
    run(page, BATCH)
    expect_totals(page, '6', '18')
    assert files_for_git(page) == {'tasks/busy.tick': BATCH}, 'Git gets a new file'
    page.evaluate('document.querySelectorAll("details").forEach(details => details.open = true)')
    assert not browser.clipped(page), 'the page fits the width'
    check_is_accessible(page)
    page.goto(world.page('one') + 'ui/tasks')
    expect(page.locator('#tasks tbody tr')).to_have_count(2)  # nothing is saved


def test_a_preview_shows_a_mistake_at_its_line(world, browser):
    page = open_preview(world, browser, 'hourly')
    for old, new, line, text in [
        ('.crit(', '.crti(', 8, 'did you mean crit'),
        ('(1h)', '(1h))', 4, 'unexpected'),
        ('"min" <', '"<img src=x>" <', 8, '"<img src=x>" is missing'),
        ('"telegraf"', '"payroll"', 1, "can only read the task's own databases"),
        ('FROM telegraf', 'FROM payroll', 3, 'not allowed'),
    ]:
        run(page, BATCH.replace(old, new, 1))
        expect(page.locator('#mistake')).to_have_text(re.compile('^Line %d: .*%s' % (line, text), re.DOTALL))
        expect(page.locator('#lines li').nth(line - 1)).to_have_class('critical')
    run(page, 'var hold = 1m\n' + BATCH)
    page.get_by_label('hold').fill('30')
    run(page)
    expect(page.locator('.variable #mistake')).to_contain_text('30 needs a unit')
    expect(page.get_by_label('hold')).to_be_focused()


def test_a_preview_needs_permission_and_sends_writes_and_executes_nothing(world, browser):
    for method in ['GET', 'POST']:
        status = world.members['one'].ask(method, '/ui/preview?id=hourly').status
        assert status == 401, 'a reader is asked to log in'
    page = open_preview(world, browser, 'hourly')
    trace = pathlib.Path(world.dir, 'trace.log')
    url = world.receiver_url
    outputs = f".exec('/usr/bin/touch', '{trace}').log('{trace}').post('{url}')|httpPost('{url}')"
    run(page, BATCH + outputs + "|influxDBOut().create().database('written')")
    expect_totals(page, '6 → 6', '18 → 54')
    run(page, BATCH + "|sideload().source('file:///etc').order('a.yml').field('a', '')")
    expect(page.locator('#mistake')).to_contain_text('requires the "exec" permission')
    run(page, BATCH + "|sideload().source('%s').order('a').field('a', '')" % url)
    expect(page.locator('#mistake')).to_contain_text('cannot send requests')
    assert not world.receiver.requests, 'nothing is sent'
    assert not trace.exists(), 'nothing is executed or logged'
    assert 'written' not in str(world.influxd.query('SHOW DATABASES')), 'nothing is written'


def test_a_preview_shows_progress_can_be_cancelled_and_keeps_to_its_memory(world, browser):
    def is_running():
        return 'preview' in world.members['one'].cpu_by_thread()

    page = open_preview(world, browser, 'hourly')
    start_long_preview(page)
    assert is_running(), 'it has a thread'
    page.get_by_role('button', name='Cancel').click()
    expect(page.locator('#interrupted')).to_have_text('The preview was cancelled.')
    until('its thread ends', lambda: not is_running(), 5)
    long_texts = """|stats(1s)|eval(lambda: string("emitted") + '%s').as('text')""" % ('x' * 1000)
    run(page, "stream|from('cpu')%s|window().period(1d).every(1d)|log()" % long_texts)
    expect(page.locator('#mistake')).to_contain_text('of memory available to it')


def test_a_preview_ends_when_its_member_stops(world, browser):
    page = open_preview(world, browser, 'hourly')
    start_long_preview(page)
    world.members['one'].stop(30)
    expect(page.locator('#mistake')).to_have_text('this member is shutting down')
    assert 'still in use' not in world.members['one'].output(), 'the store is closed'
