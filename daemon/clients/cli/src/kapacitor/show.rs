//! `kapacitor show` and `kapacitor show-template`, in the layout of the original.

use client::task::{EventTime, PendingAlert, Task, Template};
use jiff::tz::TimeZone;

use super::{dbrp, var_format};
use crate::command::{Call, Command, CommandResult, FORMAT};
use crate::dates::{is_past, rfc822};
use crate::flags::Flag;
use crate::table::{self, left};

pub(crate) const TASK: Command = Command {
    name: "show",
    arguments: "<task ID>",
    about: "Shows a task: its status, script, variables and statistics.\n\
            To find out why it isn't firing, use `kapacitor explain`.",
    flags: &[Flag::value("replay", "ID", "show the copy of the task in a running replay"), FORMAT],
    run: |call| Box::pin(task(call)),
};

pub(crate) const TEMPLATE: Command = Command {
    name: "show-template",
    arguments: "<template ID>",
    about: "Shows a template and its variables.",
    flags: &[FORMAT],
    run: |call| Box::pin(template(call)),
};

/// The maximum number of pending alerts that are listed.
const MAX_PENDING: usize = 10;

async fn task(call: Call) -> CommandResult {
    let [id] = call.exactly("Must specify one task ID")?;
    let query = match call.value("replay") {
        Some(replay) => vec![("replay-id", replay)],
        None => vec![("memory", "true"), ("arrivals", "true")],
    };
    let task = call.client()?.get(&["tasks", id], &query).await?;
    Ok(call.show(&task, || render_task(&task)))
}

async fn template(call: Call) -> CommandResult {
    let [id] = call.exactly("Must specify one template ID")?;
    let template = call.client()?.get(&["templates", id], &[]).await?;
    Ok(call.show(&template, || render_template(&template)))
}

pub(super) fn render_task(task: &Task) -> String {
    let Task { id, error, template_id, kind, status, executing, script, dot, .. } = task;
    let [created, modified, enabled] =
        [&task.created, &task.modified, &task.last_enabled].map(|at| rfc822(at, &TimeZone::UTC));
    let dbrps = dbrp::show(&task.dbrps);
    let index: String =
        task.index.iter().map(|condition| format!("Index: {condition}\n")).collect();
    let members = match task.members.join(", ") {
        names if names.is_empty() => names,
        names => format!("Members: {names}\n"),
    };
    let memory =
        task.memory.map_or_default(|bytes| format!("Memory: {}\n", model::ByteSize(bytes)));
    let arrivals = task.arrivals.iter();
    let arrivals: String = arrivals
        .map(|(dbrp, arrival)| format!("Points: {dbrp} {}\n", arrival.describe()))
        .collect();
    let event_time = task.event_time.iter().flat_map(EventTime::describe);
    let event_time: String = event_time.map(|(label, text)| format!("{label}: {text}\n")).collect();
    let pending = render_pending(task);
    let problem = match &*task.problem {
        "" => String::new(),
        text => format!("Problem: {text}\n"),
    };
    let author = match &*task.modified_by {
        "" => String::new(),
        name => format!("Modified by: {name}\n"),
    };
    let rows = task.vars.iter().map(|(name, var)| {
        [name.clone(), var.kind.clone(), var_format::show(var).unwrap_or_default()]
    });
    let vars = table::render([left("Name", 30), left("Type", 10), left("Value", 40)], rows);
    let vars = if task.vars.is_empty() { String::new() } else { format!("Vars:\n{vars}") };
    let rows = task.overrides.iter().map(|entry| [entry.to_string(), entry.describe_vars()]);
    let overrides = table::render([left("Match", 30), left("Vars", 0)], rows);
    let overrides =
        if task.overrides.is_empty() { String::new() } else { format!("Overrides:\n{overrides}") };
    format!(
        "ID: {id}\nError: {error}\n{problem}Template: {template_id}\nType: {kind}\nStatus: {status}\n\
         Executing: {executing}\n{members}{memory}{arrivals}{event_time}{pending}\
         Created: {created}\nModified: {modified}\n{author}LastEnabled: {enabled}\n\
         Databases Retention Policies: {dbrps}\n{index}TICKscript:\n{script}\n{vars}{overrides}DOT:\n{dot}\n"
    )
}

fn render_pending(Task { id, pending, .. }: &Task) -> String {
    let line = |PendingAlert { id, level, due }: &PendingAlert| {
        if is_past(due) {
            return format!("Pending: {id} becomes {level} when more data confirms it\n");
        }
        format!("Pending: {id} becomes {level} at {}\n", rfc822(due, &TimeZone::UTC))
    };
    let more = pending.len().saturating_sub(MAX_PENDING);
    let more = (more > 0)
        .then(|| format!("Pending: {more} more; see `kapacitor list alerts -task {id}`\n"));
    pending.iter().take(MAX_PENDING).map(line).chain(more).collect()
}

pub(super) fn render_template(template: &Template) -> String {
    let Template { id, error, kind, script, dot, created, modified, vars } = template;
    let [created, modified] = [created, modified].map(|at| rfc822(at, &TimeZone::UTC));
    let rows = vars.iter().map(|(name, var)| {
        let default = var_format::show(var).unwrap_or_else(|| "<required>".to_owned());
        [name.clone(), var.kind.clone(), default, var.description.clone()]
    });
    let columns =
        [left("Name", 30), left("Type", 10), left("Default Value", 40), left("Description", 40)];
    let vars = table::render(columns, rows);
    format!(
        "ID: {id}\nError: {error}\nType: {kind}\nCreated: {created}\nModified: {modified}\n\
         TICKscript:\n{script}\nVars:\n{vars}DOT:\n{dot}\n"
    )
}
