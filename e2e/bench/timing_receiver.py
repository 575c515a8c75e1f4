"""An HTTP receiver that notes when alerts arrive, or misbehaves as its path says.

The delay of harness/receiver.py would be part of each figure. This receiver has a process of its
own, so that it never waits for the threads that write points, and it parses as little as it can.

/ok responds 200 after 5 ms; /refuse responds 500 at once; /hang never responds; the body of
/endless never ends. An arrival has the alert's message, the time, and the number of the connection.
Times are seconds of CLOCK_MONOTONIC, which all processes share.
"""

import asyncio
import json
import re
import subprocess
import sys
import time

from harness.api import Server

MESSAGE = re.compile(rb'"message":"([^"]*)"')
LENGTH = re.compile(rb'\r\ncontent-length: *(\d+)', re.I)
OK = b'HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n'
REFUSED = b'HTTP/1.1 500 Internal Server Error\r\nContent-Length: 0\r\n\r\n'
ENDLESS = b'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n'
RESPONSE_TIME = 0.005  # seconds
ARRIVALS = []


class Connection(asyncio.Protocol):
    number = 0

    def connection_made(self, transport):
        self.transport = transport
        self.buffer = b''
        Connection.number += 1
        self.number = Connection.number

    def data_received(self, data):
        now = time.monotonic()
        self.buffer += data
        while (end := self.buffer.find(b'\r\n\r\n')) >= 0:
            head = self.buffer[:end]
            length = LENGTH.search(head)
            size = end + 4 + (int(length.group(1)) if length else 0)
            if len(self.buffer) < size:
                return
            body = self.buffer[end + 4 : size]
            self.buffer = self.buffer[size:]
            self.request(now, head, body)

    def request(self, now, head, body):
        path = head.split(b' ', 2)[1]
        if head.startswith(b'GET'):
            answer = json.dumps(len(ARRIVALS) if path == b'/count' else {'arrivals': ARRIVALS}).encode()
            self.transport.write(b'HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n' % len(answer) + answer)
        elif path == b'/ok':
            message = MESSAGE.search(body)
            ARRIVALS.append((message.group(1).decode() if message else '', now, self.number))
            asyncio.get_running_loop().call_later(RESPONSE_TIME, self.transport.write, OK)
        elif path == b'/refuse':
            self.transport.write(REFUSED)
        elif path == b'/endless':
            self.transport.write(ENDLESS)
            self.drip()

    def drip(self):
        if not self.transport.is_closing():
            self.transport.write(b'1\r\nx\r\n')
            asyncio.get_running_loop().call_later(0.1, self.drip)


async def serve(host):
    server = await asyncio.get_running_loop().create_server(Connection, host, 0, backlog=1024)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


class TimingReceiver:
    """The benchmark's handle to the receiver process. The end of a `with` block kills it."""

    def __init__(self, host='127.0.0.1'):
        self.process = subprocess.Popen([sys.executable, __file__, host], stdout=subprocess.PIPE)
        self.server = Server('%s:%d' % (host, int(self.process.stdout.readline())), timeout=60)
        self.url = self.server.url
        self.handler = {'id': 'h', 'kind': 'post', 'options': {'url': self.url + '/ok'}}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def ask(self, path):
        return json.loads(self.server.call('GET', path))

    def arrivals_by_number(self):
        """For alerts whose message is a number: that number -> the times at which it arrived."""
        arrivals = {}
        for message, when, _ in self.ask('/seen')['arrivals']:
            arrivals.setdefault(int(message), []).append(when)
        return arrivals


def percentile(values, share):
    """The value below which a share of the sorted values lies."""
    return values[min(len(values) - 1, int(len(values) * share))] if values else float('nan')


if __name__ == '__main__':
    asyncio.run(serve(sys.argv[1]))
