#!/usr/bin/env python3
"""Runs the shipped images on the test Kubernetes: alone, with the operator, and as in compose.yaml.

main.py PROGRAMS    folder of the static programs. Needs root.
"""

import concurrent.futures
import pathlib
import sys
import tempfile
import traceback

import compose
import image
import trust
from harness import kubernetes
from namespace import Namespace

TESTS = [
    compose.the_file_binds_to_localhost_and_builds_with_our_rust,
    compose.the_site_forms_a_cluster_and_shows_an_alert,
    image.it_works_without_options,
    image.it_reads_a_mounted_configuration_and_knows_time_zones,
    trust.the_guide_reaches_slack_and_influxdb_behind_a_private_ca,
    trust.a_mounted_certificate_adds_to_the_public_roots_and_a_bundle_replaces_them,
    trust.a_certificate_that_cannot_be_read_is_named,
]


def passes(number, test):
    name = '%s: %s' % (test.__module__, test.__name__.replace('_', ' '))
    with tempfile.TemporaryDirectory() as folder:
        namespace = Namespace('containers-%d' % number, pathlib.Path(folder))
        try:
            test(namespace)
        except Exception:
            print('FAIL', name, traceback.format_exc(), namespace.diagnosis(), sep='\n', flush=True)
            return False
        finally:
            namespace.delete()
    print('ok  ', name, flush=True)
    return True


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    kubernetes.check_none_is_running()
    kubernetes.install('docker-compose')
    try:
        kubernetes.start(sys.argv[1])
        kubernetes.install_operator()
        with concurrent.futures.ThreadPoolExecutor(len(TESTS)) as pool:
            results = list(pool.map(passes, range(len(TESTS)), TESTS))
    finally:
        kubernetes.stop()
    print('%d passed, %d failed' % (results.count(True), results.count(False)))
    sys.exit(not all(results))


if __name__ == '__main__':
    main()
