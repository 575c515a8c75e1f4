//! `kapacitor export`: writes templates, tasks and topic handlers to a folder, or prints them as
//! resources for the operator.

mod folder;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use alert::{HandlerMatch, REDACTED};
use client::task::{Task, Template, Var};
use client::{Client, HandlerSpec};
use model::Duration;
use notify::{InhibitionRule, Matcher, Matchers, Silence};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json, json};

use crate::command::{Call, Command, CommandResult, Failure, Output};
use crate::dates;
use crate::flags::Flag;

pub(crate) const COMMAND: Command = Command {
    name: "export",
    arguments: "[directory]",
    about: "Exports all templates, tasks, topic handlers and inhibition rules.\n\
            Writes them to a new directory for `kapacitor apply`, or prints them as Kubernetes \
            resources.\n\
            A directory also gets the silences that were deployed from files.\n\
            To export from upstream Kapacitor, point -url at that server.",
    flags: &[Flag::value(
        "o",
        "kubernetes",
        "print Kubernetes resources (the default if no directory is given)",
    )],
    run: |call| Box::pin(run(call)),
};

/// Maximum length of a name, which leaves room for a number.
const MAX_NAME: usize = 240;

/// Control characters that no definition contains, and their form in YAML.
const MARK: &str = "\x01\x02\x03";
const ESCAPED_MARK: &str = r"\x01\x02\x03";

async fn run(call: Call) -> CommandResult {
    match (&call.arguments()[..], call.value("o")) {
        ([], None | Some("kubernetes")) => Ok(resources(Definitions::read(&call.client()?).await?)),
        ([], _) => Err(Failure::usage("invalid value for flag -o: expected kubernetes")),
        ([dir], None) if !dir.is_empty() => {
            let all = Definitions::read(&call.client()?).await?;
            Ok(Output::notes(folder::write(Path::new(dir), all)?))
        }
        _ => Err(Failure::usage("Must provide either one directory or -o kubernetes.")),
    }
}

/// The definitions of a server, in a form that a member accepts.
#[derive(Default)]
struct Definitions {
    templates: Vec<Template>,
    tasks: Vec<Task>,
    handlers: Vec<HandlerSpec>,
    inhibitions: Vec<InhibitionRule>,
    /// The silences of sets that haven't ended. Others are temporary, and don't belong in Git.
    silences: Vec<Silence>,
}

impl Definitions {
    async fn read(client: &Client) -> Result<Self, Failure> {
        let mut all = Self::default();
        let raw = [("script-format", "raw")];
        // Old releases of the original do not support all fields in a list, so each definition is
        // read separately.
        for Template { id, .. } in client.list("templates", "", &["id"]).await? {
            let template = client.get(&["templates", &id], &raw).await?;
            all.templates.push(Template { id, ..template });
        }
        for Task { id, .. } in client.tasks("", &["id"]).await? {
            let mut task: Task = client.get(&["tasks", &id], &raw).await?;
            if let Ok(program) = tick::parse(&task.script) {
                // The original ignores values for undeclared vars, and lists the databases that the
                // script declares.
                let declared = program.declared_vars();
                task.vars.retain(|name, _| declared.iter().any(|var| *var.name == **name));
                if !program.dbrps().is_empty() {
                    task.dbrps.clear();
                }
            }
            all.tasks.push(task);
        }
        all.handlers = client.all_handlers().await?;
        all.inhibitions = list_if_known(client, "inhibitions").await?;
        all.silences = list_if_known(client, "silences").await?;
        let now = dates::now();
        all.silences.retain(|silence| silence.in_set().is_some() && now < silence.end);
        Ok(all)
    }
}

/// Lists a kind of definition that the original, or an earlier release, doesn't have.
async fn list_if_known<T: DeserializeOwned>(
    client: &Client,
    kind: &str,
) -> Result<Vec<T>, Failure> {
    match client.get_list(&[kind], &[]).await {
        Err(client::Error::Refused { status: 404, .. } | client::Error::NotTheApi { .. }) => {
            Ok(Vec::new())
        }
        result => Ok(result?),
    }
}

fn resources(all: Definitions) -> Output {
    let mut export = Export::default();
    let mut templates = BTreeMap::new();
    for Template { id, script, .. } in all.templates {
        let name = export.name("KapacitorTemplate", &id);
        export.print("KapacitorTemplate", &name, json!({"script": script}));
        templates.insert(id, name);
    }
    for task in all.tasks {
        export.task(task, &templates);
    }
    for handler in all.handlers {
        export.handler(handler);
    }
    for rule in all.inhibitions {
        export.inhibition(rule);
    }
    if !all.silences.is_empty() {
        export.notes.push("skipped the silences, because they have no kind of resource".to_owned());
    }
    Output { note: Output::notes(export.notes).note, ..Output::data(export.yaml) }
}

#[derive(Default)]
struct Export {
    yaml: String,
    notes: Vec<String>,
    /// Kinds and names that are taken.
    names: BTreeSet<(&'static str, String)>,
    /// The new name of each task that has one, by its id.
    renamed_tasks: BTreeMap<String, String>,
}

impl Export {
    fn task(&mut self, task: Task, templates: &BTreeMap<String, String>) {
        let Task { id, template_id, script, vars, overrides, dbrps, status, .. } = task;
        let mut spec = match templates.get(&template_id) {
            Some(template) => json!({"template": template}),
            None => json!({"script": script}),
        };
        if !vars.is_empty() {
            spec["vars"] = vars.into_iter().map(|(name, var)| (name, plain(var))).collect();
        }
        if !overrides.is_empty() {
            spec["overrides"] = client::overrides::to_plain(&overrides);
        }
        if !dbrps.is_empty() {
            spec["dbrps"] = json!(dbrps);
        }
        spec["enabled"] = (status == "enabled").into();
        let name = self.name("KapacitorTask", &id);
        self.print("KapacitorTask", &name, spec);
        if name != id {
            self.renamed_tasks.insert(id, name);
        }
    }

    fn handler(&mut self, handler: HandlerSpec) {
        let HandlerSpec { id, topic, kind, mut options, matching, notify, .. } = handler;
        let name = self.name("KapacitorHandler", &format!("{topic}-{id}"));
        self.refer_to_secret(&name, &mut options);
        let mut spec = json!({"topic": topic, "kind": kind});
        if !options.is_empty() {
            spec["options"] = options.into();
        }
        if !matching.is_empty() {
            spec["match"] = match &matching {
                HandlerMatch::Matchers(texts) => {
                    texts.iter().map(|text| self.rename_task_in_matcher(&name, text)).collect()
                }
                HandlerMatch::Lambda(lambda) => self.rename_tasks(&name, lambda).into(),
            };
        }
        if let Some(notify) = notify {
            spec["notify"] = notify.into();
        }
        self.print("KapacitorHandler", &name, spec);
    }

    fn inhibition(&mut self, rule: InhibitionRule) {
        let name = self.name("KapacitorInhibition", &rule.id);
        let mut renamed = |side: &Matchers| -> Json {
            side.iter()
                .map(|matcher| self.rename_task_in_matcher(&name, &matcher.to_string()))
                .collect()
        };
        let mut spec = json!({"source": renamed(&rule.source), "target": renamed(&rule.target)});
        if !rule.equal.is_empty() {
            spec["equal"] = rule.equal.into();
        }
        if !rule.comment.is_empty() {
            spec["comment"] = rule.comment.into();
        }
        self.print("KapacitorInhibition", &name, spec);
    }

    /// Gives the task in `alertname=CPU` its new name. Other matchers of tasks get a note.
    fn rename_task_in_matcher(&mut self, handler: &str, text: &str) -> String {
        let Ok(matchers) = Matchers::parse([text]) else { return text.to_owned() };
        let is_affected = |matcher: &Matcher| {
            let mut renamed = self.renamed_tasks.iter();
            matcher.is_about_task()
                && renamed.any(|(old, new)| matcher.accepts(old) != matcher.accepts(new))
        };
        if !matchers.iter().any(is_affected) {
            return text.to_owned();
        }
        if let Some((field, old)) = text.split_once('=')
            && let Some(new) = self.renamed_tasks.get(old)
        {
            return format!("{field}={new}");
        }
        self.notes.push(format!("check the match condition of {handler}: tasks have been renamed"));
        text.to_owned()
    }

    /// Gives the tasks in the lambda of a handler their new names.
    fn rename_tasks(&mut self, handler: &str, matching: &str) -> String {
        let mut parts: Vec<&str> = matching.split('\'').collect();
        let mut comparisons = 0;
        // Every second part is the content of a string.
        for at in (1..parts.len()).step_by(2) {
            let before: String = parts[at - 1].split_whitespace().collect();
            if before.ends_with("taskName()==") || before.ends_with("taskName()!=") {
                comparisons += 1;
                parts[at] = self.renamed_tasks.get(parts[at]).map_or(parts[at], String::as_str);
            }
        }
        if comparisons < matching.matches("taskName").count() && !self.renamed_tasks.is_empty() {
            self.notes
                .push(format!("check the match condition of {handler}: tasks have been renamed"));
        }
        parts.join("'")
    }

    /// Replaces the values that the API hides with references to a Secret.
    fn refer_to_secret(&mut self, name: &str, options: &mut Map<String, Json>) {
        for (key, value) in options {
            if value == REDACTED {
                *value = json!({"secretKeyRef": {"name": name, "key": key}});
                self.notes.push(format!("create a Secret {name} with the key {key}"));
            } else if let Json::Object(nested) = value {
                self.refer_to_secret(name, nested);
            }
        }
    }

    /// Returns an unused name that Kubernetes accepts.
    fn name(&mut self, kind: &'static str, id: &str) -> String {
        let lower = id.to_ascii_lowercase();
        let words =
            lower.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        let mut base = words.collect::<Vec<_>>().join("-");
        base.truncate(MAX_NAME);
        let base =
            Some(base.trim_end_matches('-')).filter(|base| !base.is_empty()).unwrap_or("unnamed");
        let mut name = base.to_owned();
        let mut number = 1;
        while self.names.contains(&(kind, name.clone())) {
            number += 1;
            name = format!("{base}-{number}");
        }
        self.names.insert((kind, name.clone()));
        if name != id {
            self.notes.push(format!("{id} becomes {kind} {name}"));
        }
        name
    }

    fn print(&mut self, kind: &str, name: &str, spec: Json) {
        let resource = json!({
            "apiVersion": "kapacitor.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec,
        });
        let yaml = serde_yaml::to_string(&mark_booleans(resource)).expect("JSON is valid YAML");
        let _ = write!(self.yaml, "---\n{}", yaml.replace(ESCAPED_MARK, ""));
    }
}

/// kubectl reads words such as `on` and `n` as booleans, and serde_yaml does not quote them.
/// [`MARK`] makes it do so.
fn mark_booleans(value: Json) -> Json {
    let mark = |text: String| match &*text.to_ascii_lowercase() {
        "y" | "n" | "yes" | "no" | "on" | "off" => format!("{MARK}{text}"),
        _ => text,
    };
    match value {
        Json::String(text) => mark(text).into(),
        Json::Array(items) => items.into_iter().map(mark_booleans).collect(),
        Json::Object(map) => {
            map.into_iter().map(|(key, value)| (mark(key), mark_booleans(value))).collect()
        }
        other => other,
    }
}

/// Returns the value of a var without its type, unless it is a duration that has no literal.
fn plain(var: Var) -> Json {
    match (&*var.kind, var.value) {
        ("star", _) => "*".into(),
        ("duration", Json::Number(ns)) => match ns.as_i64() {
            Some(ns) if ns >= 0 && ns % 1000 == 0 => Duration(ns).to_string().into(),
            _ => json!({"type": "duration", "value": ns}),
        },
        ("list", Json::Array(items)) => items
            .into_iter()
            .filter_map(|item| serde_json::from_value(item).ok())
            .map(plain)
            .collect(),
        (_, value) => value,
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::super::KAPACITOR;
    use crate::fake_member::{FakeMember, ReceivedRequest};

    fn respond(request: &ReceivedRequest) -> (u16, &'static str, String) {
        let path = request.line.replace("GET /kapacitor/v1/", "");
        let body = match path.split('?').next().unwrap_or_default() {
            "templates" => r#"{"templates":[{"id":"High_Load"}]}"#,
            "templates/High_Load" => r#"{"script":"var every = 1m\nvar by list\nstream|from()\n"}"#,
            "tasks" => r#"{"tasks":[{"id":"cpu"},{"id":"CPU"}]}"#,
            "tasks/cpu" => {
                r#"{"id":"cpu","template-id":"High_Load","status":"enabled","dbrps":[{"db":"a","rp":"b"}],
                "script":"var every = 1m\nvar by list\nstream|from()","vars":{"old":{"type":"int","value":1},
                "every":{"type":"duration","value":300000000000},
                "by":{"type":"list","value":[{"type":"string","value":"host"},{"type":"star","value":null}]}}}"#
            }
            "tasks/CPU" => {
                r#"{"id":"CPU","status":"disabled","dbrps":[{"db":"a","rp":"b"}],
                "script":"dbrp \"a\".\"b\"\nstream|from()\n"}"#
            }
            "alerts/topics" => {
                r#"{"topics":[{"id":"cpu","level":"OK"},{"id":"main:cpu:alert2","level":"OK"}]}"#
            }
            "alerts/topics/cpu/handlers" => {
                r#"{"handlers":[{"id":"chat","kind":"slack","options":{"url":"[REDACTED]","channel":"on"},"match":"taskName() == 'CPU' AND name() != 'CPU'"},
                    {"id":"db","kind":"slack","match":["alertname=CPU","team=CPU","task=~C.*"]}]}"#
            }
            _ => return (404, "", String::new()),
        };
        (200, "", body.to_owned())
    }

    #[test]
    fn definitions_become_resources_with_valid_names_and_plain_vars() {
        let outcome = FakeMember::start(respond).run(&KAPACITOR, &["export", "-o", "kubernetes"]);
        expect![[r#"
            ---
            apiVersion: kapacitor.dev/v1alpha1
            kind: KapacitorTemplate
            metadata:
              name: high-load
            spec:
              script: |
                var every = 1m
                var by list
                stream|from()
            ---
            apiVersion: kapacitor.dev/v1alpha1
            kind: KapacitorTask
            metadata:
              name: cpu
            spec:
              template: high-load
              vars:
                by:
                - host
                - '*'
                every: 5m
              dbrps:
              - db: a
                rp: b
              enabled: true
            ---
            apiVersion: kapacitor.dev/v1alpha1
            kind: KapacitorTask
            metadata:
              name: cpu-2
            spec:
              script: |
                dbrp "a"."b"
                stream|from()
              enabled: false
            ---
            apiVersion: kapacitor.dev/v1alpha1
            kind: KapacitorHandler
            metadata:
              name: cpu-chat
            spec:
              topic: cpu
              kind: slack
              options:
                channel: "on"
                url:
                  secretKeyRef:
                    name: cpu-chat
                    key: url
              match: taskName() == 'cpu-2' AND name() != 'CPU'
            ---
            apiVersion: kapacitor.dev/v1alpha1
            kind: KapacitorHandler
            metadata:
              name: cpu-db
            spec:
              topic: cpu
              kind: slack
              match:
              - alertname=cpu-2
              - team=CPU
              - task=~C.*
            Note: High_Load becomes KapacitorTemplate high-load
            Note: CPU becomes KapacitorTask cpu-2
            Note: create a Secret cpu-chat with the key url
            Note: check the match condition of cpu-db: tasks have been renamed
        "#]]
        .assert_eq(&format!("{}{}", outcome.out, outcome.err));
    }
}
