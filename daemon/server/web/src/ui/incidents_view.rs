//! Lists of incidents: `/ui/incidents` for a time range, and `/ui/message` for those that one
//! message of a group has reported.

mod time_range;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use alert::{CurrentAlert, HandlerName, Level};
use app::App;
use app::status::alerts::AlertSnapshot;
use app::status::incidents;
use app::status::incidents::inhibited::InhibitedAlerts;
use app::status::incidents::range::{self, FoundIncidents, MAX_RECORDS};
use maud::{Html, html};
use member::Member;
use model::{Duration, Str, Time};
use notify::{AlertRecord, History, Incident, IncidentQuery, IncidentScope, Selector};
use platform::access::auth::permissions::Needs;
use platform::system::clock;

use self::time_range::TimeRange;
use super::acknowledging::{self, Submitted};
use super::filter::parse_selector;
use super::layout::{self, Tab, card, first_row, paged};
use super::text::{
    LINE, NAME, address, badge, count, cut, element_id, literal, moment, number, period,
};
use super::viewer::Viewer;
use super::{PageResult, form};
use crate::api::AppState;
use crate::api::history::time_parameter;
use crate::api::request::Params;
use crate::api::response::{ApiError, ApiResult};

/// Rules that are ranked.
const MAX_RULES: usize = 8;

/// At least this many incidents of one rule share a row, if each begins within [`BURST_PAUSE`] of
/// the next.
const BURST: usize = 5;
const BURST_PAUSE: Duration = Duration::from_secs(5 * 60);

struct Listed {
    incident: Incident,
    topic: Str,
    is_firing: bool,
    is_inhibited: bool,
    is_acknowledged: bool,
    /// True if no message is recorded, but one may have been sent by a member that is gone.
    may_have_notified: bool,
}

/// The incidents that one message of a group has reported, with their present states.
pub(super) struct ReportedIncidents {
    listed: Vec<Listed>,
    /// Says what may be missing. It has no records.
    history: History,
}

impl ReportedIncidents {
    /// `at` is the time of the message.
    pub(super) async fn read(app: &App, topic: &str, group: &str, at: Time) -> ApiResult<Self> {
        let scope = IncidentScope::Group { topic: topic.into(), id: group.into() };
        let query = IncidentQuery { scope, since: Time(i64::MIN), around: at, limit: MAX_RECORDS };
        let (mut history, _) = incidents::read(app, query).await?;
        let all = Incident::split(std::mem::take(&mut history.history));
        let reported = Incident::reported_by_message(all, group, at).into_iter();
        let with_topic = |one: Incident| (one.topic().cloned().unwrap_or_default(), one);
        let listed = with_states(app, reported.map(with_topic).collect()).await?;
        Ok(Self { listed, history })
    }

    /// False if the history lacks the message, or has more records than are read.
    pub(super) fn is_complete(&self) -> bool {
        !self.listed.is_empty() && !self.history.more
    }

    pub(super) fn firing_ids(&self) -> BTreeSet<Str> {
        self.firing().map(|listed| listed.incident.first().id.clone()).collect()
    }

    fn firing(&self) -> impl Iterator<Item = &Listed> {
        self.listed.iter().filter(|listed| listed.is_firing)
    }
}

/// `GET /ui/incidents?SELECTOR`, with the parameters of a [`TimeRange`].
pub(super) async fn show(app: AppState, viewer: Viewer, params: Params) -> PageResult {
    let now = clock::now();
    let time_range = TimeRange::parse(&params, now)?;
    let TimeRange { since, until, .. } = time_range;
    let selector = parse_selector(&params)?;

    let FoundIncidents { mut incidents, history } =
        range::read(&app, &selector, since, until.unwrap_or(now)).await?;
    let asked = since..=until.unwrap_or(Time(i64::MAX));
    incidents.retain(|(_, incident)| {
        incident.is_in_range(&asked, incident.end().is_none())
            && incident.end() != Some(incident.start)
            && selector.allows_level(incident.peak().level)
    });
    let mut listed = with_states(&app, incidents).await?;
    let is_ongoing = |one: &Listed| (one.is_firing || one.is_inhibited) && since <= now;
    listed.retain(|one| one.incident.is_in_range(&asked, is_ongoing(one)));

    let link = |selector: &Selector| time_range.address(selector);
    let task_selector = |task: &str| Selector { task: literal(task), ..selector.clone() };
    let rows = if selector.task.is_empty() { bursts(&listed) } else { singles(&listed) };
    let row = |row: &Vec<&Listed>| match &row[..] {
        [newest, .., oldest] => {
            let starts = TimeRange::between(oldest.incident.start, newest.incident.start);
            burst_row(row, &starts.address(&task_selector(&newest.incident.first().task)))
        }
        _ => incident_row(row[0], now),
    };
    let from = first_row(&params, rows.len());

    let content = html! {
        div { h1 { "Incidents" } p #summary .meta { (summary(&listed, since, until)) } }
        (time_range.controls(&selector))
        (incomplete_notice(&history))
        @if listed.is_empty() { p .card .empty { "No incidents in this time range." } }
        @else {
            div .columns .ranking-first {
                (card("Noisiest rules", &ranking(&listed, |task| link(&task_selector(task)))))
                section #list aria-label="Incidents" {
                    (paged(rows[from..].iter().map(row), from, rows.len(), &link(&selector)))
                }
            }
        }
    };
    layout::page(&app, &viewer, Tab::Incidents, "Incidents", content).await
}

/// `GET /ui/message?topic=…&id=…&at=…`: `id` is that of a group, and `at` the time of the message.
pub(super) async fn show_message(app: AppState, viewer: Viewer, params: Params) -> PageResult {
    let now = clock::now();
    let (topic, id) = (params.get("topic"), params.get("id"));
    let at = time_parameter(params.get("at"), now)?.unwrap_or(now);
    let reported = ReportedIncidents::read(&app, topic, id, at).await?;
    let open = reported.firing().filter(|listed| !listed.is_acknowledged).count();
    let ReportedIncidents { mut listed, history } = reported;
    listed.sort_by_cached_key(|listed| {
        let peak = listed.incident.peak();
        (!listed.is_firing, Reverse(peak.level), peak.id.clone())
    });

    let group = id.to_owned();
    let is_group_firing = app.member.look(move |member| has_firing(member, &group)).await?;
    let firing = listed.iter().filter(|listed| listed.is_firing).count();
    // Once the incidents of this message are over, the group's alerts are another story.
    let has_actions = firing > 0 || (listed.is_empty() && is_group_firing);
    let title = match (listed.len(), firing) {
        (0, _) => "Notification not found in the alert history".to_owned(),
        (all, 0) => format!("{}, no longer firing", count(all, "alert")),
        (all, firing) if firing == all => format!("{} firing", count(all, "alert")),
        (all, firing) => {
            format!("{} of {} still firing", number(firing as u64), count(all, "alert"))
        }
    };

    let from = first_row(&params, listed.len());
    let content = html! {
        div { h1 { (title) } p .meta { "Notification sent " (moment(at)) " · " (cut(id, LINE)) } }
        @if has_actions {
            div .buttons {
                @if open > 0 && viewer.may(Needs::Silence) {
                    form #acknowledge method="post" action="acknowledge-message" {
                        (viewer.token_field())
                        (form::hidden_fields(&[("topic", topic.to_owned()), ("id", id.to_owned()), ("at", at.to_string())]))
                        button #acknowledge-group .button .primary { "Acknowledge " (count(open, "alert")) }
                        (form::comment_field("comment"))
                    }
                } @else if open > 0 {
                    (viewer.login_link(Needs::Silence, "acknowledge"))
                }
                @if is_group_firing { a .button href=(group_address(id)) { "View current group" } }
            }
        }
        (incomplete_notice(&history))
        @if !listed.is_empty() {
            @let rows = listed[from..].iter().map(|listed| incident_row(listed, now));
            div #list { (paged(rows, from, listed.len(), &message_address(topic, id, at))) }
        }
    };
    layout::page(&app, &viewer, Tab::Incidents, &title, content).await
}

/// `POST /ui/acknowledge-message`, with the parameters of `/ui/message`. It leaves alone the alerts
/// that have joined the group since.
pub(super) async fn acknowledge_message(
    app: AppState,
    viewer: Viewer,
    body: form::Submission,
) -> PageResult {
    let fields = form::read(&app, &viewer.caller, &body).await?;
    let at: Time = fields.get("at").parse().map_err(ApiError::bad)?;
    let reported = ReportedIncidents::read(&app, fields.get("topic"), fields.get("id"), at).await?;
    let records = reported.firing().map(|listed| listed.incident.first());
    let firing: BTreeSet<_> = records.map(|record| (&*record.task, &*record.id)).collect();
    let snapshot = AlertSnapshot::take(&app).await?;
    let is_reported = |alert: &CurrentAlert| firing.contains(&(&*alert.origin.task, &*alert.id));
    let selected = tokio::task::block_in_place(|| snapshot.matching(is_reported));
    let back = group_address(fields.get("id"));
    let form = Submitted { viewer: &viewer, fields: &fields, action: "acknowledge-message", back };
    acknowledging::submit(&app, form, &snapshot, &selected).await
}

fn group_address(group: &str) -> String {
    address("alerts", [("alert", group)])
}

pub(super) fn message_address(topic: &str, group: &str, at: Time) -> String {
    address("message", [("topic", topic), ("id", group), ("at", &at.to_string())])
}

pub(super) fn incident_address(topic: &str, incident: &Incident) -> String {
    let at = incident.first().time.to_string();
    let first = incident.first();
    address("alert", [("topic", topic), ("id", &first.id), ("rule", &first.rule), ("at", &at)])
}

/// True if a group has a firing alert now.
fn has_firing(member: &Member, group: &str) -> bool {
    let (topic, ids) = member.group_alerts(group).unwrap_or_default();
    let topics = member.topics();
    ids.iter()
        .flat_map(|id| topics.alerts_with_id(&topic, id))
        .any(|alert| alert.level != Level::Ok)
}

/// Finds out which incidents are still firing, and puts the newest first.
async fn with_states(app: &App, incidents: Vec<(Str, Incident)>) -> ApiResult<Vec<Listed>> {
    let list = |(topic, incident)| Listed {
        incident,
        topic,
        is_firing: false,
        is_inhibited: false,
        is_acknowledged: false,
        may_have_notified: false,
    };
    let mut all: Vec<_> = incidents.into_iter().rev().map(list).collect();
    let look = move |member: &Member| {
        let topics = member.topics();
        for listed in all.iter_mut().filter(|listed| listed.incident.end().is_none()) {
            let Some(alert) = topics.alert(&listed.topic, &listed.incident.first().key_in_topic())
            else {
                continue;
            };
            let acknowledgement = member.acknowledgements().get(&alert.id);
            listed.is_firing = listed.incident.is_firing_as(&alert);
            listed.is_acknowledged = acknowledgement.is_some_and(|ack| ack.covers(&alert));
        }
        for listed in &mut all {
            listed.may_have_notified = listed.told().is_empty() && listed.lacks_outcome(member);
        }
        all
    };
    let mut all = app.member.look(look).await?;

    let not_firing = all.iter().filter(|listed| !listed.is_firing).map(|listed| &listed.incident);
    let inhibited = InhibitedAlerts::read(app, &not_firing.collect::<Vec<_>>()).await;
    for listed in &mut all {
        listed.is_inhibited = inhibited.contains(&listed.incident);
    }
    Ok(all)
}

impl Listed {
    /// True if the history lacks the incident, or a delivery has no recorded outcome and its handler
    /// is not holding it back.
    fn lacks_outcome(&self, member: &Member) -> bool {
        if self.incident.topic().is_none() {
            return true;
        }
        self.incident.open_deliveries().any(|open| {
            let name = HandlerName { topic: open.topic.clone(), handler: open.handler.clone() };
            !self.is_firing
                || member.wait_reason(&name, &self.incident.first().key_in_topic()).is_none()
        })
    }

    /// The handlers that have told someone of the trouble.
    fn told(&self) -> BTreeSet<&str> {
        let sent = self.incident.sent().filter(|(record, _)| record.level != Level::Ok);
        sent.map(|(_, delivery)| &*delivery.handler).collect()
    }
}

fn singles(listed: &[Listed]) -> Vec<Vec<&Listed>> {
    listed.iter().map(|listed| vec![listed]).collect()
}

/// The rows of a list, so that a flood does not hide the rest of a night.
fn bursts(listed: &[Listed]) -> Vec<Vec<&Listed>> {
    let mut by_task = BTreeMap::<_, Vec<_>>::new();
    for listed in listed {
        by_task.entry(&listed.incident.first().task).or_default().push(listed);
    }
    let is_close = |newer: &&Listed, older: &&Listed| {
        newer.incident.start.since(older.incident.start) <= BURST_PAUSE
    };
    let mut rows = Vec::new();
    for (task, listed) in by_task {
        for run in listed.chunk_by(is_close) {
            let is_burst = run.len() >= BURST && !task.is_empty();
            rows.extend(run.chunks(if is_burst { run.len() } else { 1 }).map(<[_]>::to_vec));
        }
    }
    rows.sort_by_key(|row| Reverse(row[0].incident.start));
    rows
}

fn summary(listed: &[Listed], since: Time, until: Option<Time>) -> Html {
    let notified = listed.iter().filter(|listed| !listed.told().is_empty()).count();
    let firing = listed.iter().filter(|listed| listed.is_firing).count();
    let inhibited = listed.iter().filter(|listed| listed.is_inhibited).count();
    let unknown = listed.iter().filter(|listed| listed.may_have_notified).count();
    html! {
        (count(listed.len(), "incident")) " since " (moment(since))
        @if let Some(until) = until { " until " (moment(until)) }
        ". " (number(notified as u64)) " notified someone, "
        @if unknown > 0 { (number(unknown as u64)) " may have, " }
        @if inhibited > 0 { (number(inhibited as u64)) " inhibited, " }
        (number(firing as u64)) " still firing."
    }
}

fn incomplete_notice(history: &History) -> Html {
    html! {
        @if history.more {
            p #cut .notice .warning { "The list and counts are incomplete because there are too many incidents." }
        }
        @if !history.unanswered.is_empty() {
            p #unanswered .notice .warning {
                "No response from " (history.unanswered.join(", ")) ": some deliveries may be missing."
            }
        }
    }
}

/// The rules by the number of their incidents that a handler has sent.
fn ranking(listed: &[Listed], link: impl Fn(&str) -> String) -> Html {
    let mut counts = BTreeMap::<&str, (usize, usize)>::new();
    for listed in listed.iter().filter(|listed| !listed.incident.first().task.is_empty()) {
        let (notified, all) = counts.entry(&listed.incident.first().task).or_default();
        *notified += usize::from(!listed.told().is_empty());
        *all += 1;
    }
    let mut rules: Vec<_> = counts.into_iter().collect();
    rules.sort_by_key(|(_, counts)| Reverse(*counts));
    let most = rules.first().map_or(0, |(_, (notified, _))| *notified).max(1);
    html! {
        ol #ranking {
            @for (task, (notified, all)) in rules.iter().take(MAX_RULES) {
                li {
                    a .title href=(link(task)) { (cut(task, NAME)) } " "
                    span .meta { b { (number(*notified as u64)) } " of " (number(*all as u64)) " notified" }
                    svg .strip aria-hidden="true" { rect width={ ((100 * notified).div_ceil(most)) "%" } height="100%" {} }
                }
            }
        }
    }
}

fn incident_row(listed: &Listed, now: Time) -> Html {
    let Listed { incident, topic, is_firing, is_inhibited, .. } = listed;
    let AlertRecord { level, id, task, message, .. } = incident.peak();
    let link = incident_address(topic, incident);
    html! {
        li .row id=(element_id(&link)) {
            div .line {
                span .state { (badge(*level)) }
                span .what {
                    a .title href=(link) { (cut(if message.trim().is_empty() { id } else { message }, LINE)) }
                    (facts(incident.start, task, &listed.told(), listed.may_have_notified))
                }
                span .age {
                    @if *is_firing { "firing for " (period(now.since(incident.start))) }
                    @else if *is_inhibited { "inhibited" }
                    @else if let Some(end) = incident.end() { "lasted " (period(end.since(incident.start))) }
                    @else { "no longer firing" }
                }
            }
        }
    }
}

/// `burst` has the newest incident first.
fn burst_row(burst: &[&Listed], link: &str) -> Html {
    let first = &burst[burst.len() - 1].incident;
    let level = burst.iter().map(|listed| listed.incident.peak().level).max().unwrap_or_default();
    let told = burst.iter().flat_map(|listed| listed.told()).collect();
    let firing = burst.iter().filter(|listed| listed.is_firing).count();
    let inhibited = burst.iter().filter(|listed| listed.is_inhibited).count();
    html! {
        li .row id=(element_id(link)) {
            div .line {
                span .state { (badge(level)) }
                span .what {
                    a .title href=(link) { (cut(&first.peak().message, LINE)) ", and " (number(burst.len() as u64 - 1)) " more" }
                    (facts(first.start, &first.first().task, &told, burst.iter().any(|listed| listed.may_have_notified)))
                }
                span .age {
                    @if firing > 0 { (number(firing as u64)) " still firing" }
                    @if firing > 0 && inhibited > 0 { ", " }
                    @if inhibited > 0 { (number(inhibited as u64)) " inhibited" }
                    @if firing + inhibited == 0 { "no longer firing" }
                }
            }
        }
    }
}

fn facts(start: Time, task: &str, told: &BTreeSet<&str>, may_have_notified: bool) -> Html {
    let told = told.iter().copied().collect::<Vec<_>>().join(", ");
    html! {
        span .meta {
            @if !task.is_empty() { span .tag { (cut(task, NAME)) } " " }
            span { (moment(start)) "," } " "
            span {
                @if !told.is_empty() { "sent by " (cut(&told, NAME)) }
                @else if may_have_notified { "no delivery recorded" }
                @else { "nobody was notified" }
            }
        }
    }
}
