"""Hosts that report as Telegraf does: they write line protocol, and they can be scraped.

Each host has its own port and its own connections, and the hosts are spread evenly over the
interval. Each system that watches them has a `Hosts` of its own, which records when the bad samples
left.
"""

import asyncio
import collections
import functools
import random
import time

from harness.checks import check
from telegraf import gather

EVERY = 10  # seconds between two samples of a host
WRITE = 'POST %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s'
SCRAPED = 'HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length: %d\r\n\r\n%s'
END_OF_HEAD = b'\r\n\r\n'


class Hosts:
    """A host is a number. Its `usage_user` is 20 to 25, or 95 to 100 once it is in `busy`."""

    def __init__(self, count):
        self.count = count
        self.busy = set()
        self.samples = 0
        self.bad_samples = collections.defaultdict(list)  # host -> when each left, in seconds of CLOCK_MONOTONIC

    def sample(self, host):
        self.samples += 1
        if host in self.busy:
            self.bad_samples[host].append(time.monotonic())
        user = random.uniform(95, 100) if host in self.busy else random.uniform(20, 25)
        return gather(user, uptime=time.monotonic())

    async def write(self, addresses, path):
        """Writes until it is cancelled. Each host stays with one of the addresses."""
        began = time.time()
        await asyncio.gather(
            *(
                self.write_one(host, addresses[host % len(addresses)], path, began + EVERY * host / self.count)
                for host in range(self.count)
            )
        )

    async def write_one(self, host, address, path, due):
        await asyncio.sleep(due - time.time())
        # A member limits the connections from one address.
        own_address = '127.1.%d.%d' % divmod(host, 256)
        reader, writer = await asyncio.open_connection(*address.split(':'), local_addr=(own_address, 0))
        while True:
            lines = ''.join(point.as_line_protocol('h%d' % host, int(due)) for point in self.sample(host))
            writer.write((WRITE % (path, address, len(lines), lines)).encode())
            response = await reader.readuntil(END_OF_HEAD)
            check('a write is accepted', response.startswith(b'HTTP/1.1 204'), response)
            due += EVERY
            await asyncio.sleep(due - time.time())

    async def listen(self):
        """Serves metrics until the event loop ends. Returns the address of each host."""
        servers = [
            await asyncio.start_server(functools.partial(self.serve, host), '127.0.0.1') for host in range(self.count)
        ]
        return ['%s:%d' % server.sockets[0].getsockname() for server in servers]

    async def serve(self, host, reader, writer):
        try:
            while await reader.readuntil(END_OF_HEAD):
                text = ''.join(point.as_metrics() for point in self.sample(host))
                writer.write((SCRAPED % (len(text), text)).encode())
        except asyncio.IncompleteReadError, ConnectionError, asyncio.CancelledError:  # the run is over
            writer.close()
