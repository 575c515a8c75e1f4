#!/usr/bin/env python3
"""Stands in for a CSI driver on one node: each claim gets a folder and a `local` volume, which are
deleted with it.

provisioner.py API_URL CERTIFICATES VOLUMES
"""

import http.client
import json
import pathlib
import shutil
import ssl
import sys
import threading
import time
import urllib.request

NAME = 'e2e-kube/local'
VOLUMES = '/api/v1/persistentvolumes'
CLAIMS = '/api/v1/persistentvolumeclaims'
RESYNC_SECONDS = 5


class Provisioner:
    def __init__(self, url, certificates, folder):
        self.url = url
        self.folder = pathlib.Path(folder)
        tls = ssl.create_default_context(cafile=certificates + '/ca.crt')
        tls.load_cert_chain(certificates + '/admin.crt', certificates + '/admin.key')
        no_proxy = urllib.request.ProxyHandler({})
        self.opener = urllib.request.build_opener(no_proxy, urllib.request.HTTPSHandler(context=tls))

    def request(self, method, path, body=None):
        data = body and json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, {'Content-Type': 'application/json'}, method=method)
        return self.opener.open(request, timeout=60)

    def watch(self, path):
        """Yields objects as they change.

        Each request begins with all of them, so what has failed is tried again.
        """
        while True:
            try:
                with self.request('GET', '%s?watch=true&timeoutSeconds=%d' % (path, RESYNC_SECONDS)) as lines:
                    events = map(json.loads, lines)
                    yield from (event['object'] for event in events if event['type'] in ('ADDED', 'MODIFIED'))
            except (OSError, ValueError, http.client.HTTPException) as error:
                print('failed to watch', path, error, flush=True)
                time.sleep(1)

    def run(self, path, handle):
        for item in self.watch(path):
            try:
                handle(item)
            except OSError as error:
                print('failed to handle', item['metadata']['name'], error, flush=True)

    def provision(self, claim):
        metadata = claim['metadata']
        spec = claim['spec']
        annotations = metadata.get('annotations', {})
        node = annotations.get('volume.kubernetes.io/selected-node')
        is_ours = annotations.get('volume.kubernetes.io/storage-provisioner') == NAME
        if not is_ours or not node or 'volumeName' in spec or 'deletionTimestamp' in metadata:
            return
        name = 'pvc-' + metadata['uid']
        (self.folder / name).mkdir(0o770, exist_ok=True)
        with self.request('GET', '/apis/storage.k8s.io/v1/storageclasses/' + spec['storageClassName']) as response:
            storage_class = json.load(response)
        on_node = {'key': 'kubernetes.io/hostname', 'operator': 'In', 'values': [node]}
        volume = {
            'metadata': {'name': name, 'annotations': {'pv.kubernetes.io/provisioned-by': NAME}},
            'spec': {
                'storageClassName': spec['storageClassName'],
                'persistentVolumeReclaimPolicy': storage_class['reclaimPolicy'],
                'accessModes': spec['accessModes'],
                'capacity': spec['resources']['requests'],
                'claimRef': {key: metadata[key] for key in ('namespace', 'name', 'uid')},
                # Unlike `hostPath`, a `local` volume gets the pod's fsGroup.
                'local': {'path': str(self.folder / name)},
                'nodeAffinity': {'required': {'nodeSelectorTerms': [{'matchExpressions': [on_node]}]}},
            },
        }
        self.request('POST', VOLUMES, volume).close()

    def reclaim(self, volume):
        name = volume['metadata']['name']
        is_ours = volume['metadata'].get('annotations', {}).get('pv.kubernetes.io/provisioned-by') == NAME
        is_released = volume['status'].get('phase') == 'Released'
        if is_ours and is_released and volume['spec']['persistentVolumeReclaimPolicy'] == 'Delete':
            if (self.folder / name).exists():
                shutil.rmtree(self.folder / name)
            self.request('DELETE', VOLUMES + '/' + name).close()


if __name__ == '__main__':
    provisioner = Provisioner(*sys.argv[1:])
    threading.Thread(target=provisioner.run, args=(VOLUMES, provisioner.reclaim), daemon=True).start()
    provisioner.run(CLAIMS, provisioner.provision)
