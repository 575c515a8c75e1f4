"""Checks that a condition is true, now or before a deadline."""

import time

# How long any step may take. It is generous, because only a failure lasts that long. A wait has a
# limit of its own only if that limit is what it tests, or if its work takes longer.
DEADLINE = 120  # seconds
INTERVAL = 0.02  # seconds between two polls


class CheckFailed(Exception):
    """A condition is not true, or did not become true in time."""


def check(what, true, seen=''):
    if not true:
        raise CheckFailed('%s (%s)' % (what, seen))


def until(what, ask, within=DEADLINE, interval=INTERVAL):
    """Polls until the result is true, and returns it.

    A server that cannot be reached is asked again.
    """
    return _poll(what, ask, bool, within, interval)


def until_equal(what, ask, expected, within=DEADLINE, interval=INTERVAL):
    """Polls until the result is the expected one. A failure shows the last result."""
    _poll(what, ask, lambda seen: seen == expected, within, interval)


def _poll(what, ask, is_good, within, interval):
    end = time.monotonic() + within
    while True:
        try:
            seen = ask()
        except OSError as error:
            seen = error
        else:
            if is_good(seen):
                return seen
        if time.monotonic() > end:
            raise CheckFailed('%s: timed out after %g s (%r)' % (what, within, seen))
        time.sleep(interval)
