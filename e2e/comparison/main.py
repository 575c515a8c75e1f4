#!/usr/bin/env python3
"""Compares what a cluster does under faults with what follows from the data.

25 writers that behave like Telegraf feed 25 tasks, through a real influxd or directly. The cluster
must send the alerts, store the points, and end with the state that truth.py computes.
- After a gap it must read the missing points from InfluxDB. Of the alerts of that time, it may
  leave out only those that repeat a level.
- In a scenario it must also never fall silent. If no member had all points, only the final levels
  must be right, and the members must agree.
- With --setup polling, no alert may be false, and an outage of InfluxDB is not a gap.
- With direct writers, a partition may spoil some results. partition.py says which.
- With --overload, the members are short of CPU. overload.py has those cases and their checks.

Prints a table in Markdown (verdict.py explains the columns), then the checks, and exits with 1 if
one fails. Each run has its own network, so several can run in parallel.
"""

import argparse
import os
import signal
import sys
import time

import overload
import tasks
from faults import FAULTS, GAPS, LONG_FAULTS, SCENARIOS, WRITER_FAULTS, Stage
from harness import network
from harness.checks import CheckFailed
from lab import DELAY, LATENESS, Lab
from load import Load
from setups import SETUPS
from truth import Truth
from verdict import Comparison, Phase

START = 5  # seconds of points before the first fault
END = 10  # seconds of unchanging points after the last rest
# The same if all members have missed points: the longest window must move past the gap.
END_IF_INCOMPLETE = 45
LAST_TURN = 2 * DELAY  # seconds that the cluster may take after the last result is due
CHOICES = {**FAULTS, **LONG_FAULTS, **WRITER_FAULTS, **GAPS}  # for --faults


def parse_options():
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    parser.add_argument('--programs', required=True, help='directory of kapacitord')
    parser.add_argument('--members', type=int, default=3)
    parser.add_argument('--task-members', type=int, default=0, help='members that run each task; default: all')
    parser.add_argument(
        '--setup', choices=SETUPS, default='influxdb', help='how points reach members; default: influxdb'
    )
    parser.add_argument('--lateness', type=int, default=LATENESS, help='of all tasks, in seconds; default: %(default)s')
    what = parser.add_mutually_exclusive_group()
    what.add_argument(
        '--faults',
        type=lambda text: text.split(','),
        default=[name for name in FAULTS if name != 'none'],
        metavar='A,B,…',
        help='each happens once, in order; default: all of %s. These happen only if named: %s'
        % (', '.join(FAULTS), ', '.join([*LONG_FAULTS, *WRITER_FAULTS, *GAPS])),
    )
    what.add_argument('--scenario', choices=SCENARIOS, metavar='NAME', help='one of ' + ', '.join(SCENARIOS))
    what.add_argument('--overload', choices=overload.CASES, metavar='NAME', help='one of ' + ', '.join(overload.CASES))
    parser.add_argument('--rest', type=int, default=15, help='seconds after each fault; default: 15')
    parser.add_argument('--seed', type=int, default=1, help='chooses the points, and the members that faults hit')
    parser.add_argument('--keep', metavar='DIR', help='keeps the logs and the alerts there')
    parser.add_argument(
        '-v', '--verbose', action='store_true', help='lists each difference, and the problems that members report'
    )
    options = parser.parse_args()
    for name in options.faults:
        if name not in CHOICES:
            parser.error('unknown fault %s: expected one of %s' % (name, ', '.join(CHOICES)))
    return options


def play(stage, steps, complete, options):
    """Causes the faults under load, and returns their phases."""
    lab = stage.lab
    load = stage.load
    began = load.fleet.began
    load.write_history()
    if not lab.setup.polls:
        # The first points of a series are taken as they come, so no write may overtake the history.
        tasks.wait_until_processed(lab, 'total', began)
    load.start()
    troubles = [('start', began, began)]
    tasks.wait_until_processed(lab, 'total', int(time.time()) + START)
    for name, fault in steps:
        # A fault during the recovery from the last one would be a double fault.
        lab.wait_until_caught_up()
        tasks.wait_until_deadman_resumes(lab)
        lab.say(name)
        first = int(time.time())
        fault(stage)
        troubles.append((name, first, int(time.time())))
        if options.verbose:
            for problem in lab.members[0].get('/problems')['problems']:
                lab.say('  problem %s: %s' % (problem['kind'], problem['text']))
        time.sleep(options.rest)
    load.fleet.freeze()
    time.sleep(END if complete else END_IF_INCOMPLETE)
    load.stop()
    ends = [first for _, first, _ in troubles[1:]] + [load.fleet.end]
    return [
        Phase(name, first, recovered, end - 1) for (name, first, recovered), end in zip(troubles, ends, strict=True)
    ]


def compare_when_done(lab, truth, phases, complete):
    """Waits until nothing is left to send and all checks hold, or until the time is up."""
    time.sleep(lab.lateness + lab.poll_delay)  # the last results across hosts are not due before
    end = time.time() + LAST_TURN
    while True:
        pending = any(member.metric('kapacitor_alert_pending') for member in lab.members)
        comparison = Comparison(lab, truth, phases, complete)
        if time.time() > end or not pending and all(true for _, true, _ in comparison.checks()):
            return comparison
        time.sleep(1)


def run(lab, options):
    """Returns the comparison and the checks."""
    defined = dict(tasks.TASKS)
    if options.scenario:
        scenario = SCENARIOS[options.scenario]
        steps = [(options.scenario, scenario.play)]
        complete = scenario.complete
        defined.update({**tasks.PULSES, **tasks.DIRECT})
    else:
        steps = [(name, CHOICES[name]) for name in options.faults]
        complete = True
    lab.start(options.members)
    tasks.define(lab, defined)
    lab.say(
        '%d members run %d tasks, each on %d; seed %d'
        % (options.members, len(defined), lab.members_per_task(), options.seed)
    )
    stage = Stage(lab, Load(lab, options.seed), options.seed)
    phases = play(stage, steps, complete, options)
    truth = Truth(defined, stage)
    comparison = compare_when_done(lab, truth, phases, complete)
    return comparison, [*comparison.checks(), *stage.checks]


def show(lab, comparison, verbose):
    if verbose:
        for f in comparison.differences():
            print('%5.0f s  %-14s %s %s' % (f.time - lab.began, f.column, f.id, f.detail))
    print('', comparison.table(), '', *comparison.by_task(), sep='\n')


def isolate():
    """Gives the run its own network, without proxies. SIGTERM then lets it clean up."""
    network.isolate()
    for name in list(os.environ):
        if name.lower().endswith('_proxy'):
            del os.environ[name]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))


def report(checks):
    """Prints the checks, and returns the exit status."""
    for what, true, seen in checks:
        print('%-6s  %s (%s)' % ('ok' if true else 'FAILED', what, seen))
    failed = sum(not true for _, true, _ in checks)
    print('%d passed, %d failed' % (len(checks) - failed, failed))
    return 1 if failed else 0


def main():
    options = parse_options()
    isolate()
    is_locked = any(name.startswith('credentials') for name in options.faults)
    lab = Lab(options.programs, options.task_members, options.lateness, SETUPS[options.setup], is_locked)
    try:
        comparison, checks = overload.run(lab, options) if options.overload else run(lab, options)
        show(lab, comparison, options.verbose)
    except (CheckFailed, OSError) as error:
        checks = [('the run comes to its end', False, '%s; --keep DIR keeps the logs' % error)]
    finally:
        lab.close(options.keep)
    return report(checks)


if __name__ == '__main__':
    sys.exit(main())
