"""HTTPS from the images: the public roots, and a company's CA that is added as the docs say."""

import json
import ssl

from harness.checks import DEADLINE, until
from harness.influxd import Influxd
from harness.kubernetes import NODE_IP, run
from harness.receiver import Receiver, Reply
from namespace import POLL, Pod

# No public server is in reach, so ours only names a public root as its issuer. A client that knows
# this root objects to the signature. One that does not know it objects to the issuer.
PUBLIC_ROOT = '/C=US/O=Internet Security Research Group/CN=ISRG Root X1'
KNOWN = 'BadSignature'
UNKNOWN = 'UnknownIssuer'


class Host:
    """A host name that leads to this machine, with a certificate from a new CA, and a receiver."""

    def __init__(self, namespace, name, issuer):
        namespace.name_this_machine(name)
        self.name = '%s.%s.svc.cluster.local' % (name, namespace.name)
        folder = namespace.folder / name
        folder.mkdir()
        self.ca = folder / 'ca.crt'
        self.certificate = folder / 'tls.crt'
        self.key = folder / 'tls.key'
        # Names are compared by their bytes, and the public root's consists of printable strings.
        (folder / 'req.conf').write_text('[req]\ndistinguished_name=name\nstring_mask=nombstr\n[name]\n')
        issue = ['openssl', 'req', '-config', folder / 'req.conf', '-x509', '-newkey', 'rsa:2048', '-nodes']
        authority = ['-subj', issuer, '-addext', 'basicConstraints=CA:TRUE']
        run(*issue, *authority, '-keyout', folder / 'ca.key', '-out', self.ca)
        server = ['-subj', '/CN=' + name, '-addext', 'subjectAltName=DNS:' + self.name]
        run(*issue, *server, '-CA', self.ca, '-CAkey', folder / 'ca.key', '-keyout', self.key, '-out', self.certificate)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.certificate, self.key)
        self.receiver, self.url = self.serve(lambda request: Reply(body=b'ok'))

    def serve(self, reply):
        receiver = Receiver(NODE_IP, reply=reply, tls=self.tls)
        return receiver, 'https://%s:%d' % (self.name, receiver.port)

    def serve_in_front_of(self, server):
        """Returns the URL of a proxy that ends TLS."""

        def forward(request):
            headers = {'Content-Type': request.headers.get('Content-Type', '')}
            response = server.ask(request.method, request.path, request.body, headers)
            kept = {name: response.headers[name] for name in ['Content-Type', 'X-Influxdb-Version']}
            return Reply(response.status, kept, response.body)

        _, url = self.serve(forward)
        return url


def check_public_root(pod, public, expected):
    pod.alert('public', ".crit(lambda: TRUE).post('%s')" % public.url)
    line = pod.log_line('failed to deliver', 'public', 'certificate')
    assert expected in line, '%s reports %s' % (pod.name, expected)


def test_the_guide_reaches_slack_and_influxdb_behind_a_private_ca(namespace):
    kubectl = namespace.kubectl
    company = Host(namespace, 'company', '/CN=Company CA')
    public = Host(namespace, 'public', PUBLIC_ROOT)
    member = Pod(namespace, 'demo-0')

    def wait(condition, *resources):
        kubectl('wait', '--for=condition=' + condition, '--timeout=240s', *resources)

    kubectl('create', 'secret', 'generic', 'slack', '--from-literal=url=%s/slack' % company.url)
    kubectl('apply', '-f', 'examples/minimal.yaml', '-f', 'examples/task.yaml')
    wait('Ready', 'kc/demo', 'kt/cpu', 'kh/slack')
    member.write('/cluster/write?db=telegraf&rp=autogen', 'cpu,host=a usage_user=99')
    member.log_line('failed to deliver', UNKNOWN, 'trustedCA')

    with Influxd(namespace.folder / 'influxd') as influxd:
        influxd.run()
        influxd.query('CREATE DATABASE telegraf')
        influxdb = {'name': 'main', 'urls': [company.serve_in_front_of(influxd)]}
        spec = {'trustedCA': {'name': 'company-ca'}, 'influxdb': [influxdb]}
        kubectl('create', 'configmap', 'company-ca', '--from-literal=ca.crt=no certificate')
        kubectl('patch', 'kc/demo', '--type=merge', '-p', json.dumps({'spec': spec}))
        wait('Stalled', 'kc/demo')
        kubectl('delete', 'configmap', 'company-ca')
        kubectl('create', 'configmap', 'company-ca', '--from-file=ca.crt=%s' % company.ca)
        wait('Ready', 'kc/demo')
        until('the waiting alert arrives', lambda: company.receiver.received('slack'), interval=POLL)
        check_public_root(member, public, KNOWN)

        until('the members subscribe', lambda: len(influxd.subscriptions('telegraf')) == 3, interval=POLL)
        kubectl('delete', 'kc/demo', '--timeout=%ds' % DEADLINE)
        assert not influxd.subscriptions('telegraf'), 'the operator trusts the CA, too'


def test_a_mounted_certificate_adds_to_the_public_roots_and_a_bundle_replaces_them(namespace):
    company = Host(namespace, 'company', '/CN=Company CA')
    public = Host(namespace, 'public', PUBLIC_ROOT)
    check_public_root(namespace.run('plain'), public, KNOWN)
    for name, expected in [('company-ca', KNOWN), ('ca-certificates', UNKNOWN)]:
        pod = namespace.run(name, mounts=[(company.ca, '/etc/ssl/certs/%s.crt' % name, True)])
        pod.alert('private', ".crit(lambda: TRUE).post('%s/%s')" % (company.url, name))
        until('the alert arrives', lambda: company.receiver.received(name), interval=POLL)
        check_public_root(pod, public, expected)


def test_a_certificate_that_cannot_be_read_is_named(namespace):
    private = namespace.folder / 'ca.crt'
    private.touch(mode=0o600)
    pod = namespace.run('member', mounts=[(private, '/etc/ssl/certs/company-ca.crt', True)])
    pod.server()
    pod.log_line('lvl=warn', 'company-ca.crt', 'Permission denied')
