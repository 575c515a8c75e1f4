//! Follows an alert from its topics to the handlers: what each has done with it, or would do.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use alert::{AnonymousTopic, Body, Event, HandlerName, Level, Source};
use client::explain::{Cause, Step, Verdict};
use engine::{ActiveAlert, Defect, tags_agree};
use member::Member;
use model::{Duration, Str, Time};
use notify::{
    AlertRecord, DeliveryRecord, DeliveryState, Handler, HistoryQuery, Mismatch, Selector, Silence,
    Silences, WaitReason,
};
use platform::system::clock;
use tokio::time::timeout;

use super::ExplainResult;
use super::Inquiry;
use super::rule::Story;
use super::task_copy::TaskCopy;
use super::words::time;
use super::{incident, near_silence};
use crate::App;
use crate::status::alerts::{AlertSnapshot, Selection};
use crate::status::history;
use crate::status::incidents::closing::is_below_match;

/// The history has the time at which an alert was raised, which may be before that of its data.
pub(super) const CLOCK_MARGIN: Duration = Duration::from_secs(600);

/// The number of an alert's last events that are read.
const LAST_EVENTS: usize = 10;

/// The result of a delivery that no longer waits, but has no recorded outcome.
pub(super) const NOT_KNOWN: &str = "no delivery was recorded, so it may or may not have been sent";

/// What the history says about the current level of an alert at each handler.
pub(super) type Deliveries = BTreeMap<HandlerName, DeliveryRecord>;

/// A handler that an alert is offered to.
struct Route {
    handler: Arc<Handler>,
    is_matched: bool,
    mismatch: Option<Mismatch>,
    waits: Option<WaitReason>,
}

/// What became of an alert at a handler that matches it. The greatest is the most noteworthy.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Outcome {
    pub(super) cause: Cause,
    /// True if the handler is holding the alert back right now.
    pub(super) is_held: bool,
    pub(super) handler: String,
    /// Why it hasn't been delivered, as a clause.
    pub(super) failure: Option<String>,
}

impl Outcome {
    pub(super) fn clause(&self) -> String {
        let handler = &self.handler;
        match self.cause {
            _ if let Some(failure) = &self.failure => failure.trim_end_matches('.').to_owned(),
            Cause::Sent => "a notification was sent".to_owned(),
            Cause::Silenced => "a silence blocked the notification".to_owned(),
            Cause::Inhibited => "another alert inhibited the notification".to_owned(),
            Cause::Acknowledged => "it was acknowledged, so it doesn't escalate".to_owned(),
            Cause::OutsideHours => format!("{handler} is outside its active hours"),
            _ if self.is_held => format!("{handler} is still waiting to send it"),
            _ => "no delivery was recorded".to_owned(),
        }
    }
}

/// Returns `None` if the members do not respond in time.
pub(super) async fn deliveries(
    inquiry: &Inquiry<'_>,
    active: Option<&ActiveAlert>,
) -> Option<Deliveries> {
    let alert = active.map(|active| &active.alert).filter(|alert| alert.level > Level::Ok);
    let Some(alert) = alert else { return Some(Deliveries::new()) };
    let now = clock::now();
    let since = alert.since.min(now).minus(CLOCK_MARGIN);
    let read = recorded(inquiry.app, &inquiry.task.id, &alert.id, alert.level, since..now);
    timeout(inquiry.time_limit(), read).await.ok()?
}

/// The deliveries of an alert that has this level at the end of a time range.
async fn recorded(
    app: &App,
    task: &str,
    id: &Str,
    level: Level,
    Range { start: since, end: until }: Range<Time>,
) -> Option<Deliveries> {
    let selector = Selector { task: task.to_owned(), alert: id.to_string(), ..Selector::default() };
    let query = HistoryQuery { since, until, selector, changes_only: false, limit: LAST_EVENTS };
    let read = async {
        let last = history::read(app, query.clone()).await.ok()?;
        if !last.more {
            return Some(last.history);
        }
        // A handler that sends only changes has handled the first event of the level.
        let changes = HistoryQuery { changes_only: true, ..query };
        let mut all = history::read(app, changes).await.ok()?.history;
        all.extend(last.history);
        all.sort_by_key(|record| record.raised);
        Some(all)
    };
    let mut records = read.await?;
    records.retain(|record| record.id == *id);
    records.extend(incident::fired_again(&records, level));
    Some(latest_outcomes(records.into_iter().rev().take_while(|record| record.level == level)))
}

/// `records` are the events of one level, newest first.
pub(super) fn latest_outcomes(records: impl Iterator<Item = AlertRecord>) -> Deliveries {
    let mut deliveries = Deliveries::new();
    let is_telling = |delivery: &DeliveryRecord| {
        !matches!(
            delivery.state,
            DeliveryState::Unchanged | DeliveryState::Filtered | DeliveryState::Waiting
        )
    };
    for mut record in records {
        record.deliveries.sort_by_key(|delivery| delivery.state);
        for delivery in record.deliveries.into_iter().rev() {
            let name =
                HandlerName { topic: delivery.topic.clone(), handler: delivery.handler.clone() };
            if !deliveries.get(&name).is_some_and(is_telling) {
                deliveries.insert(name, delivery);
            }
        }
    }
    deliveries
}

/// Adds the steps after the alert node, and completes the verdict of an alert that is firing.
pub(super) async fn follow(
    inquiry: &Inquiry<'_>,
    story: &mut Story<'_>,
    copy: &TaskCopy,
    alerts: &AlertSnapshot,
    deliveries: Deliveries,
) -> ExplainResult<()> {
    let Some(active) = story.active else {
        story.steps.extend(last_recovery(inquiry, story, alerts));
        return Ok(());
    };

    if !active.is_published {
        if active.is_inhibited {
            let causes = alerts.matching(|other| other.inhibits(&active.alert));
            let cause = causes.first().map_or("another alert", |cause| &cause.alert.id);
            continue_answer(&mut story.verdict, &format!("but it's inhibited by {cause}"));
        }
        return Ok(());
    }

    let body = event_body(active);
    let inline = copy.inline_handlers(body.source.name()).into_iter();
    let inline =
        inline.filter_map(|spec| Handler::compile(spec.into()).ok().map(Arc::new)).collect();
    let topic = story.path.options.topic.clone();
    let offered = body.clone();
    let look = move |member: &Member| {
        let active = member.silences().filter(|silence| silence.is_active(offered.time));
        let silences: Vec<_> = active.cloned().collect();
        (routes(member, inline, topic, &offered, &silences), silences)
    };
    let (routes, silences) = inquiry.app.member.look(look).await?;

    let is_firing = active.alert.level > Level::Ok;
    let listed = alerts.matching(|alert| alert.key() == active.alert.key()).first().copied();
    // Only the topics know when the level last changed.
    let published = listed.map(|listed| listed.alert).filter(|own| own.level == active.alert.level);
    let mut outcomes = Vec::new();
    for route in &routes {
        let name = route.handler.name();
        let record = deliveries.get(&name);
        let subject = subject_of(&name);
        let queued = queued(inquiry.app, &name, record, route.waits.as_ref());
        let failure = queued.clone().or_else(|| failed(&subject, record?));
        let (cause, result) = match queued {
            Some(why) => (Some(Cause::NotDelivered), why),
            None => outcome(route, record, published.unwrap_or(&active.alert)),
        };
        story.steps.push(Step::new(if is_firing { "handler" } else { "then" }, &subject, result));
        let is_held = route.waits.is_some();
        outcomes.extend(cause.map(|cause| Outcome { cause, is_held, handler: subject, failure }));
    }

    let author = listed.and_then(|listed| listed.acknowledged_by);
    conclude(
        story,
        outcomes.into_iter().max(),
        !routes.is_empty(),
        author.map(ToString::to_string),
    );

    // For an alert that is firing, `look_back` does this along with the other silences.
    if !is_firing {
        let topics: BTreeSet<_> = routes.iter().map(|route| route.handler.name().topic).collect();
        let events: Vec<_> =
            topics.into_iter().map(|topic| Event::new(topic, body.clone())).collect();
        story.verdict.details.extend(near_silence::describe(&silences, &events, body.time));
    }
    Ok(())
}

/// An inline handler is named without its anonymous topic.
fn subject_of(name: &HandlerName) -> String {
    if AnonymousTopic::is(&name.topic) {
        name.handler.to_string()
    } else {
        format!("{}/{}", name.topic, name.handler)
    }
}

/// Adds the most noteworthy outcome to the verdict. The steps have all the others.
fn conclude(
    story: &mut Story<'_>,
    outcome: Option<Outcome>,
    has_handlers: bool,
    acknowledged_by: Option<String>,
) {
    let verdict = &mut story.verdict;
    let unsent = match (&story.path.options.topic, story.path.alert.defect) {
        _ if has_handlers => "no handler matches it".to_owned(),
        (Some(topic), _) => format!("topic {topic} has no handler"),
        (None, Some(defect @ Defect::NoReceiver { .. })) => defect.to_string(),
        (None, _) => "the alert has no topic or handler".to_owned(),
    };
    if verdict.cause == Cause::Waiting {
        let (cause, clause) = match outcome {
            Some(outcome) => (outcome.cause, outcome.clause()),
            None => (Cause::NoHandler, unsent),
        };
        let conjunction = if cause == Cause::Sent { "and" } else { "but" };
        continue_answer(verdict, &format!("{conjunction} {clause}"));
        verdict.cause =
            if acknowledged_by.is_some() { cause.max(Cause::Acknowledged) } else { cause };
    } else if outcome.is_none() {
        verdict.details.push(format!("No one will be notified, because {unsent}."));
    }
    verdict.details.extend(acknowledged_by.map(|author| format!("Acknowledged by {author}.")));
}

/// Appends a clause to an answer of one sentence.
fn continue_answer(verdict: &mut Verdict, clause: &str) {
    verdict.answer = format!("{}, {clause}.", verdict.answer.trim_end_matches('.'));
}

/// Points to the last incident, if the alert has been firing in the last day.
fn last_recovery(inquiry: &Inquiry<'_>, story: &Story<'_>, alerts: &AlertSnapshot) -> Option<Step> {
    let task = &inquiry.task.id;
    let source = Source::for_node(None, task, &story.path.alert.name);
    let listed = alerts.listed(&Selection::for_task(task));
    let alert = listed.iter().map(|listed| listed.alert).find(|alert| {
        alert.level == Level::Ok
            && alert.origin.source == source
            && tags_agree(&alert.origin.tags, story.group)
    })?;
    let at = time(alert.since);
    let verb = if alert.why_ended.is_some() { "ended" } else { "recovered" };
    let result = format!("{verb} at {at}: see `kapacitor explain '{}'`", alert.id);
    Some(Step::new("earlier", &*alert.id, result))
}

/// An event with all that a `match` or a silence can test. A pending alert has its next level.
fn event_body(ActiveAlert { alert, name, pending, .. }: &ActiveAlert) -> Arc<Body> {
    let mut body = Body::from_rows(&alert.id, name, clock::now(), Vec::new());
    body.level = alert.level;
    match pending {
        Some((_, level)) if alert.level == Level::Ok => body.level = *level,
        _ => body.duration = body.time.since(alert.since),
    }
    body.source = alert.origin.source.clone();
    body.data.task = alert.origin.task.clone();
    body.data.tags = alert.origin.alert_tags().to_tags();
    Arc::new(body)
}

/// The inline handlers, those of the topic, and those of the topics that it is published to.
fn routes(
    member: &Member,
    inline: Vec<Arc<Handler>>,
    topic: Option<Str>,
    body: &Arc<Body>,
    active_silences: &[Silence],
) -> Vec<Route> {
    let silences: Silences = active_silences.iter().cloned().collect();
    let mut open = VecDeque::from(inline);
    open.extend(topic.iter().flat_map(|topic| member.handlers_of(topic)).cloned());
    let mut visited = BTreeSet::from_iter(topic);
    let mut routes = Vec::new();
    while let Some(handler) = open.pop_front() {
        let name = handler.name();
        let event = Event::new(name.topic.clone(), body.clone());
        let is_matched = handler.takes(&event);
        if is_matched && handler.spec().kind == "publish" {
            for target in handler.action().targets() {
                if visited.insert(target.into()) {
                    open.extend(member.handlers_of(target).cloned());
                }
            }
        }
        let silenced = || silences.active_until(&event, body.time).map(WaitReason::Silenced);
        let mut alerts = member.topics().alerts_with_id(&name.topic, &body.id).into_iter();
        let own = alerts.find(|alert| alert.origin.source == body.source);
        let waits = own.and_then(|own| member.wait_reason(&name, &own.key_in_topic()));
        let cause = member.inhibition_rules().cause_of(&event);
        let inhibited = cause.map(|cause| WaitReason::Inhibited(cause.to_string().into()));
        let waits = waits.or_else(silenced).or(inhibited);
        let mismatch = handler.mismatch(&event);
        routes.push(Route { handler, is_matched, mismatch, waits });
    }
    routes
}

/// What a handler has done with an alert, or will do. There is no cause if it tells no one of the
/// alert.
fn outcome(
    route: &Route,
    record: Option<&DeliveryRecord>,
    alert: &alert::CurrentAlert,
) -> (Option<Cause>, String) {
    let Route { handler, is_matched, mismatch, waits } = route;
    let is_firing = alert.level > Level::Ok;
    // An attempt to send is a fact, and so comes before what the handler would do now.
    if let Some((cause, mut result)) = record.and_then(attempt) {
        let has_closed = cause == Cause::Sent
            && alert.level_since > alert.since
            && is_below_match(handler, alert);
        if has_closed {
            result = format!("closed its incident (it doesn't match {}): {result}", alert.level);
        }
        if let Some(silenced @ WaitReason::Silenced(_)) = waits {
            result = format!("{result}; now {silenced}");
        }
        return ((!has_closed).then_some(cause), result);
    }

    let targets = handler.action().targets().join(", ");
    let is_fallback = handler.policy().is_some_and(|policy| policy.is_fallback);
    let waiting = |result: String| (Some(Cause::Waiting), result);

    match (waits, record.map(|record| record.state)) {
        _ if !is_matched => (None, no_match(mismatch.as_ref())),
        _ if handler.spec().kind == "publish" => (None, format!("forwards it to topic {targets}")),
        (Some(reason), _) => {
            let cause = match reason {
                WaitReason::Inhibited(_) => Cause::Inhibited,
                WaitReason::Silenced(_) => Cause::Silenced,
                WaitReason::OffDuty(_) => Cause::OutsideHours,
                WaitReason::Acknowledged(_) => Cause::Acknowledged,
                WaitReason::LeftToOther(..)
                | WaitReason::Escalation(_)
                | WaitReason::CatchingUp(_)
                | WaitReason::Recovering => Cause::Waiting,
                WaitReason::Wait(_) | WaitReason::Interval(_) | WaitReason::Delivery => {
                    return waiting(format!("waits {reason}"));
                }
            };
            (Some(cause), reason.to_string())
        }
        _ if handler.action().is_internal() => {
            waiting(format!("adds it to a summary in topic {targets}"))
        }
        _ if !is_firing => waiting(plan_of(handler)),
        // A handler with `notify` has a reason for as long as its message is still to come.
        (_, Some(DeliveryState::Waiting | DeliveryState::Silenced)) => waiting(
            if handler.policy().is_some() { NOT_KNOWN } else { "about to be sent" }.to_owned(),
        ),
        (_, Some(_)) if is_fallback => {
            (None, "skipped: this is a fallback, and another handler matched".to_owned())
        }
        (_, Some(DeliveryState::Filtered)) => {
            (None, "did not match when the alert was raised".to_owned())
        }
        (_, Some(DeliveryState::Unchanged)) => {
            (Some(Cause::Sent), "the receiver was already notified of this level".to_owned())
        }
        _ => {
            waiting("no delivery was recorded; a new handler only receives later events".to_owned())
        }
    }
}

pub(super) fn no_match(mismatch: Option<&Mismatch>) -> String {
    mismatch.map_or_else(|| "no match".to_owned(), |mismatch| format!("no match: {mismatch}"))
}

/// The recorded alert, once for each of its topics. It has all that matchers can test.
pub(super) fn recorded_events(record: &AlertRecord) -> Vec<Event> {
    let mut body = Body::from_rows(&record.id, "", record.time, Vec::new());
    body.level = record.level;
    body.data.task = record.task.clone();
    if record.is_received() {
        body.source = Source::received();
    }
    body.data.tags = record.tags.clone().into_iter().collect();
    let body = Arc::new(body);
    let topics: BTreeSet<_> = record.deliveries.iter().map(|delivery| &delivery.topic).collect();
    topics.into_iter().map(|topic| Event::new(topic.clone(), body.clone())).collect()
}

/// The result of sending, if that was tried.
pub(super) fn attempt(
    DeliveryRecord { state, at, member, reason, .. }: &DeliveryRecord,
) -> Option<(Cause, String)> {
    let at = time(*at);
    Some(match state {
        DeliveryState::Sent => (Cause::Sent, format!("sent at {at} by {member}")),
        DeliveryState::Done => {
            (Cause::Sent, format!("handled at {at} by another member, result unknown"))
        }
        DeliveryState::Refused => {
            (Cause::NotDelivered, format!("rejected by the receiver at {at}: {reason}"))
        }
        DeliveryState::GivenUp => (Cause::NotDelivered, format!("gave up at {at}: {reason}")),
        DeliveryState::Failing => {
            (Cause::NotDelivered, format!("failing since {at}, still retrying: {reason}"))
        }
        _ => return None,
    })
}

/// A clause with the error of an attempt that has failed.
pub(super) fn failed(handler: &str, record: &DeliveryRecord) -> Option<String> {
    let (cause, _) = attempt(record)?;
    (cause == Cause::NotDelivered)
        .then(|| format!("delivery to {handler} failed: {}", record.reason))
}

/// A clause for a notification that is due, but hasn't been attempted because its receiver keeps
/// failing. The history has that error only for the alerts that were attempted.
pub(super) fn queued(
    app: &App,
    handler: &HandlerName,
    record: Option<&DeliveryRecord>,
    waits: Option<&WaitReason>,
) -> Option<String> {
    let is_due = record?.state == DeliveryState::Waiting
        && waits.is_none_or(|reason| matches!(reason, WaitReason::Delivery));
    let problem = is_due.then(|| app.problems.of_receiver(handler))??;
    Some(format!("it's still queued, because {problem}"))
}

/// When a handler will send an alert that is still pending.
fn plan_of(handler: &Handler) -> String {
    let at_once = "sends it as soon as it fires".to_owned();
    let Some(policy) = handler.policy() else { return at_once };
    let mut parts = vec![match policy.after.unwrap_or_default().0.saturating_add(policy.wait.0) {
        0 => at_once,
        delay => format!("sends it {} after it fires", Duration(delay)),
    }];
    for (option, phrase) in [("during", "only during"), ("except", "except during")] {
        let periods = handler.spec().notify.as_ref().and_then(|notify| notify.get(option));
        parts.extend(
            periods.map(|periods| format!("{phrase} {periods}").replace(['[', ']', '"'], "")),
        );
    }
    parts.extend(policy.is_fallback.then(|| "if no other handler does".to_owned()));
    parts.join(", ")
}
