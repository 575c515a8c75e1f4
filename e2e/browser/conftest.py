"""One Chromium for all tests. Each test has its own pages, and fails if they report an error."""

import os
import shutil
import signal

import pytest
from playwright.sync_api import expect, sync_playwright

from browser import Browser
from harness.checks import DEADLINE

CHROMIUM = ['chromium', 'chromium-browser', 'google-chrome']


def pytest_addoption(parser):
    parser.addoption('--programs', required=True, help='directory of kapacitord, kapacitor and kapacitorctl')


def pytest_configure():
    # As after Ctrl-C, the fixtures then stop the members.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    expect.set_options(timeout=1000 * DEADLINE)


@pytest.fixture(scope='session')
def programs(pytestconfig):
    return pytestconfig.getoption('programs')


@pytest.fixture(scope='session')
def chromium():
    path = next(filter(None, map(shutil.which, CHROMIUM)), None)
    if not path:
        pytest.exit('install Chromium: none of %s is on PATH' % ', '.join(CHROMIUM), returncode=1)
    with sync_playwright() as playwright:
        chromium = playwright.chromium.launch(
            executable_path=path,
            chromium_sandbox=os.geteuid() != 0,  # the sandbox refuses to run as root
            # Only loopback addresses resolve.
            args=['--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*'],
        )
        yield chromium
        chromium.close()


@pytest.fixture
def browser(chromium):
    browser = Browser(chromium)
    yield browser
    complaints = list(browser.complaints)
    browser.close_pages()
    assert not complaints, 'the browser reports no errors'
