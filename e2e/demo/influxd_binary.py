"""Finds an InfluxDB 1.x binary for the demo, and downloads one with apt if there is none.

A download needs no root, and writes only below Cargo's target directory.
"""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DOWNLOAD_LIMIT = 60  # seconds for all steps of a download together
VERSION_LIMIT = 10  # seconds for `influxd version`

# Without these settings, apt would rewrite the system's caches and run its update hooks as root.
# The indexes that are turned off are large, and a download doesn't need them.
APT_CONFIG = """
Dir::Cache::pkgcache "";
Dir::Cache::srcpkgcache "";
#clear APT::Update::Pre-Invoke;
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
#clear APT::Update::Post-Invoke-Stats;
Acquire::Languages "none";
Acquire::IndexTargets::deb::CNF::DefaultEnabled "false";
Acquire::IndexTargets::deb::Contents-deb::DefaultEnabled "false";
Acquire::IndexTargets::deb::DEP-11::DefaultEnabled "false";
"""


class Unavailable(Exception):
    """There is no usable InfluxDB. The text gives the reason, on one line."""


def find(say):
    """Returns the path of an influxd 1.x, or raises `Unavailable`. `say` announces a download."""
    downloaded = Path(os.environ.get('CARGO_TARGET_DIR') or ROOT / 'target').absolute() / 'influxdb/influxd'
    for candidate in [shutil.which('influxd'), downloaded]:
        if candidate and is_version_1(candidate):
            return os.path.abspath(candidate)

    if not shutil.which('apt-get'):
        raise Unavailable('PATH has no influxd 1.x, and no apt-get to download it')
    say('Downloading InfluxDB to %s (at most %g seconds; INFLUX=0 skips it).' % (downloaded.parent, DOWNLOAD_LIMIT))
    try:
        download(downloaded)
    except subprocess.TimeoutExpired:
        raise Unavailable('the download timed out after %g seconds' % DOWNLOAD_LIMIT) from None
    except subprocess.CalledProcessError as error:
        raise Unavailable('%s failed: %s' % (error.cmd[0], last_line(error.output))) from None
    except OSError as error:
        raise Unavailable('the download failed: %s' % error) from None
    return str(downloaded)


def is_version_1(influxd):
    try:
        output = run([influxd, 'version'], time.monotonic() + VERSION_LIMIT)
    except OSError, subprocess.SubprocessError:
        return False
    return re.search(r'^InfluxDB v?1\.', output, re.MULTILINE) is not None


def download(destination):
    """Creates `destination` with a single rename, so that it is either complete or absent."""
    deadline = time.monotonic() + DOWNLOAD_LIMIT
    destination.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix='download-', dir=destination.parent) as name:
        scratch = Path(name)
        package = fetch_package(scratch, deadline)
        run(['dpkg-deb', '--extract', package, scratch / 'files'], deadline)

        influxd = scratch / 'files/usr/bin/influxd'
        if not is_version_1(influxd):
            raise Unavailable('%s contains no working influxd 1.x' % package.name)
        influxd.replace(destination)


def fetch_package(scratch, deadline):
    """Downloads the package into `scratch`, and returns its path. apt verifies its checksum."""
    config = scratch / 'apt.conf'
    config.write_text(APT_CONFIG)
    apt_get = ['apt-get', '-qq', '--config-file', config]
    try:
        run([*apt_get, 'download', 'influxdb'], deadline, scratch)
    except subprocess.CalledProcessError:
        # The system's package lists may be empty or outdated, and only root can update them.
        (scratch / 'lists/partial').mkdir(parents=True)
        apt_get += ['--option', 'Dir::State::Lists=%s' % (scratch / 'lists')]
        # One broken repository fails the update, although another one may have the package.
        with contextlib.suppress(subprocess.CalledProcessError):
            run([*apt_get, 'update'], deadline, scratch)
        run([*apt_get, 'download', 'influxdb'], deadline, scratch)

    for package in scratch.glob('*.deb'):
        return package
    raise Unavailable('apt-get downloaded no package')


def run(command, deadline, dir=None):
    """Returns the output of a command that must succeed by the deadline.

    After a timeout or Ctrl-C, its children are killed too, because apt downloads in subprocesses.
    """
    streams = {'stdin': subprocess.DEVNULL, 'stdout': subprocess.PIPE, 'stderr': subprocess.STDOUT}
    with subprocess.Popen(command, cwd=dir, errors='replace', start_new_session=True, **streams) as child:
        try:
            output, _ = child.communicate(timeout=deadline - time.monotonic())
        except BaseException:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)
            raise
    if child.returncode != 0:
        raise subprocess.CalledProcessError(child.returncode, command, output)
    return output


def last_line(output):
    """The last line of a command's output, which usually says why it failed."""
    lines = output.strip().splitlines()
    return lines[-1].strip()[:200] if lines else 'no output'
