"""A network of hosts on this machine, in which any path can be cut. Nothing outside the run sees
it.

A host is a number: the last part of its address. Each has a network namespace, and a bridge
connects them.
"""

import os
import subprocess
import sys

HERE = 100  # the host of this program and of the receivers


def isolate():
    """Starts this program again in namespaces of its own, so that several runs can use the same
    addresses.
    """
    if os.environ.get('E2E_ISOLATED'):
        return
    os.environ['E2E_ISOLATED'] = '1'
    os.environ['PATH'] += ':/usr/sbin'  # for nft
    as_root = [] if os.getuid() == 0 else ['--user', '--map-root-user']
    os.execvp('unshare', ['unshare', *as_root, '--mount', '--net', sys.executable, *sys.argv])


def address(host):
    return '10.12.0.%d' % host


def within(host):
    """The beginning of a command that runs on this host."""
    return [] if host == HERE else ['nsenter', '--net=/run/netns/host%d' % host]


def run(host, program, *lines):
    subprocess.run([*within(host), *program.split()], input='\n'.join(lines) + '\n', text=True, check=True)


class Network:
    def __init__(self):
        self.hosts = [HERE]
        self.filtering = set()
        run(HERE, 'mount -t tmpfs tmpfs /run')
        run(
            HERE,
            'ip -batch -',
            'link set lo up',
            'link add name bridge type bridge',
            'address add %s/24 dev bridge' % address(HERE),
            # Otherwise the bridge takes the address of one of its ports, and changes it when a host
            # is added.
            'link set bridge address 02:00:00:00:00:01 up',
        )

    def add(self, host):
        run(
            HERE,
            'ip -batch -',
            'netns add host%d' % host,
            'link add name port%d type veth peer name eth0 netns host%d' % (host, host),
            'link set port%d master bridge up' % host,
        )
        run(host, 'ip -batch -', 'link set lo up', 'address add %s/24 dev eth0' % address(host), 'link set eth0 up')
        self.hosts.append(host)

    def filter(self, host, senders, rule):
        """Applies an nftables rule to the packets that a host gets from these senders."""
        self.filtering.add(host)
        run(
            host,
            'nft -f -',
            'add table ip faults',
            'add chain ip faults input { type filter hook input priority 0; }',
            'add rule ip faults input ip saddr { %s } %s' % (', '.join(map(address, senders)), rule),
        )

    def cut(self, host, others):
        """Drops all packets between a host and the others, in both directions."""
        others = [other for other in others if other != host]
        self.filter(host, others, 'drop')
        for other in others:
            self.filter(other, [host], 'drop')

    def refuse(self, host, sender, port):
        self.filter(host, [sender], 'tcp dport %d reject with tcp reset' % port)

    def block(self, host, sender, port):
        self.filter(host, [sender], 'tcp dport %d drop' % port)

    def heal(self, except_for=()):
        for host in self.filtering.difference(except_for):
            run(host, 'nft flush ruleset')
            self.filtering.remove(host)
