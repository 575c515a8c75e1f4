"""What the nodes of the tasks must compute, in plain Python.

A computation takes the samples of one group, each once and in the order of their times. It yields
(time, value).
"""

import bisect
import collections
import itertools
import math
import statistics


def each(value_of):
    return lambda samples: ((sample.time, value_of(sample)) for sample in samples)


def windows(period, every, aggregate, fill_period=False):
    """A window has the time of its end, and is emitted once there is a sample of that time."""

    def compute(samples):
        times = [sample.time for sample in samples]
        earliest = times[0] + (period if fill_period else 0)
        for end in range(earliest // every * every + every, times[-1] + 1, every):
            yield end, aggregate(samples[bisect.bisect_left(times, end - period) : bisect.bisect_left(times, end)])

    return compute


def total(samples):
    return sum(sample.value for sample in samples)


def mean(samples):
    return total(samples) / len(samples)


def percentile_90(samples):
    return sorted(sample.value for sample in samples)[math.floor(len(samples) * 0.9 + 0.5) - 1]


def share_of_flags(samples):
    return statistics.fmean(sample.flag for sample in samples)


def streaks(first):
    """Counts up from `first` while the value is over 80. The count is also a time in seconds."""

    def compute(samples):
        for is_high, streak in itertools.groupby(samples, lambda sample: sample.value > 80):
            for count, sample in enumerate(streak, first):
                yield sample.time, count if is_high else -1

    return compute


def counter_steps(samples):
    for earlier, later in itertools.pairwise(samples):
        yield later.time, later.counter - earlier.counter


def cumulative_sum(field):
    def compute(samples):
        so_far = 0
        for sample in samples:
            so_far += getattr(sample, field)
            yield sample.time, so_far

    return compute


def sigma(samples):
    values = 0
    squares = 0
    for count, sample in enumerate(samples, 1):
        values += sample.value
        squares += sample.value**2
        variance = (squares - values**2 / count) / max(1, count - 1)
        yield sample.time, abs(sample.value - values / count) / math.sqrt(variance) if variance else 0


def moving_average(count):
    def compute(samples):
        for end in range(count, len(samples) + 1):
            yield samples[end - 1].time, mean(samples[end - count : end])

    return compute


def status_changes(samples):
    for status, streak in itertools.groupby(samples, lambda sample: sample.status):
        yield next(streak).time, status


class Flapping:
    """Follows the levels of one alert, and weighs their changes as the original does."""

    def __init__(self, low, high, history):
        self.low = low
        self.high = high
        self.levels = collections.deque(['OK'] * history, history)
        self.is_flapping = False

    def suppresses(self, level):
        self.levels.append(level)
        pairs = len(self.levels) - 1
        weight = 0.8
        changes = 0
        for n in range(pairs):
            if self.levels[n - 1] != self.levels[n - 2]:
                changes += weight
            # The weight grows by addition, because rounding matters when the share is at a limit.
            weight += 0.4 / pairs
        share = changes / pairs
        self.is_flapping = share >= self.low if self.is_flapping else share > self.high
        return self.is_flapping
