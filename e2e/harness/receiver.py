#!/usr/bin/env python3
"""A fake HTTP receiver of alerts: it records each request, and responds as told.

Python programs start a `Receiver`. Shell scripts run this file, which serves until it is stopped:

receiver.py HOST:PORT FILE      appends a line of JSON for each alert to the file
"""

import dataclasses
import functools
import gzip
import http.client
import http.server
import json
import socketserver
import sys
import threading
import time
import urllib.parse


@dataclasses.dataclass
class Request:
    method: str
    path: str  # with the query
    headers: http.client.HTTPMessage
    body: bytes  # not compressed
    arrived: float  # seconds since 1970

    @property
    def name(self):
        """The first element of the path. With it, one receiver stands in for many."""
        return urllib.parse.urlsplit(self.path).path.split('/')[1]

    @functools.cached_property
    def json(self):
        return json.loads(self.body)

    def alert(self):
        """When the alert in the body arrived, what identifies it, and its texts."""
        return {'arrived': self.arrived} | {
            key: self.json[key] for key in ('id', 'time', 'level', 'message', 'details')
        }


@dataclasses.dataclass
class Reply:
    status: int = 200
    headers: dict = dataclasses.field(default_factory=dict)
    body: bytes = b''


class Listener(socketserver.BaseServer):
    """What all fake receivers share: they serve in a thread until the program ends."""

    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 1024  # many alerts can arrive at the same moment

    def serve_in_background(self):
        self.port = self.server_address[1]
        self.address = '%s:%d' % self.server_address
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], OSError):  # tests kill members in the middle of a request
            super().handle_error(request, client_address)


class Receiver(Listener, socketserver.ThreadingTCPServer):
    """`reply` gets each request before it is recorded, and returns a `Reply`. `file` gets a line
    for each alert.

    With an `ssl.SSLContext` as `tls`, it serves HTTPS.
    """

    def __init__(self, host='127.0.0.1', port=0, reply=lambda request: Reply(), file=None, tls=None):
        socketserver.ThreadingTCPServer.__init__(self, (host, port), _Connection)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.reply = reply
        self.file = file
        self.requests = {}  # name -> requests, in order of arrival
        self.serve_in_background()
        self.url = ('https://' if tls else 'http://') + self.address

    def received(self, name):
        return list(self.requests.get(name, ()))

    def alerts(self):
        """The alerts that were posted to /alerts, in order of arrival."""
        return [request.alert() for request in self.received('alerts')]

    def record(self, request):
        if self.file:
            with open(self.file, 'a') as file:  # one write: lines of two deliveries never mix
                file.write(json.dumps(request.alert()) + '\n')
        self.requests.setdefault(request.name, []).append(request)


class _Connection(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'

    def receive(self):
        arrived = time.time()
        request = Request(self.command, self.path, self.headers, self.read_body(), arrived)
        reply = self.server.reply(request)
        self.server.record(request)
        self.send_response(reply.status)
        for name, value in reply.headers.items():
            self.send_header(name, value)
        if reply.status == 204:
            self.end_headers()
        else:
            self.send_header('Content-Length', str(len(reply.body)))
            self.end_headers()
            self.wfile.write(reply.body)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = do_HEAD = receive

    def read_body(self):
        if self.headers.get('Transfer-Encoding') == 'chunked':
            body = b''.join(iter(self.read_chunk, b''))
        else:
            body = self.read_exactly(int(self.headers.get('Content-Length') or 0))
        return gzip.decompress(body) if self.headers.get('Content-Encoding') == 'gzip' else body

    def read_chunk(self):
        chunk = self.read_exactly(int(self.rfile.readline().strip() or b'0', 16))
        self.rfile.readline()
        return chunk

    def read_exactly(self, size):
        data = self.rfile.read(size)
        if len(data) < size:
            raise ConnectionError('the request is incomplete')
        return data

    def log_message(self, *_):
        pass


def main():
    address, file = sys.argv[1:]
    host, port = address.split(':')
    Receiver(host, int(port), file=file)
    threading.Event().wait()


if __name__ == '__main__':
    main()
