# Generated from templates/ and tasks/ by: UPDATE=1 cargo test -p cli library
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: certificate-expiry
spec:
  script: |
    // A certificate expires soon, has expired, or fails verification. Input: x509_cert.

    // Warns when fewer days than this are left.
    var warn = 14

    // Critical when fewer days than this are left.
    var crit = 3

    // Critical if Telegraf cannot verify it. For an authority of your own, give Telegraf tls_ca.
    var verify = TRUE

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 3d

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('x509_cert')
            .where(filter)
            .groupBy('host', 'source')
            .truncate(1m)
        // Lets time pass if the next check is hours away.
        |barrier()
            .idle(15m)
        // Of the certificates in a chain or a file, the one that expires first.
        |min('expiry')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.source }} from {{ .Tags.host }}')
            .message('The certificate {{ with .Tags.common_name }}{{ . }} {{ end }}at {{ .Tags.source }} {{ if gt .Fields.min 0 }}{{ if eq (index .Tags "verification") "invalid" }}fails verification, and {{ end }}expires in {{ .Fields.min | humanizeDuration }}{{ else }}has expired{{ end }}')
            .warn(lambda: "min" < warn * 86400)
            .crit(lambda: "min" < crit * 86400 OR (verify AND isPresent("verification") AND "verification" == 'invalid'))
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: certificate-expiry
spec:
  template: certificate-expiry
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: cpu-high
spec:
  script: |
    // The processors of a host are busy for a long time. Input: cpu.

    // Warns below this percentage of idle time.
    var idle = 10.0

    // How long the condition must hold.
    var hold = 10m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('cpu')
            // With collect_cpu_time, Telegraf also sends points that have only times.
            .where(lambda: "cpu" == 'cpu-total' AND isPresent("usage_idle") AND filter)
            .groupBy('host', 'cpu')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.host }}:{{ .Tags.cpu }}')
            .message('The CPU of {{ .Tags.host }} is {{ .Fields.usage_idle | printf "%.0f" }} % idle')
            .warn(lambda: "usage_idle" < idle)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: cpu-high
spec:
  template: cpu-high
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: disk-filling
spec:
  script: |
    // A writable file system will be full soon if it keeps growing as it has. Input: disk.
    // One that fills in less than two hours is left to disk-full.

    // How far to look ahead.
    var ahead = 4h

    // Critical if the forecast is above this percentage of used space.
    var crit = 99.0

    // The trend is that of this period.
    var period = 1h

    // How long the forecast must hold. With less than the period, one large file causes an alert.
    var hold = 1h

    // How long the condition must be false before the alert recovers.
    var keep = 30m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('disk')
            .where(lambda: filter AND "mode" != 'ro')
            .groupBy('host', 'path')
            // Twelve means show the trend as well as all points do, and take far less memory.
            .truncate(period / 12)
        |mean('used_percent')
        |window()
            .period(period)
        |forecast('mean', ahead)
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.host }}:{{ .Tags.path }}')
            .message('{{ .Tags.path }} on {{ .Tags.host }} {{ if eq .Level "OK" }}is no longer expected to be{{ else }}is or will be{{ end }} full within ' + string(ahead))
            .crit(lambda: "forecast" > crit)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: disk-filling
spec:
  template: disk-filling
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: disk-full
spec:
  script: |
    // A writable file system is nearly full. Input: disk.

    // Warns above this percentage of used space.
    var warn = 90.0

    // Critical above this percentage.
    var crit = 95.0

    // How long the condition must hold.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 30m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('disk')
            .where(filter)
            .groupBy('host', 'path')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.host }}:{{ .Tags.path }}')
            .message('{{ .Tags.path }} on {{ .Tags.host }} is {{ .Fields.used_percent | printf "%.0f" }} % full, with {{ .Fields.free | humanizeBytes }} free')
            .warn(lambda: "used_percent" > warn AND "mode" != 'ro')
            .crit(lambda: "used_percent" > crit AND "mode" != 'ro')
            // A full file system that becomes read-only has not recovered.
            .critReset(lambda: "used_percent" <= crit)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: disk-full
spec:
  template: disk-full
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: disk-inodes
spec:
  script: |
    // A writable file system is running out of inodes, so that no files can be created. Input: disk.

    // Warns above this percentage of used inodes.
    var warn = 90.0

    // Critical above this percentage.
    var crit = 95.0

    // How long the condition must hold.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 30m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('disk')
            .where(lambda: filter AND "mode" != 'ro' AND isPresent("inodes_total") AND "inodes_total" > 0)
            .groupBy('host', 'path')
        |eval(lambda: 100.0 * "inodes_used" / "inodes_total")
            .as('percent')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.host }}:{{ .Tags.path }}')
            .message('{{ .Tags.path }} on {{ .Tags.host }} uses {{ .Fields.percent | printf "%.0f" }} % of its inodes')
            .warn(lambda: "percent" > warn)
            .crit(lambda: "percent" > crit)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: disk-inodes
spec:
  template: disk-inodes
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: docker-restarting
spec:
  script: |
    // A container keeps restarting.
    // Input: docker, with container_state_include = ["running", "restarting"].

    // It counts as failing until it has been running for this long.
    var period = 2m

    // How long it must be failing. Keep this longer than the period.
    var hold = 6m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 15m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('docker_container_status')
            .where(filter)
            .groupBy('host', 'container_name')
        |eval(lambda: if("container_status" == 'restarting', 1.0, 0.0))
            .as('failed')
        |window()
            .period(period)
        |sum('failed')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.host }}:{{ .Tags.container_name }}')
            .message('Container {{ .Tags.container_name }} on {{ .Tags.host }} {{ if eq .Level "OK" }}has stopped restarting{{ else }}keeps restarting{{ end }}')
            .crit(lambda: "sum" > 0.0)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: docker-restarting
spec:
  template: docker-restarting
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: docker-unhealthy
spec:
  script: |
    // A container fails its HEALTHCHECK. Input: docker.

    // How long the condition must hold.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 15m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('docker_container_health')
            .where(filter)
            .groupBy('host', 'container_name')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.host }}:{{ .Tags.container_name }}')
            .message('Container {{ .Tags.container_name }} on {{ .Tags.host }} {{ if eq .Level "OK" }}is no longer unhealthy{{ else }}is unhealthy{{ end }}')
            .crit(lambda: "health_status" == 'unhealthy' AND "container_status" == 'running')
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: docker-unhealthy
spec:
  template: docker-unhealthy
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: host-down
spec:
  script: |
    // A host that has sent points has stopped. Input: system.

    // The alert comes one to two intervals after the last point.
    var interval = 3m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 0s

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('system')
            .where(filter)
            .groupBy('host')
        |deadman(0.0, interval, lambda: isPresent("host"))
            .id('{{ .TaskName }}/{{ .Tags.host }}')
            .message('{{ .Tags.host }} {{ if eq .Level "OK" }}sends points again{{ else }}sends no points: the host or its Telegraf is down{{ end }}')
            .inhibit('host', 'host')
            // It must outlast the alerts that it inhibits.
            .keepFor(interval * 2)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: host-down
spec:
  template: host-down
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: http-down
spec:
  script: |
    // A URL does not respond, returns a server error, or fails the checks that Telegraf is told to
    // make.
    // Input: http_response.

    // Critical from this status code on. With 400, client errors count, too.
    var status = 500

    // More than half of the checks in this period must fail.
    var period = 1m

    // How long the condition must hold.
    var hold = 2m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('http_response')
            .where(filter)
            .groupBy('host', 'method', 'server')
        |eval(lambda: if("result" != 'success' OR (isPresent("http_response_code") AND "http_response_code" >= status), 1, 0))
            .as('failed')
        |window()
            .period(period)
        // Unlike median, this selects a check, whose result the message can show.
        |percentile('failed', 50.0)
            .as('failed')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.method }} {{ .Tags.server }} from {{ .Tags.host }}')
            .message('{{ .Tags.server }} {{ if eq .Level "OK" }}works again{{ else }}fails{{ end }} from {{ .Tags.host }}: {{ if eq (index .Tags "result") "success" }}status {{ index .Tags "status_code" }}{{ else }}{{ .Tags.result }}{{ end }}')
            .crit(lambda: "failed" > 0)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: http-down
spec:
  template: http-down
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: http-slow
spec:
  script: |
    // A URL responds slowly. Input: http_response.

    // Warns if the median response time is above this many seconds.
    var warn = 2.0

    // The period of the median.
    var period = 5m

    // How long the condition must hold.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('http_response')
            .where(lambda: filter AND isPresent("response_time"))
            .groupBy('host', 'method', 'server')
        |window()
            .period(period)
            .every(1m)
        |median('response_time')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.method }} {{ .Tags.server }} from {{ .Tags.host }}')
            .message('{{ .Tags.server }} responds in {{ .Fields.median | humanizeDuration }} from {{ .Tags.host }}')
            .warn(lambda: "median" > warn)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: http-slow
spec:
  template: http-slow
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: influxdb-errors
spec:
  script: |
    // InfluxDB 1.x answers many requests with a server error. Input: influxdb.
    // If it cannot store Telegraf's points either, host-down reports that.

    // Critical above this percentage of the requests.
    var crit = 5.0

    // The requests are counted over this period.
    var period = 2m

    // How long the condition must hold.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('influxdb_httpd')
            .where(filter)
            .groupBy('host', 'url')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.url }} from {{ .Tags.host }}')
            .message('InfluxDB on {{ .Tags.host }} {{ if eq .Level "OK" }}no longer fails{{ else }}fails{{ end }} more than ' + string(crit) + ' % of its requests ({{ .Tags.url }})')
            .crit(lambda: 100.0 * rate("serverError", period) > crit * rate("req", period))
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: influxdb-errors
spec:
  template: influxdb-errors
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-claim-full
spec:
  script: |
    // The volume of a claim is nearly full. Input: http, as the chart sets it up on the nodes.

    // Warns above this percentage.
    var warn = 90.0

    // Critical above this percentage.
    var crit = 95.0

    // How long the condition must hold.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 30m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 15m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_claim_usage')
            .where(lambda: "capacity_bytes" > 0 AND filter)
            .groupBy('cluster', 'namespace', 'pvc_name')
        |eval(lambda: 100.0 - 100.0 * float("available_bytes") / float("capacity_bytes"))
            .as('used_percent')
            .keep()
        |alert()
            .id('{{ .TaskName }}/{{ with .Tags.cluster }}{{ . }}/{{ end }}{{ .Tags.namespace }}/{{ .Tags.pvc_name }}')
            .message('Volume claim {{ .Tags.namespace }}/{{ .Tags.pvc_name }} is {{ .Fields.used_percent | printf "%.0f" }} % full, with {{ .Fields.available_bytes | humanizeBytes }} free')
            .warn(lambda: "used_percent" > warn)
            .crit(lambda: "used_percent" > crit)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-claim-full
spec:
  template: kubernetes-claim-full
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-claim-unbound
spec:
  script: |
    // A volume claim has lost its volume, or does not get one. Input: kube_inventory.

    // Also warns about Pending claims. That is normal for one that waits for its first pod.
    var pending = FALSE

    // How long the condition must hold.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 15m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_persistentvolumeclaim')
            .where(filter)
            .groupBy('cluster', 'namespace', 'pvc_name')
        |alert()
            .id('{{ .TaskName }}/{{ with .Tags.cluster }}{{ . }}/{{ end }}{{ .Tags.namespace }}/{{ .Tags.pvc_name }}')
            .message('Volume claim {{ .Tags.namespace }}/{{ .Tags.pvc_name }} is {{ .Tags.phase }}')
            .warn(lambda: pending AND "phase" == 'Pending')
            .crit(lambda: "phase" == 'Lost')
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-claim-unbound
spec:
  template: kubernetes-claim-unbound
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-crash-loop
spec:
  script: |
    // A container of a pod keeps crashing. Input: kube_inventory.

    // It counts as failing until it has been running for this long.
    var period = 5m

    // How long it must be failing. Keep this longer than the period.
    var hold = 15m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 5m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_pod_container')
            .where(lambda: isPresent("phase") AND filter)
            .groupBy('cluster', 'namespace', 'pod_name', 'container_name')
        |eval(lambda: if(isPresent("state_reason") AND "state_reason" =~ /^(CrashLoopBackOff|Error|OOMKilled)$/ AND "phase" == 'Running' AND !(isPresent("restarts_total") AND "restarts_total" == 0), 1.0, 0.0))
            .as('failed')
        |window()
            .period(period)
        |sum('failed')
        |alert()
            .id('{{ .TaskName }}/{{ with .Tags.cluster }}{{ . }}/{{ end }}{{ .Tags.namespace }}/{{ .Tags.pod_name }}/{{ .Tags.container_name }}')
            .message('Container {{ .Tags.container_name }} of pod {{ .Tags.namespace }}/{{ .Tags.pod_name }} {{ if eq .Level "OK" }}has stopped crashing{{ else }}keeps crashing{{ end }}')
            .warn(lambda: "sum" > 0.0)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-crash-loop
spec:
  template: kubernetes-crash-loop
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-daemonset-degraded
spec:
  script: |
    // A DaemonSet lacks available pods, and no rollout makes progress. Input: kube_inventory.

    // How long it must make no progress. Keep this longer than one pod takes to become ready.
    var hold = 15m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 5m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_daemonset')
            .where(filter)
            .groupBy('cluster', 'namespace', 'daemonset_name')
        // A rollout makes progress whenever it updates a pod, and so does a node that comes or goes.
        |derivative('updated_number_scheduled')
            .as('progress')
        |alert()
            .id('{{ .TaskName }}/{{ with .Tags.cluster }}{{ . }}/{{ end }}{{ .Tags.namespace }}/{{ .Tags.daemonset_name }}')
            .message('DaemonSet {{ .Tags.namespace }}/{{ .Tags.daemonset_name }} is available on {{ .Fields.number_available }} of {{ .Fields.desired_number_scheduled }} nodes')
            .warn(lambda: "number_available" < "desired_number_scheduled" AND ("progress" == 0.0 OR "number_available" == 0))
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-daemonset-degraded
spec:
  template: kubernetes-daemonset-degraded
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-deployment-down
spec:
  script: |
    // A Deployment should have pods, but none is available. Input: kube_inventory.

    // How long the condition must hold.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 15m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_deployment')
            .where(filter)
            .groupBy('cluster', 'namespace', 'deployment_name')
        |alert()
            .id('{{ .TaskName }}/{{ with .Tags.cluster }}{{ . }}/{{ end }}{{ .Tags.namespace }}/{{ .Tags.deployment_name }}')
            .message('Deployment {{ .Tags.namespace }}/{{ .Tags.deployment_name }} {{ if eq .Level "OK" }}is available or scaled to zero{{ else }}has no available pod{{ end }}')
            // The timer restarts if the object has been deleted and created again.
            .crit(lambda: (!isPresent("created") OR rate("created") == 0.0) AND "replicas_available" == 0 AND "replicas_unavailable" > 0)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-deployment-down
spec:
  template: kubernetes-deployment-down
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-inventory-down
spec:
  script: |
    // Telegraf has stopped reporting about Kubernetes, so the other rules are blind. It is down, or
    // cannot reach the API server. Input: kube_inventory.

    // The alert comes one to two intervals after the last point.
    var interval = 3m

    // Also alerts if no point has ever arrived.
    var required = FALSE

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 0s

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_node')
            .where(lambda: isPresent("node_count") AND filter)
            .groupBy('cluster')
        |deadman(0.0, interval, lambda: required OR isPresent("cluster"))
            .id('{{ .TaskName }}{{ with .Tags.cluster }}/{{ . }}{{ end }}')
            .message('Telegraf {{ if eq .Level "OK" }}reports about Kubernetes again{{ else }}reports nothing about Kubernetes: it is down, or cannot reach the API server{{ end }}')
            .keepFor(interval)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-inventory-down
spec:
  template: kubernetes-inventory-down
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-job-failed
spec:
  script: |
    // A Job has failed for good. A CronJob counts as one Job, whose latest run decides.
    // Input: http, as the chart sets it up.

    // How long the condition must be false before the alert recovers.
    var keep = 0s

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 5m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_job')
            .where(filter)
            .groupBy('cluster', 'namespace', 'owner_name')
        // Not in `from`: the point with the number of Jobs lets the alert of the last one expire.
        |where(lambda: isPresent("created") AND ("is_complete" OR "is_failed"))
        |max('created')
        |alert()
            .id('{{ .TaskName }}/{{ with .Tags.cluster }}{{ . }}/{{ end }}{{ .Tags.namespace }}/{{ .Tags.owner_name }}')
            .message('Job {{ .Tags.namespace }}/{{ .Tags.job_name }} {{ if eq .Level "OK" }}has succeeded{{ else }}has failed{{ with .Fields.reason }}: {{ . }}{{ end }}{{ end }}')
            .warn(lambda: "is_failed")
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-job-failed
spec:
  template: kubernetes-job-failed
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-node-not-ready
spec:
  script: |
    // A node is not ready, or its kubelet does not report. A node that was cordoned first is left out,
    // because it is being serviced or removed. Input: kube_inventory.

    // How long the condition must hold.
    var hold = 10m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 15m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_node')
            .where(lambda: (isPresent("condition") AND "condition" == 'Ready' OR isPresent("spec_unschedulable") AND "spec_unschedulable" == 1) AND filter)
            .groupBy('cluster', 'node_name')
        |alert()
            .id('{{ .TaskName }}/{{ with .Tags.cluster }}{{ . }}/{{ end }}{{ .Tags.node_name }}')
            .message('Node {{ .Tags.node_name }} {{ if eq .Level "OK" }}is ready{{ else }}is not ready{{ end }}')
            // The point that reports a cordon has no status, and so restarts the timer.
            .warn(lambda: isPresent("status") AND "status" != 'True')
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-node-not-ready
spec:
  template: kubernetes-node-not-ready
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-pod-not-ready
spec:
  script: |
    // A container runs, but does not pass its readiness probe. Input: kube_inventory.

    // How long the condition must hold.
    var hold = 15m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 5m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_pod_container')
            .where(lambda: isPresent("phase") AND filter)
            .groupBy('cluster', 'namespace', 'pod_name', 'container_name')
        |alert()
            .id('{{ .TaskName }}/{{ with .Tags.cluster }}{{ . }}/{{ end }}{{ .Tags.namespace }}/{{ .Tags.pod_name }}/{{ .Tags.container_name }}')
            .message('Container {{ .Tags.container_name }} of pod {{ .Tags.namespace }}/{{ .Tags.pod_name }} {{ if eq .Level "OK" }}is ready or has stopped{{ else }}is not ready{{ end }}')
            .warn(lambda: "phase" == 'Running' AND "state" == 'running' AND "readiness" == 'unready')
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-pod-not-ready
spec:
  template: kubernetes-pod-not-ready
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-pod-pending
spec:
  script: |
    // A pod does not start, for example because no node has room or its image is missing.
    // Input: kube_inventory.

    // How long the condition must hold.
    var hold = 15m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 5m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_pod_container')
            .where(lambda: isPresent("phase") AND filter)
            .groupBy('cluster', 'namespace', 'pod_name')
        |alert()
            .id('{{ .TaskName }}/{{ with .Tags.cluster }}{{ . }}/{{ end }}{{ .Tags.namespace }}/{{ .Tags.pod_name }}')
            .message('Pod {{ .Tags.namespace }}/{{ .Tags.pod_name }} {{ if eq .Level "OK" }}has started{{ else }}does not start{{ end }}')
            .warn(lambda: "phase" == 'Pending')
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-pod-pending
spec:
  template: kubernetes-pod-pending
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-statefulset-degraded
spec:
  script: |
    // A StatefulSet lacks ready pods, and no rollout makes progress. Input: kube_inventory.

    // How long it must make no progress. Keep this longer than one pod takes to become ready.
    var hold = 15m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 5m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_statefulset')
            .where(filter)
            .groupBy('cluster', 'namespace', 'statefulset_name')
        // A rollout makes progress whenever it updates a pod.
        |derivative('replicas_updated')
            .as('progress')
        |alert()
            .id('{{ .TaskName }}/{{ with .Tags.cluster }}{{ . }}/{{ end }}{{ .Tags.namespace }}/{{ .Tags.statefulset_name }}')
            .message('StatefulSet {{ .Tags.namespace }}/{{ .Tags.statefulset_name }} has {{ .Fields.replicas_ready }} of {{ .Fields.spec_replicas }} pods ready')
            .warn(lambda: "replicas_ready" < "spec_replicas" AND "progress" == 0.0)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-statefulset-degraded
spec:
  template: kubernetes-statefulset-degraded
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: kubernetes-statefulset-down
spec:
  script: |
    // A StatefulSet should have pods, but none is ready. Input: kube_inventory.

    // How long the condition must hold.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 15m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('kubernetes_statefulset')
            .where(filter)
            .groupBy('cluster', 'namespace', 'statefulset_name')
        |alert()
            .id('{{ .TaskName }}/{{ with .Tags.cluster }}{{ . }}/{{ end }}{{ .Tags.namespace }}/{{ .Tags.statefulset_name }}')
            .message('StatefulSet {{ .Tags.namespace }}/{{ .Tags.statefulset_name }} {{ if eq .Level "OK" }}is ready or scaled to zero{{ else }}has no ready pod{{ end }}')
            // The timer restarts if the object has been deleted and created again.
            .crit(lambda: (!isPresent("created") OR rate("created") == 0.0) AND "replicas_ready" == 0 AND "spec_replicas" > 0)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: kubernetes-statefulset-down
spec:
  template: kubernetes-statefulset-down
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: memory-by-host
spec:
  script: |
    // A host uses more memory than its own limit. Input: mem.

    // The limit in percent, by the name of the host.
    var limit = lambda: if("host" =~ /^db/, 98.0, 90.0)

    // How long the condition must hold.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('mem')
            .where(filter)
            .groupBy('host')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.host }}')
            .message('{{ .Tags.host }} uses {{ .Fields.used_percent | printf "%.0f" }} % of its memory')
            .crit(lambda: "used_percent" > limit)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: memory-by-host
spec:
  template: memory-by-host
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: false
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: memory-low
spec:
  script: |
    // A host is running out of memory. Caches count as available. Input: mem.

    // Warns below this percentage of available memory.
    var warn = 10.0

    // Critical below this percentage.
    var crit = 5.0

    // How long the condition must hold.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('mem')
            .where(filter)
            .groupBy('host')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.host }}')
            .message('{{ .Tags.host }} has {{ .Fields.available | humanizeBytes }} of memory available ({{ .Fields.available_percent | printf "%.0f" }} %)')
            .warn(lambda: "available_percent" < warn)
            .crit(lambda: "available_percent" < crit)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: memory-low
spec:
  template: memory-low
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: network-errors
spec:
  script: |
    // A network interface keeps receiving or sending damaged packets. Input: net.

    // Warns above this many errors for each good packet.
    var ratio = 0.01

    // The packets are counted over this period.
    var period = 2m

    // How long the condition must hold.
    var hold = 10m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('net')
            .where(lambda: filter AND "interface" != 'all')
            .groupBy('host', 'interface')
        |eval(lambda: rate("err_in", period) + rate("err_out", period), lambda: rate("packets_recv", period) + rate("packets_sent", period))
            .as('errors', 'packets')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.host }}:{{ .Tags.interface }}')
            .message('{{ .Tags.interface }} on {{ .Tags.host }} has {{ .Fields.errors | printf "%.1f" }} errors and {{ .Fields.packets | humanize }} packets a second')
            .warn(lambda: "errors" > ratio * "packets")
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: network-errors
spec:
  template: network-errors
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: ping-loss
spec:
  script: |
    // A target loses packets, does not answer, or has a name that does not resolve. Input: ping.

    // Warns above this percentage of lost packets.
    var warn = 20.0

    // The loss is the median of this period.
    var period = 1m

    // How long the condition must hold.
    var hold = 3m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('ping')
            .where(filter)
            .groupBy('host', 'url')
        // A ping that cannot be sent has only a result code.
        |default()
            .field('percent_packet_loss', 100.0)
        |window()
            .period(period)
        // Unlike median, this is never halfway between no loss and total loss.
        |percentile('percent_packet_loss', 50.0)
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.url }} from {{ .Tags.host }}')
            .message('{{ .Tags.url }} loses {{ .Fields.percentile | printf "%.0f" }} % of the pings from {{ .Tags.host }}')
            .warn(lambda: "percentile" > warn)
            .crit(lambda: "percentile" >= 100.0)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: ping-loss
spec:
  template: ping-loss
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: postgresql-deadlocks
spec:
  script: |
    // Transactions in a database keep failing because of deadlocks. Input: postgresql.

    // Warns above this many deadlocks in the period.
    var warn = 5

    // The period in which deadlocks are counted.
    var period = 10m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 1h

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('postgresql')
            .where(lambda: filter AND isPresent("deadlocks"))
            .groupBy('host', 'server', 'db')
        |difference('deadlocks')
        // The counter falls when the statistics are reset.
        |where(lambda: "difference" >= 0)
        |window()
            .period(period)
            .every(1m)
        |sum('difference')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.db }} on {{ .Tags.host }}:{{ .Tags.server }}')
            .message('The database {{ .Tags.db }} on {{ .Tags.host }} had {{ .Fields.sum }} deadlocks in ' + string(period))
            .warn(lambda: "sum" > warn)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: postgresql-deadlocks
spec:
  template: postgresql-deadlocks
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: postgresql-down
spec:
  script: |
    // Telegraf can no longer query a PostgreSQL server. Input: postgresql.

    // The alert comes two to three intervals after the last point.
    var interval = 3m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 0s

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('postgresql')
            .where(filter)
            .groupBy('host', 'server')
        |deadman(0.0, interval, lambda: isPresent("server"))
            .id('{{ .TaskName }}/{{ .Tags.host }}:{{ .Tags.server }}')
            .message('Telegraf on {{ .Tags.host }} {{ if eq .Level "OK" }}gets statistics again{{ else }}gets no statistics{{ end }} from PostgreSQL ({{ .Tags.server }})')
            .category('host')
            // For a dead host, it must not begin before host-down.
            .for(interval)
            .keepFor(interval)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: postgresql-down
spec:
  template: postgresql-down
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTemplate
metadata:
  name: systemd-failed
spec:
  script: |
    // A systemd unit has failed, or keeps restarting. Input: systemd_units.

    // It counts as failing until it has been running for this long.
    var period = 2m

    // How long it must be failing. Keep this longer than the period.
    var hold = 5m

    // How long the condition must be false before the alert recovers.
    var keep = 5m

    // The alert ends when its series has had no points for this long. 0s means never.
    var expire = 15m

    // Limits the rule to some points, by any of their tags.
    var filter = lambda: TRUE

    // A link that messages show.
    var runbook = ''

    // The topic of the alerts.
    var topic = 'alerts'

    stream
        |from('systemd_units')
            .where(filter)
            .groupBy('host', 'name')
        |eval(lambda: if("active" == 'failed' OR (isPresent("sub") AND "sub" == 'auto-restart'), 1.0, 0.0))
            .as('failed')
        |window()
            .period(period)
        |sum('failed')
        |alert()
            .id('{{ .TaskName }}/{{ .Tags.host }}:{{ .Tags.name }}')
            .message('{{ .Tags.name }} on {{ .Tags.host }} {{ if eq .Level "OK" }}no longer fails{{ else }}has failed or keeps restarting{{ end }}')
            .crit(lambda: "sum" > 0.0)
            .for(hold)
            .keepFor(keep)
            .expire(expire)
            .annotation('runbook', runbook)
            .topic(topic)
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata:
  name: systemd-failed
spec:
  template: systemd-failed
  dbrps:
  - db: telegraf
    rp: autogen
  enabled: true
