#!/usr/bin/env python3
"""Measures a handler with `notify`: how soon a flood arrives, and what lasting alerts cost.

The flood is one write, whose alerts fall into 20 groups. Each group must get one message. Then more
alerts begin. Once all are reported, the CPU time of each member is measured.
"""

import contextlib
import os
import sys
import tempfile
import time

from cluster import form, start_member
from harness.checks import until
from harness.receiver import Receiver
from report import Report, option_parser

GROUPS = 20
WAIT = 5  # seconds
TIMEOUT = 300  # seconds
SCRIPT = """dbrp "d"."r"
stream|from().measurement('ping').groupBy(*)
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "loss" >= 100).topic('t')"""


def raise_alerts(member, hosts, switch):
    """Each host is behind one of GROUPS switches, whose names begin with `switch`."""
    lines = ['ping,host=h%d,switch=%s%d loss=100' % (host, switch, host % GROUPS) for host in hosts]
    member.post_lines('/cluster/write?db=d&rp=r', '\n'.join(lines))


def wait_until_reported(receiver, count):
    def reported():
        return {alert['id'] for message in receiver.received('pager') for alert in message.json['alerts']}

    until('%d alerts are reported' % count, lambda: len(reported()) == count, TIMEOUT)


def wait_until_idle(members):
    """Waits until the members have stored and exchanged what they have sent."""
    until('no delivery waits', lambda: not any(member.metric('kapacitor_alert_pending') for member in members), TIMEOUT)


def highest_cpu(members, seconds):
    """The CPU of the busiest member, in percent of a core."""
    before = [member.cpu() for member in members]
    time.sleep(seconds)
    return max(100 * (member.cpu() - used) / seconds for member, used in zip(members, before, strict=True))


def main():
    parser = option_parser(__doc__)
    parser.add_argument('--members', type=int, default=3)
    parser.add_argument('--flood', type=int, default=10_000, help='alerts that begin at once')
    parser.add_argument('--lasting', type=int, default=100_000, help='alerts that keep firing, including the flood')
    parser.add_argument('--seconds', type=int, default=60, help='how long the CPU time is measured')
    options = parser.parse_args()
    receiver = Receiver()
    notify = {'group-by': ['switch'], 'wait': '%ds' % WAIT, 'interval': '%ds' % WAIT, 'repeat': '4h'}
    handler = {'id': 'pager', 'kind': 'post', 'options': {'url': receiver.url + '/pager'}, 'notify': notify}
    with contextlib.ExitStack() as stack:
        dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='flood-', dir=options.data))
        members = [
            stack.enter_context(start_member(options.programs, os.path.join(dir, str(n))))
            for n in range(options.members)
        ]
        form(members, SCRIPT, handler)

        began = time.time()
        raise_alerts(members[0], range(options.flood), 'flood')
        wait_until_reported(receiver, options.flood)
        wait_until_idle(members)
        messages = receiver.received('pager')
        delay = max(message.arrived for message in messages) - began - WAIT

        for first in range(options.flood, options.lasting, options.flood):
            last = min(first + options.flood, options.lasting)
            raise_alerts(members[0], range(first, last), 'from%d-' % first)
            wait_until_reported(receiver, last)
        wait_until_idle(members)
        cpu = highest_cpu(members, options.seconds)
        memory = max(member.memory() for member in members)

    report = Report()
    report.equal('messages for %d alerts' % options.flood, len(messages), GROUPS)
    report.show('the last of them, after `wait`', '%.2f s' % delay)
    label = 'the busiest member with %d firing alerts' % options.lasting
    report.show(label, '%.1f %% of a core; %.0f MB' % (cpu, memory))
    return report.status


if __name__ == '__main__':
    sys.exit(main())
