//! `kapacitor define`, `define-template` and `define-topic-handler`: create a definition, or update
//! it if it exists.

use std::collections::BTreeMap;

use client::HandlerSpec;
use client::task::{DefinitionChange, Task, Template};
use model::Dbrp;
use serde::Deserialize;
use serde_json::Value as Json;

use super::check::script::likely_mistakes;
use super::{compile, dbrp, error_excerpt};
use crate::command::{Call, Command, CommandResult, Failure, Output};
use crate::file;
use crate::flags::Flag;

pub(crate) const TASK: Command = Command {
    name: "define",
    arguments: "<task ID>",
    about: "Creates or updates a task.\n\
            New tasks start out disabled. A running task is restarted, and keeps its state if the \
            new\n\
            script allows it.",
    flags: &[
        TICK,
        TYPE,
        Flag::value("dbrp", "DB.RP", "database and retention policy to read; may be repeated"),
        Flag::value("template", "ID", "template to create the task from"),
        Flag::value("vars", "FILE", "YAML or JSON file with variables, such as `hold: 30m`"),
        Flag::value(
            "file",
            "FILE",
            "YAML or JSON file with template-id, dbrps, vars and overrides",
        ),
        Flag::switch("no-reload", "do not restart the task if it is running"),
    ],
    run: |call| Box::pin(task(call)),
};

pub(crate) const TEMPLATE: Command = Command {
    name: "define-template",
    arguments: "<template ID>",
    about: "Creates or updates a template.\nAll tasks that use the template are also updated.",
    flags: &[TICK, TYPE],
    run: |call| Box::pin(template(call)),
};

pub(crate) const HANDLER: Command = Command {
    name: "define-topic-handler",
    arguments: "<handler file>",
    about: "Creates or replaces a topic handler.\n\
            The file is YAML or JSON, with the keys id, topic, kind, match and options.",
    flags: &[],
    run: |call| Box::pin(handler(call)),
};

const TICK: Flag = Flag::value("tick", "FILE", "path to the TICKscript");
const TYPE: Flag = Flag::value("type", "TYPE", "stream or batch (default: taken from the script)");

/// Values of vars, plain or with their types. The member adds the types of plain values, because it
/// knows the script.
type Vars = BTreeMap<String, Json>;

/// The content of `-file`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct TaskFile {
    id: String,
    template_id: String,
    dbrps: Vec<FileDbRp>,
    vars: Vars,
    overrides: Option<Json>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum FileDbRp {
    Parts(Dbrp),
    Text(String),
}

async fn task(call: Call) -> CommandResult {
    let [id] = call.exactly("Must provide a task ID.")?;
    let mut change = task_change(&call, id)?;
    let client = call.client()?;
    let Some(old) = client.find::<Task>(&["tasks", id]).await? else {
        change.id = Some(id.to_owned());
        change.status = Some("disabled".to_owned());
        let created = client.create(&["tasks"], &change).await;
        return Ok(Output::notes(created.map_err(|error| refused(&call, &change, error))?));
    };
    let updated = client.update(&["tasks", id], &change).await;
    let notes = updated.map_err(|error| refused(&call, &change, error))?;
    if old.status == "enabled" && !call.line.is_on("no-reload") {
        client.set_task_enabled(id, false).await?;
        client.set_task_enabled(id, true).await?;
    }
    Ok(Output::notes(notes))
}

async fn template(call: Call) -> CommandResult {
    let [id] = call.exactly("Must provide a template ID.")?;
    let mut change = script_change(&call)?;
    let client = call.client()?;
    let defined = if client.find::<Template>(&["templates", id]).await?.is_some() {
        client.update(&["templates", id], &change).await
    } else {
        change.id = Some(id.to_owned());
        client.create(&["templates"], &change).await
    };
    defined.map_err(|error| refused(&call, &change, error))?;
    let notes = change.script.as_deref().and_then(|script| likely_mistakes(script).ok());
    Ok(Output::notes(notes.unwrap_or_default()))
}

async fn handler(call: Call) -> CommandResult {
    let [name] = call.exactly("Must provide a path to a handler file.")?;
    let mut spec: HandlerSpec = file::decode_definition(name, &HandlerSpec::KEYS)?;
    client::lost_value::check_handler(&file::read(name)?, &spec)
        .map_err(|error| format!("{name}: {}", error.message))?;
    client::handler_values::convert(&mut spec);
    spec.validate().map_err(|why| format!("invalid handler spec: {why}"))?;
    Ok(Output::notes(call.client()?.define_handler(&spec).await?))
}

/// Adds the line of `-tick` that a member's error is about. The API returns only a text, so the
/// script is compiled here to find the same error with its position.
fn refused(call: &Call, change: &DefinitionChange, error: client::Error) -> Failure {
    let Some((name, script)) = call.value("tick").zip(change.script.as_deref()) else {
        return error.into();
    };
    let vars = serde_json::json!(change.vars);
    let vars = vars.as_object().and_then(|vars| client::vars::from_json(vars).ok());
    let text = error.to_string();
    let same = [compile::template(script), compile::task(script, &vars.unwrap_or_default())]
        .into_iter()
        .filter_map(Result::err)
        .find(|found| found.line > 0 && text.contains(&found.message));
    match same {
        Some(found) => format!("{text}\n{}", error_excerpt::point_at(name, script, &found)).into(),
        None => error.into(),
    }
}

/// Reads `-tick` and `-type`.
fn script_change(call: &Call) -> Result<DefinitionChange, String> {
    let kind = call.value("type").map(str::to_owned);
    if let Some(kind) = kind.as_deref().filter(|kind| !matches!(*kind, "stream" | "batch")) {
        return Err(format!("unknown task type {kind:?}, expected 'stream' or 'batch'"));
    }
    let script = call.value("tick").map(file::read).transpose()?;
    Ok(DefinitionChange { kind, script, ..DefinitionChange::default() })
}

/// Reads all flags of `define`. They take precedence over the task file.
fn task_change(call: &Call, id: &str) -> Result<DefinitionChange, Failure> {
    let mut change = DefinitionChange { dbrps: dbrp_flags(call)?, ..script_change(call)? };
    change.template_id = call.value("template").map(str::to_owned);
    if let Some(name) = call.value("file") {
        let task: TaskFile =
            file::decode_definition(name, &["id", "template-id", "dbrps", "vars", "overrides"])?;
        if !task.id.is_empty() && task.id != id {
            return Err(format!("Task id given on command line does not match id in {name}").into());
        }
        if change.template_id.is_none() && !task.template_id.is_empty() {
            change.template_id = Some(task.template_id);
        }
        if change.dbrps.is_empty() {
            let dbrps: Result<_, _> = task.dbrps.into_iter().map(file_dbrp).collect();
            change.dbrps = dbrps.map_err(|why| format!("{name}: {why}"))?;
        }
        change.vars = task.vars;
        let overrides = task.overrides.as_ref().map(client::overrides::from_json).transpose();
        change.overrides = overrides.map_err(|error| format!("{name}: {error}"))?;
    }
    if let Some(name) = call.value("vars") {
        change.vars = read_vars(name)?;
    }
    Ok(change)
}

/// The file has only variables, or is a task file.
fn read_vars(name: &str) -> Result<Vars, String> {
    let all: Vars = file::parse(name, &file::read(name)?)?;
    let is_typed_var = |vars: &Json| vars["type"].is_string() && !vars["value"].is_null();
    match all.get("vars").filter(|vars| !is_typed_var(vars)).and_then(Json::as_object) {
        Some(vars) => Ok(vars.clone().into_iter().collect()),
        None => Ok(all),
    }
}

pub(super) fn dbrp_flags(call: &Call) -> Result<Vec<Dbrp>, Failure> {
    let invalid =
        |text, why| Failure::Usage(format!("invalid value {text:?} for flag -dbrp: {why}"));
    call.line.all("dbrp").map(|text| dbrp::parse(text).map_err(|why| invalid(text, why))).collect()
}

fn file_dbrp(dbrp: FileDbRp) -> Result<Dbrp, String> {
    match dbrp {
        FileDbRp::Parts(dbrp) => Ok(dbrp),
        FileDbRp::Text(text) => {
            dbrp::parse(&text).map_err(|e| format!("invalid dbrp {text:?}: {e}"))
        }
    }
}
