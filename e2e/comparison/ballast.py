"""Points and rules that only make work for the members. They never raise an alert."""

import collections
import threading
import time

BATCH = 1000  # lines in one request: Telegraf's default
FLUSHES_PER_SECOND = 5
SOURCE = "stream|from().measurement('ballast')"
# A window without `every` is evaluated for each point.
EXPENSIVE_RULE = SOURCE + """|window().period(20s)|median('value')|alert().crit(lambda: "median" < 0)"""


def rule(period, every):
    """A script with a window for each series. Both arguments are seconds."""
    window = '.groupBy(*)|window().period(%ds).every(%ds)' % (period, every)
    return SOURCE + window + """|mean('value')|alert().crit(lambda: "mean" < 0)\n"""


class Ballast:
    """Writes a point of each series every `interval` seconds. Refused points are buffered."""

    def __init__(self, outputs, series, interval):
        self.outputs = outputs
        self.series = series
        self.interval = interval
        self.is_cut_off = False

    def start(self):
        for output in self.outputs:
            threading.Thread(target=self.write, args=[output], daemon=True).start()

    def write(self, output):
        buffer = collections.deque()
        flush = int(time.time()) * FLUSHES_PER_SECOND
        while True:
            flush += 1
            time.sleep(max(0, flush / FLUSHES_PER_SECOND - time.time()))
            buffer.extend(self.lines(flush))
            while buffer and not self.is_cut_off:
                batch = [buffer.popleft() for _ in range(min(BATCH, len(buffer)))]
                if not output('\n'.join(batch)):
                    buffer.extendleft(reversed(batch))
                    break

    def lines(self, flush):
        """The series take turns, so that the load is even."""
        turns = self.interval * FLUSHES_PER_SECOND
        for n in range(flush % turns, self.series, turns):
            yield 'ballast,rack=r%d,slot=s%d value=%d %d' % (*divmod(n, 100), n % 89, flush // FLUSHES_PER_SECOND)
