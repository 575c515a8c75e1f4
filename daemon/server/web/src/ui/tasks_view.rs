//! `/ui/tasks`: all tasks, failing ones first, and then those with the worst alerts.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use app::App;
use app::status::alerts::{AlertSnapshot, ListedAlert, Selection};
use client::task::Usage;
use dataplane::definition::{TaskDefinition, TaskKind, TaskStatus};
use futures::future::join_all;
use maud::{Markup, html};
use notify::Selector;
use rules::inspect;
use rules::inspect::overview::{InspectionRequest, TaskInspection};

use super::filter::{AlertFilter, contains, search_words};
use super::layout::{self, PAGE_ROWS, Tab, first_row, paged, task_address};
use super::rows::level_counts;
use super::text::{LINE, NAME, address, count, cut, element_id};
use super::{PageResult, inspect_task};
use crate::api::AppState;
use crate::api::request::Params;

pub(super) async fn show(app: AppState, params: Params) -> PageResult {
    let words = search_words(&params);
    let matches = |texts: &[&str]| {
        words.split_whitespace().all(|word| texts.iter().any(|text| contains(text, word)))
    };
    let mut found = app.tasks.find(usize::MAX, matches);
    let snapshot = AlertSnapshot::take(&app).await?;
    let active = tokio::task::block_in_place(|| active_by_task(&snapshot));
    let alerts_of = |id: &str| active.get(id).map_or(&[][..], Vec::as_slice);
    let working = &mut found.ids[found.matching_failing..];
    working.sort_by_key(|id| Reverse(alerts_of(id).first().map(|worst| worst.alert.level)));
    let from = first_row(&params, found.matching);
    let ids = &found.ids[from..found.matching.min(from + PAGE_ROWS)];
    let live = inspect::alerts::read(&app.tasks, ids, &Selector::default()).await;
    let pending_of =
        |id: &str| live.pending().filter(|held| *held.alert.origin.task == *id).count();
    let rows = join_all(ids.iter().map(|id| row(&app, id, alerts_of(id), pending_of(id)))).await;
    let content = html! {
        div .heading {
            h1 { "Tasks" }
            form #search role="search" action="tasks" {
                input #q type="search" name="q" value=(words) aria-label="Search tasks"
                    placeholder="Search" autocapitalize="off" autocomplete="off";
                a .button href="preview" { "Preview a new rule" }
            }
        }
        @if found.total == 0 {
            p .card .empty { "No tasks yet. Create one with " code { "kapacitor apply" } "." }
        } @else if rows.is_empty() {
            p .card .empty { "No task matches." }
        } @else {
            (paged(rows.into_iter().flatten(), from, found.matching, &address("tasks", [("q", &*words)])))
        }
    };
    layout::page(&app, Tab::Tasks, "Tasks", content).await
}

/// The worst alerts of each task come first.
fn active_by_task(snapshot: &AlertSnapshot) -> BTreeMap<&str, Vec<ListedAlert<'_>>> {
    let mut by_task: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for listed in snapshot.listed(&Selection::default()).into_iter().filter(ListedAlert::is_active)
    {
        by_task.entry(&listed.alert.origin.task).or_default().push(listed);
    }
    by_task
}

/// `None` if the task has just been deleted.
async fn row(app: &App, id: &str, active: &[ListedAlert<'_>], pending: usize) -> Option<Markup> {
    let inspection =
        inspect_task(app, InspectionRequest { task: id.to_owned(), ..<_>::default() }).await;
    let (task, _) = app.tasks.task(id)?;
    let activities =
        || inspection.nodes.iter().filter_map(|node| Some((&*node.kind, node.activity.as_ref()?)));
    let sources = activities().filter(|(kind, _)| ["stream", "query"].contains(kind));
    let received: u64 = sources.map(|(_, activity)| activity.emitted).sum();
    let errors: u64 = activities().map(|(_, activity)| activity.errors).sum();
    let unit = if task.kind == TaskKind::Stream { "point" } else { "query result" };
    Some(html! {
        li .row id=(element_id(id)) {
            div .line {
                span .state { (state_badge(&task, &inspection)) }
                span .what {
                    a .title href=(task_address(id)) { (cut(id, LINE)) }
                    @if !active.is_empty() { a .firing href=(AlertFilter::for_task(id).address()) { (level_counts(active)) } }
                    span .meta {
                        @if let Some(error) = &inspection.error { span .sentence { (cut(error, LINE)) } }
                        @else { (source(&task)) @if app.config.cluster.task_members > 0 { (runs_on(&inspection)) } }
                    }
                    @if let Some(usage) = inspection.usage { span .meta { (usage_text(usage)) } }
                }
                span .age {
                    @if !inspection.nodes.is_empty() { (count(received as usize, unit)) }
                    @if pending > 0 { ", " (count(pending, "pending alert")) }
                    @if errors > 0 { ", " (count(errors as usize, "error")) }
                }
            }
        }
    })
}

pub(super) fn state_badge(task: &TaskDefinition, inspection: &TaskInspection) -> Markup {
    let (tone, state) = match task.status {
        TaskStatus::Disabled => ("", "DISABLED"),
        TaskStatus::Enabled if inspection.is_unanswered => ("warning", "UNKNOWN"),
        TaskStatus::Enabled if inspection.nodes.is_empty() => ("critical", "STOPPED"),
        TaskStatus::Enabled if inspection.error.is_some() => ("critical", "FAILING"),
        TaskStatus::Enabled => ("ok", "RUNNING"),
    };
    html! { span .badge .(tone) { (state) } }
}

/// `Stream from telegraf.autogen`
pub(super) fn source(task: &TaskDefinition) -> String {
    let kind = if task.kind == TaskKind::Stream { "Stream" } else { "Batch" };
    let dbrps: Vec<_> = task.dbrps.iter().map(|dbrp| format!("{}.{}", dbrp.db, dbrp.rp)).collect();
    format!("{kind} from {}", cut(&dbrps.join(", "), NAME))
}

/// `1.5% of a core, 12 MiB of memory, delay 0.0s`
pub(super) fn usage_text(usage: Usage) -> String {
    let [cpu, memory, delay] = usage.describe();
    format!("{cpu} of a core, {memory} of memory, delay {delay}")
}

/// `, runs on host-a:9092, host-b:9092`
pub(super) fn runs_on(inspection: &TaskInspection) -> String {
    match inspection.members.join(", ") {
        members if members.is_empty() => members,
        members => format!(", runs on {}", cut(&members, LINE)),
    }
}
