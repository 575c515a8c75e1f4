"""HTTP requests, each on a connection of its own or on one that is kept open."""

import contextlib
import http.client
import json
import typing

from .checks import DEADLINE


class Response(typing.NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes


class Connection(http.client.HTTPConnection):
    """A connection to `HOST:PORT` that is opened by its first request, or by `connect`."""

    def __init__(self, address, timeout=DEADLINE):
        super().__init__(address, timeout=timeout)

    def ask(self, method, path, body=None, headers=None):
        """Returns the response, whatever its status.

        A body that is neither text nor bytes is sent as JSON.
        """
        if isinstance(body, (dict, list)):
            body = json.dumps(body)
        self.request(method, path, body.encode() if isinstance(body, str) else body, headers or {})
        response = self.getresponse()
        return Response(response.status, response.headers, response.read())

    def call(self, method, path, body=None, headers=None):
        """Returns the text of a successful response. Any other status is an OSError."""
        response = self.ask(method, path, body, headers)
        if response.status >= 300:
            raise OSError('%s %s: %d %s' % (method, path, response.status, response.body[:300]))
        return response.body.decode()

    def post_lines(self, path, lines, headers: dict[str, str] | None = None):
        """Posts line protocol. Any status but 204 is an OSError."""
        response = self.ask('POST', path, lines, headers)
        if response.status != 204:
            raise OSError('write refused: %d %s' % (response.status, response.body[:300]))


class Server:
    """An HTTP server at `HOST:PORT`. Each request has a new connection, so threads can share it."""

    def __init__(self, address, timeout=DEADLINE):
        self.address = address
        self.url = 'http://' + address
        self.timeout = timeout
        self.writer_login: dict[str, str] = {}  # the headers of `post_lines`

    def connection(self):
        """For many requests in a row."""
        return Connection(self.address, self.timeout)

    def ask(self, method, path, body=None, headers=None):
        with contextlib.closing(self.connection()) as connection:
            return connection.ask(method, path, body, headers)

    def call(self, method, path, body=None, headers=None):
        with contextlib.closing(self.connection()) as connection:
            return connection.call(method, path, body, headers)

    def post_lines(self, path, lines):
        with contextlib.closing(self.connection()) as connection:
            connection.post_lines(path, lines, self.writer_login)
