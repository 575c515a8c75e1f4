#!/usr/bin/env python3
"""Measures a handler with `notify`: how soon a flood arrives, and what alerts cost while they stay on.

flood.py --programs DIR [--members 3] [--flood 10000] [--lasting 100000] [--seconds 60] [--data DIR]

The flood is one write, whose alerts fall into 20 groups. The time runs from its beginning to the last message. Then
more alerts begin. Once all are reported, the CPU time of each member is measured. Exits with 1 if a target is missed.
"""

import argparse
import contextlib
import os
import sys
import tempfile
import time

from cluster import form, start_member
from harness.checks import until
from harness.receiver import Receiver

GROUPS = 20
WAIT = 5  # seconds
MAX_DELAY = 2  # seconds after the wait
MAX_CPU = 2  # percent of a core
PATIENCE = 300  # seconds
SCRIPT = """dbrp "d"."r"
stream|from().measurement('ping').groupBy(*)
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "loss" >= 100).topic('t')"""


def raise_alerts(member, hosts, switch):
    """The groups of the alerts are `switch` with a number."""
    lines = ['ping,host=h%d,switch=%s%d loss=100' % (host, switch, host % GROUPS) for host in hosts]
    member.post_lines('/cluster/write?db=d&rp=r', '\n'.join(lines))


def wait_until_reported(receiver, count):
    def reported():
        return {alert['id'] for message in receiver.received('pager') for alert in message.json['alerts']}

    until('%d alerts are reported' % count, lambda: len(reported()) == count, PATIENCE)


def wait_until_idle(members):
    """The members also write down and exchange what they have sent."""
    until('no delivery waits', lambda: not any(m.metric('kapacitor_alert_pending') for m in members), PATIENCE)


def highest_cpu(members, seconds):
    """In percent of a core."""
    before = [member.cpu() for member in members]
    time.sleep(seconds)
    return max(100 * (member.cpu() - used) / seconds for member, used in zip(members, before, strict=True))


def main():
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    p.add_argument('--programs', required=True, help='directory of kapacitord')
    p.add_argument('--members', type=int, default=3)
    p.add_argument('--flood', type=int, default=10_000, help='alerts that begin at once')
    p.add_argument('--lasting', type=int, default=100_000, help='alerts that stay on, including the flood')
    p.add_argument('--seconds', type=int, default=60, help='how long the CPU time is measured')
    p.add_argument('--data', default=None, help='where data directories are created')
    a = p.parse_args()
    receiver = Receiver()
    notify = {'group-by': ['switch'], 'wait': '%ds' % WAIT, 'interval': '%ds' % WAIT, 'repeat': '4h'}
    handler = {'id': 'pager', 'kind': 'post', 'options': {'url': receiver.url + '/pager'}, 'notify': notify}
    with contextlib.ExitStack() as stack:
        dir = stack.enter_context(tempfile.TemporaryDirectory(prefix='flood-', dir=a.data))
        members = [stack.enter_context(start_member(a.programs, os.path.join(dir, str(n)))) for n in range(a.members)]
        form(members, SCRIPT, handler)

        began = time.time()
        raise_alerts(members[0], range(a.flood), 'flood')
        wait_until_reported(receiver, a.flood)
        wait_until_idle(members)
        messages = receiver.received('pager')
        delay = max(message.arrived for message in messages) - began - WAIT

        for first in range(a.flood, a.lasting, a.flood):
            last = min(first + a.flood, a.lasting)
            raise_alerts(members[0], range(first, last), 'from%d-' % first)
            wait_until_reported(receiver, last)
        wait_until_idle(members)
        cpu = highest_cpu(members, a.seconds)
        memory = max(member.memory() for member in members)

    rows = [
        ('messages for %d alerts' % a.flood, len(messages), GROUPS, len(messages) == GROUPS),
        ('last message, after the wait', '%.2f s' % delay, '≤ %d s' % MAX_DELAY, delay <= MAX_DELAY),
        ('CPU of a member with %d alerts on' % a.lasting, '%.1f %%' % cpu, '< %d %%' % MAX_CPU, cpu < MAX_CPU),
    ]
    print('| measure, %d members | value | target | |\n|---|---|---|---|' % a.members)
    for what, value, target, met in rows:
        print('| %s | %s | %s | %s |' % (what, value, target, 'met' if met else '**missed**'))
    print('| its memory | %.0f MB | | |' % memory)
    return 0 if all(met for *_, met in rows) else 1


if __name__ == '__main__':
    sys.exit(main())
