"""Gives every kind of node state: runs the tasks of tasks.toml, and one that polls InfluxDB."""

import pathlib
import time
import tomllib

import points
from harness.checks import check, until, until_equal
from harness.influxd import Influxd
from harness.member import Member

TASKS = tomllib.loads(pathlib.Path(__file__).with_name('tasks.toml').read_text())

# No task holds a point for longer than this, and nothing shows that it holds none.
LONGEST_HOLD = 11  # seconds


def define_all(member: Member) -> None:
    for name, task in TASKS.items():
        is_batch = task['script'].startswith('batch')
        member.define(
            name, task['script'], 'stored' if is_batch else 'telegraf', kind='batch' if is_batch else 'stream'
        )
    member.define('polled', "stream|from('meter')|cumulativeSum('v')|httpOut('out')", 'stored')


def build_up(member: Member, influxd: Influxd, origin: int) -> None:
    points.write(member, origin, *(point for task in TASKS.values() for point in task['before']))
    influxd.write(points.lines(origin, 'errors,host=a v=1 0'), 'stored')
    time.sleep(LONGEST_HOLD)
    until_equal('the query finds the point', lambda: points.last_value(member, 'query-fill'), 1)
    until('the deadman fires', lambda: points.last_value(member, 'deadman'))
    for name in TASKS:
        errors = {node: stats['errors'] for node, stats in member.node_stats(name).items()}
        check('%s runs without errors' % name, errors and not any(errors.values()), errors)


def poll(member: Member, influxd: Influxd) -> list[list[int]]:
    """Stores points that the member must poll. Returns their times and values."""
    rows = [[time.time_ns(), value] for value in (1, 2)]
    influxd.write('\n'.join('meter v=%d %d' % (value, at) for at, value in rows), 'stored')
    until_equal('the member polls the points', lambda: points.last_value(member, 'polled'), 3)
    return rows


def count_groups(member: Member) -> dict[str, dict[str, int]]:
    """Task -> node -> the number of groups for which the node has state."""
    return {
        name: {node: stats['working_cardinality'] for node, stats in member.node_stats(name).items()} for name in TASKS
    }


def write_held_points(member: Member, origin: int) -> None:
    points.write(member, origin, *(point for task in TASKS.values() for point in task.get('held', [])))
