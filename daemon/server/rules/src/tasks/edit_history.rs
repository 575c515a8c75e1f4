//! Describes an edit of a task, for the timelines of its incidents.

use std::collections::BTreeSet;

use dataplane::definition::{TaskDefinition, TaskStatus};
use model::Duration;
use notify::{EditVerb, RuleEdit};
use serde_json::{Map, Value as Json};

/// The changes that are recorded of one edit.
const MAX_CHANGES: usize = 10;

/// Returns `None` if the task does the same as before.
pub(super) fn describe(old: &TaskDefinition, new: &TaskDefinition) -> Option<RuleEdit> {
    let verb = match new.status {
        status if status == old.status && new.runs_like(old) => return None,
        status if status == old.status => EditVerb::Edited,
        TaskStatus::Enabled => EditVerb::Enabled,
        TaskStatus::Disabled => EditVerb::Disabled,
    };
    let overrides = (old.overrides != new.overrides).then(|| "the overrides".to_owned());
    let changes = changed_lines(&old.script, &new.script).into_iter().chain(overrides);
    Some(RuleEdit {
        task: new.id.as_str().into(),
        at: new.modified,
        author: new.modified_by.as_str().into(),
        verb,
        changes: changes.chain(changed_vars(&old.vars, &new.vars)).take(MAX_CHANGES).collect(),
    })
}

/// Names the lines of the new script that differ. Their text may hold a secret, which must not
/// outlive the script.
fn changed_lines(old: &str, new: &str) -> Option<String> {
    if old == new {
        return None;
    }
    let is_same = |(old, new): &(&str, &str)| old == new;
    let first = 1 + old.lines().zip(new.lines()).take_while(is_same).count();
    let same_at_end = old.lines().rev().zip(new.lines().rev()).take_while(is_same).count();
    let last = new.lines().count() - same_at_end;
    Some(if last > first {
        format!("lines {first} to {last} of the script")
    } else {
        format!("line {first} of the script")
    })
}

fn changed_vars(old: &Map<String, Json>, new: &Map<String, Json>) -> Vec<String> {
    let names: BTreeSet<_> = old.keys().chain(new.keys()).collect();
    let changed = names.into_iter().filter(|name| old.get(*name) != new.get(*name));
    let describe = |name: &String| match (shown(old.get(name)), shown(new.get(name))) {
        (Some(old), Some(new)) => format!("{name}: {old} → {new}"),
        _ => name.clone(),
    };
    changed.map(describe).collect()
}

/// The value of a var, unless its type can hold a secret.
fn shown(var: Option<&Json>) -> Option<String> {
    let Some(var) = var else { return Some("default".to_owned()) };
    let value = &var["value"];
    match var["type"].as_str()? {
        "duration" => {
            let length = value.as_i64().map(|nanos| Duration(nanos).to_go_string());
            length.or_else(|| value.as_str().map(str::to_owned))
        }
        "int" | "float" | "bool" => Some(value.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_edit_names_its_lines_and_vars_and_quotes_no_text() {
        for (new, expect) in [
            ("a\nb\nc\nd", None),
            ("a\nx\nc\nd", Some("line 2 of the script")),
            ("a\nx\ny\nz\nd", Some("lines 2 to 4 of the script")),
            ("a\nd", Some("line 2 of the script")),
        ] {
            assert_eq!(changed_lines("a\nb\nc\nd", new).as_deref(), expect);
        }
        let vars = |crit, token| {
            let vars = json!({
                "crit": {"type": "int", "value": crit},
                "token": {"type": "string", "value": token},
                "same": {"type": "bool", "value": true},
            });
            vars.as_object().expect("an object").clone()
        };
        let mut new = vars(95, "new");
        new.insert("wait".into(), json!({"type": "duration", "value": 60_000_000_000_i64}));
        let expect = ["crit: 90 → 95", "token", "wait: default → 1m0s"];
        assert_eq!(changed_vars(&vars(90, "old"), &new), expect);
    }
}
