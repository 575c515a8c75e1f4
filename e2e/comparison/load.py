"""The writers, which behave like Telegraf at about ten times its pace.

Each one flushes at its own moments, oldest samples first. What is not confirmed stays in its
buffer, and goes out again with the newer samples of the next flush. No writer loses a sample.
"""

import collections
import enum
import random
import threading
import time

import setups
from fleet import HOSTS, LATE_HOSTS, Fleet, line_protocol
from harness.checks import until

TELEGRAFS = 20  # they share HOSTS; each late host has one more
FLUSH_INTERVAL = 1  # seconds
FLUSH_JITTER = 0.5  # seconds
BATCH = 8  # a request holds the samples of at most this many flush intervals
ABANDONED_FOR = 2, 8  # seconds after which an abandoned request arrives, at least and at most

Request = collections.namedtuple('Request', 'began ended is_accepted samples')


class Mishap(enum.Enum):
    """What happens to one request. In both cases the writer takes it for failed."""

    RESPONSE_LOST = enum.auto()
    ABANDONED = enum.auto()  # it arrives after its retry


class Writer(threading.Thread):
    """One output of one Telegraf. Outputs with the same seed flush together.

    Once the fleet is frozen, late hosts flush as often as the others, so that the run can end.
    """

    def __init__(self, fleet, hosts, output, flush_interval, seed):
        super().__init__(daemon=True)
        self.fleet = fleet
        self.hosts = hosts
        self.output = output
        self.flush_interval = flush_interval
        self.seed = seed
        self.dice = random.Random(seed)
        self.confirmed = fleet.began  # the samples from this time on are its buffer
        self.requests = []
        self.mishaps = []  # of its next requests
        self.is_cut_off = False

    def run(self):
        ticks = random.Random(self.seed)
        tick = flushed = self.fleet.began + ticks.uniform(0, FLUSH_INTERVAL)
        while True:
            tick += FLUSH_INTERVAL + ticks.uniform(0, FLUSH_JITTER)
            wait = tick - time.time()
            if wait < 0:
                continue  # the last flush took too long
            time.sleep(wait)
            if not self.is_cut_off and (tick >= flushed + self.flush_interval or self.fleet.frozen_at):
                flushed = tick
                self.flush()

    def flush(self):
        buffer = self.fleet.collect(self.hosts, self.confirmed)
        size = BATCH * self.flush_interval * len(self.hosts)
        for start in range(0, len(buffer), size):
            batch = buffer[start : start + size]
            if not self.write(batch):
                return
            self.confirmed = batch[-1].time + 1

    def write(self, samples):
        """Returns whether the write was confirmed."""
        if not self.mishaps:
            return self.send(samples)
        match self.mishaps.pop():
            case Mishap.RESPONSE_LOST:
                self.send(samples)
            case Mishap.ABANDONED:
                threading.Timer(self.dice.uniform(*ABANDONED_FOR), self.send, [samples]).start()
        return False

    def send(self, samples):
        lines = line_protocol(samples)
        began = time.time()
        is_accepted = self.output(lines)
        self.requests.append(Request(began, time.time(), is_accepted, samples))
        return is_accepted


class Load:
    """All writers. Those in `feeding` lead to the members, and those in `storing` to InfluxDB."""

    def __init__(self, lab, seed):
        self.fleet = Fleet(seed)
        telegrafs = [(HOSTS[n::TELEGRAFS], FLUSH_INTERVAL) for n in range(TELEGRAFS)]
        telegrafs += [([host], flush_interval) for host, flush_interval in LATE_HOSTS.items()]

        def writers(outputs):
            return [
                Writer(self.fleet, hosts, output, flush_interval, '%d/%s' % (seed, hosts[0]))
                for output in outputs
                for hosts, flush_interval in telegrafs
            ]

        self.feeding = writers(lab.setup.outputs(lab))
        self.storing = writers(setups.influxdb(lab)) if lab.setup.is_direct else self.feeding
        self.writers = {*self.feeding, *self.storing}
        self.punctual = [writer for writer in self.feeding if writer.flush_interval == FLUSH_INTERVAL]

    def write_history(self):
        samples = self.fleet.collect([*HOSTS, *LATE_HOSTS])
        self.write_at_once([sample for sample in samples if sample.time < self.fleet.began])

    def write_at_once(self, samples):
        """Writes samples of any hosts, in one request for each output."""
        for writer in {writer.output: writer for writer in self.writers}.values():
            until('the points are accepted', lambda: writer.send(samples))

    def start(self):
        for writer in self.writers:
            writer.start()

    def wait_for_a_write(self):
        """Waits until a sample is written that does not exist yet."""
        end = self.fleet.end
        until('points are written', lambda: any(writer.confirmed > end for writer in self.feeding))

    def stop(self):
        self.fleet.hold()
        until('all buffers are empty', lambda: all(writer.confirmed == self.fleet.end for writer in self.writers))
