"""The fake receivers of an API case, and what they have captured, in the form that the cases expect."""

import json
import urllib.parse

from harness.receiver import Receiver, Reply
from harness.socket_receivers import MailReceiver, TcpReceiver, UdpReceiver


class Sinks:
    """One HTTP receiver, and a receiver for each other (kind, name) that a case uses. They serve one case at a time."""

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
    trap = ber(packet)[0]
    trap[2][0] = 'request-id'
    return trap


def ber(b):
    """Decode BER (enough for an SNMP trap) into nested [tag, value] lists."""
    out = []
    while b:
        tag, n = b[:2]
        i = 2
        if n & 128:
            k = n & 127
            n = int.from_bytes(b[2 : 2 + k], 'big')
            i += k
        v, b = b[i : i + n], b[i + n :]
        if tag in (0x30, 0xA7, 0xA6, 0xA4):
            out.append(ber(v))
            continue
        if tag == 6:
            o = [v[0] // 40, v[0] % 40]
            acc = 0
            for c in v[1:]:
                acc = acc << 7 | c & 127
                if not c & 128:
                    o.append(acc)
                    acc = 0
            out.append('.'.join(map(str, o)))
        elif tag == 4:
            out.append(v.decode('utf-8', 'replace'))
        else:
            out.append({'tag': tag, 'int': int.from_bytes(v, 'big', signed=tag == 2)})
    return out
