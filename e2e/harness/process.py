"""A program that can be stopped and started again, and what it uses of the machine."""

import collections
import os
import pathlib
import re
import signal
import subprocess

from .checks import DEADLINE, CheckFailed


class Process:
    """Runs in its directory, where the file `out` collects its output.

    The end of a `with` block kills it.
    """

    def __init__(self, command, dir, environment=None, ignores_ctrl_c=False):
        self.command = command
        self.dir = os.path.abspath(dir)
        self.environment = environment or {}
        self.ignores_ctrl_c = ignores_ctrl_c
        self.child = None
        os.makedirs(self.dir, exist_ok=True)

    def __str__(self):
        return ' '.join(self.command)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def start(self):
        # The caller's KAPACITOR_ variables would override the configuration.
        inherited = {name: value for name, value in os.environ.items() if not name.startswith('KAPACITOR')}
        with open(os.path.join(self.dir, 'out'), 'ab') as out:
            self.child = subprocess.Popen(
                self.command,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=out,
                cwd=self.dir,
                env=inherited | self.environment,
                start_new_session=self.ignores_ctrl_c,
            )

    @property
    def pid(self):
        return self.child.pid

    def is_running(self):
        return self.child is not None and self.child.poll() is None

    def check_is_running(self):
        if not self.is_running():
            raise CheckFailed('%s has exited: %s' % (self, self.output()[-500:]))

    def signal(self, number):
        self.child.send_signal(number)

    def terminate(self):
        self.signal(signal.SIGTERM)

    def stop(self, within=DEADLINE):
        """Sends SIGTERM, and waits for the exit."""
        self.terminate()
        self.wait(within)

    def wait(self, within=DEADLINE):
        """Waits for the exit. If it does not come in time, kills the process and fails."""
        try:
            self.child.wait(within)
        except subprocess.TimeoutExpired:
            self.kill()
            raise CheckFailed('%s did not exit within %g s' % (self, within)) from None

    def kill(self):
        """Sends SIGKILL if the process is running, and waits for the exit."""
        if self.child:
            self.child.kill()
            self.child.wait()

    def output(self):
        """The output of all its runs."""
        return pathlib.Path(self.dir, 'out').read_text(errors='replace')

    def memory(self, kind='VmRSS'):
        """Resident megabytes. `VmHWM` is their peak."""
        status = pathlib.Path('/proc/%d/status' % self.pid).read_text()
        return int(re.search(kind + r':\s+(\d+)', status).group(1)) / 1024

    def cpu(self):
        """Seconds of CPU, including threads that have ended."""
        _, seconds = _read_stat(pathlib.Path('/proc/%d/stat' % self.pid))
        return seconds

    def cpu_by_thread(self):
        """Seconds of CPU for each name of a thread, without its number."""
        sums = collections.Counter()
        for path in pathlib.Path('/proc/%d/task' % self.pid).glob('*/stat'):
            try:
                name, seconds = _read_stat(path)
            except FileNotFoundError, ProcessLookupError:  # the thread has just ended
                continue
            sums[name.rstrip('0123456789')] += seconds
        return sums


def _read_stat(path):
    """The name, and the seconds of user and system time (proc(5))."""
    name, _, rest = path.read_text().partition('(')[2].rpartition(')')
    fields = rest.split()
    return name, (int(fields[11]) + int(fields[12])) / os.sysconf('SC_CLK_TCK')
