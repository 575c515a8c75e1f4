"""The data: a sample of each host every second. The seed decides when a host is in trouble."""

import collections
import random
import threading
import time
import typing

DC_OF = {'h%02d' % n: 'd%d' % (n % 5) for n in range(50)}
HOSTS = list(DC_OF)
# These hosts flush rarely, and have a measurement of their own. Host -> seconds between flushes.
LATE_HOSTS = {'l%02d' % seconds: seconds for seconds in (4, 13, 30, 41, 55)}
HISTORY = 45  # seconds of healthy samples that fill all windows before the run begins


class Sample(typing.NamedTuple):
    """What one host measures in one second."""

    host: str
    time: int
    value: int = 0
    counter: int = 0
    direction: int = 0
    flag: int = 0
    status: str = 'good'
    memory: int = 0
    has_beat: bool = False

    @property
    def dc(self):
        return DC_OF[self.host]

    def lines(self):
        if self.host in LATE_HOSTS:
            yield 'late,host=%s value=%di %d' % (self.host, self.value, self.time)
            return
        numbers = 'value=%d,counter=%d,direction=%d,flag=%d' % (self.value, self.counter, self.direction, self.flag)
        yield 'cpu,host=%s,dc=%s %s,status="%s" %d' % (self.host, self.dc, numbers, self.status, self.time)
        yield 'mem,host=%s value=%d %d' % (self.host, self.memory, self.time)
        if self.has_beat:
            yield 'beat,host=%s value=1 %d' % (self.host, self.time)


def line_protocol(samples):
    return '\n'.join(line for sample in samples for line in sample.lines())


class Fleet:
    """Makes the samples when their time has come, and keeps them. Threads can share it."""

    def __init__(self, seed):
        self.seed = seed
        self.began = int(time.time()) + 1
        self.end = self.began - HISTORY  # all samples before this time exist
        self.samples = {}  # by host and time
        self.counters = collections.Counter()
        self.frozen_at = None  # from this time on, each host stays as it is
        self.is_held = False
        self.lock = threading.Lock()

    def collect(self, hosts, since=None):
        """The samples of these hosts up to now, oldest first."""
        with self.lock:
            while self.end <= time.time() and not self.is_held:
                self.samples.update({(host, self.end): self.measure(host) for host in [*HOSTS, *LATE_HOSTS]})
                self.end += 1
            return [self.samples[host, at] for at in range(since or self.began - HISTORY, self.end) for host in hosts]

    def hold(self):
        """Makes no more samples until `release`, which makes up for them."""
        with self.lock:
            self.is_held = True

    def release(self):
        self.is_held = False

    def freeze(self):
        """Keeps each host healthy or in trouble from now on, so each alert has one right level."""
        with self.lock:
            self.frozen_at = self.end

    def in_episode(self, kind, host, second, cycle, shortest, longest):
        """Each host has one episode of each kind in each cycle. All times are in seconds."""
        dice = random.Random('%d/%s/%s/%d' % (self.seed, kind, host, second // cycle))
        length = dice.randint(shortest, longest)
        start = dice.randrange(cycle - length)
        return second >= 0 and start <= second % cycle < start + length

    def measure(self, host):
        second = self.end - self.began
        dice = random.Random('%d/%s/%d' % (self.seed, host, second))
        if host in LATE_HOSTS:
            return Sample(host, self.end, 0 if self.frozen_at or second < 0 else dice.randint(1, 9))
        moment = (self.frozen_at or self.end) - self.began
        bad = self.in_episode('bad', host, moment, 150, 2, 25)
        flaps = self.in_episode('flap', host, moment, 400, 10, 20) and moment % 2 == 1
        if self.frozen_at:
            value = 99 if bad else 20
        elif bad:
            value = dice.randint(85, 99)
        else:
            value = dice.randint(20, 40)
        self.counters[host] += value
        return Sample(
            host,
            self.end,
            value,
            counter=self.counters[host],
            direction=1 if (second + HISTORY) % 40 < 20 else -1,
            flag=int(bad or flaps),
            status='bad' if bad else 'good',
            memory=dice.randint(45, 55),
            has_beat=not self.in_episode('dead', host, moment, 300, 16, 25),
        )
