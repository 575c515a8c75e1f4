//! `kapacitor import URL`: copies the definitions of another running Kapacitor.
//!
//! The old server is only read, unless `-switch-over` is given. That moves the running tasks one by
//! one: it copies a task's alert states, starts the task here, then stops it there. An interrupted
//! import can be repeated, because tasks that already run here are left alone.

mod config;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Display, Write as _};

use alert::AnonymousTopic;
use client::task::{DefinitionChange, Task, Template};
use client::{Client, Level, Options};
use serde::Serialize;
use serde::de::IgnoredAny;
use serde_json::json;
use tick::ast::StatementKind;

use crate::command::{Call, Command, CommandResult, Failure};
use crate::flags::Flag;
use crate::terminal;

pub(crate) const COMMAND: Command = Command {
    name: "import",
    arguments: "<URL of the old Kapacitor>",
    about: "Imports definitions from another running Kapacitor server.\n\
            Copies templates, tasks, topic handlers and configuration overrides. The tasks stay \
            disabled until\n\
            you use -switch-over. It is safe to run the command again.",
    flags: &[
        Flag::switch(
            "dry-run",
            "show what would and wouldn't be imported, without changing anything",
        ),
        Flag::switch("allow-exec", "also import definitions that run programs or access files"),
        Flag::switch(
            "switch-over",
            "move running tasks and their alert states here, and stop them on the old server",
        ),
    ],
    run: |call| Box::pin(run(call)),
};

/// Resources that cannot be imported, and what to do about them.
const NOT_IMPORTABLE: [(&str, &str); 3] = [
    ("user", "passwords cannot be read; create the users here"),
    ("recording", "copy the files if you need them"),
    ("replay", "replays cannot be imported"),
];

/// The original's API does not tell whether it has a load directory.
const LOAD_WARNING: &str = "Warning: if the old Kapacitor has a load directory, a SIGHUP or \
                            restart will re-enable its tasks.\n\
                            Set enabled = false in its [load] section, and move the files out of \
                            the directory.\n";

async fn run(call: Call) -> CommandResult {
    let [url] = call.exactly("Must provide the URL of the old Kapacitor.")?;
    let old = call.connect(Options { url: url.to_owned(), ..Options::default() })?;
    let new = call.client()?;
    // A member that took over a data directory has the same id as the old server, but a different
    // version.
    if old.ping().await? == new.ping().await? && has_same_id(&old, &new).await {
        // The switch-over would stop each task right after starting it.
        return Err("cannot import from the member itself: pass the URL of the old Kapacitor"
            .to_owned()
            .into());
    }
    let dry_run = call.line.is_on("dry-run");
    let allow_exec = call.line.is_on("allow-exec");
    let mut import = Import { old, new, dry_run, allow_exec, summary: Summary::default() };
    import.config().await?;
    import.templates().await?;
    import.handlers().await?;
    let running = import.tasks().await?;
    import.report_the_rest().await;
    let tasks = counted(running.len(), "task");
    let last_line = if running.is_empty() {
        String::new()
    } else if dry_run {
        format!("would be ready to move with -switch-over: {tasks}\n")
    } else if !call.line.is_on("switch-over") {
        format!("ready to move with -switch-over: {tasks}\n")
    } else if import.summary.lacking_secrets.is_empty() {
        let moved = import.switch_over(&running).await?;
        format!("moved from the old Kapacitor: {}\n{LOAD_WARNING}", counted(moved, "task"))
    } else {
        let sections = Vec::from_iter(import.summary.lacking_secrets.clone()).join(", ");
        format!(
            "not moved, because alerts could be lost: {tasks}\n\
             Set the secrets for {sections} here first, or disable the sections you don't need on \
             the old Kapacitor.\n"
        )
    };
    let text = import.summary.render(dry_run) + &last_line;
    if import.summary.skipped.is_empty() { Ok(text.into()) } else { Err(Failure::Findings(text)) }
}

async fn has_same_id(one: &Client, other: &Client) -> bool {
    let id = async |client: &Client| client.statistics().await.map(|all| all.server_id).ok();
    let one = id(one).await;
    let other = id(other).await;
    one == other && one.is_some_and(|id| !id.is_empty())
}

struct Import {
    old: Client,
    new: Client,
    dry_run: bool,
    allow_exec: bool,
    summary: Summary,
}

#[derive(Default)]
struct Summary {
    /// The number of imported items of each kind.
    counts: BTreeMap<&'static str, usize>,
    /// The imported options, one line per section.
    options: Vec<String>,
    /// Definitions that needed `-allow-exec`, with the reason.
    privileged: Vec<String>,
    /// Items that were not imported, with the reason.
    skipped: Vec<String>,
    /// Configuration sections whose secrets are not set here, so that their alerts would be lost.
    lacking_secrets: BTreeSet<String>,
}

impl Summary {
    fn render(&self, dry_run: bool) -> String {
        let counts: Vec<String> =
            self.counts.iter().map(|(kind, count)| counted(*count, kind)).collect();
        let counts = if counts.is_empty() { "nothing".to_owned() } else { counts.join(", ") };
        let mut text = format!("{}imported: {counts}\n", if dry_run { "would be " } else { "" });
        for (title, list) in [
            ("configuration options", &self.options),
            ("allowed by -allow-exec", &self.privileged),
            ("not imported", &self.skipped),
        ] {
            if !list.is_empty() {
                let _ = writeln!(text, "{title}:");
            }
            text.extend(list.iter().map(|line| format!("  {}\n", line.replace('\n', "\n    "))));
        }
        text
    }

    fn count(&mut self, kind: &'static str, more: usize) {
        *self.counts.entry(kind).or_default() += more;
    }

    /// Returns true if a request succeeded. If the server rejected it, the item is reported as
    /// skipped. Any other error, or a failed login, ends the command.
    fn record<T>(
        &mut self,
        item: impl Display,
        result: Result<T, client::Error>,
    ) -> Result<bool, Failure> {
        let Err(error) = result else { return Ok(true) };
        if matches!(error.status(), None | Some(401)) {
            return Err(error.into());
        }
        self.skipped.push(format!("{item}: {error}"));
        Ok(false)
    }
}

impl Import {
    /// Checks a definition with a dry run. Returns the client to create it with, or `None` if it is
    /// skipped.
    ///
    /// Anyone who could reach the old server may have written the definition. So it gets the `exec`
    /// permission only if it needs it and `-allow-exec` is given, and is then listed in the
    /// summary.
    async fn check(
        &mut self,
        item: String,
        path: &[&str],
        definition: &impl Serialize,
    ) -> Result<Option<Client>, Failure> {
        terminal::progress(&item);
        let mut client = self.new.clone().without_exec();
        let mut checked = client.dry_run(path, definition).await;
        if let Err(client::Error::Refused { status: 403, text }) = &checked {
            if !self.allow_exec {
                self.summary.skipped.push(format!("{item} requires -allow-exec: {text}"));
                return Ok(None);
            }
            let reason = format!("{item}: {text}");
            client = self.new.clone();
            checked = client.dry_run(path, definition).await;
            if checked.is_ok() {
                self.summary.privileged.push(reason);
            }
        }
        Ok(self.summary.record(item, checked)?.then_some(client))
    }

    async fn templates(&mut self) -> Result<(), Failure> {
        let list = async |server: &Client| {
            server.list::<Template>("templates", "", &["id", "script"]).await
        };
        let here = list(&self.new).await?;
        for Template { id, script, .. } in list(&self.old).await? {
            let existing = here.iter().find(|template| template.id == id);
            if existing.is_none_or(|template| template.script != script) {
                let new = json!({"id": id, "script": script});
                let client = self.check(format!("template {id}"), &["templates"], &new).await?;
                let Some(client) = client else { continue };
                if !self.dry_run {
                    // An update would also change the template's tasks, whose variables may not fit
                    // yet.
                    if existing.is_some() {
                        client.delete(&["templates", &id]).await?;
                    }
                    client.create(&["templates"], &new).await?;
                }
            }
            self.summary.count("template", 1);
        }
        Ok(())
    }

    async fn handlers(&mut self) -> Result<(), Failure> {
        let topics = self.old.topics("", Level::Ok).await?.into_iter().map(|topic| topic.id);
        for topic in topics.filter(|topic| !AnonymousTopic::is(topic)) {
            let here = self.new.handlers(&topic, "").await?;
            for spec in self.old.handlers(&topic, "").await? {
                if !here.contains(&spec) {
                    let item = format!("handler {} of topic {topic}", spec.id);
                    let path = ["alerts", "topics", &topic, "handlers"];
                    let Some(client) = self.check(item, &path, &spec).await? else { continue };
                    if !self.dry_run {
                        client.define_handler(&spec).await?;
                    }
                }
                self.summary.count("topic handler", 1);
            }
        }
        Ok(())
    }

    /// Defines the tasks as disabled. Returns the ids of those that are enabled on the old server.
    async fn tasks(&mut self) -> Result<Vec<String>, Failure> {
        let here = self.new.tasks("", &["id", "executing"]).await?;
        let templates = self.new.list::<Template>("templates", "", &["id"]).await?;
        let mut running = Vec::new();
        // Old releases of the original do not support all fields in a list, so each task is read
        // separately.
        for Task { id, status, .. } in self.old.tasks("", &["id", "status"]).await? {
            let existing = here.iter().find(|task| task.id == id);
            if existing.is_none_or(|task| !task.executing) {
                let task = self.old.task(&id).await?;
                let mut new = self.convert(&task);
                // The check uses the script, because a dry run has not created the template.
                let client = self.check(format!("task {id}"), &["tasks"], &new).await?;
                let Some(client) = client else { continue };
                if templates.iter().any(|template| template.id == task.template_id) {
                    new.template_id = Some(task.template_id);
                    new.script = None;
                }
                if !self.dry_run {
                    if existing.is_some() {
                        client.delete(&["tasks", &id]).await?;
                    }
                    client.create(&["tasks"], &new).await?;
                }
            }
            self.summary.count("task", 1);
            if status == "enabled" {
                running.push(id);
            }
        }
        Ok(running)
    }

    /// Turns a task of the old server into a definition that this member accepts.
    fn convert(&mut self, task: &Task) -> DefinitionChange {
        let Task { id, script, mut vars, overrides, mut dbrps, .. } = task.clone();
        if let Ok(program) = tick::parse(&script) {
            // The original ignores values for undeclared variables, but this member rejects them.
            let declared = program.declared_vars();
            let declared = || declared.iter().map(|var| &*var.name);
            for (name, _) in vars.extract_if(.., |name, _| !declared().any(|known| known == name)) {
                let error = tick::unknown_var(&name, declared());
                self.summary.skipped.push(format!("task {id}: {error}"));
            }
            // The API also lists the databases that the script declares, and rejects them if they
            // are sent back.
            if program
                .statements
                .iter()
                .any(|statement| matches!(statement.kind, StatementKind::Dbrp { .. }))
            {
                dbrps.clear();
            }
        }
        let id = Some(id);
        let script = Some(script);
        let status = Some("disabled".to_owned());
        let vars = vars.into_iter().map(|(name, var)| (name, serde_json::json!(var))).collect();
        let overrides = (!overrides.is_empty()).then_some(overrides);
        DefinitionChange {
            id,
            script,
            status,
            vars,
            overrides,
            dbrps,
            ..DefinitionChange::default()
        }
    }

    async fn report_the_rest(&mut self) {
        for (kind, advice) in NOT_IMPORTABLE {
            // Errors are ignored: the old server may have no users, or we may not be allowed to
            // list them.
            let items = self.old.get_list::<IgnoredAny>(&[&format!("{kind}s")], &[]).await;
            if let Ok(count @ 1..) = items.map(|items| items.len()) {
                self.summary.skipped.push(format!("{}: {advice}", counted(count, kind)));
            }
        }
    }

    /// Moves running tasks here and returns their number. Each task briefly runs on both servers,
    /// so no alert is missed.
    async fn switch_over(&mut self, tasks: &[String]) -> Result<usize, Failure> {
        let mut moved = 0;
        for id in tasks {
            terminal::progress(&format!("moving task {id}"));
            if !self.new.task(id).await?.executing {
                self.copy_alert_states(id).await?;
                // Unlike a new task, one that is reloaded does not change levels for lack of
                // history.
                let started = self.new.reload_task(id).await;
                let has_started = self
                    .summary
                    .record(format!("task {id} is still running on the old Kapacitor"), started)?;
                if !has_started {
                    self.new.set_task_enabled(id, false).await?;
                    continue;
                }
            }
            self.old.set_task_enabled(id, false).await?;
            moved += 1;
        }
        self.unsubscribe().await?;
        Ok(moved)
    }

    /// Drops the old server's subscriptions if it has no enabled task left. Otherwise a member that
    /// later takes its address would receive every point twice.
    async fn unsubscribe(&mut self) -> Result<(), Failure> {
        if self.old.tasks("", &["id", "status"]).await?.iter().any(|task| task.status == "enabled")
        {
            return Ok(());
        }
        let Ok(mut config) = self.old.config().await else {
            let text =
                "the old subscriptions remain: remove them with DROP SUBSCRIPTION in InfluxDB";
            self.summary.skipped.push(text.to_owned());
            return Ok(());
        };
        for element in config.remove(config::INFLUXDB).unwrap_or_default() {
            if element.is_enabled()
                && element.options.get("disable-subscriptions") != Some(&json!(true))
            {
                let name = element.path().rsplit('/').next().unwrap_or_default();
                let dropped = self.old.disable_subscriptions(name, true).await;
                self.summary.record(
                    format!("the old subscriptions in InfluxDB {name:?} remain"),
                    dropped,
                )?;
            }
        }
        Ok(())
    }

    /// Copies the states of active alerts in the task's anonymous topics and in all named topics.
    /// This sends no alerts, and does not overwrite newer states.
    async fn copy_alert_states(&mut self, task: &str) -> Result<(), Failure> {
        let topics = self.old.topics("", Level::Info).await?.into_iter().map(|topic| topic.id);
        for topic in
            topics.filter(|id| AnonymousTopic::task_of(id).is_none_or(|owner| owner == task))
        {
            // Only summaries of `aggregate` handlers have no id. They are sent regardless of any
            // previous state.
            for event in self
                .old
                .events(&topic, Level::Info)
                .await?
                .iter()
                .filter(|event| !event.id.is_empty())
            {
                let path = ["alerts", "topics", &topic, "events", &event.id];
                let copied = self.new.replace(&path, &event.state).await;
                self.summary.record(format!("state of {} in topic {topic}", event.id), copied)?;
            }
        }
        Ok(())
    }
}

/// `1 task`, `2 tasks`.
pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
