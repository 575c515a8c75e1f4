"""A real InfluxDB 1.x as a process."""

import json
import os
import re
import urllib.parse

from .api import Server
from .checks import DEADLINE, check, until
from .config import merged, write_toml
from .ports import free_port
from .process import Process

NO_QUERY_LOG = {'data': {'query-log-enabled': False}}


class Influxd(Process, Server):
    """An influxd that is configured, but not yet started. By default it has a free port.

    `options` are dictionaries in the shape of influxdb.conf; later ones win. `process` is passed to
    `Process`.
    """

    def __init__(self, dir, *options, command=('influxd',), host='127.0.0.1', port=None, timeout=DEADLINE, **process):
        config = os.path.abspath(os.path.join(dir, 'influxdb.conf'))
        Process.__init__(self, [*command, '-config', config], dir, **process)
        Server.__init__(self, '%s:%d' % (host, port or free_port(host)), timeout)
        defaults = {
            'reporting-disabled': True,
            'bind-address': host + ':0',  # for backups
            'meta': {'dir': self.dir + '/data/meta'},
            'data': {'dir': self.dir + '/data/data', 'wal-dir': self.dir + '/data/wal'},
            'monitor': {'store-enabled': False},
            'http': {'bind-address': self.address, 'log-enabled': False},
        }
        write_toml(config, merged(defaults, *options))

    def __str__(self):
        return 'the influxd at ' + self.address

    def run(self):
        """Starts the process, and waits until its API responds."""

        def serves():
            self.check_is_running()
            return self.ask('GET', '/ping').status == 204

        self.start()
        until('%s serves' % self, serves)

    def ask_query(self, statement, **parameters):
        """Returns the response, whatever it says."""
        form = urllib.parse.urlencode({'q': statement, **parameters})
        return self.ask('POST', '/query', form, {'Content-Type': 'application/x-www-form-urlencoded'})

    def query(self, statement, **parameters):
        """Returns the series of a statement that must succeed."""
        response = self.ask_query(statement, **parameters)
        if response.status != 200:
            raise OSError('%s: %d %s' % (statement, response.status, response.body[:300]))
        return series_of(statement, response.body)

    def write(self, lines, db, **parameters):
        self.post_lines('/write?' + urllib.parse.urlencode({'db': db, **parameters}), lines)

    def subscriptions(self, db):
        """Name -> destinations."""
        return subscriptions_in(self.query('SHOW SUBSCRIPTIONS'), db)

    def http_statistics(self):
        """The counters of its HTTP service, such as `queryReq`."""
        statistics = json.loads(self.call('GET', '/debug/vars'))
        return next(entry['values'] for name, entry in statistics.items() if name.startswith('httpd'))


def series_of(statement, response_body):
    result = json.loads(response_body)['results'][0]
    check('InfluxDB accepts `%s`' % statement, 'error' not in result, result.get('error'))
    return result.get('series', [])


def subscriptions_in(series, db):
    """Name -> destinations without their tokens, from the result of SHOW SUBSCRIPTIONS."""
    rows = [row for database in series if database['name'] == db for row in database['values']]
    return {name: [re.sub('~subscriber:[^@]*@', '', url) for url in urls] for _, name, _, urls in rows}
