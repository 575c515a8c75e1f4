//! Renders definitions other than handlers as the text that `kapacitor apply` compares: one line
//! for each setting, then the script.

use dataplane::definition::{TaskDefinition, TaskStatus, TaskTemplate, script};
use model::{Duration, Time};
use notify::{InhibitionRule, Silence};
use serde_json::Value as Json;

pub(super) fn template(template: &TaskTemplate) -> String {
    setting("set", template.owner.set()) + &template.script
}

/// The script of a task from a template is left out: the template's diff shows it once for all its
/// tasks.
pub(super) fn task(task: &TaskDefinition) -> String {
    let status = if task.status == TaskStatus::Enabled { "enabled" } else { "disabled" };
    let mut text = setting("set", task.owner.set())
        + &setting("status", status)
        + &setting("template-id", &task.template_id);
    if script::declared_dbrps(&task.script).is_empty() {
        text.extend(task.dbrps.iter().map(|dbrp| format!("dbrp: {:?}.{:?}\n", dbrp.db, dbrp.rp)));
    }
    text.extend(task.vars.iter().map(|(name, var)| {
        let description = var["description"].as_str().unwrap_or_default();
        let comment = if description.is_empty() { "" } else { " // " };
        format!("var {name}: {}{comment}{description}\n", value(var))
    }));
    let overrides = task.overrides.iter();
    text.extend(
        overrides.map(|entry| format!("override {entry}: {{{}}}\n", entry.describe_vars())),
    );
    if task.template_id.is_empty() { text + &task.script } else { text }
}

/// A beginning in the past is left out, because it only tells when the file was applied.
pub(super) fn silence(silence: &Silence, now: Time) -> String {
    let Silence { selector, begin, end, during, comment, .. } = silence;
    let mut text = setting("match", &selector.to_string());
    text.extend(during.iter().map(|period| setting("during", period)));
    text.extend((*begin > now).then(|| setting("begin", &begin.to_string())));
    text.extend((*end != Silence::NEVER).then(|| setting("end", &end.to_string())));
    text + &setting("comment", comment)
}

pub(super) fn inhibition(rule: &InhibitionRule) -> String {
    setting("set", rule.owner.set())
        + &setting("source", &rule.source.to_string())
        + &setting("target", &rule.target.to_string())
        + &setting("equal", &rule.equal.join(", "))
        + &setting("comment", &rule.comment)
}

fn setting(name: &str, value: &str) -> String {
    if value.is_empty() { String::new() } else { format!("{name}: {value}\n") }
}

fn value(var: &Json) -> String {
    match (var["type"].as_str().unwrap_or_default(), &var["value"]) {
        ("star", _) => "*".to_owned(),
        ("duration", ns) => Duration(ns.as_i64().unwrap_or_default()).to_string(),
        ("lambda", Json::String(text)) => text.clone(),
        (_, Json::Array(items)) => {
            format!("[{}]", items.iter().map(value).collect::<Vec<_>>().join(", "))
        }
        (_, other) => other.to_string(),
    }
}
