"""Limits of CPU and memory, like those of a container. They need the right to create a cgroup."""

import os
import pathlib

ROOT = pathlib.Path('/sys/fs/cgroup')
IS_V1 = (ROOT / 'cpu').is_dir()
PERIOD = 100_000  # microseconds: the kernel's default
LEAST_QUOTA = 1_000  # microseconds: the kernel accepts no less


def groups(controller, pid):
    """The group that a process is in, and the path for a new one."""
    mount = ROOT / controller if IS_V1 else ROOT
    name = controller if IS_V1 else ''
    lines = [line.split(':', 2) for line in pathlib.Path('/proc/%d/cgroup' % pid).read_text().splitlines()]
    home = mount / next(path[1:] for _, names, path in lines if name in names.split(','))
    # In version 2, a group with processes cannot limit groups below it.
    return home, (home if IS_V1 else mount) / ('kapacitor-%d' % pid)


class MemoryLimit:
    """Within a `with` block, limits the commands that begin with `prefix` to this many bytes."""

    def __init__(self, bytes):
        self.bytes = bytes
        _, self.group = groups('memory', os.getpid())
        self.prefix = ['sh', '-c', 'echo $$ >"$0" && exec "$@"', str(self.group / 'cgroup.procs')]

    def __enter__(self):
        self.group.mkdir()
        (self.group / ('memory.limit_in_bytes' if IS_V1 else 'memory.max')).write_text(str(self.bytes))
        return self

    def __exit__(self, *_):
        self.group.rmdir()


class CpuLimit:
    """Limits the process to this many cores within a `with` block."""

    def __init__(self, process, cores):
        self.process = process
        self.quota = max(LEAST_QUOTA, round(cores * PERIOD))
        self.home, self.group = groups('cpu', process.pid)
        self.quota_file = self.group / ('cpu.cfs_quota_us' if IS_V1 else 'cpu.max')

    def __enter__(self):
        self.group.mkdir()
        self.quota_file.write_text(str(self.quota))
        self.move_to(self.group)

    def __exit__(self, *_):
        if self.process.is_running():
            self.move_to(self.home)
        self.group.rmdir()

    def move_to(self, group):
        (group / 'cgroup.procs').write_text(str(self.process.pid))
