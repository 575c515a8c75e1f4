"""Finds ports for programs that cannot choose their own."""

import itertools
import random
import socket

from .checks import CheckFailed

# Below the kernel's ephemeral range, so that no outgoing connection can take one meanwhile.
PORTS = range(10_000, 32_000)
# Each port comes once in a round, so two threads do not get the same one.
_candidates = itertools.cycle(random.sample(PORTS, len(PORTS)))


def is_free(host, port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((host, port))
        except OSError:
            return False
    return True


def free_port(host='127.0.0.1'):
    for port in itertools.islice(_candidates, len(PORTS)):
        if is_free(host, port):
            return port
    raise CheckFailed('no free port on ' + host)
