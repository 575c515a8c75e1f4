//! `kapacitor enable`, `disable` and `reload`. Unlike in the original, a pattern that matches no task is an error.

use std::collections::BTreeSet;

use crate::command::{Call, Command, CommandResult, Failure, Output};
use crate::terminal;

pub(crate) const ENABLE: Command = Command {
    name: "enable",
    arguments: "<task ID or pattern>...",
    about: "Starts tasks.",
    flags: &[],
    run: |call| Box::pin(set_enabled(call, &[true])),
};

pub(crate) const DISABLE: Command = Command {
    name: "disable",
    about: "Stops tasks.",
    run: |call| Box::pin(set_enabled(call, &[false])),
    ..ENABLE
};

pub(crate) const RELOAD: Command = Command {
    name: "reload",
    about: "Restarts tasks.",
    run: |call| Box::pin(set_enabled(call, &[false, true])),
    ..ENABLE
};

/// Takes each matching task through `states`. Changes nothing unless every pattern matches a task.
async fn set_enabled(call: Call, states: &[bool]) -> CommandResult {
    if call.line.arguments.is_empty() {
        return Err(Failure::usage("Must pass at least one task ID"));
    }
    let client = call.client()?;
    let mut ids = BTreeSet::new();
    for pattern in &call.line.arguments {
        let tasks = client.tasks(pattern, &["link"]).await?;
        if tasks.is_empty() {
            return Err(format!("there is no task {pattern}").into());
        }
        ids.extend(tasks.into_iter().map(|task| task.id));
    }
    let mut notes = Vec::new();
    for id in &ids {
        for &enabled in states {
            let step = format!("{} task {id}", if enabled { "enabling" } else { "disabling" });
            terminal::progress(&step);
            let new =
                client.set_task_enabled(id, enabled).await.map_err(|e| format!("{step}: {e}"))?;
            let is_last = states.last() == Some(&enabled);
            notes.extend(new.iter().filter(|_| is_last).map(|note| format!("{id}: {note}")));
        }
    }
    Ok(Output::notes(notes))
}
