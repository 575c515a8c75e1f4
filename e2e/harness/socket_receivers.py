"""Fake receivers of alerts that do not speak HTTP.

Each has a free port on loopback, and a list of messages.
"""

import email
import email.policy
import re
import socketserver

from .checks import DEADLINE
from .receiver import Listener

ANY_PORT = ('127.0.0.1', 0)


class TcpReceiver(Listener, socketserver.TCPServer):
    """A message is the text of a connection. Connections are served in turn, so messages keep their
    order.

    `acknowledgement` is sent once a JSON object has ended, as Sensu does.
    """

    def __init__(self, acknowledgement=None):
        socketserver.TCPServer.__init__(self, ANY_PORT, _TcpConnection)
        self.acknowledgement = acknowledgement
        self.messages = []
        self.serve_in_background()


class _TcpConnection(socketserver.BaseRequestHandler):
    def handle(self):
        text = b''
        self.request.settimeout(DEADLINE)
        while data := self.request.recv(65536):
            text += data
            if self.server.acknowledgement and text.rstrip().endswith(b'}'):
                self.request.sendall(self.server.acknowledgement)
                break
        self.server.messages.append(text.decode('utf-8', 'replace'))


class UdpReceiver(Listener, socketserver.UDPServer):
    """A message is the bytes of a packet."""

    allow_reuse_address = False  # two UDP sockets could get the same port

    def __init__(self):
        socketserver.UDPServer.__init__(self, ANY_PORT, _Packet)
        self.messages = []
        self.serve_in_background()


class _Packet(socketserver.BaseRequestHandler):
    def handle(self):
        data, _ = self.request
        self.server.messages.append(data)


class MailReceiver(Listener, socketserver.ThreadingTCPServer):
    """A message is a dictionary with the envelope, some headers and the body of a mail."""

    def __init__(self):
        socketserver.ThreadingTCPServer.__init__(self, ANY_PORT, _SmtpSession)
        self.messages = []
        self.serve_in_background()


class _SmtpSession(socketserver.StreamRequestHandler):
    def handle(self):
        self.say('220 sink ESMTP')
        envelope = {'envelope_from': '', 'envelope_to': []}
        for line in map(bytes.decode, self.rfile):
            command = line[:4].upper()
            if command == 'QUIT':
                self.say('221 bye')
                return
            if command == 'EHLO':
                self.say('250-sink')
                self.say('250 8BITMIME')
                continue
            if command == 'MAIL':
                envelope = {'envelope_from': _address_in(line), 'envelope_to': []}
            elif command == 'RCPT':
                envelope['envelope_to'].append(_address_in(line))
            elif command == 'DATA':
                self.say('354 go')
                self.server.messages.append(envelope | self.read_mail())
            self.say('250 ok')

    def say(self, line):
        self.wfile.write(line.encode() + b'\r\n')

    def read_mail(self):
        text = b''
        for line in self.rfile:
            if line == b'.\r\n':
                break
            text += line[1:] if line.startswith(b'..') else line
        mail = email.message_from_bytes(text, policy=email.policy.default)
        message = {
            'from': mail['From'],
            'to': mail['To'],
            'subject': mail['Subject'],
            'content_type': mail.get_content_type(),
            'body': mail.get_body(('html', 'plain')).get_content().replace('\r\n', '\n'),
        }
        if mail.is_multipart():
            message['text'] = mail.get_body(('plain',)).get_content().replace('\r\n', '\n')
        return message


def _address_in(command):
    return re.search('<(.*?)>', command).group(1)
