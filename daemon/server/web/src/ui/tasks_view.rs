//! `/ui/tasks`: a table of all tasks with their health. Failing tasks come first, followed by those
//! with the worst alerts, and then those with a problem.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use app::status::alerts::{AlertSnapshot, ListedAlert, Selection};
use client::alerts::AlertState;
use client::task::{Health, HealthState};
use dataplane::definition::{TaskDefinition, TaskKind};
use maud::{Html, html};
use model::Time;
use notify::Selector;
use platform::access::auth::permissions::Needs;
use platform::system::clock;
use rules::inspect;

use super::PageResult;
use super::filter::{AlertFilter, contains, search_words};
use super::layout::{self, PAGE_ROWS, Tab, first_row, paged_in, task_address};
use super::rows::level_counts;
use super::text::{LINE, NAME, address, cut, element_id, number, period};
use super::viewer::Viewer;
use crate::api::AppState;
use crate::api::request::Params;
use crate::api::response::{ApiError, ApiResult};

/// The choices of the parameter `status`, worst first.
const STATES: [HealthState; 8] = [
    HealthState::Failing,
    HealthState::Stopped,
    HealthState::Degraded,
    HealthState::Unknown,
    HealthState::NoData,
    HealthState::NoMatches,
    HealthState::Ok,
    HealthState::Disabled,
];

pub(super) async fn show(app: AppState, viewer: Viewer, params: Params) -> PageResult {
    let status = parse_status(params.get("status"))?;
    let words = search_words(&params);
    let matches = |texts: &[&str]| {
        words.split_whitespace().all(|word| texts.iter().any(|text| contains(text, word)))
    };
    let mut found = app.tasks.find(usize::MAX, matches);
    let snapshot = AlertSnapshot::take(&app).await?;
    let active = tokio::task::block_in_place(|| active_by_task(&snapshot));
    let alerts_of = |id: &str| active.get(id).map_or(&[][..], Vec::as_slice);
    let working = &mut found.ids[found.matching_failing..];
    working.sort_by_cached_key(|id| {
        let worst_level = alerts_of(id).first().map(|worst| worst.alert.level);
        Reverse((worst_level, app.tasks.problem(id).is_some()))
    });
    // Without a filter, only the tasks of one page are asked for their health.
    let mut health = None;
    if let Some(status) = status {
        let all = health.insert(inspect::health::read(&app.tasks, &found.ids).await);
        found.ids.retain(|id| all.get(id.as_str()).is_some_and(|health| health.state == status));
    }
    let total = found.ids.len();
    let from = first_row(&params, total);
    let ids = &found.ids[from..total.min(from + PAGE_ROWS)];
    let live = inspect::alerts::read(&app.tasks, ids, &Selector::default()).await;
    let pending_of =
        |id: &str| live.pending().filter(|held| *held.alert.origin.task == *id).count();
    let health = match health {
        Some(all) => all,
        None => inspect::health::read(&app.tasks, ids).await,
    };
    // A task that has just been deleted gets no row.
    let rows = ids.iter().filter_map(|id| {
        let (task, _) = app.tasks.task(id)?;
        Some(row(&task, health.get(id.as_str())?, alerts_of(id), pending_of(id)))
    });
    let content = html! {
        div .heading {
            h1 { "Tasks" }
            (controls(&words, status, &viewer))
        }
        @if found.total == 0 {
            p .card .empty { "No tasks yet. Create one with " code { "kapacitor apply" } "." }
        } @else if ids.is_empty() {
            p .card .empty { "No tasks match your search." }
        } @else {
            (paged_in(table, rows, from, total, &address("tasks", [("q", &*words), ("status", params.get("status"))])))
        }
    };
    layout::page(&app, &viewer, Tab::Tasks, "Tasks", content).await
}

fn parse_status(text: &str) -> ApiResult<Option<HealthState>> {
    let status = STATES.into_iter().find(|state| state.name() == text);
    if status.is_none() && !text.is_empty() {
        let known = STATES.map(HealthState::name).join(", ");
        return Err(ApiError::bad(format!("unknown status {text:?}: expected one of {known}")));
    }
    Ok(status)
}

fn controls(words: &str, status: Option<HealthState>, viewer: &Viewer) -> Html {
    html! {
        form #search .wraps role="search" action="tasks" {
            input #q type="search" name="q" value=(words) aria-label="Search tasks"
                placeholder="Search" autocapitalize="off" autocomplete="off";
            select #status name="status" aria-label="Status" {
                option value="" { "Any status" }
                @for state in STATES {
                    option value=(state.name()) selected[status == Some(state)] { "Status: " (state.name().replace('-', " ")) }
                }
            }
            noscript { button .button { "Apply" } }
            @if viewer.may(Needs::Api) { a .button href="preview" { "Preview a new rule" } }
            @else { (viewer.login_link(Needs::Api, "preview a rule")) }
        }
    }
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

fn table(rows: &Html) -> Html {
    html! {
        div .card {
            table #tasks {
                thead {
                    tr {
                        @for title in ["Status", "Task", "Description", "Firing", "Pending", "Last data"] {
                            th scope="col" { (title) }
                        }
                    }
                }
                tbody { (rows) }
            }
        }
    }
}

fn row(task: &TaskDefinition, health: &Health, active: &[ListedAlert<'_>], pending: usize) -> Html {
    let id = &task.id;
    let alerts = AlertFilter::for_task(id);
    let pending_alerts = AlertFilter { state: Some(AlertState::Pending), ..alerts.clone() };
    let tone = tone(health.state);
    html! {
        tr id=(element_id(id)) {
            td .health { (health_badge(health.state)) }
            th scope="row" { a .title href=(task_address(id)) { (cut(id, LINE)) } }
            td .about {
                (description(&task.script).map_or_else(|| source(task), |text| cut(&text, LINE)))
                @if matches!(tone, "critical" | "warning") {
                    p .reason .sentence .(tone) { (cut(&health.reason, LINE)) }
                }
            }
            td {
                @if !active.is_empty() { a .firing href=(alerts.address()) { (level_counts(active)) } }
            }
            td {
                @if pending > 0 { a href=(pending_alerts.address()) { (number(pending as u64)) " pending" } }
            }
            td .last-data {
                @if let Some(time) = last_data(health) { (period(clock::now().since(time))) " ago" }
            }
        }
    }
}

pub(super) fn last_data(health: &Health) -> Option<Time> {
    health.last_data.as_ref()?.parse().ok()
}

pub(super) fn health_badge(state: HealthState) -> Html {
    html! { span .badge .(tone(state)) { (state.name().replace('-', " ").to_uppercase()) } }
}

/// The CSS class that gives a state its colour. Without one, it is grey.
pub(super) fn tone(state: HealthState) -> &'static str {
    match state {
        HealthState::Ok => "ok",
        HealthState::NoMatches => "neutral",
        HealthState::Degraded | HealthState::Unknown => "warning",
        HealthState::Failing | HealthState::Stopped => "critical",
        HealthState::NoData | HealthState::Disabled => "",
    }
}

/// The first sentence of the comment at the top of a script. People who may not read the script see
/// it too, so code that was commented out and URLs don't qualify: either could contain a secret.
pub(super) fn description(script: &str) -> Option<String> {
    let lines = script.lines().map(str::trim);
    let mut lines =
        lines.skip_while(|line| line.is_empty() || line.starts_with("dbrp ")).peekable();
    let mut words = Vec::new();
    while let Some(line) = lines.next_if(|line| line.starts_with("//")) {
        words.extend(line.trim_start_matches('/').split_whitespace());
    }
    // A comment directly above a var describes that var.
    if lines.peek().is_some_and(|line| line.starts_with("var ")) {
        return None;
    }

    let sentence = words.split_inclusive(|word| word.ends_with('.')).next()?.join(" ");
    let is_code = ["=", "|", "('", "://"].iter().any(|mark| sentence.contains(mark));
    (!is_code).then_some(sentence)
}

/// `Stream from telegraf.autogen`
pub(super) fn source(task: &TaskDefinition) -> String {
    let kind = if task.kind == TaskKind::Stream { "Stream" } else { "Batch" };
    let dbrps: Vec<_> = task.dbrps.iter().map(|dbrp| format!("{}.{}", dbrp.db, dbrp.rp)).collect();
    format!("{kind} from {}", cut(&dbrps.join(", "), NAME))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_description_is_the_first_sentence_of_the_top_comment() {
        for (script, expected) in [
            ("// CPU is high. Input: cpu.\n\nvar a = 1", Some("CPU is high.")),
            ("// InfluxDB 1.x is\n// down.\n// Input: a.\nstream", Some("InfluxDB 1.x is down.")),
            ("dbrp \"a\".\"b\"\n\n// disk isn't writable\nstream", Some("disk isn't writable")),
            ("// The threshold.\nvar crit = 90", None),
            ("// var key = 'secret'\n\nstream", None),
            ("// .token('secret')\nstream", None),
            ("// Posts to https://example.com/secret.\nstream", None),
            ("stream\n// Too late.\n|from()", None),
            ("//\nstream", None),
        ] {
            assert_eq!(description(script).as_deref(), expected, "{script}");
        }
    }
}
