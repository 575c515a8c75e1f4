"""What a member expects of its host, in an image that has next to nothing."""

from harness.checks import until
from harness.kubernetes import NODE_IP
from harness.receiver import Receiver
from namespace import POLL


def test_it_works_without_options(namespace):
    pod = namespace.run('plain')
    pod.alert('temporary', ".crit(lambda: TRUE).log('/tmp/alerts.log')")
    log = pod.file('/tmp/alerts.log')
    until('the alert is in /tmp', lambda: 'CRITICAL' in log.read_text(), interval=POLL)
    assert pod.file('/var/lib/kapacitor/admin.token').exists(), 'the data is in /var/lib/kapacitor'
    assert pod.server().ask('GET', '/kapacitor/v1/alerts').status == 401, 'other hosts need credentials'
    pod.exec('kapacitord', 'health')
    pod.exec('kapacitorctl', 'member', 'list')
    pod.exec('kapacitor', 'backup', '/tmp/backup')
    pod.exec('kapacitor', 'restore', '/tmp/backup')

    # Without a configuration, it uses its home folder.
    bare = namespace.run('bare', mounts=[(namespace.folder, '/etc/kapacitor', True)])
    bare.server()
    bare.exec('kapacitor', 'backup', '/tmp/backup')


def test_it_reads_a_mounted_configuration_and_knows_time_zones(namespace):
    receiver = Receiver(NODE_IP)
    namespace.name_this_machine('pager')
    config = namespace.folder / 'kapacitor.conf'
    config.write_text('[[httppost]]\nendpoint = "pager"\nurl = "http://pager:%d/alerts"\n' % receiver.port)
    pod = namespace.run('tokyo', mounts=[(config, '/etc/kapacitor/kapacitor.conf', True)], env={'TZ': 'Asia/Tokyo'})
    pod.alert('morning', """.crit(lambda: hour("time") == 9).post().endpoint('pager')""")
    until('the alert arrives', receiver.alerts, interval=POLL)
