"""The namespace of one test. Its pods get no more than `docker run` would give them."""

import json

from harness import api, kubernetes
from harness.checks import DEADLINE, until

IMAGE = 'localhost/kapacitord:e2e'
POLL = 0.5  # seconds


class Namespace:
    def __init__(self, name, folder):
        self.name = name
        self.folder = folder
        self.kubectl('create', 'namespace', name)
        self.kubectl('wait', '--for=create', 'serviceaccount/default')

    def kubectl(self, *words, **options):
        return kubernetes.run('kubectl', '-n', self.name, *words, **options)

    def create(self, kind, name, **fields):
        metadata = {'name': name, 'labels': {'name': name}}
        manifest = {'apiVersion': 'v1', 'kind': kind, 'metadata': metadata, **fields}
        self.kubectl('create', '-f', '-', stdin=json.dumps(manifest))

    def run(self, name, mounts=(), env=None, **container):
        """Starts a pod, by default a member. Each mount is (source, target, is read-only)."""
        container = {'name': name, 'image': IMAGE, 'volumeMounts': []} | container
        container['env'] = [{'name': key, 'value': value} for key, value in (env or {}).items()]
        volumes = []
        for source, target, is_read_only in mounts:
            volume = 'mount-%d' % len(volumes)
            volumes.append({'name': volume, 'hostPath': {'path': str(source)}})
            container['volumeMounts'].append({'name': volume, 'mountPath': target, 'readOnly': is_read_only})
        spec = {
            'containers': [container],
            'volumes': volumes,
            'restartPolicy': 'Never',
            'enableServiceLinks': False,
            'automountServiceAccountToken': False,
        }
        self.create('Pod', name, spec=spec)
        return Pod(self, name)

    def name_this_machine(self, name):
        """Lets pods reach servers of the test under this host name."""
        self.create('Service', name, spec={'clusterIP': 'None'})
        self.create('Endpoints', name, subsets=[{'addresses': [{'ip': kubernetes.NODE_IP}]}])

    def diagnosis(self):
        pods = self.kubectl('get', 'pods', '-o', 'name').split()
        logs = [self.kubectl('logs', '--prefix', '--tail=20', pod, may_fail=True) for pod in pods]
        return '\n'.join([self.kubectl('get', 'kapacitorclusters,pods,events'), *logs])

    def delete(self):
        self.kubectl('delete', 'namespace', self.name, '--wait=false')
        self.kubectl('delete', 'pods', '--all', '--now')


class Pod:
    def __init__(self, namespace, name):
        self.kubectl = namespace.kubectl
        self.name = name

    def status(self):
        return json.loads(self.kubectl('get', 'pod', self.name, '-o', 'json'))['status']

    def wait(self, condition):
        self.kubectl('wait', 'pod', self.name, '--for=' + condition, '--timeout=%ds' % DEADLINE)

    def server(self, port=9092, ping='/kapacitor/v1/ready'):
        """Waits until its HTTP API responds."""
        self.wait('jsonpath={.status.phase}=Running')
        server = api.Server('%s:%d' % (self.status()['podIP'], port))
        until(self.name + ' responds', lambda: server.ask('GET', ping).status < 300, interval=POLL)
        return server

    def write(self, path: str, lines: str) -> None:
        """Writes from outside the container, which takes the write token."""
        server = self.server()
        server.writer_login = {'Authorization': 'Token ' + self.exec('kapacitorctl', 'write-token', 'show').strip()}
        server.post_lines(path, lines)

    def exec(self, *words, stdin=''):
        return self.kubectl('exec', '-i', self.name, '--', *words, stdin=stdin)

    def file(self, path):
        """Where this machine sees a file of the container."""
        container = self.status()['containerStatuses'][0]['containerID'].removeprefix('containerd://')
        tasks = kubernetes.RUN / 'containerd/io.containerd.runtime.v2.task/k8s.io'
        return tasks / container / 'rootfs' / path.lstrip('/')

    def alert(self, task, properties):
        """Defines a task with these properties of `alert`, and writes a point of midnight UTC."""
        self.server()
        script = "stream|from().measurement('%s')|alert()%s" % (task, properties)
        self.exec('kapacitor', 'define', task, '-dbrp', 'db.rp', '-tick', '/dev/stdin', stdin=script)
        self.exec('kapacitor', 'enable', task)
        self.write('/write?db=db&rp=rp&precision=s', task + ' v=1 1767225600')

    def log_line(self, *parts):
        """Waits for a line of its log that has all these parts."""

        def find():
            lines = self.kubectl('logs', self.name).splitlines()
            return next((line for line in lines if all(part in line for part in parts)), None)

        return until('%s logs %s' % (self.name, parts), find, interval=POLL)
