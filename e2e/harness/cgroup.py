"""A CPU limit for a running process, like that of a container. It needs the right to create a cgroup."""

import pathlib

ROOT = pathlib.Path('/sys/fs/cgroup')
PERIOD = 100_000  # microseconds: the kernel's default
LEAST_QUOTA = 1_000  # microseconds: the kernel accepts no less


class CpuLimit:
    """Limits the process to this many cores within a `with` block."""

    def __init__(self, process, cores):
        self.process = process
        self.quota = max(LEAST_QUOTA, round(cores * PERIOD))
        is_v1 = (ROOT / 'cpu').is_dir()
        mount, controller = (ROOT / 'cpu', 'cpu') if is_v1 else (ROOT, '')
        lines = [line.split(':', 2) for line in pathlib.Path('/proc/%d/cgroup' % process.pid).read_text().splitlines()]
        self.home = mount / next(path[1:] for _, names, path in lines if controller in names.split(','))
        # In version 2, a group with processes cannot limit groups below it.
        self.group = (self.home if is_v1 else mount) / ('kapacitor-%d' % process.pid)
        self.quota_file = self.group / ('cpu.cfs_quota_us' if is_v1 else 'cpu.max')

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
