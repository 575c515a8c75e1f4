"""One Kubernetes with the operator for all tests, and a namespace for each."""

import secrets

import pytest

from harness import kubernetes
from namespace import Namespace


def pytest_addoption(parser):
    parser.addoption('--programs', required=True, help='directory of the static programs')


def pytest_configure(config):
    """Starts Kubernetes. A fixture would do so again in each of the processes that run tests."""
    if hasattr(config, 'workerinput'):
        return
    kubernetes.check_none_is_running()
    kubernetes.install('docker-compose')
    config.add_cleanup(kubernetes.stop)
    kubernetes.start(config.getoption('programs'))
    kubernetes.install_operator()


@pytest.fixture
def namespace(tmp_path):
    namespace = Namespace('containers-' + secrets.token_hex(4), tmp_path)
    yield namespace
    print(namespace.diagnosis())  # pytest shows it if the test has failed
    namespace.delete()
