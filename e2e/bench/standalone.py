"""A single daemon and its load, for the benchmarks that also run the original Kapacitor."""

import contextlib
import os
import tempfile

from harness.member import Member, kapacitord, options_for_the_original

BODY = 5000  # points per request
HOSTS = 200  # series
POLL = 0.05  # seconds between two polls of a daemon whose CPU time is measured


@contextlib.contextmanager
def standalone(options, *settings, under=()):
    """Runs a daemon in a new directory. `under` is a command that runs it, such as valgrind."""
    # A Go daemon's idle spinning would count as instructions.
    environment = {'GOMAXPROCS': '1'} if under else {}
    command = [*under, *kapacitord(options.programs)]
    data = options.data and os.path.abspath(options.data)
    with tempfile.TemporaryDirectory(prefix='measure-', dir=data) as dir:
        defaults = [options_for_the_original(dir), {'logging': {'file': dir + '/log'}}]
        with Member(command, dir, *defaults, *settings, timeout=600, environment=environment) as daemon:
            daemon.run()
            yield daemon


def querying(influxd):
    """Options without subscriptions: influxd would send the daemon what it has just written."""
    section = {'enabled': True, 'name': 'default', 'default': True, 'urls': [influxd.url]}
    return {'influxdb': [section | {'disable-subscriptions': True}]}


def body(number):
    """The points of the request with this number."""
    start = 1_600_000_000 + number * (BODY // HOSTS)
    line = 'cpu,host=h%d,dc=dc%d value=%d.5,idle=%di %d'
    lines = (line % (i % HOSTS, i % 3, i * 7 % 100, i % 100, (start + i // HOSTS) * 10**9) for i in range(BODY))
    return '\n'.join(lines).encode()


def stats(daemon, task, node):
    """The counters of the first node of this kind."""
    return next(values for name, values in daemon.node_stats(task).items() if name.startswith(node))


def heap_bytes(daemon):
    """Resident memory without the pages of the program, which depend on the page cache."""
    return daemon.memory('RssAnon') * 2**20
