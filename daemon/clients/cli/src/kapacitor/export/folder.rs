//! Writes definitions as a folder for `kapacitor apply` or the load directory.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use alert::REDACTED;
use client::HandlerSpec;
use client::folder::{HANDLERS, INHIBITIONS, SET_FILE, SILENCES, TASKS, TEMPLATES};
use client::task::{Task, Template, Var};
use notify::{InhibitionRule, Silence};
use serde_json::{Value as Json, json};

use super::{Definitions, plain};
use crate::{dates, file};

/// Handlers may contain secrets, so only their owner can read the files.
const PRIVATE: u32 = 0o600;
const PUBLIC: u32 = 0o666;

/// Writes the files, and returns notes for the user. `dir` must be new or empty.
pub(super) fn write(dir: &Path, all: Definitions) -> Result<Vec<String>, String> {
    if fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(format!("{} is not empty: choose a new directory", dir.display()));
    }
    let mut notes = Vec::new();
    for Template { id, script, .. } in &all.templates {
        create(dir, TEMPLATES, &format!("{id}.tick"), script)?;
    }
    for task in all.tasks {
        let (name, text) = task_file(task, &all.templates);
        create(dir, TASKS, &name, &text)?;
    }
    for HandlerSpec { id, topic, kind, options, matching, notify, .. } in all.handlers {
        if json!(options).to_string().contains(REDACTED) {
            notes
                .push(format!("skipped handler {id} of topic {topic}: its secrets cannot be read"));
            continue;
        }
        let mut fields =
            json!({"id": id, "topic": topic, "kind": kind, "match": matching, "options": options});
        client::secrets::escape(&mut fields["options"]);
        if let Some(notify) = notify {
            fields["notify"] = notify.into();
        }
        create(dir, HANDLERS, &format!("{id}@{topic}.yaml"), &yaml(fields))?;
    }
    if dir.join(HANDLERS).exists() {
        notes.push(format!(
            "check {} for secrets before you commit it",
            dir.join(HANDLERS).display()
        ));
    }
    for InhibitionRule { id, source, target, equal, comment, .. } in all.inhibitions {
        let fields =
            json!({"source": source, "target": target, "equal": equal, "comment": comment});
        create(dir, INHIBITIONS, &format!("{id}.yaml"), &yaml(fields))?;
    }
    notes.extend(write_silences(dir, &all.silences)?);
    Ok(notes)
}

/// Silences need a named set. If they all come from one, the folder gets its name.
fn write_silences(dir: &Path, silences: &[Silence]) -> Result<Option<String>, String> {
    let by_origin = silences.iter().filter_map(|silence| {
        let origin = silence.in_set()?;
        Some(((origin.set, origin.name), silence))
    });
    let by_origin: BTreeMap<_, _> = by_origin.collect();
    let Some((first, _)) = by_origin.keys().next() else { return Ok(None) };
    let is_one_set = by_origin.keys().all(|(set, _)| set == first);
    for ((set, name), silence) in &by_origin {
        let name = if is_one_set { format!("{name}.yaml") } else { format!("{set}.{name}.yaml") };
        create(dir, SILENCES, &name, &silence_file(silence))?;
    }
    if !is_one_set {
        return Ok(Some(format!(
            "the silences come from several sets: before you apply the directory, put a name in \
             {SET_FILE}, or delete {SILENCES}"
        )));
    }
    create(dir, "", SET_FILE, &format!("{first}\n"))?;
    Ok(Some(format!("the directory is named {first}, like the set that its silences come from")))
}

fn silence_file(silence: &Silence) -> String {
    let mut fields = json!(silence.selector);
    fields["during"] = json!(silence.during);
    if silence.begin > dates::now() {
        fields["begin"] = silence.begin.to_string().into();
    }
    if silence.end != Silence::NEVER {
        fields["end"] = silence.end.to_string().into();
    }
    fields["comment"] = json!(silence.comment);
    yaml(fields)
}

/// Returns the name and the content of a task's file: the script, if that says everything, or else
/// YAML.
fn task_file(task: Task, templates: &[Template]) -> (String, String) {
    let Task { id, mut template_id, mut script, vars, overrides, dbrps, status, .. } = task;
    if templates.iter().any(|template| template.id == template_id && template.script == script) {
        script.clear();
    } else if status == "enabled" && vars.is_empty() && overrides.is_empty() && dbrps.is_empty() {
        return (format!("{id}.tick"), script);
    } else {
        template_id.clear();
    }
    let vars: Json = vars.into_iter().map(|(name, var)| (name, readable(var))).collect();
    let fields = json!({
        "template-id": template_id, "status": status, "dbrps": dbrps, "vars": vars,
        "overrides": client::overrides::to_plain(&overrides), "script": script,
    });
    (format!("{id}.yaml"), yaml(fields))
}

/// Writes a plain value, unless that would lose a description.
fn readable(var: Var) -> Json {
    if var.description.is_empty() { plain(var) } else { json!(var) }
}

/// Leaves out the empty fields, except for `notify: {}`, which switches notifications on.
fn yaml(mut definition: Json) -> String {
    if let Some(fields) = definition.as_object_mut() {
        fields.retain(|name, value| {
            name == "notify" || ![json!(""), json!([]), json!({})].contains(value)
        });
    }
    serde_yaml::to_string(&definition).expect("JSON is valid YAML")
}

fn create(dir: &Path, subfolder: &str, name: &str, text: &str) -> Result<(), String> {
    // The name comes from the server, and must not lead out of the folder.
    if name.contains('/') {
        return Err(format!("invalid file name {name:?}"));
    }
    let path = dir.join(subfolder).join(name);
    let mode = if subfolder == HANDLERS { PRIVATE } else { PUBLIC };
    let write = || -> io::Result<()> {
        fs::create_dir_all(dir.join(subfolder))?;
        fs::File::options()
            .write(true)
            .create_new(true)
            .mode(mode)
            .open(&path)?
            .write_all(text.as_bytes())
    };
    write().map_err(|error| format!("failed to write {}: {}", path.display(), file::plain(&error)))
}
