//! `/ui/task?id=…`: the graph of a task, beside its pending alerts, its last error, its vars,
//! its overrides and its script.

use std::sync::LazyLock;

use app::explain::closed_filter;
use app::status::alerts::ListedAlert;
use axum::http::StatusCode;
use client::alerts::AlertState;
use client::overrides::Override;
use client::task::{Arrivals, EventTime, Health, HealthState, Usage};
use engine::{NodeError, NodeOutline};
use maud::{Html, html};
use model::{Duration, Time};
use platform::access::auth::permissions::Needs;
use platform::system::{audit, clock};
use regex::Regex;
use rules::inspect;
use rules::inspect::alerts::LiveAlerts;
use rules::inspect::overview::{InspectionRequest, TaskInspection};
use serde_json::{Map, Value as Json};

use super::explanation::{answer, ask, explanation_card};
use super::filter::AlertFilter;
use super::layout::{self, Tab, card};
use super::rows::alert_row;
use super::task_graph::graph;
use super::tasks_view::{description, health_badge, last_data, source, tone};
use super::text::{LINE, NAME, PARAGRAPH, count, cut, moment};
use super::viewer::Viewer;
use super::{PageResult, inspect_task};
use crate::api::AppState;
use crate::api::request::Params;
use crate::api::response::ApiError;

/// Characters of a script that are shown. `kapacitor show` prints all of it.
const MAX_SCRIPT: usize = 10_000;

/// Pending alerts shown.
const MAX_PENDING: usize = 20;

/// Vars shown.
const MAX_VARS: usize = 50;

/// Overrides shown. `kapacitor show` prints all of them.
const MAX_OVERRIDES: usize = 100;

/// The tokens of TICKscript that get a colour. The name of each group is its CSS class.
static TOKENS: LazyLock<Regex> = LazyLock::new(|| {
    let groups = [
        r"(?<comment>//.*)",
        r"(?<string>'''(?s:.*?)'''|'(?:\\.|[^'\\])*')",
        r#"(?<field>"(?:\\.|[^"\\])*")"#,
        r"(?<call>[|@][a-zA-Z0-9_]+)",
    ];
    Regex::new(&groups.join("|")).expect("a valid expression")
});

pub(super) async fn show(app: AppState, viewer: Viewer, params: Params) -> PageResult {
    render(app, &viewer, params.get("id"), &params, None).await
}

/// `/ui/explain?task=…`, with `tags` or `alert`, and `at`: the same page, with an explanation at
/// the top.
pub(super) async fn explain(app: AppState, viewer: Viewer, params: Params) -> PageResult {
    let result = match ask(&app, &viewer.caller, &params).await {
        // Only this status makes the browser ask for a login.
        Err(error) if error.status == StatusCode::UNAUTHORIZED => return Err(error.into()),
        result => result,
    };
    let id = result.as_ref().map_or(params.get("task"), |explanation| &explanation.task);
    let answer = answer(&viewer, &params, &result);
    // The alerts of a deleted task stay in the history.
    if app.tasks.task(id).is_none() && (result.is_ok() || id.is_empty()) {
        let content =
            html! { h1 { "Explanation" } (explanation_card(&viewer.caller, id, &params, &answer)) };
        return layout::page(&app, &viewer, Tab::Tasks, "Explanation", content).await;
    }
    render(app, &viewer, id, &params, Some(answer)).await
}

async fn render(
    app: AppState,
    viewer: &Viewer,
    id: &str,
    params: &Params,
    answer: Option<Html>,
) -> PageResult {
    let (task, _) = app.tasks.task(id).ok_or_else(|| ApiError::missing("no such task"))?;
    let inspection =
        inspect_task(&app, InspectionRequest { task: id.to_owned(), alert: None, memory: true })
            .await;
    let health = inspect::health::read(&app.tasks, &[id.to_owned()]).await;
    let health = health.into_values().next().unwrap_or_default();

    let (plan, script) = tokio::task::block_in_place(|| {
        let script = tick::format(&task.script).unwrap_or_else(|_| task.script.clone());
        (inspect::overview::plan_with_vars(&app.tasks, &task), script)
    });
    let (planned, vars) = match &plan {
        Ok((plan, vars)) => (plan.outline(), vars),
        Err(_) => (Vec::new(), &task.vars),
    };
    let nodes = if inspection.nodes.is_empty() { &planned } else { &inspection.nodes };

    let latest = latest_error(nodes);

    let alerts = AlertFilter::for_task(id);
    let pending = inspect::alerts::read(&app.tasks, &[id.to_owned()], &alerts.selector).await;
    let shows_script = viewer.caller.has(Needs::Api);
    audit::record_read(shows_script.then(|| rpc::RegisterKey::task(id)));
    let unmatched = match (&inspection.unmatched, &plan) {
        (Some(unmatched), _) => Some(unmatched.describe(shows_script)),
        (None, Ok((plan, _))) if shows_script => {
            let paths: Vec<_> = plan.alert_paths().collect();
            closed_filter(&paths, &inspection).map(|verdict| verdict.answer)
        }
        _ => None,
    };
    let unmatched = unmatched.filter(|_| health.state != HealthState::NoData);

    // The filter's name, or the card with the last error, may say the same more precisely.
    let is_repeated = (health.state == HealthState::NoMatches && unmatched.is_some())
        || latest.is_some_and(|(_, last, _)| health.reason.contains(&last.to_string()));
    let notice = if health.reason.is_empty() {
        // The vars of a disabled task may no longer fit its template.
        plan.as_ref().err().map(|error| ("critical", error.to_string()))
    } else {
        (!is_repeated).then(|| (tone(health.state), health.reason.clone()))
    };

    let encoded_id: String = form_urlencoded::byte_serialize(id.as_bytes()).collect();
    let content = html! {
        div .heading {
            div {
                p {
                    (health_badge(health.state)) " "
                    span .meta {
                        (source(&task))
                        @if !task.template_id.is_empty() { ", template " (cut(&task.template_id, NAME)) }
                        @if !task.modified_by.is_empty() { ", changed by " (cut(&task.modified_by, NAME)) }
                        (runs_on(&inspection))
                    }
                }
                h1 { (cut(id, LINE)) }
                @if let Some(text) = description(&task.script) { p #description { (cut(&text, LINE)) } }
            }
            div .buttons {
                @if viewer.may(Needs::Api) { a .button .primary href={ "preview?id=" (encoded_id) } { "Preview a change" } }
                @else { (viewer.login_link(Needs::Api, "preview a change")) }
                a .button href=(alerts.address()) { "View alerts" }
            }
        }
        @if let Some((tone, text)) = &notice { p #reason .notice .sentence .(tone) { (cut(text, PARAGRAPH)) } }
        @if let Some(unmatched) = &unmatched { p #unmatched .notice { (cut(unmatched, PARAGRAPH)) } }
        @if let Some(answer) = &answer { (explanation_card(&viewer.caller, id, params, answer)) }
        div #columns .columns .graph-first {
            div { @if !nodes.is_empty() { (card("Nodes", &graph(nodes))) } }
            div {
                (pending_alerts(&pending, &alerts))
                @if answer.is_none() { (explanation_card(&viewer.caller, id, params, &html! {})) }
                @if let Some(usage) = inspection.usage { (activity_card(&health, usage)) }
                @if !inspection.arrivals.is_empty() { (arrivals_card(&inspection.arrivals)) }
                @if let Some(event_time) = &inspection.event_time { (event_time_card(event_time)) }
                @if let Some((time, last, node)) = latest {
                    section #last-error .card .padded {
                        h2 { "Last error" }
                        p { code .error { (cut(&last.to_string(), PARAGRAPH)) } }
                        // The script below is formatted, so its lines have other numbers.
                        @if shows_script {
                            @if let Some(line) = source_line(&task.script, last.line) {
                                pre { code { (highlight(&cut(line, LINE))) } }
                            }
                        }
                        p .meta { "In " b { (node.name) } " at " (moment(time)) }
                    }
                }
                @if shows_script {
                    (vars_card(vars))
                    (overrides_card(&task.overrides))
                    (card("Script", &html! { pre { code { (highlight(&cut(&script, MAX_SCRIPT))) } } }))
                } @else if viewer.is_anonymous() {
                    p .meta { a href={ "script?id=" (encoded_id) } { "Log in to see the script" } }
                }
            }
        }
    };
    layout::page(&app, viewer, Tab::Tasks, &format!("Task {}", cut(id, NAME)), content).await
}

/// `, runs on host-a:9092, host-b:9092`
fn runs_on(inspection: &TaskInspection) -> String {
    match inspection.members.join(", ") {
        members if members.is_empty() => members,
        members => format!(", runs on {}", cut(&members, LINE)),
    }
}

/// The latest error with its time and its node.
fn latest_error(nodes: &[NodeOutline]) -> Option<(Time, &NodeError, &NodeOutline)> {
    let errors = nodes.iter().filter_map(|node| {
        let (time, error) = node.activity.as_ref()?.last_error.as_ref()?;
        Some((*time, error, node))
    });
    errors.max_by_key(|(time, ..)| *time)
}

/// The line of the script with this number, counted from 1.
fn source_line(script: &str, number: u32) -> Option<&str> {
    let index = (number as usize).checked_sub(1)?;
    script.lines().nth(index).map(str::trim)
}

fn activity_card(health: &Health, usage: Usage) -> Html {
    let [cpu, memory, delay] = usage.describe();
    let pairs = html! {
        dl #activity .pairs {
            dt { "Last data" }
            dd { @if let Some(time) = last_data(health) { (moment(time)) } @else { "None yet" } }
            dt { "CPU" } dd { (cpu) " of a core" }
            dt { "Memory" } dd { (memory) }
            dt { "Queue delay" } dd { (delay) }
        }
    };
    card("Activity", &pairs)
}

fn vars_card(vars: &Map<String, Json>) -> Html {
    let list = html! {
        dl #vars .pairs {
            @for (name, var) in vars.iter().take(MAX_VARS) {
                dt { code { (cut(name, NAME)) } } dd { code { (cut(&value(var), LINE)) } }
            }
        }
    };
    html! { @if !vars.is_empty() { (card("Variables", &list)) } }
}

fn overrides_card(overrides: &[Override]) -> Html {
    let more = overrides.len().saturating_sub(MAX_OVERRIDES);
    let list = html! {
        dl #overrides .pairs {
            @for entry in overrides.iter().take(MAX_OVERRIDES) {
                dt { code { (cut(&entry.to_string(), LINE)) } }
                dd { code { (cut(&entry.describe_vars(), LINE)) } }
            }
        }
        p .meta {
            "The first match wins."
            @if more > 0 { " " code { "kapacitor show" } " lists the other " (more) "." }
        }
    };
    html! { @if !overrides.is_empty() { (card("Overrides", &list)) } }
}

fn arrivals_card(arrivals: &Arrivals) -> Html {
    let lines = html! {
        div #arrivals {
            @for (dbrp, arrival) in arrivals { p { code { (cut(dbrp, NAME)) } " " (arrival.describe()) "." } }
        }
    };
    card("Data sources", &lines)
}

fn event_time_card(event_time: &EventTime) -> Html {
    let pairs = html! {
        dl #event-time .pairs {
            @for (label, text) in event_time.describe() { dt { (label) } dd { (cut(&text, PARAGRAPH)) } }
        }
    };
    card("Late and repeated points", &pairs)
}

/// The alerts that wait because of `.for()`.
fn pending_alerts(live: &LiveAlerts, task_filter: &AlertFilter) -> Html {
    let alerts: Vec<_> = live.pending().collect();
    let all = AlertFilter { state: Some(AlertState::Pending), ..task_filter.clone() };
    let rows = html! {
        ul #pending .rows {
            @for pending in alerts.iter().take(MAX_PENDING) {
                (alert_row(&ListedAlert::held(pending), clock::now()))
            }
            @if alerts.len() > MAX_PENDING {
                li .more { a href=(all.address()) { "Show all " (count(alerts.len(), "alert")) } }
            }
        }
    };
    html! { @if !alerts.is_empty() { (card("Pending alerts", &rows)) } }
}

/// The value of a var, as a script would write it.
fn value(var: &Json) -> String {
    match (var["type"].as_str(), &var["value"]) {
        (Some("duration"), Json::Number(nanos)) => {
            Duration(nanos.as_i64().unwrap_or(0)).to_string()
        }
        (Some("string"), Json::String(text)) => format!("'{text}'"),
        (Some("star"), _) => "*".to_owned(),
        (_, Json::String(text)) => text.clone(),
        (_, Json::Array(items)) => items.iter().map(value).collect::<Vec<_>>().join(", "),
        (_, other) => other.to_string(),
    }
}

fn highlight(script: &str) -> Html {
    let mut end = 0;
    html! {
        @for token in TOKENS.captures_iter(script) {
            @let class = TOKENS.capture_names().flatten().find(|name| token.name(name).is_some());
            @let whole = token.get_match();
            (script[std::mem::replace(&mut end, whole.end())..whole.start()])
            span class=[class] { (whole.as_str()) }
        }
        (script[end..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn highlighting_keeps_and_escapes_all_text() {
        assert_eq!(
            highlight("|log('//<b>') < 'open").into_string(),
            "<span class=\"call\">|log</span>(<span class=\"string\">'//&lt;b&gt;'</span>) &lt; 'open"
        );
    }

    #[test]
    fn an_error_is_shown_with_the_line_that_it_names() {
        let script = "stream\n    |alert()\n        .crit(x)";
        for (line, expected) in [(2, Some("|alert()")), (3, Some(".crit(x)")), (4, None), (0, None)]
        {
            assert_eq!(source_line(script, line), expected, "{line}");
        }
    }
}
