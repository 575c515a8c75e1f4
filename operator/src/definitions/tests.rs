//! The decisions about resources, without Kubernetes or members.

use client::managed::{DefinitionKey, Fault, ManagedChange, ManagedState};
use expect_test::expect;
use k8s_openapi::jiff::Timestamp;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::selection::Entry;
use super::status::{DefinitionReason, Verdict};
use super::*;
use crate::context::Options;
use crate::crd::DefinitionStatus;

const TASK: &str = "{script: 'stream|from()', dbrps: [{db: telegraf}]}";
const SHARED: &str = "{namespaceSelector: {matchLabels: {alerts: shared}}, namespaceLimit: 3, \
                      namespaceDatabases: {'*': [telegraf], a: [billing]}, \
                      influxdb: [{name: main, urls: [], default: true}, \
                                 {name: guests, urls: [], namespaces: ['*']}, \
                                 {name: money, urls: [], namespaces: [a]}]}";

fn yaml(text: &str) -> Value {
    serde_yaml::from_str(text).expect("YAML")
}

fn spec(kind: &str, spec: &str) -> DefinitionSpec {
    let resource = json!({"kind": format!("Kapacitor{kind}"), "spec": yaml(spec)});
    DefinitionSpec::deserialize(resource).expect("a resource")
}

/// Checked resources from lines of `KIND NAMESPACE/NAME SPEC`, oldest first.
fn resources(lines: &[&str]) -> Vec<Arc<Definition>> {
    let all = unchecked(lines);
    for definition in &all {
        definition.checked.get_or_init(|| definition.spec.check());
    }
    all
}

fn unchecked(lines: &[&str]) -> Vec<Arc<Definition>> {
    let parse = |(age, line): (usize, &&str)| {
        let [kind, key, rest] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let (namespace, name) = key.split_once('/').expect("a namespace");
        let created = Timestamp::from_second(age as i64).expect("a time").to_string();
        let metadata =
            json!({"namespace": namespace, "name": name, "uid": key, "creationTimestamp": created});
        let object = json!({"metadata": metadata, "spec": {}});
        let object: Decoded<KapacitorTask> = serde_json::from_value(object).expect("a resource");
        let spec = spec(kind, if rest == "-" { TASK } else { rest });
        Arc::new(Definition::new(&object, spec, &None, None).expect("new"))
    };
    lines.iter().enumerate().map(parse).collect()
}

fn cluster(namespace: &str, spec: &str) -> KapacitorCluster {
    let cluster = json!({"metadata": {"namespace": namespace, "name": "main"}, "spec": yaml(spec)});
    serde_json::from_value(cluster).expect("a cluster")
}

fn options() -> Options {
    Options {
        image: String::new(),
        namespaces: Vec::new(),
        allow_unsafe_pods: false,
        shared_cluster_namespaces: vec!["ops".to_owned()],
    }
}

fn selection(namespace: &str, spec: &str) -> Selection {
    Selection::from_cluster(&cluster(namespace, spec), &options())
}

fn plan(lines: &[&str]) -> Vec<Entry> {
    selection("ops", SHARED).plan(resources(lines))
}

#[test]
fn mistakes_name_their_field_and_position() {
    let secret = "{secretKeyRef: {name: chat, key: url}}";
    let cases = [
        ("Task", r#"{script: "stream\n  |from(", dbrps: [{db: a}]}"#.to_owned()),
        (
            "Task",
            r#"{script: "stream\n  |from()\n    .measurment('a')", dbrps: [{db: a}]}"#.to_owned(),
        ),
        ("Task", "{script: 'stream|from()'}".to_owned()),
        ("Task", "{script: 'stream|from()@custom().size(1)', dbrps: [{db: a}]}".to_owned()),
        (
            "Template",
            r#"{script: "var warn float\nstream|from()|alert().warn(lambda: \"v\" > warn)"}"#
                .to_owned(),
        ),
        ("Handler", "{topic: a, kind: publish, options: {topics: [b]}, notify: {}}".to_owned()),
        ("Handler", "{topic: a, kind: slak}".to_owned()),
        ("Handler", "{topic: a, kind: slack, match: 'level() >'}".to_owned()),
        ("Handler", "{topic: a, kind: slack, match: [team=db, level=CRITICAL]}".to_owned()),
        ("Handler", "{topic: a, kind: slack, match: [team=db, team]}".to_owned()),
        ("Handler", "{topic: a, kind: slack, match: [5]}".to_owned()),
        ("Handler", "{topic: a, kind: slack, options: {url: 'https://a/${KEY}'}}".to_owned()),
        ("Handler", format!("{{topic: a, kind: slack, options: {{uri: {secret}}}}}")),
        ("Handler", format!("{{topic: a, kind: log, options: {{path: {secret}}}}}")),
        (
            "Handler",
            "{topic: a, kind: slack, options: {url: {secretKeyRef: {name: ../b, key: a}}}}"
                .to_owned(),
        ),
    ];
    let check = |(kind, text): (&str, String)| {
        spec(kind, &text).check().err().unwrap_or("valid".into()) + "\n"
    };
    expect![[r#"
        spec.script: line 2, column 9: parser: unexpected EOF line 2 char 9 in "  |from(". expected: "number","string","duration","identifier","TRUE","FALSE","==","(","-","!"
        spec.script: line 3, column 6: no method or property "measurment" on FromNode (did you mean measurement?)
        set either spec.dbrps or dbrp statements in the script, but not both
        valid
        valid
        spec.notify: publish and aggregate don't send notifications; set notify on the destination topic's handlers instead
        spec.kind: unsupported action kind "slak": did you mean slack?
        spec.match: invalid match expression: parser: unexpected EOF line 1 char 10 in "level() >". expected: "number","string","duration","identifier","TRUE","FALSE","==","(","-","!"
        valid
        spec.match: invalid matcher `team` at column 5: expected one of =, !=, =~ and !~
        spec.match must be a list such as [team=db, level=CRITICAL], or a lambda
        spec.options.url contains ${NAME}, which is not expanded in resources: use secretKeyRef
        spec.options: failed to decode options into *slack.HandlerConfig: unknown option "uri": did you mean url?
        valid
        spec.options.url: invalid secretKeyRef: expected {name: NAME, key: KEY}
    "#]].assert_eq(&cases.map(check).concat());
}

#[test]
fn kubectl_explains_the_options_of_notify_that_members_know() {
    let refusal = spec("Handler", "{topic: a, kind: slack, notify: {escalate: 1h}}").check();
    let refusal = refusal.expect_err("an unknown option");
    let (_, known) = refusal.split_once("the options are ").expect("a list");
    let mut known: Vec<&str> = known.split(", ").collect();
    known.sort_unstable();

    let [.., (_, handlers), _] = crate::crd::files();
    let crd = yaml(&handlers);
    let spec = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let explained = spec["properties"]["notify"]["properties"].as_object().expect("fields");
    let mut explained: Vec<&str> = explained.keys().map(String::as_str).collect();
    explained.sort_unstable();
    assert_eq!(explained, known);
}

#[test]
fn secret_name_is_the_secret_of_references_without_a_name() {
    for (field, reference, expect) in [
        ("secretName: chat", "{key: url}", Some("chat")),
        ("secretName: chat", "{name: other, key: url}", Some("other")),
        ("secretName: ../chat", "{key: url}", None),
        ("", "{key: url}", None),
    ] {
        let options = format!("{{url: {{secretKeyRef: {reference}}}}}");
        let text = format!("{{topic: a, kind: slack, options: {options}, {field}}}");
        let needs = spec("Handler", &text).check().ok();
        assert_eq!(needs.as_ref().map(|needs| &*needs.secrets[0].name), expect, "{text}");
    }
}

#[test]
fn only_a_cluster_in_a_shared_namespace_selects_other_namespaces() {
    let [own, other] = &resources(&["Task ops/cpu -", "Task a/cpu -"])[..] else { panic!() };
    let labels = |value: &str| Arc::new(Labels::from([("alerts".to_owned(), value.to_owned())]));
    for (namespace, spec, label, expect) in [
        ("ops", "{}", "shared", [true, false]),
        ("ops", "{namespaceSelector: {}}", "private", [true, true]),
        ("ops", SHARED, "shared", [true, true]),
        ("ops", SHARED, "private", [true, false]),
        ("ops", "{taskSelector: {matchLabels: {a: b}}}", "shared", [false, false]),
        ("thief", SHARED, "shared", [false, false]),
    ] {
        let selection = selection(namespace, spec);
        assert_eq!(
            [own, other].map(|definition| selection.selects(definition, || labels(label))),
            expect,
            "{spec}"
        );
        assert_eq!(selection.mistake.is_some(), namespace == "thief");
    }
}

#[test]
fn a_resource_names_the_cluster_that_may_not_select_it() {
    let task = &resources(&["Task a/cpu -"])[0];
    let cluster = cluster("private", SHARED);
    let clusters =
        [(ObjectKey::from_object(&cluster), Selection::from_cluster(&cluster, &options()))];
    for (label, reason, text) in [
        ("shared", DefinitionReason::Pending, "add private to sharedClusterNamespaces"),
        ("other", DefinitionReason::NotSelected, "no KapacitorCluster selects"),
    ] {
        let labels = Arc::new(Labels::from([("alerts".to_owned(), label.to_owned())]));
        let verdict = status::unselected(&clusters, task, &labels);
        assert_eq!(verdict.reason, reason);
        assert!(verdict.message.contains(text), "{}", verdict.message);
    }
}

#[test]
fn a_selector_that_cannot_work_is_a_mistake_and_not_an_empty_selection() {
    let by_name = "{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: a}}}";
    let listed = "{namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: [a, b]}]}}";
    for (spec, watched, expect) in [
        ("{taskSelector: {matchExpressions: [{key: a, operator: Is}]}}", None, true),
        ("{taskSelector: {matchLabels: {'a b': c}}}", None, true),
        ("{taskSelector: {matchLabels: {a: 'b, c'}}}", None, true),
        ("{taskSelector: {matchLabels: {example.com/a_b: ''}}}", None, false),
        ("{namespaceSelector: {matchExpressions: [{key: a/, operator: Exists}]}}", None, true),
        (
            "{namespaceSelector: {matchExpressions: [{key: a, operator: In, values: ['*']}]}}",
            None,
            true,
        ),
        (SHARED, None, false),
        (SHARED, Some("ops"), true),
        (by_name, Some("a"), false),
        (by_name, Some("ops"), true),
        (listed, Some("a"), true),
        (listed, Some("a,b"), false),
        ("{namespaceSelector: {}}", Some("ops"), true),
        ("{}", Some("ops"), false),
    ] {
        let namespaces = watched.into_iter().flat_map(|list| list.split(',')).map(str::to_owned);
        let options = Options { namespaces: namespaces.collect(), ..options() };
        let mistake = Selection::from_cluster(&cluster("ops", spec), &options).mistake;
        assert_eq!(mistake.is_some(), expect, "{spec}: {mistake:?}");
    }
}

#[test]
fn teams_have_separate_names_databases_and_limits() {
    let entries = plan(&[
        "Task a/cpu -",
        "Task b/cpu -",
        "Task a/bills {script: 'stream|from()', dbrps: [{db: billing}]}",
        "Task b/bills {template: bills}",
        "Task a/early {template: later}",
        "Task a/flood -",
        "Task c/disk -",
        "Task ops/c.disk -",
        r#"Template ops/bills {script: "dbrp \"billing\".\"autogen\"\nstream|from()"}"#,
    ]);
    let line = |entry: &Entry| {
        let obstacle = entry
            .obstacle
            .as_ref()
            .map(|obstacle| format!(" {:?}: {}", obstacle.reason, obstacle.message));
        format!("{}{}\n", entry.key.id, obstacle.unwrap_or_default())
    };
    expect![[r#"
        c.disk
        bills
        a.cpu
        b.cpu
        a.bills
        b.bills Forbidden: namespace b may not read database "billing": add it to the cluster's spec.namespaceDatabases
        a.early MissingDependency: KapacitorTemplate later does not exist or is not selected
        a.flood LimitExceeded: a namespace is limited to 3 resources (spec.namespaceLimit) and 1 MiB in total
        c.disk Conflict: a resource in namespace ops has the same ID
    "#]].assert_eq(&entries.iter().map(line).collect::<String>());
}

#[test]
fn a_namespace_gets_one_influxdb_which_decides_about_its_queries() {
    let batch = r#"{script: "batch|query('SELECT v FROM hr.autogen.m')", dbrps: [{db: hr}]}"#;
    let twice =
        "{influxdb: [{name: x, urls: [], namespaces: [a]}, {name: y, urls: [], namespaces: [a]}]}";
    for (cluster, namespace, influxdb, revision) in [
        (SHARED, "a", Some("money"), "a/t/0@money"),
        (SHARED, "b", Some("guests"), "b/t/0@guests"),
        (SHARED, "ops", None, "ops/t/0"),
        ("{influxdb: [{name: main, urls: []}]}", "a", None, "a/t/0"),
        (twice, "a", Some("x"), "a/t/0@x"),
    ] {
        let selection = selection("ops", cluster);
        assert_eq!(selection.mistake.is_some(), cluster == twice);
        let entries = selection.plan(resources(&[&format!("Task {namespace}/t {batch}")]));
        assert!(entries[0].obstacle.is_none(), "{:?}", entries[0].obstacle);
        let ManagedChange::Task(task) = entries[0].change(|_| String::new()) else { panic!() };
        assert_eq!((task.influxdb.as_deref(), &*task.revision), (influxdb, revision));
    }
}

#[test]
fn namespaces_take_turns_to_be_checked_and_nothing_is_sent_or_deleted_before() {
    let mut all = resources(&["Task a/done -", "Task b/waits {template: new}"]);
    all.extend(unchecked(&[
        "Task a/1 -",
        "Task a/2 -",
        "Template b/new {script: 'stream|from()'}",
    ]));
    let round = check::next_round(all.clone());
    assert_eq!(round.iter().map(|definition| &*definition.name).collect::<Vec<_>>(), ["1", "new"]);
    for entry in selection("ops", SHARED).plan(all) {
        let is_done = entry.key.id == "a.done";
        let got = (entry.is_checked, entry.obstacle.is_none(), entry.keeps_its_id());
        assert_eq!(got, (is_done, is_done, true), "{}", entry.key.id);
    }
}

#[test]
fn handlers_cannot_read_the_secrets_of_a_cluster_in_their_namespace() {
    let spec = "
        cluster: {keysSecretRef: {name: keys, key: k}}
        http: {usersSecretRef: {name: people}, adminKeySecretRef: {name: signer}}
        tls: {api: {secretName: api, caSecretName: ca}}
        influxdb: [{name: a, urls: [], credentialsSecretRef: {name: login}, tls: {clientSecretRef: {name: client}}}]
        env: [{name: A, valueFrom: {secretKeyRef: {name: variable, key: k}}}]
        envFrom: [{secretRef: {name: variables}}]
        imagePullSecrets: [{name: registry}]
        podTemplate: {spec: {volumes: [{name: slack, secret: {secretName: volume}}]}}";
    let clusters = [Arc::new(cluster("ops", spec)), Arc::new(cluster("b", "{}"))];
    let obstacle = |namespace: &str, secret: &str| {
        let options = format!("{{url: {{secretKeyRef: {{name: {secret}, key: k}}}}}}");
        let line = format!("Handler {namespace}/h {{topic: a, kind: post, options: {options}}}");
        let mut entries = plan(&[&line]);
        cluster_secrets::protect(&clusters, &mut entries);
        entries[0].obstacle.as_ref().map(|obstacle| obstacle.reason)
    };
    let protected = "main-admin-key main-cluster-keys main-tls keys people signer api ca login client \
                     variable variables registry volume main-write-token";
    for secret in protected.split(' ') {
        assert_eq!(obstacle("ops", secret), Some(DefinitionReason::Forbidden), "{secret}");
        assert_eq!(obstacle("a", secret), None, "{secret}");
    }
    assert_eq!(obstacle("b", "main-admin-key"), Some(DefinitionReason::Forbidden));
    assert_eq!(obstacle("ops", "slack"), None);
}

#[test]
fn a_thousand_overrides_reach_the_members_and_a_bad_matcher_does_not() {
    let task = |overrides: &str| format!("{{template: t, overrides: [{overrides}]}}");
    let many: Vec<_> =
        (0..1000).map(|n| format!("{{match: [host=h{n}], vars: {{crit: {n}}}}}")).collect();
    let entries = plan(&[
        &format!("Task a/many {}", task(&many.join(", "))),
        "Template a/t {script: 'stream|from()'}",
    ]);
    let mut changes = entries.iter().map(|entry| entry.change(|_| String::new()));
    let sent = changes.find_map(|change| match change {
        ManagedChange::Task(task) => Some(task.overrides),
        _ => None,
    });
    assert_eq!(json!(sent)[999], json!({"match": ["host=h999"], "vars": {"crit": 999}}));

    let error = spec("Task", &task("{match: [host]}")).check().expect_err("no operator");
    assert!(error.starts_with("spec.overrides: override 1 (host): "), "{error}");
}

#[test]
fn handlers_get_their_secrets_and_stay_within_their_namespace() {
    let entries = plan(&[
        "Handler a/all {topic: cpu, kind: publish, options: {Topics: [b.pager]}}",
        "Handler a/sum {topic: cpu, kind: aggregate, options: {topic: sums, interval: 1}}",
        "Handler a/web {topic: cpu, kind: post, options: {url: 'http://a', headers: {X: {secretKeyRef: {name: s, key: k}}}}}",
    ]);
    let line =
        |entry: &Entry| match entry.change(|secret| format!("{}:{}", secret.name, secret.key)) {
            ManagedChange::Handler(spec) => spec.to_json() + "\n",
            other => panic!("{other:?}"),
        };
    expect![[r#"
        {"id":"a.all","topic":"a.cpu","kind":"publish","options":{"Topics":["a.b.pager"]},"match":"","owner":{"operator":{"revision":"a/all/0"}}}
        {"id":"a.sum","topic":"a.cpu","kind":"aggregate","options":{"topic":"a.sums","interval":1},"match":"","owner":{"operator":{"revision":"a/sum/0"}}}
        {"id":"a.web","topic":"a.cpu","kind":"post","options":{"url":"http://a","headers":{"X":"s:k"}},"match":"","owner":{"operator":{"revision":"a/web/0"}},"secrets":["s:k"]}
    "#]].assert_eq(&entries.iter().map(line).collect::<String>());
}

#[test]
fn a_definition_stays_while_its_resource_is_wrong_unless_it_lost_its_database_or_login() {
    let entries = plan(&[
        "Task a/broken {script: 'stream|'}",
        "Task b/revoked {script: 'stream|'}",
        "Handler a/moved {topic: new, kind: slack}",
        "Task a/writer {script: 'stream|'}",
        "Task b/writer {script: 'stream|'}",
    ]);
    let key = |kind: &str, id: &str, topic: &str| -> DefinitionKey {
        serde_json::from_value(json!({"kind": kind, "id": id, "topic": topic})).expect("a key")
    };
    let state = |key: DefinitionKey, revision: &str, databases: &[&str]| {
        let databases = databases.iter().map(|name| (*name).to_owned()).collect();
        let influxdb = key.id.ends_with("writer").then(|| "money".to_owned());
        let state = ManagedState::new(key.clone(), revision.to_owned());
        (key, ManagedState { databases, influxdb, ..state })
    };
    let mut inventory = sync::Inventory::from([
        state(key("task", "a.broken", ""), "old", &["billing"]),
        state(key("task", "b.revoked", ""), "old", &["billing"]),
        state(key("task", "a.writer", ""), "old", &[]),
        state(key("task", "b.writer", ""), "old", &[]),
        state(key("task", "gone", ""), "old", &[]),
        state(key("handler", "a.moved", "a.old"), "old", &[]),
    ]);
    let obsolete = |inventory: &sync::Inventory| {
        let keys = sync::obsolete(&selection("ops", SHARED), &entries, inventory);
        keys.iter().map(|key| format!("{}@{}", key.id, key.topic)).collect::<Vec<_>>()
    };
    assert_eq!(obsolete(&inventory), ["b.revoked@", "b.writer@", "gone@"]);
    inventory.extend([state(entries[2].key.clone(), &entries[2].revision, &[])]);
    assert_eq!(obsolete(&inventory), ["b.revoked@", "b.writer@", "gone@", "a.moved@a.old"]);
}

#[test]
fn the_definitions_of_a_namespace_that_cannot_be_listed_stay() {
    let state = |id: &str| {
        let key: DefinitionKey =
            serde_json::from_value(json!({"kind": "task", "id": id})).expect("a key");
        (key.clone(), ManagedState::new(key, "old".to_owned()))
    };
    let inventory = sync::Inventory::from(["a.cpu", "ab.cpu", "cpu"].map(state));
    for (unreadable, deleted) in [("b", "a.cpu ab.cpu cpu"), ("a", "ab.cpu cpu"), ("ops", "")] {
        let mut selection = selection("ops", SHARED);
        selection.unreadable.insert(unreadable.to_owned());
        let keys = sync::obsolete(&selection, &[], &inventory);
        let ids: Vec<&str> = keys.iter().map(|key| &*key.id).collect();
        assert_eq!(ids.join(" "), deleted, "without {unreadable}");
    }
}

#[test]
fn a_status_changes_only_with_its_verdict() {
    let at = |second| Timestamp::from_second(second).expect("a time");
    let failing = |error: &str| Verdict {
        running: 3,
        members: 3,
        error: error.to_owned(),
        ..DefinitionReason::InSync.because("fine")
    };
    let first = status::next(&DefinitionStatus::default(), 1, &failing("1 given up"), at(1));
    assert_eq!((&*first.members, &*first.last_error), ("3/3", "1 given up"));
    assert_eq!(status::next(&first, 1, &failing("2 given up"), at(2)), first);
    assert_eq!(status::next(&first, 1, &failing(""), at(2)).last_error, "");
    for (reason, true_conditions) in [
        (DefinitionReason::InSync, "Accepted Ready"),
        (DefinitionReason::Pending, "Accepted Reconciling"),
        (DefinitionReason::NotSelected, "Reconciling"),
        (DefinitionReason::CannotDeliver, "Accepted Ready DeliveryFailing"),
        (DefinitionReason::NotRunning, "Accepted Stalled"),
        (DefinitionReason::InvalidSpec, "Stalled"),
    ] {
        let mut conditions = status::next(&first, 2, &reason.because(""), at(2)).conditions;
        conditions.retain(|condition| condition.status == "True");
        let types: Vec<&str> = conditions.iter().map(|condition| &*condition.type_).collect();
        assert_eq!(types.join(" "), true_conditions, "{reason:?}");
    }
}

#[test]
fn a_status_names_every_cluster_that_selects_the_resource() {
    let key = |name: &str| ObjectKey { namespace: "ops".to_owned(), name: name.to_owned() };
    let keys = ["a", "b", "c"].map(key);
    let failing = DefinitionReason::Failing.because("it fails");
    let fine = DefinitionReason::InSync.because("fine");
    let verdicts = [(&keys[0], &failing), (&keys[1], &fine), (&keys[2], &fine)];
    let mut old = DefinitionStatus::default();
    for (count, expect) in [
        (1, "cluster ops/a: it fails"),
        (
            3,
            "cluster ops/a (also selected by ops/b, ops/c; each cluster sends its own alerts): \
             it fails",
        ),
        (1, "cluster ops/a: it fails"),
    ] {
        let verdict = status::combine(&verdicts[..count]).expect("a verdict");
        old = status::next(&old, 1, &verdict, Timestamp::UNIX_EPOCH);
        assert_eq!(old.last_error, expect);
    }
}

#[test]
fn a_fault_is_written_and_warned_about_once() {
    use DefinitionReason::{CannotDeliver, InSync, InvalidSpec, NotConfigured, Pending};

    let mut old = DefinitionStatus::default();
    for (generation, reason, error, is_written, is_warning) in [
        (1, Pending, "", true, false),
        (1, InSync, "", true, false),
        (1, CannotDeliver, "1 given up", true, true),
        (1, CannotDeliver, "2 given up", false, false),
        (2, CannotDeliver, "3 given up", true, true),
        (2, NotConfigured, "no section", true, true),
        (3, InvalidSpec, "typo", true, true),
        (3, InvalidSpec, "typo", false, false),
        (4, InSync, "", true, false),
    ] {
        let verdict = Verdict { error: error.to_owned(), ..reason.because(error) };
        let new = status::next(&old, generation, &verdict, Timestamp::UNIX_EPOCH);
        let warning = status::warning(&old, &new).map(|condition| &*condition.message);
        assert_eq!((new != old, warning), (is_written, is_warning.then_some(error)), "{verdict:?}");
        old = new;
    }
}

#[test]
fn a_task_is_judged_by_the_members_that_should_run_it() {
    let entry = &plan(&["Task ops/cpu -"])[0];
    let member = |word| {
        let mut state = ManagedState::new(entry.key.clone(), entry.revision.clone());
        match word {
            "runs" => {}
            "elsewhere" => state.is_elsewhere = true,
            "outdated" => state.revision.clear(),
            "fails" => state.fault = Some(Fault::Failing),
            "refused" => state.fault = Some(Fault::CannotDeliver),
            "stopped" => (state.is_ready, state.fault) = (false, Some(Fault::NotRunning)),
            _ => panic!("{word}"),
        }
        sync::Inventory::from([(entry.key.clone(), state)])
    };
    for (members, expect) in [
        ("runs runs runs", "InSync 3/3"),
        ("refused runs runs", "CannotDeliver 3/3"),
        ("refused runs outdated", "Pending 2/3"),
        ("runs elsewhere runs elsewhere", "InSync 2/2"),
        ("runs outdated", "Pending 1/2"),
        ("elsewhere elsewhere", "Pending 0/0"),
        ("runs fails elsewhere", "Failing 2/2"),
        ("stopped fails", "NotRunning 1/2"),
    ] {
        let inventories: Vec<_> = members.split(' ').map(member).collect();
        let verdict = sync::judge(entry, &inventories);
        let got = format!("{:?} {}/{}", verdict.reason, verdict.running, verdict.members);
        assert_eq!(got, expect, "{members}");
    }
}

#[test]
fn a_missing_section_is_asked_for_in_extra_config() {
    let entry = &plan(&["Task ops/cpu -"])[0];
    let mut state = ManagedState::new(entry.key.clone(), entry.revision.clone());
    state.fault = Some(Fault::NotConfigured);
    state.error = "set up [smtp] in kapacitor.conf".to_owned();
    let verdict = sync::judge(entry, &[sync::Inventory::from([(entry.key.clone(), state)])]);
    assert_eq!(verdict.message, "set up [smtp] in the KapacitorCluster's spec.extraConfig");
}

#[test]
fn a_refused_change_has_the_counts_of_the_version_that_runs() {
    let before =
        plan(&["Task a/cpu -", "Handler a/moved {topic: old, kind: slack}", "Task ops/c.disk -"]);
    let state = |entry: &Entry| {
        let state = ManagedState::new(entry.key.clone(), "old".to_owned());
        (entry.key.clone(), ManagedState { firing: 5, ..state })
    };
    let inventories = vec![before.iter().map(state).collect::<sync::Inventory>(); 2];
    let counts = |verdict: &Verdict| (verdict.running, verdict.members, verdict.firing);
    let cluster = ObjectKey::from_object(&cluster("ops", SHARED));
    for (resource, expect) in [
        ("Task a/cpu {script: 'stream|'}", (2, 2, 5)),
        ("Task a/cpu {template: missing}", (2, 2, 5)),
        ("Handler a/moved {topic: new, kind: slak}", (2, 2, 5)),
        ("Task a/brand-new {script: 'stream|'}", (0, 0, 0)),
        // Its ID belongs to a task of another namespace.
        ("Task c/disk -", (0, 0, 0)),
    ] {
        let entry = &plan(&["Task ops/c.disk -", resource])[1];
        let obstacle = entry.obstacle.as_ref().expect("it is refused");
        let verdict = sync::with_counts(obstacle, entry, &inventories);
        assert_eq!((verdict.reason, counts(&verdict)), (obstacle.reason, expect), "{resource}");
        assert_eq!(counts(&status::invalid("typo", &[(&cluster, &verdict)])), expect, "{resource}");
    }
    let on_its_way = sync::judge(&before[0], &inventories);
    assert_eq!(counts(&on_its_way), (0, 2, 5));
}

#[test]
fn an_inhibition_rule_is_checked_and_confined_to_its_namespace() {
    let rule = "{source: [a=b], target: [c=d], equal: [host]}";
    let lines = [format!("Inhibition ops/outage {rule}"), format!("Inhibition a/outage {rule}")];
    let sent = plan(&[&lines[0], &lines[1]]).into_iter().map(|entry| {
        assert!(entry.obstacle.is_none());
        let ManagedChange::Inhibition { id, prefix, fields, .. } = entry.change(|_| String::new())
        else {
            panic!("expected an inhibition rule")
        };
        assert_eq!(Value::Object(fields), yaml(rule));
        format!("{id} in {prefix:?}")
    });
    assert_eq!(sent.collect::<Vec<_>>(), [r#"outage in """#, r#"a.outage in "a.""#]);

    let error = spec("Inhibition", "{source: [a=b], target: [c]}").check().expect_err("invalid");
    assert!(error.starts_with("spec.target: invalid matcher"), "{error}");
}
