//! `/ui/alert?topic=…&id=…`: one alert with its last day, its values and its notifications.

use std::collections::BTreeMap;

use alert::{AnonymousTopic, CurrentAlert, Level};
use app::App;
use app::status::history;
use axum::Extension;
use axum::body::Bytes;
use axum::response::Redirect;
use engine::{JudgedField, JudgedValues};
use host::access::auth::permissions::Caller;
use host::system::clock;
use maud::{Markup, html};
use member::Member;
use model::{Duration, Str, Time};
use notify::{
    Acknowledgement, AlertRecord, DeliveryRecord, DeliveryState, History, HistoryQuery, Selector,
    Silence, WaitReason,
};
use rules::inspect::overview::{InspectionRequest, TaskInspection};

use super::deliveries::delivery;
use super::layout::{self, Tab, card, task_address};
use super::level_strip::{DAY, strip};
use super::plot::plot;
use super::rows::{headline, silence_address};
use super::text::{
    LINE, NAME, PARAGRAPH, address, badge, count, cut, exact_tag, level_word, literal, moment,
    pair, period,
};
use super::{PageResult, form, inspect_task};
use crate::api::request::Params;
use crate::api::response::ApiError;
use crate::api::{AppState, acknowledgements, alerts};

/// Changes of level that are read from the history.
const MAX_CHANGES: usize = 200;

/// Events that are listed with their deliveries.
const MAX_EVENTS: usize = 10;

/// The latest events are listed even if they repeat a level.
const MAX_REPEATS: usize = 2;

/// Tags, and deliveries per event, that are shown.
const MAX_ITEMS: usize = 20;

/// The member's own data about an alert.
struct AlertFacts {
    alert: CurrentAlert,
    /// The details of its last event, as HTML for emails.
    details: String,
    /// The active silences.
    silences: Vec<Silence>,
    acknowledgement: Option<Acknowledgement>,
    /// The handlers with `notify` that have not reported its level yet, and why.
    waiting: Vec<(Str, WaitReason)>,
}

pub(super) async fn show(app: AppState, caller: Extension<Caller>, params: Params) -> PageResult {
    let topic = params.get("topic").to_owned();
    let id = params.get("id").to_owned();
    let now = clock::now();
    let facts = app.member.look(move |member| AlertFacts::read(member, &topic, &id, now)).await?;
    let unknown = "no such alert: it recovered long ago, or its task or topic was deleted";
    let facts = facts.ok_or_else(|| ApiError::missing(unknown))?;
    let CurrentAlert { origin, id, .. } = &facts.alert;
    let request = InspectionRequest {
        task: origin.task.to_string(),
        memory: false,
        alert: Some((origin.source.node().into(), id.clone())),
    };
    let (inspection, history) =
        tokio::join!(inspect_task(&app, request), read_history(&app, &facts.alert, now));
    let history = history?;
    let is_deadman =
        inspection.judged.as_ref().is_some_and(|judged| judged.deadman_interval.is_some());
    let token = form::token_field(&app, &caller).await?;
    let content = html! {
        (tokio::task::block_in_place(|| heading(&app, &facts, now, &token)))
        @if let Some(since) = inspection.no_data_since {
            p #no-data .notice .warning { "No data since " (moment(since)) ", so this alert cannot recover." }
        }
        div #columns .columns {
            div {
                (card("Last 24 hours", &strip(&changes(&facts.alert, &history.history), now)))
                (card("Values", &values(facts.alert.level, &inspection)))
                (card("Notifications", &notifications(&facts, &history)))
            }
            div {
                (card("About", &about(&facts, history.history.last().filter(|_| !is_deadman))))
                @if facts.alert.level > Level::Ok { (card("End", &end_form(&facts.alert, &token))) }
            }
        }
    };
    layout::page(&app, Tab::Alerts, &headline(&facts.alert), content).await
}

/// `POST /ui/end-alert`
pub(super) async fn end(
    app: AppState,
    caller: Extension<Caller>,
    body: Bytes,
) -> PageResult<Redirect> {
    let fields = form::read(&app, &caller, &body).await?;
    alerts::end_one(&app, &caller, fields.get("topic").into(), fields.get("id").into()).await?;
    Ok(Redirect::to("alerts"))
}

/// `POST /ui/acknowledge`
pub(super) async fn acknowledge(
    app: AppState,
    caller: Extension<Caller>,
    body: Bytes,
) -> PageResult<Redirect> {
    let fields = form::read(&app, &caller, &body).await?;
    let ids = [fields.get("id").into()].into();
    if fields.get("undo").is_empty() {
        acknowledgements::add(&app, &caller, ids, "", "").await?;
    } else {
        acknowledgements::remove(&app, ids).await?;
    }
    Ok(Redirect::to(&address("alert", ["topic", "id"].map(|name| (name, fields.get(name))))))
}

impl AlertFacts {
    fn read(member: &Member, topic: &str, id: &str, now: Time) -> Option<Self> {
        let alert = member.topics().alert(topic, id)?;
        let silences = member.silences().filter(|silence| silence.is_active(now));
        let acknowledgement = member
            .acknowledgements()
            .get(id)
            .filter(|acknowledgement| acknowledgement.covers(&alert));
        let names = member.handlers_of(topic).map(|handler| handler.name());
        let waiting = names
            .filter_map(|name| Some((name.handler.clone(), member.wait_reason(&name, &alert.id)?)));
        Some(Self {
            details: cut(&member.topics().stored(topic, id)?.details, PARAGRAPH),
            silences: silences.cloned().collect(),
            acknowledgement: acknowledgement.cloned(),
            waiting: waiting.collect(),
            alert,
        })
    }
}

/// The alert's changes of level and its latest events, from all members, in order of event time.
async fn read_history(app: &App, alert: &CurrentAlert, now: Time) -> PageResult<History> {
    let task = &alert.origin.task;
    let id = &alert.id;
    let query = HistoryQuery {
        until: now,
        selector: Selector { task: task.to_string(), alert: literal(id), ..Selector::default() },
        ..HistoryQuery::default()
    };
    let changes = HistoryQuery { changes_only: true, limit: MAX_CHANGES, ..query.clone() };
    let latest = HistoryQuery { since: now.minus(DAY), limit: MAX_REPEATS, ..query };
    let (changes, latest) =
        tokio::try_join!(history::read(app, changes), history::read(app, latest))?;
    let records = changes.history.into_iter().chain(latest.history);
    // The pattern may match other ids, too.
    let records = records.filter(|record| record.id == *id && record.task == *task);
    let by_time: BTreeMap<_, _> = records.map(|record| (record.key(), record)).collect();
    Ok(History { history: by_time.into_values().collect(), ..changes })
}

/// The levels of the history, and the current one in case the history lacks it.
fn changes(alert: &CurrentAlert, records: &[AlertRecord]) -> Vec<(Time, Level)> {
    let mut changes: Vec<_> = records.iter().map(|record| (record.time, record.level)).collect();
    let is_older = changes.first().is_none_or(|(first, _)| alert.since < *first);
    changes.push((if is_older { alert.since } else { alert.time }, alert.level));
    changes.sort();
    changes.dedup_by_key(|(_, level)| *level);
    changes
}

fn heading(app: &App, facts: &AlertFacts, now: Time, token: &Markup) -> Markup {
    let AlertFacts { alert, silences, acknowledgement, .. } = facts;
    let silence = silences
        .iter()
        .filter(|silence| silence.selector.matcher()(alert))
        .max_by_key(|silence| silence.end);
    let annotations = &alert.origin.annotations;
    let configured = || app.config.http.alert_link.as_ref().map(|link| link.render(alert));
    let link = annotations.link("dashboard").map(Ok).or_else(configured);
    let age = period(now.since(alert.since));
    html! {
        div #heading .heading {
            div {
                p {
                    (badge(alert.level)) " "
                    span .meta {
                        @if alert.level == Level::Ok { (age) " ago, at " }
                        @else if alert.level_since > alert.since {
                            "for " (period(now.since(alert.level_since))) ", firing for " (age) ", since "
                        }
                        @else { "for " (age) ", since " }
                        (moment(alert.since))
                    }
                }
                h1 { (headline(alert)) }
            }
            div .buttons {
                @if let Some(runbook) = annotations.link("runbook") {
                    a #runbook .button href=(runbook) rel="noreferrer" { "Runbook" }
                }
                @if let Some(Ok(link)) = &link {
                    a #dashboard .button href=(cut(link, 4 * PARAGRAPH)) rel="noreferrer" { "Dashboard" }
                }
                @if alert.level > Level::Ok { (acknowledge_form(alert, acknowledgement.is_some(), token)) }
                @if silence.is_none() {
                    a #silence .button .primary href=(silence_address(alert)) { "Silence" }
                }
            }
        }
        @if let Some(Err(error)) = &link {
            p #link-error .notice .warning { "Fix [http] alert-link: " (cut(error, LINE)) }
        }
        @if alert.level > Level::Ok && app.tasks.is_disabled(&alert.origin.task) {
            p #disabled .notice .warning { "Its task is disabled, so this alert cannot recover." }
        }
        @if let Some(Acknowledgement { author, at, comment, .. }) = acknowledgement {
            p #acknowledged .notice {
                "Acknowledged by " (cut(author, NAME)) " at " (moment(*at))
                @if !comment.is_empty() { ": " (comment) }
            }
        }
        @if let Some(silence) = silence {
            p #silenced .notice {
                a href="silences" { "Silenced" } " until " (moment(silence.active_until(now).unwrap_or(silence.end)))
                @if !silence.author.is_empty() { " by " (silence.author) }
                @if !silence.comment.is_empty() { ": " (silence.comment) }
            }
        }
    }
}

fn acknowledge_form(alert: &CurrentAlert, is_acknowledged: bool, token: &Markup) -> Markup {
    html! {
        form #acknowledge method="post" action="acknowledge" {
            (token)
            input type="hidden" name="topic" value=(alert.topic);
            input type="hidden" name="id" value=(alert.id);
            @if is_acknowledged {
                input type="hidden" name="undo" value="true";
                button .button { "Unacknowledge" }
            } @else {
                button .button { "Acknowledge" }
            }
        }
    }
}

fn end_form(alert: &CurrentAlert, token: &Markup) -> Markup {
    html! {
        form #end method="post" action="end-alert" {
            p .meta {
                "Use this if its host is gone for good. Handlers get a recovery. If its condition "
                "still holds at the next point, the alert fires again."
            }
            (token)
            input type="hidden" name="topic" value=(alert.topic);
            input type="hidden" name="id" value=(alert.id);
            p { button .button { "End alert" } }
        }
    }
}

fn values(level: Level, inspection: &TaskInspection) -> Markup {
    html! {
        @if let Some(JudgedValues { fields, deadman_interval: Some(interval), .. }) = &inspection.judged {
            @for field in fields { (point_count(field, *interval)) }
        } @else if let Some(JudgedValues { conditions, fields, .. }) = &inspection.judged {
            @for field in fields { (plot(field)) }
            @if fields.is_empty() { p .meta { "The conditions use no numeric field." } }
            ul .legend .conditions {
                @for (level, condition) in conditions {
                    li .(level_word(*level)) { (level.name()) " if " code { (cut(condition, LINE)) } }
                }
            }
        } @else if level == Level::Ok {
            p .meta { "Values are kept only while an alert is firing." }
        } @else if let Some(error) = &inspection.error {
            p .meta .sentence { (cut(error, LINE)) }
        } @else {
            p .meta { "The task has not evaluated this alert since it started." }
        }
    }
}

/// What a `deadman` has counted.
fn point_count(field: &JudgedField, interval: Duration) -> Markup {
    let latest = field.values.last().map_or(0, |(_, points)| points.round() as usize);
    html! {
        p #points {
            @if latest == 0 { "No points" } @else { "Only " (count(latest, "point")) }
            " arrived in the last " (period(interval)) "."
            @for (_, threshold) in field.thresholds.iter().filter(|(_, threshold)| *threshold > 0.0) {
                " The rule expects more than " (threshold) "."
            }
        }
    }
}

fn notifications(facts: &AlertFacts, history: &History) -> Markup {
    let is_listed_as_waiting = |record: &DeliveryRecord| {
        record.state == DeliveryState::Waiting
            && record.topic == facts.alert.topic
            && facts.waiting.iter().any(|(handler, _)| *handler == record.handler)
    };
    html! {
        @if !history.unanswered.is_empty() {
            p #unanswered .notice .warning {
                "No response from " (history.unanswered.join(", ")) ": some deliveries may be missing."
            }
        }
        @if !facts.waiting.is_empty() {
            ul #waiting {
                @for (handler, reason) in facts.waiting.iter().take(MAX_ITEMS) {
                    li .dot { b { (cut(handler, NAME)) } " is waiting: " (reason) }
                }
            }
        }
        @if history.history.is_empty() { p .meta { "The history has no record of this alert." } }
        ol #events {
            @for record in history.history.iter().rev().take(MAX_EVENTS) {
                li {
                    p { (badge(record.level)) " " span .meta { (moment(record.time)) } }
                    ul {
                        @let shown = record.deliveries.iter().filter(|outcome| !is_listed_as_waiting(outcome));
                        @for outcome in shown.take(MAX_ITEMS) { (delivery(outcome)) }
                    }
                }
            }
        }
        @if history.history.len() > MAX_EVENTS {
            p .meta { code { "kapacitor history" } " lists earlier events." }
        }
    }
}

fn about(AlertFacts { alert, details, .. }: &AlertFacts, last: Option<&AlertRecord>) -> Markup {
    let origin = &alert.origin;
    let details = plain_details(details);
    let tags = origin.alert_tags().to_tags();
    let with_tag = |name: &str, value: &str| {
        address("alerts", [("tag", &*exact_tag(name, value).to_string())])
    };
    html! {
        dl {
            @if alert.message.chars().nth(LINE).is_some() { dt { "Message" } dd .text { (cut(&alert.message, PARAGRAPH)) } }
            @if !details.is_empty() { dt { "Details" } dd .text { (details) } }
            @for (name, text) in origin.annotations.notes() { dt { (cut(name, NAME)) } dd .text { (text) } }
            @if !tags.is_empty() {
                dt { "Tags" }
                dd .tags {
                    @for (name, value) in tags.iter().take(MAX_ITEMS) {
                        a .tag href=(with_tag(name, value)) { (pair(name, value)) } " "
                    }
                }
            }
            @if let Some(last) = last.filter(|last| !last.fields.is_empty()) {
                dt { "Fields of the last event" }
                dd .tags {
                    @for (name, value) in last.fields.iter().take(MAX_ITEMS) {
                        span .tag { (pair(name, &value.to_string())) } " "
                    }
                }
            }
            @if !origin.task.is_empty() {
                dt { "Task" } dd { a href=(task_address(&origin.task)) { (cut(&origin.task, LINE)) } }
            }
            @if !AnonymousTopic::is(&alert.topic) { dt { "Topic" } dd { (cut(&alert.topic, LINE)) } }
            dt { "Alert ID" } dd { code { (cut(&alert.id, LINE)) } }
        }
    }
}

/// The text of details, without their HTML tags. Empty for the default, which repeats the event as
/// JSON.
fn plain_details(html: &str) -> String {
    const INLINE: [&str; 8] = ["a", "b", "code", "em", "font", "i", "span", "strong"];
    if html.starts_with("{&#34;Name&#34;:") {
        return String::new();
    }
    let mut parts = html.split('<');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for (tag, after) in parts.filter_map(|part| part.split_once('>')) {
        let name = tag.trim_start_matches('/').split([' ', '/']).next().unwrap_or_default();
        text.push_str(if INLINE.contains(&name) { "" } else { "\n" });
        text.push_str(after);
    }
    let entities = [
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&#34;", "\""),
        ("&#39;", "'"),
        ("&#43;", "+"),
        ("&amp;", "&"),
    ];
    let text = entities.iter().fold(text, |text, (entity, plain)| text.replace(entity, plain));
    text.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_lose_their_tags() {
        for (html, text) in [
            ("plain", "plain"),
            ("<h1>CPU</h1>5 &lt; 7 &amp;lt; <br", "CPU\n5 < 7 &lt;"),
            ("a <b class='x'>b</b>, c", "a b, c"),
            ("{&#34;Name&#34;:&#34;cpu&#34;}", ""),
        ] {
            assert_eq!(plain_details(html), text, "{html}");
        }
    }
}
