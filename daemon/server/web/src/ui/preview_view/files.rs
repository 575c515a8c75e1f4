//! The text that puts a draft into Git: files for `kapacitor apply`, or parts of resources.

use client::{overrides, vars};
use dataplane::definition::{TaskDefinition, TaskStatus, script};
use maud::{Html, html};
use model::Dbrp;
use serde_json::{Map, Value as Json, json};

struct File {
    name: String,
    advice: &'static str,
    text: String,
}

/// The files that the draft changes, or adds if there is no `current` task.
fn changed_files(current: Option<&TaskDefinition>, draft: &TaskDefinition) -> Vec<File> {
    let Some(current) = current else {
        return vec![File { advice: "Add this file to your rules directory.", ..task_file(draft) }];
    };
    let has_template = !draft.template_id.is_empty();
    let has_new_script = draft.script != current.script;
    let mut files = Vec::new();
    if has_new_script && has_template {
        files.push(template_file(draft));
    }
    let has_new_values = draft.vars != current.vars || draft.overrides != current.overrides;
    if has_new_values || (has_new_script && !has_template) {
        files.push(task_file(draft));
    }
    files
}

/// The card with the files. It is empty if the draft changes nothing.
pub(super) fn render(current: Option<&TaskDefinition>, draft: &TaskDefinition) -> Html {
    let files = changed_files(current, draft);
    html! {
        @if !files.is_empty() {
            section #files .card .padded {
                h2 { "Commit to Git" }
                @for File { name, advice, text } in &files {
                    figure .file {
                        figcaption {
                            span { code { (name) } " " span .meta { (advice) } }
                            button .button .copy type="button" aria-label={ "Copy " (name) } { "Copy" }
                        }
                        pre { code { (text) } }
                    }
                }
            }
        }
    }
}

fn template_file(task: &TaskDefinition) -> File {
    let advice = "This affects every task that uses the template.";
    if task.owner.management().is_some() {
        let text = yaml(&json!({"spec": {"script": task.script}}));
        return File { name: format!("KapacitorTemplate {}", task.template_id), advice, text };
    }
    File { name: format!("templates/{}.tick", task.template_id), advice, text: task.script.clone() }
}

fn task_file(task: &TaskDefinition) -> File {
    let mut fields = Map::new();
    let is_resource = task.owner.management().is_some();
    if !is_resource {
        if !task.template_id.is_empty() {
            fields.insert("template-id".into(), json!(task.template_id));
        }
        if task.status == TaskStatus::Disabled {
            fields.insert("status".into(), json!("disabled"));
        }
        if script::declared_dbrps(&task.script).is_empty() {
            fields.insert("dbrps".into(), task.dbrps.iter().map(dbrp).collect());
        }
    }
    if is_resource || !task.vars.is_empty() {
        let plain = task.vars.iter().map(|(name, var)| (name.clone(), vars::plain(var)));
        fields.insert("vars".into(), plain.collect());
    }
    if !task.overrides.is_empty() {
        fields.insert("overrides".into(), overrides::to_plain(&task.overrides));
    }
    let advice = "Replace the task's file with this one.";
    if fields.is_empty() {
        return File { name: format!("tasks/{}.tick", task.id), advice, text: task.script.clone() };
    }
    if task.template_id.is_empty() {
        fields.insert("script".into(), json!(task.script));
    }
    if is_resource {
        let name = format!("KapacitorTask {}", task.id);
        return File {
            name,
            advice: "Replace these fields.",
            text: yaml(&json!({"spec": fields})),
        };
    }
    File { name: format!("tasks/{}.yaml", task.id), advice, text: yaml(&fields.into()) }
}

/// Writes `db.rp`, unless the database has a dot: readers split the short form at its first dot.
fn dbrp(dbrp @ Dbrp { db, rp }: &Dbrp) -> Json {
    if db.contains('.') { json!(dbrp) } else { format!("{db}.{rp}").into() }
}

fn yaml(value: &Json) -> String {
    serde_yaml::to_string(value).expect("any JSON is valid YAML")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_is_written_in_the_form_that_it_needs() {
        let resource = json!({"operator": {"revision": "1"}});
        for (key, value, expected) in [
            ("script", json!("batch"), "dbrps:\n- d.r\nvars:\n  hold: 1s\nscript: batch\n"),
            ("status", json!("disabled"), "status: disabled\n"),
            ("dbrps", json!([{"db": "a.b", "rp": "r"}]), "dbrps:\n- db: a.b\n  rp: r\n"),
            ("owner", resource, "spec:\n  vars:\n    hold: 1s\n  script: stream\n"),
        ] {
            let mut task = json!({
                "id": "t", "template_id": "", "kind": "stream", "script": "stream",
                "dbrps": [{"db": "d", "rp": "r"}], "status": "enabled", "privileged": false,
                "vars": {"hold": {"type": "duration", "value": 1_000_000_000}},
                "created": 1, "modified": 1, "modified_by": "", "has_run": false, "reloads": 0,
            });
            task[key] = value;
            let text = task_file(&serde_json::from_value(task).expect("a task")).text;
            assert!(text.starts_with(expected), "{text}");
        }
    }
}
