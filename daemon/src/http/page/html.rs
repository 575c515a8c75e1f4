//! The pages as HTML. Whatever comes from outside is escaped: `maud` does that with each value.

use alert::Topics;
use engine::{NodeStats, TaskStats};
use maud::{DOCTYPE, Markup, html};
use model::{Duration, Time};
use serde_json::Value as Json;

use super::cause::Cause;
use super::{Alert, ClusterProblem, Level, Overview, SHOWN, Task, TaskStatus};

/// Characters of a text that a row shows.
const LONGEST: usize = 2000;

/// Problems that stand above the alerts.
const FIRST: usize = 5;

/// `/`
pub(super) fn overview(of: &Overview) -> Markup {
    let summary = summary(of);
    document(
        "./",
        &summary,
        of.now,
        &html! {
            p #summary .(tone(of)) role="status" { (summary) }
            @if !of.problems.is_empty() { (problems(&of.problems, of.now)) }
            form role="search" {
                label for="q" { "Find alerts and tasks" }
                input #q type="search" name="q" value=(of.query) autocapitalize="off"
                    autocomplete="off";
            }
            (alerts(of))
            @if !of.silences.is_empty() { (silences(of)) }
            (members(of))
            (tasks(of))
        },
    )
}

/// The colour of the summary.
fn tone(of: &Overview) -> &'static str {
    match of.levels {
        [.., critical] if critical > 0 => "critical",
        [0, 0, 0] if of.problems.is_empty() && of.tasks_failing == 0 => "good",
        _ => "warning",
    }
}

/// All in one line, which is the title, too.
fn summary(of: &Overview) -> String {
    let levels = [Level::Critical, Level::Warning, Level::Info];
    let counts = of.levels.iter().rev().zip(levels);
    let mut parts: Vec<String> = counts
        .filter(|(count, _)| **count > 0)
        .map(|(count, level)| format!("{count} {level}"))
        .collect();
    if parts.is_empty() {
        parts.push("no alerts".to_owned());
    }
    if of.silenced > 0 {
        parts.push(format!("{} silenced", of.silenced));
    }
    for (count, one, more) in
        [(of.problems.len(), "problem", "problems"), (of.tasks_failing, "task fails", "tasks fail")]
    {
        if count > 0 {
            parts.push(format!("{count} {}", if count == 1 { one } else { more }));
        }
    }
    parts.join(", ")
}

fn problems(problems: &[ClusterProblem], now: Time) -> Markup {
    let list = |problems: &[ClusterProblem]| {
        html! {
            ul .problems {
                @for ClusterProblem { problem, members } in problems {
                    li {
                        (cut(&problem.text)) "; " (problem.remedy) " "
                        span .from {
                            "for " (period(now.since(problem.since))) " on " (members.join(", "))
                        }
                    }
                }
            }
        }
    };
    let (first, others) = problems.split_at(problems.len().min(FIRST));
    html! {
        section #problems {
            h2 { "Problems" }
            (list(first))
            @if !others.is_empty() {
                details { summary { (others.len()) " more problems" } (list(others)) }
            }
        }
    }
}

/// Silenced ones stand apart.
fn alerts(of: &Overview) -> Markup {
    let (silenced, others): (Vec<_>, Vec<_>) =
        of.alerts.iter().partition(|alert| alert.silenced.is_some());
    let list = |alerts: &[&Alert]| {
        html! {
            table {
                thead { tr { th scope="col" { "Alert" } th scope="col" .number { "For" } } }
                tbody { @for alert in alerts { (row(alert, of.now)) } }
            }
        }
    };
    html! {
        section #alerts {
            h2 { "Alerts" }
            @if !others.is_empty() { (list(&others)) }
            @else if !of.query.is_empty() { p { "No alert matches." } }
            @else if silenced.is_empty() { p { "All events are OK." } }
            @else { p { "All other events are OK." } }
            (more(of.alerts.len(), of.found, "alerts"))
        }
        @if !silenced.is_empty() {
            section #silenced { h2 { "Silenced alerts" } (list(&silenced)) }
        }
    }
}

fn row(alert: &Alert, now: Time) -> Markup {
    let event = &alert.event;
    let (topic, state) = (&*event.topic, &event.state);
    let cause = Cause::of(event);
    let task = &*cause.task;
    html! {
        tr id={ "alert/" (topic) "/" (event.id) } {
            td {
                details {
                    summary {
                        span .level .(state.level.name().to_lowercase()) { (state.level.name()) }
                        " "
                        span .message { (cut(&state.message)) }
                        " "
                        span .from {
                            @if !state.message.contains(&*event.id) { (cut(&event.id)) ", " }
                            @if Topics::is_anonymous(topic) && !task.is_empty() { "task " (task) }
                            @else { "topic " (topic) }
                        }
                    }
                    dl {
                        (entry("Since", &moment(event.since())))
                        (entry("Last event", &moment(state.time)))
                        @if let Some(end) = alert.silenced { (entry("Silenced until", &moment(end))) }
                        @if !task.is_empty() { (entry("Task", &link(task))) }
                        (entry("Topic", &html! { (topic) }))
                        (entry("Tags", &html! { (cause.tags) }))
                        (entry("Fields", &html! { (cause.fields) }))
                        (entry("Details", &html! { (cause.details) }))
                        dt { "Handlers" }
                        @for told in &alert.handlers {
                            dd {
                                (told.handler) " (" (told.kind) ")"
                                @if let Some(but) = &told.but { ": " (cut(but)) }
                            }
                        }
                        @if alert.handlers.is_empty() { dd { "none: nobody is told" } }
                    }
                }
            }
            td .number { (period(now.since(event.since()))) }
        }
    }
}

fn silences(of: &Overview) -> Markup {
    html! {
        section #silences {
            h2 { "Silences" }
            table {
                thead { tr {
                    th scope="col" { "Alerts" } th scope="col" { "Why" }
                    th scope="col" .number { "Ends in" }
                } }
                tbody {
                    @for silence in &of.silences {
                        tr id={ "silence/" (silence.id) } {
                            td { (silence) }
                            td {
                                (silence.comment) " "
                                @if !silence.author.is_empty() { span .from { (silence.author) } }
                            }
                            td .number { (period(silence.end.since(of.now))) }
                        }
                    }
                }
            }
        }
    }
}

/// What is known by a name, if anything is.
fn entry(name: &str, value: &Markup) -> Markup {
    html! { @if !value.0.is_empty() { dt { (name) } dd { (value) } } }
}

fn members(of: &Overview) -> Markup {
    html! {
        section #members {
            h2 { "Members" }
            table {
                thead { tr {
                    th scope="col" { "Member" } th scope="col" { "Status" }
                    th scope="col" { "Ready" } th scope="col" .number { "For" }
                } }
                tbody {
                    @for member in &of.cluster.members {
                        tr id={ "member/" (member.id) } {
                            td {
                                (member.addresses.api)
                                @if member.id == of.cluster.member { " " span .from { "this one" } }
                            }
                            td { (state(member.status.as_str(), member.status.is_active())) }
                            td {
                                @if !member.status.is_active() { "–" }
                                @else if member.ready { (state("yes", true)) }
                                @else { (state("no", false)) }
                            }
                            td .number { (period(Duration(member.since.as_nanos() as i64))) }
                        }
                    }
                }
            }
        }
    }
}

fn tasks(of: &Overview) -> Markup {
    html! {
        section #tasks {
            h2 { "Tasks" }
            @if of.tasks.is_empty() {
                p { @if of.tasks_total == 0 { "No task is defined." } @else { "No task matches." } }
            } @else {
                table {
                    thead { tr {
                        th scope="col" { "Task" }
                        th scope="col" .number { "Received" } th scope="col" .number { "Errors" }
                    } }
                    tbody {
                        @for task in &of.tasks {
                            tr id={ "task/" (task.id) } {
                                td {
                                    (link(&task.id)) " " (run_state(task))
                                    @if !task.error.is_empty() { p .error { (cut(&task.error)) } }
                                }
                                td .number { @if let Some(stats) = &task.stats { (received(stats)) } }
                                td .number { @if let Some(stats) = &task.stats { (errors(stats)) } }
                            }
                        }
                    }
                }
                (more(of.tasks.len(), of.tasks_found, "tasks"))
            }
        }
    }
}

/// `/ui/tasks/ID`
pub(super) fn task(task: &Task, now: Time) -> Markup {
    let dbrps = task.dbrps.iter().map(|dbrp| format!("{}.{}", dbrp.db, dbrp.rp));
    let stats = task.stats.as_ref();
    document(
        "../../",
        &format!("task {}", task.id),
        now,
        &html! {
            h2 { "Task " (task.id) }
            p { (run_state(task)) ", " (task.kind) " of " (dbrps.collect::<Vec<_>>().join(", ")) }
            @if !task.error.is_empty() { p .error { (task.error) } }
            @if let Some(stats) = stats {
                section {
                    h3 { "Nodes" }
                    div .nodes { table {
                        thead { tr {
                            th scope="col" { "Node" } th scope="col" { "After" }
                            th scope="col" .number { "In" } th scope="col" .number { "Out" }
                            th scope="col" .number { "Errors" } th scope="col" .number { "Groups" }
                        } }
                        tbody {
                            @for node in &stats.nodes {
                                tr id={ "node/" (node.name) } {
                                    td { (node.name) }
                                    td { (parents(stats, &node.name)) }
                                    td .number { (node.collected) }
                                    td .number { (emitted(node)) }
                                    td .number { (node.errors) }
                                    td .number { (node.working_cardinality) }
                                }
                            }
                        }
                    } }
                }
            }
            @if !task.vars.is_empty() {
                section {
                    h3 { "Vars" }
                    dl { @for (name, var) in &task.vars { (entry(name, &html! { (value(var)) })) } }
                }
            }
            section { h3 { "Script" } pre tabindex="0" { code { (task.script) } } }
        },
    )
}

/// The value of a var, as a script would have it.
fn value(var: &Json) -> String {
    match (var["type"].as_str(), &var["value"]) {
        (Some("duration"), Json::Number(nanos)) => {
            Duration(nanos.as_i64().unwrap_or_default()).to_string()
        }
        (_, Json::String(text)) => text.clone(),
        (Some("star"), _) => "*".to_owned(),
        (_, Json::Array(items)) => items.iter().map(value).collect::<Vec<_>>().join(", "),
        (_, other) => other.to_string(),
    }
}

/// What a node has handed on; of one that alerts, how often it did.
fn emitted(node: &NodeStats) -> String {
    match node.extra.iter().find(|(name, _)| *name == "alerts_triggered") {
        Some((_, 1)) => "1 alert".to_owned(),
        Some((_, alerts)) => format!("{alerts} alerts"),
        None => node.emitted.to_string(),
    }
}

/// The nodes before one.
fn parents(stats: &TaskStats, node: &str) -> String {
    let edges = stats.edges.iter().filter(|edge| &*edge.child == node);
    edges.map(|edge| &*edge.parent).collect::<Vec<_>>().join(", ")
}

/// What its sources have handed on: points, or batches.
fn received(stats: &TaskStats) -> u64 {
    let of = |node: &NodeStats| match node.kind {
        "stream" => node.collected,
        "query" => node.emitted,
        _ => 0,
    };
    stats.nodes.iter().map(of).sum()
}

fn errors(stats: &TaskStats) -> u64 {
    stats.nodes.iter().map(|node| node.errors).sum()
}

/// `root` leads to `/` from the page: behind a proxy it may have another path.
fn document(root: &str, title: &str, now: Time, content: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " – Kapacitor" }
                link rel="icon" href="data:,";
                link rel="stylesheet" href={ (root) "ui/page.css" };
                script src={ (root) "ui/page.js" } defer {}
                noscript { meta http-equiv="refresh" content="10"; }
            }
            body {
                header { h1 { a href=(root) { "Kapacitor" } } }
                p #away role="alert" hidden {
                    "This member does not answer: what you see is old. "
                    "Other members have this page, too."
                }
                main { (content) footer { "As of " (moment(now)) ", version " (crate::VERSION) } }
            }
        }
    }
}

fn state(word: &str, is_good: bool) -> Markup {
    html! { span .state .(if is_good { "good" } else { "bad" }) { (word) } }
}

fn run_state(task: &Task) -> Markup {
    match (task.executing, task.status) {
        (true, _) => state("runs", true),
        (false, TaskStatus::Enabled) => state("does not run", false),
        (false, TaskStatus::Disabled) => html! { "disabled" },
    }
}

fn link(task: &str) -> Markup {
    html! { a href={ "ui/tasks/" (task) } { (task) } }
}

fn more(shown: usize, found: usize, what: &str) -> Markup {
    html! {
        @if found > shown {
            p {
                (found - shown) " more " (what) " are not shown: a page has " (SHOWN)
                ". Find them above."
            }
        }
    }
}

fn moment(time: Time) -> Markup {
    let (year, month, day, hour, minute, second, _) = time.civil();
    html! {
        time datetime=(time) {
            (format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02} UTC"))
        }
    }
}

/// A period in its largest unit.
pub(super) fn period(period: Duration) -> String {
    let seconds = period.0.max(0) / 1_000_000_000;
    match seconds {
        0..60 => format!("{seconds} s"),
        60..3600 => format!("{} min", seconds / 60),
        3600..172_800 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86_400),
    }
}

/// The beginning of a text that may be megabytes long.
pub(super) fn cut(text: &str) -> String {
    match text.char_indices().nth(LONGEST) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
