"""What Telegraf reports about a small, healthy server: 15 points, or 3 kB of line protocol."""

import random
import typing

CPU_STATES = 'guest guest_nice iowait irq nice softirq steal'
DISK_IO = 'io_time merged_reads merged_writes read_bytes read_time reads weighted_io_time write_bytes write_time writes'
MEMORY = 'active available buffered cached dirty free inactive mapped shared slab used'
PROCESSES = 'blocked dead idle paging running sleeping stopped total total_threads unknown zombies'


class Point(typing.NamedTuple):
    measurement: str
    tags: dict
    fields: dict

    def as_line_protocol(self, host, seconds):
        tags = ','.join('%s=%s' % tag for tag in sorted((self.tags | {'host': host}).items()))
        fields = ','.join(
            ('%s=%di' if isinstance(value, int) else '%s=%r') % (name, value) for name, value in self.fields.items()
        )
        return '%s,%s %s %d\n' % (self.measurement, tags, fields, seconds * 10**9)

    def as_metrics(self):
        """The lines that Telegraf's output `prometheus_client` serves."""
        labels = ','.join('%s="%s"' % tag for tag in self.tags.items())
        return ''.join('%s_%s{%s} %r\n' % (self.measurement, name, labels, v) for name, v in self.fields.items())


def gauges(names, about):
    return {name: int(about * random.uniform(0.9, 1.1)) for name in names.split()}


def counters(names, per_second, uptime):
    return {name: int(per_second * (uptime + random.random())) for name in names.split()}


def cpu(name, usage_user):
    usage = {'usage_' + state: 0.0 for state in CPU_STATES.split()}
    usage |= {'usage_idle': 100 - usage_user, 'usage_system': random.random(), 'usage_user': usage_user}
    return Point('cpu', {'cpu': name}, usage)


def disk(device, path):
    fields = gauges('free used', 5e10) | gauges('inodes_free inodes_used', 3e6)
    fields |= {'inodes_total': 6_553_600, 'total': 105_089_261_568, 'used_percent': random.uniform(50, 50.1)}
    return Point('disk', {'device': device, 'fstype': 'ext4', 'mode': 'rw', 'path': path}, fields)


def memory():
    used = random.uniform(40, 45)
    return Point('mem', {}, gauges(MEMORY, 2e9) | {'available_percent': 100 - used, 'used_percent': used})


def network(interface, uptime):
    fields = counters('bytes_recv bytes_sent', 5e4, uptime) | counters('packets_recv packets_sent', 90, uptime)
    return Point('net', {'interface': interface}, fields | gauges('drop_in drop_out err_in err_out', 0))


def gather(usage_user, uptime):
    """The points of one interval. `usage_user` is in percent, and `uptime` in seconds."""
    loads = {name: round(random.random(), 2) for name in ('load1', 'load15', 'load5')}
    return [
        cpu('cpu-total', usage_user),
        cpu('cpu0', usage_user),
        cpu('cpu1', usage_user),
        disk('sda1', '/boot'),
        disk('sda2', '/'),
        disk('sdb1', '/var'),
        Point('diskio', {'name': 'sda'}, counters(DISK_IO, 20, uptime)),
        Point('diskio', {'name': 'sdb'}, counters(DISK_IO, 20, uptime)),
        Point('kernel', {}, counters('context_switches interrupts processes_forked', 500, uptime)),
        memory(),
        network('eth0', uptime),
        network('eth1', uptime),
        Point('processes', {}, gauges(PROCESSES, 50)),
        Point('swap', {}, gauges('free total used', 1e9) | {'used_percent': 0.0}),
        Point('system', {}, loads | {'n_cpus': 2, 'n_users': 1, 'uptime': int(uptime)}),
    ]
