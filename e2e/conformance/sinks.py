"""The fake receivers of an API case, and what they have captured, in the form that the cases
expect.
"""

import json
import urllib.parse

from harness.receiver import Receiver, Reply
from harness.socket_receivers import MailReceiver, TcpReceiver, UdpReceiver

# Tags of BER, the encoding of SNMP.
INTEGER = 2
OCTET_STRING = 4
OBJECT_IDENTIFIER = 6
SEQUENCES = (0x30, 0xA4, 0xA6, 0xA7)  # the plain one, and the three kinds of notification


class Sinks:
    """One HTTP receiver, and a receiver for each other (kind, name) that a case uses.

    They serve one case at a time.
    """

    def __init__(self):
        self.http = Receiver(reply=self.reply)
        self.others = {}
        self.replies = {}

    def begin_case(self, replies):
        """`replies`: name -> a reply, or a list of them whose last one is repeated."""
        self.replies = replies
        self.http.requests.clear()
        for receiver in self.others.values():
            receiver.messages.clear()

    def reply(self, request):
        reply = self.replies.get(request.name, {})
        if isinstance(reply, list):
            reply = reply[min(len(self.http.received(request.name)), len(reply) - 1)]
        headers = reply.get('headers', {'Content-Type': 'application/json'})
        return Reply(reply.get('status', 200), headers, reply.get('body', '').encode())

    def receiver(self, kind, name):
        if (kind, name) not in self.others:
            start = {
                'tcp': lambda: TcpReceiver(b'ok' if name == 'sensu' else None),
                'udp': UdpReceiver,
                'smtp': MailReceiver,
            }
            self.others[kind, name] = start[kind]()
        return self.others[kind, name]

    def captured(self, step):
        """`step`: the value of `captured` in a case."""
        kind = step['kind']
        name = step.get('name', '')
        if kind == 'http':
            return [describe(request, step) for request in self.http.received(name)]
        messages = list(self.receiver(kind, name).messages)
        if kind == 'udp':
            return [decode_trap(packet) for packet in messages]
        if kind == 'tcp' and not step.get('exact'):
            return [json.loads(text) for text in messages]
        return messages


def describe(request, step):
    seen = {'method': request.method, 'path': request.path}
    text = request.body.decode('utf-8', 'replace')
    if step.get('headers'):
        headers = {name.title(): value for name, value in request.headers.items()}
        seen['headers'] = {name: headers.get(name) for name in step['headers']}
    if step.get('exact'):
        seen['text'] = text
    elif 'urlencoded' in request.headers.get('Content-Type', ''):
        seen['form'] = dict(urllib.parse.parse_qsl(text, True))
    else:
        try:
            seen['json'] = json.loads(text)
        except ValueError:
            seen['text'] = text
    return seen


def decode_trap(packet):
    trap = decode_ber(packet)[0]
    trap[2][0] = 'request-id'
    return trap


def decode_ber(data):
    """Decodes as much of BER as an SNMP trap needs, into nested lists."""
    values = []
    while data:
        tag, length = data[:2]
        start = 2
        if length & 128:  # the other bits count the bytes of the length
            start += length & 127
            length = int.from_bytes(data[2:start], 'big')
        content = data[start : start + length]
        data = data[start + length :]
        if tag in SEQUENCES:
            values.append(decode_ber(content))
        elif tag == OBJECT_IDENTIFIER:
            values.append(decode_object_identifier(content))
        elif tag == OCTET_STRING:
            values.append(content.decode('utf-8', 'replace'))
        else:
            values.append({'tag': tag, 'int': int.from_bytes(content, 'big', signed=tag == INTEGER)})
    return values


def decode_object_identifier(content):
    numbers = list(divmod(content[0], 40))
    number = 0
    for byte in content[1:]:
        number = number << 7 | byte & 127
        if not byte & 128:
            numbers.append(number)
            number = 0
    return '.'.join(map(str, numbers))
