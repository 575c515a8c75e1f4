"""compose.yaml without Docker: each service is a pod with the file's commands, variables and
mounts.

No registry is used. Debian's influxd stands in for the image of InfluxDB, and `Telegraf` for
Telegraf. The workflow in .github runs the real ones.
"""

import graphlib
import json
import os
import pathlib
import ssl
import time
import tomllib
import urllib.parse

from harness.checks import until, until_equal
from harness.kubernetes import ROOT, RUN, run
from namespace import IMAGE, POLL

ALERT_WITHIN = 120  # seconds after the start

# What the official image has in its configuration file.
INFLUXDB_DEFAULTS = {
    'INFLUXDB_META_DIR': '/var/lib/influxdb/meta',
    'INFLUXDB_DATA_DIR': '/var/lib/influxdb/data',
    'INFLUXDB_DATA_WAL_DIR': '/var/lib/influxdb/wal',
}

# Conditions of `depends_on`, for `kubectl wait`.
CONDITIONS = {
    'service_started': 'jsonpath={.status.phase}=Running',
    'service_completed_successfully': 'jsonpath={.status.phase}=Succeeded',
}


def read_services():
    """Docker Compose validates the file, and resolves its anchors and paths."""
    return json.loads(run('docker-compose', '-f', 'compose.yaml', 'config', '--format=json'))['services']


class Site:
    def __init__(self, namespace):
        self.namespace = namespace
        self.services = read_services()
        self.telegraf = Telegraf(self.services.pop('telegraf'))
        self.pods = {}
        for name in self.services:
            spec = {'clusterIP': 'None', 'publishNotReadyAddresses': True, 'selector': {'name': name}}
            namespace.create('Service', name, spec=spec)

    def up(self):
        needs = {name: service.get('depends_on', {}) for name, service in self.services.items()}
        for name in graphlib.TopologicalSorter(needs).static_order():
            for other, need in needs[name].items():
                self.pods[other].wait(CONDITIONS[need['condition']])
            self.pods[name] = self.start(name, self.services[name])

    def down(self):
        self.namespace.kubectl('delete', 'pods', '--all')

    def start(self, name, service):
        options = {'command': service['entrypoint'], 'args': service['command'], 'env': service.get('environment')}
        if name == 'influxdb':
            options['env'] = INFLUXDB_DEFAULTS | options['env']
            options |= {'image': 'localhost/influxd:e2e', 'securityContext': {'runAsUser': 0}}
        if 'healthcheck' in service:
            command = service['healthcheck']['test'][1:]
            options['readinessProbe'] = {'exec': {'command': command}, 'periodSeconds': 5, 'timeoutSeconds': 30}
        mounts = [(self.source(mount), mount['target'], mount.get('read_only', False)) for mount in service['volumes']]
        return self.namespace.run(name, mounts, **options)

    def source(self, mount):
        """As in Docker, a new volume gets the owner of the image's folder that it covers."""
        if mount['type'] == 'bind':
            return mount['source']
        volume = self.namespace.folder / mount['source']
        if not volume.exists():
            volume.mkdir()
            images = ['ctr', '-a', RUN / 'containerd.sock', '-n', 'k8s.io', 'images']
            run(*images, 'mount', IMAGE, volume)
            covered = volume / mount['target'].lstrip('/')
            owner = covered.stat().st_uid if covered.exists() else 0
            run(*images, 'unmount', volume)
            os.chown(volume, owner, owner)
        return volume

    def await_cluster(self):
        """Waits for three healthy members that see each other, and returns the cluster's ID."""
        for name in ['kapacitor-1', 'kapacitor-2', 'kapacitor-3']:
            self.pods[name].wait('condition=Ready')
        first = self.pods['kapacitor-1']
        listed = ['kapacitorctl', 'member', 'list']
        until_equal('three members are alive', lambda: first.exec(*listed).count('alive'), 3, interval=POLL)
        return json.loads(first.server().call('GET', '/kapacitor/v1/cluster'))['cluster-id']


class Telegraf:
    """Does what the service's configuration says about the input x509_cert and the output."""

    def __init__(self, service):
        files = {mount['target']: pathlib.Path(mount['source']) for mount in service['volumes']}
        config = tomllib.loads(files['/etc/telegraf/telegraf.conf'].read_text())
        self.interval = int(config['agent']['flush_interval'].removesuffix('s'))
        self.output = config['outputs']['influxdb'][0]
        source = config['inputs']['x509_cert'][0]['sources'][0]
        self.series = 'x509_cert,host=%s,source=file://%s' % (config['agent']['hostname'], source)
        end = run('openssl', 'x509', '-noout', '-enddate', '-in', files[source])
        self.expires = ssl.cert_time_to_seconds(end.strip().removeprefix('notAfter='))

    def flush(self, pods):
        url = urllib.parse.urlsplit(self.output['urls'][0])
        influxdb = pods[url.hostname].server(url.port, '/ping')
        database = self.output['database']
        influxdb.call('POST', '/query?q=CREATE+DATABASE+' + database)
        influxdb.post_lines('/write?db=' + database, '%s expiry=%di' % (self.series, self.expires - time.time()))


def test_the_file_binds_to_localhost_and_builds_with_our_rust():
    addresses = {port.get('host_ip') for service in read_services().values() for port in service.get('ports', [])}
    assert addresses == {'127.0.0.1'}, 'all ports are bound to localhost'
    assert 'ports' not in read_services()['influxdb'], 'it has no login, so any web page could query it'
    version = tomllib.loads((ROOT / 'rust-toolchain.toml').read_text())['toolchain']['channel']
    assert '/rust:%s-' % version in (ROOT / 'Dockerfile').read_text(), 'the Dockerfile names Rust ' + version


def test_the_site_forms_a_cluster_and_shows_an_alert(namespace):
    site = Site(namespace)
    deadline = time.monotonic() + ALERT_WITHIN
    site.up()

    def shows_alert():
        site.telegraf.flush(site.pods)
        member = site.pods['kapacitor-1'].server()
        page = urllib.parse.urljoin('/', member.ask('GET', '/').headers['Location'])
        return 'has expired' in member.call('GET', page)

    until('the status page shows an alert', shows_alert, deadline - time.monotonic(), site.telegraf.interval)
    cluster = site.await_cluster()
    site.down()
    site.up()
    assert site.await_cluster() == cluster, 'it is the same cluster after a restart'
