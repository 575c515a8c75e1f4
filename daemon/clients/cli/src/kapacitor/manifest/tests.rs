//! Runs `check`, `fmt`, `test` and `apply` on files of resources.

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use crate::{KAPACITOR, fake_member};

const SCRIPT: &str = "var crit float\\nstream|from('m')|alert().id('{{ .TaskName }}')\
                      .crit(lambda: \\\"v\\\" > crit).topic('t')";

/// The first line of the spec is line 5.
fn resource(kind: &str, name: &str, spec: &str) -> String {
    let spec = spec.replace('\n', "\n  ");
    format!(
        "apiVersion: kapacitor.dev/v1alpha1\nkind: Kapacitor{kind}\nmetadata: {{name: {name}}}\n\
         spec:\n  {spec}\n"
    )
}

fn template() -> String {
    resource("Template", "high", &format!("script: \"{SCRIPT}\""))
}

fn task(name: &str, vars: &str) -> String {
    resource("Task", name, &format!("template: high\ndbrps: [db: d]\nvars: {vars}"))
}

fn folder(files: &[(&str, &str)]) -> TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        fs::write(path, text).expect("written");
    }
    folder
}

/// Returns whether a command on a file or folder succeeds, and all that it prints.
fn run(words: &[&str], folder: &Path, file: &str) -> (bool, String) {
    let path = folder.join(file);
    let outcome = fake_member::run(&KAPACITOR, &[words, &[&*path.to_string_lossy()]].concat(), &[]);
    let said = (outcome.err + &outcome.out).replace(&format!("{}/", folder.display()), "");
    (outcome.code == 0, said)
}

#[test]
fn the_resources_of_the_project_are_valid_and_formatted() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let examples = fs::read_dir(root.join("examples")).expect("readable");
    let examples = examples.map(|entry| entry.expect("readable").path());
    let files = examples.filter(|path| path.extension().is_some_and(|ending| ending == "yaml"));
    for file in files.chain([root.join("library/kubernetes.yaml")]) {
        for command in [&["check"][..], &["fmt", "-check"]] {
            let (has_passed, said) = run(command, &root, &file.to_string_lossy());
            assert!(has_passed, "{command:?}: {said}");
        }
    }
}

#[test]
fn check_warns_about_what_needs_the_permission_exec() {
    let task = |nodes: &str| {
        resource("Task", "a", &format!("dbrps: [db: d]\nscript: stream|from('m'){nodes}"))
    };
    let alert = "|alert().crit(lambda:TRUE)";
    for (text, expect) in [
        (task(&format!("{alert}.exec('/bin/true')")), Some("runs a program")),
        (task(&format!("{alert}.log('/etc/passwd')")), Some("logs to a file")),
        (task(&format!("{alert}.log('/tmp/alerts.log')")), None),
        (task("|sideload().source('file:///a').order('a').field('f', 1)"), Some("reads files")),
        (resource("Template", "a", "script: stream|from()|alert().exec('a')"), Some("runs")),
        (resource("Handler", "a", "topic: t\nkind: exec\noptions: {prog: a}"), Some("runs")),
    ] {
        let (has_passed, said) = run(&["check"], folder(&[("a.yaml", &text)]).path(), "a.yaml");
        let reason = said.split_once("even with allowExec, because it ").map(|(_, rest)| rest);
        assert!(has_passed, "{text}{said}");
        assert_eq!(reason.is_some(), expect.is_some(), "{text}{said}");
        assert!(reason.unwrap_or("").starts_with(expect.unwrap_or("")), "{text}{said}");
    }
}

#[test]
fn a_mistake_in_a_script_has_its_line_in_the_file_in_every_style() {
    for (script, position) in [
        ("|\n\n  // für\n  stream\n      |form()", "9:10"),
        ("|-\r\n  stream\r\n      |form()\r", "7:10"),
        (">\n  stream\n  |form()", "7:6"),
        ("stream|from('ü')\n  |form()", "6:6"),
        ("'stream|from(''m'')|form()'", "5:31"),
        (r#""stream\n|from('\u00fc')\n\t|form()""#, "5:40"),
        ("|\n  stream|from(\n# the end", "6:17"),
        ("var a = 1", "5:3"),
    ] {
        let text = resource("Template", "a", &format!("script: {script}"));
        let (has_passed, said) = run(&["check"], folder(&[("a.yaml", &text)]).path(), "a.yaml");
        assert!(!has_passed && said.starts_with(&format!("a.yaml:{position}: ")), "{text}{said}");
    }
}

#[test]
fn a_mistake_in_a_resource_has_the_line_of_its_field() {
    let handler = |spec: &str| resource("Handler", "h", &format!("topic: t\nkind: {spec}"));
    for (text, expected) in [
        (
            resource("Tsak", "a", "{}"),
            "2:1: unknown kind \"KapacitorTsak\": did you mean KapacitorTask?",
        ),
        (template().replace(".dev", ".io"), "1:1: apiVersion must be kapacitor.dev/v1alpha1"),
        (template().replace("high", "High"), "3:12: metadata.name must consist of"),
        (template().replace("spec", "sepc"), "4:1: unknown key `sepc`"),
        (template().replace("script", "scrip"), "5:3: unknown key `scrip`: did you mean `script`?"),
        (resource("Template", "a", "script: ''"), "5:3: spec.script must not be empty"),
        (resource("Template", "a", "script: a: b"), "5:12: mapping values are not allowed"),
        (resource("Task", "a", "enabled: no"), "4:1: set either script or template"),
        (resource("Task", "a", "dbrps: [d.r]"), "5:11: spec.dbrps.0 must be a map"),
        (resource("Task", "a", "dbrps:\n- rp: r"), "6:5: spec.dbrps.0.db is missing"),
        (resource("Task", "a", "script: stream|from()"), "4:1: use either spec.dbrps"),
        (
            resource("Task", "a", "template: low"),
            "5:3: none of the files defines KapacitorTemplate low",
        ),
        (task("a", "{crt: 1}"), "7:10: the script has no var crt"),
        (task("a", "{crit: high}"), "7:10: invalid var crit"),
        (task("a", "{}"), "5:3: t.yaml:5:16: missing value for var"),
        (handler("slak"), "6:3: spec.kind: unsupported action kind"),
        (handler("email"), "6:3: spec.kind: unsupported action kind \"email\": did you mean smtp?"),
        (handler("slack\noptions:\n  chanel: db"), "8:5: spec.options: "),
        (handler("slack\noptions:\n  token: #sesame"), "8:5: YAML reads the value of `token` as"),
        (handler("slack\nnotify:\n  message: #hi"), "8:5: YAML reads the value of `message` as"),
        (handler("slack\noptions: {channel: #db}"), "7:13: YAML reads the value of `channel` as"),
        (
            resource("Task", "a, namspace: b", "{}"),
            "3:21: unknown key `namspace`: did you mean `namespace`?",
        ),
        (
            [handler("slack"), handler("smtp")].join("---\n"),
            "10:12: a.yaml:1 also defines the KapacitorHandler h",
        ),
        (handler("slack\nmatch: [team]"), "7:3: spec.match: invalid matcher"),
        (handler("slack\nmatch: [a=1, a=2]"), "7:3: spec.match: no alert has a=1 and a=2"),
        (handler("post\noptions: {timeout: sesame}"), "7:13: spec.options: "),
        (handler("post\noptions: {url: '${URL}'}"), "7:3: spec.options.url contains ${NAME}"),
        (handler("post\noptions: {url: {secretKeyRef: a}}"), "7:3: spec.options.url: invalid"),
        (format!("# a\n---\n---\n{}", task("a", "{crt: 1}")), "10:10: the script has no var crt"),
    ] {
        let files = folder(&[("a.yaml", &text), ("t.yaml", &template())]);
        let (has_passed, said) = run(&["check"], files.path(), "");
        assert!(!has_passed && said.starts_with(&format!("a.yaml:{expected}")), "{text}{said}");
        assert!(!said.contains("sesame"), "{said}");
    }
}

#[test]
fn a_name_may_be_used_again_in_another_kind_namespace_or_folder() {
    let files = folder(&[
        ("a.yaml", &template()),
        ("kind.yaml", &task("high", "{crit: 1}")),
        ("namespace.yaml", &template().replace("high", "high, namespace: b")),
        ("staging/a.yaml", &template()),
    ]);
    assert_eq!(
        run(&["check"], files.path(), ""),
        (true, "Checked 4 definitions: no errors\n".to_owned())
    );
}

#[test]
fn lists_and_json_are_read_and_other_kinds_are_passed_over() {
    let list = r#"{"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": "v1", "kind": "Secret"},
        {"apiVersion": "kapacitor.dev/v1alpha1", "kind": "KapacitorHandler", "metadata": {"name": "h"},
         "spec": {"topic": "t", "kind": "log", "options": {"path": {"secretKeyRef": {"name": "a", "key": "b"}}}}}
    ]}"#;
    let both = format!("{}---\n{}", resource("Cluster", "c", "{}"), task("a", "{crit: 1}"));
    let files = folder(&[
        ("list.json", list),
        ("tasks/a.yaml", &both),
        ("tasks/kustomization.yaml", "resources: [a.yaml]"),
        ("shared/t.yml", &template()),
        ("values.yaml", "a: {{ b"),
    ]);
    assert_eq!(
        run(&["check"], files.path(), ""),
        (true, "Checked 3 definitions: no errors\n".to_owned())
    );
}

#[test]
fn fmt_changes_only_the_scripts_in_blocks() {
    let file = |script: &str| {
        let block =
            resource("Task", "a", &format!("script: |- # why\n{script}\n# on\nenabled:  true"));
        format!("# für\n{block}\n---\n{}", resource("Template", "b", "script: stream|log()"))
    };
    let before = file("     var a=1\n     stream|log()  ");
    let after = file("     var a = 1\n\n     stream\n         |log()").replace("\n  \n", "\n\n");
    for newline in ["\n", "\r\n"] {
        let files = folder(&[("a.yaml", &before.replace('\n', newline))]);
        let read = || fs::read_to_string(files.path().join("a.yaml")).expect("readable");
        assert!(!run(&["fmt", "-check"], files.path(), "").0);
        assert_eq!(read(), before.replace('\n', newline));

        let (has_passed, said) = run(&["fmt"], files.path(), "");
        assert!(has_passed && said.contains("a.yaml:17:3: to format this script"), "{said}");
        assert_eq!(read(), after.replace('\n', newline));
        assert!(run(&["fmt", "-check"], files.path(), "").0);
    }
}

#[test]
fn a_test_runs_the_chosen_task_with_the_handlers_of_resources() {
    let options = "options: {channel: ops, url: {secretKeyRef: {name: a, key: b}}}";
    let handler = resource("Handler", "h", &format!("topic: t\nkind: slack\n{options}"));
    let rules = [task("a", "{crit: 9}"), task("b", "{crit: 1}"), handler].join("---\n");
    for (keys, expected) in [
        ("script: rules.yaml, task: b", "1 passed"),
        ("script: rules.yaml", "rules.yaml has a, b: choose one"),
        ("script: rules.yaml, task: c", "rules.yaml has no KapacitorTask c, only a, b"),
    ] {
        let test = "{name: a, points: [m v=5], alerts: [{alert: CRITICAL b at 0s, to: slack}]}";
        let suite = format!("{{{keys}, handlers: [.], tests: [{test}]}}");
        let files =
            [("app/rules.yaml", &*rules), ("app/a.test.yaml", &suite), ("t.yaml", &template())];
        let (_, said) = run(&["test"], folder(&files).path(), "");
        assert!(said.contains(expected), "{keys}: {said}");
    }
}

#[test]
fn apply_leaves_resources_to_kubectl() {
    for (file, argument) in [("a.yaml", "a.yaml"), ("a.yaml", ""), ("tasks/a.yaml", "")] {
        let (has_passed, said) = run(&["apply"], folder(&[(file, &template())]).path(), argument);
        assert!(!has_passed && said.contains(&format!("kubectl apply -f {file}")), "{said}");
    }
}
