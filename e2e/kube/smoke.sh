#!/bin/bash
# The chart, the operator and real members on a real Kubernetes, under Pod Security `restricted`.
#   smoke.sh PROGRAMS    folder of the static programs
# Every wait has a deadline. At a failure it says what was awaited and shows resource, events and
# logs. SMOKE_KEEP=1 leaves the cluster up. Needs root. The last line is `N passed, N failed`.
set -u
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
root=$(cd "$here/../.." && pwd)
programs=$(cd "${1:?name the folder of the static programs}" 2>/dev/null && pwd) || { echo "no folder ${1-}: \`make programs\` builds it"; exit 1; }
export KUBECONFIG=$KUBE_DIR/admin.conf PATH=$KUBE_BIN:$PATH
system=kapacitor-system ns=smoke pass=0 fail=0 t0=$SECONDS
work=$(mktemp -d)

k() { kubectl -n $ns "$@"; }
finish() {
    [ -z "${receiver-}" ] || kill "$receiver"
    [ -z "${team_receiver-}" ] || kill "$team_receiver"
    if [ -z "${SMOKE_KEEP-}" ]; then bash "$here/down.sh" >/dev/null || fail=$((fail + 1)); fi
    rm -rf "$work"
    echo "$((SECONDS - t0)) s"
    echo "$pass passed, $fail failed"
}
trap finish EXIT
trap 'exit 1' INT TERM

# check WHAT SECONDS COMMAND...: repeats the command until it succeeds. After the deadline the whole
# test fails, because later steps depend on this one.
check() {
    local what=$1 limit=$2 from=$SECONDS; shift 2
    until "$@" >"$work/out" 2>&1; do
        if [ $((SECONDS - from)) -ge "$limit" ]; then
            fail=$((fail + 1)); echo "FAIL $what: $*"; tail -20 "$work/out"; diagnose; exit 1
        fi
        sleep 0.2
    done
    pass=$((pass + 1)); echo "ok   $what ($((SECONDS - from)) s)"
}
diagnose() {
    echo "--- resources"; kubectl get kc,sts,pods,pvc,kapacitor -A -o wide
    echo "--- status"; k get kc -o jsonpath='{range .items[*]}{.metadata.name}{" "}{.status}{"\n"}{end}'
    echo "--- events"; kubectl get events -A --sort-by=.lastTimestamp 2>/dev/null | grep -v ' Normal ' | tail -15
    echo "--- operator"; kubectl -n $system logs deploy/kapacitor-operator --tail=25
    for p in $(k get pods -o name); do
        echo "--- $p"; k logs "$p" --tail=400 | grep -vE 'v1/(ready|live|cluster) ' | tail -25; k logs "$p" --previous --tail=10 2>/dev/null
    done
}

# --- the commands that checks run ------------------------------------------------------------
members() { k exec "demo-$1" -- kapacitorctl member list; }
url_of() { echo "http://$(k get pod "demo-$1" -o jsonpath='{.status.podIP}'):9092"; }
write_token() { k get secret demo-write-token -o jsonpath='{.data.token}' | base64 -d; }
# write POD PREFIX: writes the lines of standard input, as Telegraf does.
write() { curl -sSf -m 5 -u "telegraf:$(write_token)" --data-binary @- "$(url_of "$1")$2/write?db=smoke&rp=autogen"; }
# answers STATUS PATH [CURL OPTION...]
answers() { curl -s -m 5 -o /dev/null -w '%{http_code}' "${@:3}" "$(url_of 0)$2" | tee /dev/stderr | grep -qx "$1"; }
is_closed() {
    answers 200 /metrics && answers 401 /kapacitor/v1/alerts && answers 401 '/write?db=smoke' -d 'm v=1' &&
        answers 401 /kapacitor/v1/silences -d '{}' && ! answers 200 /kapacitor/v1/alerts -u "telegraf:$(write_token)"
}
is_open_to_port_forward() {
    kubectl -n $ns port-forward service/demo 18992:9092 &
    local forwarder=$! status=0
    curl -sSf -m 5 --retry 5 --retry-delay 1 --retry-connrefused http://localhost:18992/kapacitor/v1/alerts || status=1
    kill $forwarder
    return $status
}
# sees POD N: the member lists exactly the first N by their stable names, all alive.
sees() {
    members "$1" >"$work/list" || { cat "$work/list"; return 1; }
    cat "$work/list"
    [ "$(grep -c ':9091 ' "$work/list")" = "$2" ] || return 1
    for n in $(seq 0 $(($2 - 1))); do
        local host=demo-$n.demo-members.$ns.svc.cluster.local
        grep -qE " $host:9090 +$host:9091 +$host:9092 .*alive *\$" "$work/list" || return 1
    done
    grep -q '^State: initialized$' "$work/list"
}
all_see() { for m in $(seq 0 $(($1 - 1))); do sees "$m" "$1" || return 1; done; }
reason() { k get kc demo -o 'jsonpath={.status.conditions[?(@.type=="Ready")].reason}'; }
reason_is() { local got; got=$(reason); echo "reason: $got"; [ "$got" = "$1" ]; }
ready() { [ "$(k get kc demo -o jsonpath='{.status.readyReplicas}')" = "$1" ] && reason_is "${2-InSync}"; }
refused() { ! k apply --dry-run=server -f "$work/bad.yaml" >"$work/why" 2>&1 && { cat "$work/why"; grep -q -- "$1" "$work/why"; }; }
bad() { # TEXT SPEC [NAME]: a resource with this spec is refused with this text
    local says=$1 name=${3-other}
    printf 'apiVersion: kapacitor.dev/v1alpha1\nkind: KapacitorCluster\nmetadata: {name: %s}\nspec: %s\n' "$name" "$2" >"$work/bad.yaml"
    check "refused: $says" 3 refused "$says"
}
ids() { k get kc demo -o jsonpath='{.status.clusterID} {.status.members[*].memberID}'; }
same_ids() { echo "$1 / $(ids)"; [ "$1" = "$(ids)" ]; }
no_claim() { [ -z "$(k get pvc "data-demo-$1" -o name --ignore-not-found)" ]; }
removed() { k get events --field-selector reason=MemberRemoved -o jsonpath='{.items[*].message}' | grep "$1"; }
# problems STATUS PATTERN: the condition ProblemFree has this status and message.
problems() { k get kc demo -o 'jsonpath={range .status.conditions[?(@.type=="ProblemFree")]}{.status} {.message}{end}' | grep "^$1 ${2-}"; }
# A task that fails on every point.
broken() {
    k exec -i demo-0 -- kapacitor define broken -type stream -dbrp smoke.autogen -tick /dev/stdin \
        <<<"stream|from().measurement('b')|alert().crit(lambda: \"v\" + 'text' > 9)" && k exec demo-0 -- kapacitor enable broken
}
feed() { printf 'b v=%s\n' 1 2 3 4 5 6 7 8 9 10 | write 0 /kapacitor/v1; }
fails() { feed && problems False '1 problem: task broken (task-fails)'; }
version() { k get kc demo -o jsonpath='{.metadata.resourceVersion}'; }
# A change of the resource makes the operator reconcile at once; the status must stay as it is.
at_rest() {
    local before
    feed && sleep 2 && before=$(k annotate --overwrite kc demo "poke=$RANDOM" -o jsonpath='{.metadata.resourceVersion}') &&
        sleep 2 && [ "$(version)" = "$before" ]
}
no_pods() { [ -z "$(k get pods -o name)" ]; }
# hot TIME MEMBER...: points that raise two alerts, written to these members.
hot() {
    local at=$1 m; shift
    for m in "$@"; do
        printf 'm,host=a v=10 %s\nm,host=b v=10 %s\n' "$at" "$at" | write "$m" /kapacitor/v1 || return 1
    done
}
define() {
    k exec -i demo-0 -- kapacitor define hot -type stream -dbrp smoke.autogen -tick /dev/stdin \
        <<<"stream|from().measurement('m')|alert().id('{{ index .Tags \"host\" }}').crit(lambda: \"v\" > 9).topic('hot')" &&
        k exec demo-0 -- kapacitor enable hot
}
runs_task() { k exec "demo-$1" -- kapacitor list tasks | grep 'hot.*enabled.*true'; }
handler() { k exec -i "demo-$1" -- kapacitor define-topic-handler /dev/stdin <<<"{topic: hot, id: tell, kind: post, options: {url: 'http://$NODE_IP:18998/'}}"; }
has_handler() { k exec "demo-$1" -- kapacitor list topic-handlers | grep tell; }
alerts() { jq -c "[.id, .time, .level]" "$work/received" | sort; }
received() { alerts && [ "$(alerts | wc -l)" -ge "$1" ]; }
# No copy: each line once. A copy would come after delayPerMember, 5 s.
no_copies() { alerts | uniq -d | tee "$work/copies"; [ ! -s "$work/copies" ]; }
own_id() { members "$1" | sed -n 's/^Local Member ID: //p'; }
id_is() { local got; got=$(own_id "$1"); echo "$got"; [ "$got" = "$2" ]; }
id_differs() { local got; got=$(own_id "$1"); echo "$got"; [ -n "$got" ] && [ "$got" != "$2" ]; }
lose() { k delete pvc "data-demo-$1" --wait=false && k delete pod "demo-$1"; }
install() {
    helm upgrade --install kapacitor-operator "$root/charts/kapacitor-operator" -n $system --wait --timeout 60s \
        --set image.repository=localhost/kapacitor-operator --set image.tag=e2e \
        --set memberImage.repository=localhost/kapacitord --set memberImage.tag=e2e --set "sharedClusterNamespaces={$ns}" "$@"
}
no_cluster_role() { ! kubectl get clusterrole,clusterrolebinding -o name | grep kapacitor; }
unsigned() {
    local url
    url=$(url_of 0)/kapacitor/v1/cluster/members
    [ "$(curl -s -m 5 -o "$work/answer" -w '%{http_code}' -X "$1" "$url${2-}" -d '{"rpc-address": "demo-1.demo-members:9091"}')" = 401 ]
}
namespaces() {
    for n in $system $ns; do
        kubectl create namespace $n --dry-run=client -o yaml | kubectl apply -f - &&
            kubectl label --overwrite namespace $n pod-security.kubernetes.io/{enforce,warn}=restricted || return 1
    done
}

# resource NAMESPACE KIND NAME SPEC [FLAG...]: applies a task, template or handler.
resource() {
    printf 'apiVersion: kapacitor.dev/v1alpha1\nkind: Kapacitor%s\nmetadata: {name: %s}\nspec: %s\n' "$2" "$3" "$4" | kubectl -n "$1" apply -f - "${@:5}"
}
typo='{script: "stream\n  |form()", dbrps: [{db: smoke}]}'
typo_refused() { resource $ns Task typo "$typo" --dry-run=server 2>&1 | grep 'denied the request: spec.script: line 2, column 4'; }
# shows NAMESPACE RESOURCE PATTERN: its row in `kubectl get`.
shows() { kubectl -n "$1" get "$2" --no-headers | tee /dev/stderr | grep -qE "$3"; }
team_secret() { kubectl -n team create secret generic hook --from-literal="url=http://$NODE_IP:$1/hunter2" --dry-run=client -o yaml | kubectl apply -f -; }
resources() {
    kubectl create namespace team --dry-run=client -o yaml | kubectl apply -f - &&
        resource team Task load '{template: limit, vars: {limit: 5}, dbrps: [{db: smoke}]}' &&
        resource team Task nosy '{template: limit, vars: {limit: 5}, dbrps: [{db: private}]}' &&
        resource team Task writer '{script: "stream|from()|influxDBOut()", dbrps: [{db: smoke}]}' &&
        resource $ns Handler thief '{topic: none, kind: post, options: {url: {secretKeyRef: {name: demo-cluster-keys, key: keys}}}}' &&
        resource team Handler hook '{topic: load, kind: post, match: [level=CRITICAL], notify: {group-by: [], wait: 1s}, options: {url: {secretKeyRef: {name: hook, key: url}}}}' &&
        resource $ns Task load '{template: limit, vars: {limit: 50}, dbrps: [{db: smoke}]}' &&
        resource $ns Task hot '{template: limit, vars: {limit: 50}, dbrps: [{db: smoke}]}' &&
        resource $ns Template limit '{script: "var limit float\nstream|from().measurement('"'l'"')|alert().crit(lambda: \"v\" > limit).topic('"'load'"')"}' &&
        team_secret 18996
}
select_team() {
    k patch kc demo --type=merge -p '{"spec":{"namespaceSelector":{"matchLabels":{"kubernetes.io/metadata.name":"team"}},"namespaceDatabases":{"team":["smoke"]}}}'
}
team_alert() {
    write 0 /cluster <<<'l v=10' && sleep 1 && grep team.load/team.hook "$work/team"
}
secret_hidden() {
    { k exec demo-1 -- kapacitor show-topic-handler team.load team.hook; k exec demo-1 -- kapacitor history; kubectl get kapacitor,events -A -o yaml
      k logs -l app.kubernetes.io/instance=demo --tail=-1; kubectl -n $system logs -l app.kubernetes.io/name=kapacitor-operator --tail=-1; } >"$work/all" &&
        grep REDACTED "$work/all" && ! grep hunter2 "$work/all"
}
exported() { k exec demo-0 -- kapacitor export -o kubernetes >"$work/export.yaml" && k apply --dry-run=server -f "$work/export.yaml" | grep kapacitorhandler; }
team_gone() { k exec demo-2 -- kapacitor list tasks >"$work/list" && ! grep team "$work/list"; }

# --- images and a Kubernetes ----------------------------------------------------------------
for p in kapacitord kapacitorctl kapacitor kapacitor-operator; do
    [ -x "$programs/$p" ] || { fail=1; echo "FAIL $programs/$p is missing: \`make programs\` builds it"; exit 1; }
done
check "Kubernetes is installed" 1 bash "$here/../install/kubernetes.sh" helm
check "the chart is clean" 1 helm lint --strict "$root/charts/kapacitor-operator"
check "nothing is left of another run" 1 bash "$here/down.sh"
check "Kubernetes is up" 1 bash "$here/up.sh"
check "the images" 1 bash "$here/images.sh" "$programs"
check "restricted namespaces" 1 namespaces
check "helm install" 1 install

# --- the resource ---------------------------------------------------------------------------
bad "alert.redundancy must not exceed replicas" '{replicas: 2, alert: {redundancy: 3}}'
bad "must be between 100ms and 1h" '{alert: {delayPerMember: 2h}}'
bad "exactly one influxdb must have default" '{influxdb: [{name: a, urls: ["http://a"]}, {name: b, urls: ["http://b"]}]}'
bad "spec.influxdb\[0\].urls\[0\]" '{influxdb: [{name: a, urls: ["file:///etc/passwd"]}]}'
bad "image.tag and image.digest are mutually exclusive" "{image: {tag: a, digest: 'sha256:$(printf 0%.0s {1..64})'}}"
bad "start with a letter" '{}' 1st
bad "gossipInterval must be 0s" '{cluster: {gossipInterval: 1ms}}'
bad "fullSyncInterval must be between 1s" '{alert: {fullSyncInterval: 500ms}}'
bad "must be unique for each member" '{external: {addressTemplate: kap.example.com}}'
bad "contain control characters" '{influxdb: [{name: a, urls: ["http://a"], subscriptions: {"a\tb": []}}]}'
bad "spec.influxdb\[0\].subscriptions.a\[0\]" '{influxdb: [{name: a, urls: ["http://a"], subscriptions: {a: ["b\n"]}}]}'
bad "tls.api and tls.certManager are mutually exclusive" '{tls: {api: {secretName: a}, certManager: {issuerRef: {name: ca}}}}'
bad "spec.resources.limits.memory" '{resources: {limits: {memory: 1Gib}}}'
bad "spec.storage.size" '{storage: {size: big}}'
bad "unknown field \"spec.replica\"" '{replica: 3}'
check "examples are accepted as they stand" 5 k apply --dry-run=server --validate=strict -f "$root/examples"

# --- three members --------------------------------------------------------------------------
check "kubectl apply" 3 k apply -f "$here/cluster.yaml"
check "three members, ready and in sync" 60 ready 3
check "every member lists the three by their stable names" 20 all_see 3
k get kc; members 0
known=$(ids)
check "other hosts get only the metrics without credentials" 3 is_closed
check "kubectl port-forward needs no credentials" 10 is_open_to_port_forward
check "kapacitorctl checks the Service without credentials" 10 k exec demo-0 -- kapacitorctl -url http://demo:9092 health

# --- one alert ------------------------------------------------------------------------------
touch "$work/received"
"$root/e2e/harness/receiver.py" $NODE_IP:18998 "$work/received" & receiver=$!
check "a task, defined on demo-0" 5 define
for m in 1 2; do check "runs on demo-$m" 5 runs_task $m; done
check "a topic handler, defined on demo-1" 5 handler 1
for m in 0 2; do check "is on demo-$m" 5 has_handler $m; done
check "the same points to every member" 5 hot 1000000000 0 1 2
check "two alerts are received" 10 received 2

# --- a problem ------------------------------------------------------------------------------
check "no problems" 40 problems True
check "a task that fails on every point" 5 broken
check "shows as a problem" 90 fails
k get kc
check "the cluster stays ready" 1 ready 3
check "the status is not written again" 1 at_rest
check "the task is deleted" 5 k exec demo-0 -- kapacitor delete tasks broken
check "the problem is gone" 60 problems True

# --- tasks, templates and handlers as resources -------------------------------------------------
"$root/e2e/harness/receiver.py" $NODE_IP:18997 "$work/team" & team_receiver=$!
check "a wrong script is refused with line and column" 5 typo_refused
check "resources in two namespaces, the template last" 1 resources
check "a task runs on all members" 1 k wait --for=condition=Ready --timeout=20s kt/load
check "a task made by hand is left alone" 5 shows $ns kt/hot 'False +Conflict'
check "no cluster selects the team" 5 shows team kt/load 'False +NotSelected'
check "the cluster selects the team" 1 select_team
check "its task of the same name runs, too" 10 shows team kt/load 'True +InSync +3/3'
check "but not on another database" 5 shows team kt/nosy 'False +Forbidden'
check "and it cannot write without a login" 10 shows team kt/writer 'False +Forbidden'
check "no handler gets the cluster's keys" 5 shows $ns kh/thief 'False +Forbidden'
check "the team's handler is ready" 10 shows team kh/hook 'True +InSync +3/3'
check "the task is disabled by hand" 5 k exec demo-1 -- kapacitor disable team.load
check "the Secret is corrected" 1 team_secret 18997
check "both take effect: the team gets the message of its group" 30 team_alert
check "the resource shows the alert" 10 shows team kt/load '3/3 +1 '
check "the secret is shown nowhere" 1 secret_hidden
check "exported definitions are valid resources" 1 exported
check "the team's resources are deleted" 1 kubectl -n team delete kapacitor --all
check "and so are its tasks" 10 team_gone
check "its namespace is no longer selected" 1 k patch kc demo --type=merge -p '{"spec":{"namespaceSelector":null}}'
check "the cluster stays ready" 5 ready 3

# --- pods and volumes are lost ----------------------------------------------------------------
one=$(own_id 1) zero=$(own_id 0)
check "a pod is deleted" 90 k delete pod demo-1
check "it comes back" 60 all_see 3
check "with the same ID" 5 id_is 1 "$one"
check "nothing changed for the operator" 20 ready 3
check "as recorded" 5 same_ids "$known"
check "the first member's volume is lost" 90 lose 0
check "a new member takes its place" 60 id_differs 0 "$zero"
check "every member lists the three, the lost one is gone" 30 all_see 3
check "in sync" 30 ready 3
known=$(ids)

# --- replicas change; from here on the operator has rights in one namespace only -----------------
check "a request without a key cannot add a member" 3 unsigned POST
check "nor remove one" 3 unsigned DELETE "/$one"
check "helm upgrade: watch one namespace" 1 install --set "watchNamespaces={$ns}"
check "no ClusterRole is left" 3 no_cluster_role
check "without the webhook, a wrong script is accepted" 3 resource $ns Task typo "$typo"
check "and its status shows the mistake" 20 shows $ns kt/typo 'False +InvalidSpec .*line 2, column 4'
check "kubectl scale: four members" 3 k scale kc/demo --replicas=4
check "the operator is killed" 3 kubectl -n $system delete pod -l app.kubernetes.io/name=kapacitor-operator --wait=false
check "four members, ready and in sync" 120 ready 4
check "every member lists the four" 20 all_see 4
check "kubectl scale: three members" 3 k scale kc/demo --replicas=3
check "three members, ready and in sync" 60 ready 3
check "every member lists the three, the fourth is gone" 5 all_see 3
check "its claim is gone, too" 20 no_claim 3
check "an event records the removal" 5 removed demo-3
check "nothing else was lost" 5 same_ids "$known"
check "stopped" 3 k scale kc/demo --replicas=0
check "no pod is left" 90 no_pods
check "the operator says so" 20 reason_is Stopped
check "started again" 3 k scale kc/demo --replicas=3
check "all three are back" 90 ready 3
check "in the cluster that they were in" 5 same_ids "$known"
check "every member lists the three again" 20 all_see 3
check "the new member runs the task, too" 5 runs_task 0
check "the same points to every member" 5 hot 2000000000 0 1 2
check "two more alerts are received" 20 received 4
alerted=$SECONDS

# --- deleted and made again -------------------------------------------------------------------
check "the resource is deleted" 30 k delete kc demo
check "its pods go" 90 no_pods
check "made again" 3 k apply -f "$here/cluster.yaml"
check "its members find their volumes and each other" 90 ready 3
check "in the cluster that they were in" 5 same_ids "$known"
check "and run the task of the resource" 20 shows $ns kt/load 'True +InSync +3/3'
check "helm uninstall" 1 helm uninstall kapacitor-operator -n $system --wait
check "keeps definition, resource and members" 1 all_see 3
# Copies would come from the next in line, after delayPerMember (5 s).
until [ $((SECONDS - alerted)) -ge 8 ]; do sleep 0.2; done
check "no alert was delivered twice" 1 no_copies

# --- what `make kube-up` brings -----------------------------------------------------------------
example() { [ "$(kubectl -n default get kc demo -o jsonpath='{.status.readyReplicas}')" = 3 ]; }
check "operator and InfluxDB to play with" 1 bash "$here/play.sh" "$programs"
check "the example is applied" 3 kubectl -n default apply -f "$root/examples/cluster.yaml"
check "its three members are ready" 90 example
