"""The points: each second, one write to InfluxDB for all hosts. The seed decides which host is in trouble when."""

import collections
import random
import threading
import time

from harness.checks import until
from lab import PATIENCE

HOSTS = ['h%02d' % n for n in range(50)]
HISTORY = 45  # seconds of healthy points that fill all windows before the run begins
# These hosts collect their points, as Telegraf does, and send them together. Host -> seconds between two flushes.
LATE_HOSTS = {'l%02d' % seconds: seconds for seconds in (4, 13, 30, 41, 55)}


class Points:
    def __init__(self, seed):
        self.seed = seed
        self.counters = collections.Counter()
        self.frozen_at = None  # from this second on, each host stays as it is
        self.unsent = collections.defaultdict(list)  # lines of each late host

    def in_episode(self, kind, host, second, cycle, shortest, longest):
        """Each host has one episode of each kind in each cycle. All times are in seconds."""
        dice = random.Random('%d/%s/%s/%d' % (self.seed, kind, host, second // cycle))
        length = dice.randint(shortest, longest)
        start = dice.randrange(cycle - length)
        return second >= 0 and start <= second % cycle < start + length

    def lines(self, second, timestamp):
        """`second` counts from the beginning of the run; it is negative in the history."""
        frozen = self.frozen_at is not None
        moment = self.frozen_at if frozen else second
        for n, host in enumerate(HOSTS):
            dice = random.Random('%d/%s/%d' % (self.seed, host, second))
            bad = self.in_episode('bad', host, moment, 150, 2, 25)
            flaps = self.in_episode('flap', host, moment, 400, 10, 20) and moment % 2 == 1
            if frozen:
                value = 99 if bad else 20
            elif bad:
                value = dice.randint(85, 99)
            else:
                value = dice.randint(20, 40)
            self.counters[host] += value
            direction = 1 if (second + HISTORY) % 40 < 20 else -1
            yield 'cpu,host=%s,dc=d%d value=%d,counter=%d,direction=%d,flag=%d,status="%s" %d' % (
                host,
                n % 5,
                value,
                self.counters[host],
                direction,
                bad or flaps,
                'bad' if bad else 'good',
                timestamp,
            )
            yield 'mem,host=%s value=%d %d' % (host, dice.randint(45, 55), timestamp)
            if not self.in_episode('dead', host, moment, 300, 16, 25):
                yield 'beat,host=%s value=1 %d' % (host, timestamp)
        if second >= 0:
            yield from self.late_lines(second, timestamp)

    def late_lines(self, second, timestamp):
        """Once the points are frozen, nothing is held back, so none is unsent when the run ends."""
        frozen = self.frozen_at is not None
        for host, flush_interval in LATE_HOSTS.items():
            value = 0 if frozen else random.Random('%d/%s/%d' % (self.seed, host, second)).randint(1, 9)
            self.unsent[host].append('late,host=%s value=%di %d' % (host, value, timestamp))
            if frozen or len(self.unsent[host]) == flush_interval:
                yield from self.unsent.pop(host)


class Load(threading.Thread):
    """Writes the points in real time."""

    def __init__(self, lab, seed):
        super().__init__(daemon=True)
        self.lab = lab
        self.points = Points(seed)
        self.began = int(time.time()) + 1
        self.second = 0
        self.written = 0  # points
        self.writing = threading.Lock()  # held during a write; hold it to act between two writes
        self.stopping = threading.Event()
        self.error = None

    def run(self):
        try:
            self.write(range(-HISTORY, 0))
            # InfluxDB forwards writes in parallel. The shortest wait keeps them in order when this thread is late.
            while not self.stopping.wait(max(0.2, self.began + self.second + 0.4 - time.time())):
                self.write([self.second])
                self.second += 1
        except Exception as error:
            self.error = error

    def write(self, seconds):
        with self.writing:
            lines = [line for second in seconds for line in self.points.lines(second, self.began + second)]
            self.lab.influxd.write('\n'.join(lines), 'lab', precision='s')
            self.written += len(lines)
            until('the undisturbed member gets every point', self.has_arrived, PATIENCE)

    def has_arrived(self):
        return self.lab.undisturbed.metrics()['kapacitor_points_received_total'] >= self.written

    def wait_for_a_write(self):
        """Waits for a whole write that has not begun yet."""
        with self.writing:
            before = self.written
        until('points are written', lambda: self.written > before, PATIENCE)

    def is_late(self):
        return time.time() > self.began + self.second + 1

    def freeze(self):
        """Hosts that are in trouble stay so, and the others stay healthy: each alert then has one right level."""
        with self.writing:
            self.points.frozen_at = self.second

    def stop(self):
        self.stopping.set()
        self.join()
        if self.error:
            raise self.error
