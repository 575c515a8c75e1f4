#!/usr/bin/env python3
"""Tests how the demo obtains InfluxDB, and that it continues without it after any failure.

Shell scripts stand in for influxd, apt-get and dpkg-deb, so the tests need no network and no build.
"""

import contextlib
import io
import os
import shutil
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import demo
import influxd_binary
from world import World

V1 = 'echo InfluxDB v1.8.10'
V2 = 'echo InfluxDB v2.7.1'
HANG = 'sleep 600'
DOWNLOAD = ': >influxdb.deb'
NO_PACKAGE = 'echo E: Unable to locate package influxdb; exit 100'
# The system's lists are empty, and the private ones have the package despite a broken repository.
DOWNLOAD_AFTER_UPDATE = """case "$*" in
    *Dir::State::Lists*update) : >updated; exit 100 ;;
    *Dir::State::Lists*download*) [ -e updated ] && : >influxdb.deb ;;
    *) exit 100 ;;
esac"""


def unpack(influxd):
    """A dpkg-deb whose package contains this script as influxd."""
    return r'mkdir -p "$3/usr/bin"; cd "$3/usr/bin"; printf "#!/bin/sh\n%s\n" >influxd; chmod +x influxd' % influxd


def on_start(script):
    """An influxd 1.x that runs this script in place of a server."""
    return 'if [ "$1" = version ]; then %s; else %s; fi' % (V1, script)


APT = {'apt-get': DOWNLOAD, 'dpkg-deb': unpack(V1)}
DOWNLOADED = 'target/influxdb/influxd'

# Name, the scripts on the machine, and the binary that the demo picks.
SUCCESSES = [
    ('1.x on PATH', {**APT, 'influxd': V1}, 'bin/influxd'),
    ('2.x on PATH', {**APT, 'influxd': V2}, DOWNLOADED),
    ('a broken influxd on PATH', {**APT, 'influxd': 'exit 1'}, DOWNLOADED),
    ('empty package lists', {**APT, 'apt-get': DOWNLOAD_AFTER_UPDATE}, DOWNLOADED),
    ('an earlier download', {'../' + DOWNLOADED: V1}, DOWNLOADED),
    ('a damaged earlier download', {**APT, '../' + DOWNLOADED: 'exit 1'}, DOWNLOADED),
]

# Name, the scripts on the machine, and the reason that the demo gives.
FAILURES = [
    ('no apt', {}, 'no apt-get'),
    ('2.x and no apt', {'influxd': V2}, 'no influxd 1.x'),
    ('no such package', {'apt-get': NO_PACKAGE}, 'Unable to locate package influxdb'),
    ('nothing downloaded', {'apt-get': 'true'}, 'downloaded no package'),
    ('apt hangs', {'apt-get': HANG}, 'timed out'),
    ('no dpkg-deb', {'apt-get': DOWNLOAD}, 'dpkg-deb'),
    ('a corrupt package', {**APT, 'dpkg-deb': 'echo not an archive; exit 2'}, 'not an archive'),
    ('unpacking hangs halfway', {**APT, 'dpkg-deb': unpack(V1) + '; ' + HANG}, 'timed out'),
    ('a package without influxd', {**APT, 'dpkg-deb': 'true'}, 'no working influxd 1.x'),
    ('a package of 2.x', {**APT, 'dpkg-deb': unpack(V2)}, 'no working influxd 1.x'),
    ('an unusable target directory', {**APT, '../target': ''}, 'Not a directory'),
    ('influxd exits', {'influxd': on_start('echo starting; echo bad config')}, 'bad config'),
    ('influxd hangs', {'influxd': on_start('exec ' + HANG)}, 'timed out'),
]


@contextlib.contextmanager
def machine(scripts):
    """Yields a directory whose `bin` is all of PATH. It has these scripts and a few basic tools."""
    with tempfile.TemporaryDirectory() as name, contextlib.ExitStack() as patches:
        root = Path(name)
        (root / 'bin').mkdir()
        for tool in ['chmod', 'env', 'mkdir', 'sleep']:
            (root / 'bin' / tool).symlink_to(shutil.which(tool))
        for file, script in scripts.items():
            path = (root / 'bin' / file).resolve()
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text('#!/bin/sh\n%s\n' % script)
            path.chmod(0o755)

        environment = {'PATH': str(root / 'bin'), 'CARGO_TARGET_DIR': str(root / 'target')}
        patches.enter_context(mock.patch.dict(os.environ, environment))
        if any(HANG in script for script in scripts.values()):
            patches.enter_context(mock.patch.object(influxd_binary, 'DOWNLOAD_LIMIT', 0.5))
            patches.enter_context(mock.patch.object(demo, 'INFLUXDB_START_LIMIT', 0.5))
        yield root


def start_influxdb(is_required):
    """Returns the demo's InfluxDB, and the lines that it prints besides announcing a download."""
    with World('.') as world, contextlib.redirect_stdout(io.StringIO()) as output:
        demo.start_influxdb(world, is_required)
    return world.influxd, [line for line in output.getvalue().splitlines() if 'Downloading' not in line]


class InfluxdbSetup(unittest.TestCase):
    def test_a_1x_binary_is_found_or_downloaded(self):
        for name, scripts, binary in SUCCESSES:
            with self.subTest(name), machine(scripts) as root:
                found = influxd_binary.find(say=lambda _: None)
                self.assertEqual(found, str(root / binary))
                self.assertTrue(influxd_binary.is_version_1(found))

    def test_a_failure_takes_one_line_and_leaves_no_files(self):
        for name, scripts, reason in FAILURES:
            with self.subTest(name), machine(scripts) as root:
                influxd, lines = start_influxdb(is_required=False)
                self.assertIsNone(influxd)
                self.assertEqual(len(lines), 1, lines)
                self.assertIn(reason, lines[0])
                self.assertIn(demo.HOW_TO_GET_INFLUXDB, lines[0])
                self.assertEqual(list(root.glob('target/influxdb/*')), [])

    def test_a_failure_ends_the_demo_if_influxdb_is_required(self):
        for name, scripts, reason in FAILURES:
            with self.subTest(name), machine(scripts), self.assertRaisesRegex(SystemExit, reason):
                start_influxdb(is_required=True)


if __name__ == '__main__':
    unittest.main()
