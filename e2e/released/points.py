"""Line protocol whose times are in seconds after the sample's origin."""

from harness.member import Member


def lines(origin: int, *points: str) -> str:
    parts = (point.rpartition(' ') for point in points)
    return '\n'.join('%s %d' % (start, (origin + int(seconds)) * 10**9) for start, _, seconds in parts)


def write(member: Member, origin: int, *points: str) -> None:
    member.write(lines(origin, *points), 'telegraf')


def last_value(member: Member, task: str) -> object:
    """The last column of the task's `httpOut('out')`, or None if that is empty."""
    series = member.get('/tasks/%s/out' % task).get('series')
    return series[0]['values'][0][-1] if series else None
