//! Composes the message of a group: one event, so that every kind of receiver can take it.

use std::cmp::Reverse;
use std::sync::Arc;

use alert::{
    AlertGroup, Body, Details, Event, GroupedAlert, Insertions, Level, Occasion, Report,
    ReportedAlert,
};
use jiff::tz::TimeZone;
use model::{Duration, Str, Tags, Time, compare_texts};

use super::Facts;
use super::candidate::{Candidate, Situation};
use super::group::{Group, MAX_LAG};
use crate::Policy;

/// The details of a message have the texts of this many alerts.
const DETAILED: usize = 200;

/// A text whose data is older than this is sent with its time. Texts are refreshed every minute.
const MAX_TEXT_AGE: Duration = Duration::from_secs(120);

/// A message, and the report that results if the receiver takes it.
#[derive(Clone, Debug)]
pub struct Message {
    pub event: Event,
    /// The events whose levels the receiver learns from it.
    pub news: Vec<Arc<Event>>,
    report: Report,
}

impl Message {
    /// The report for a delivery at `now`.
    pub fn report(&self, now: Time) -> Report {
        Report { at: self.report.at.max(now), ..self.report.clone() }
    }
}

/// An alert in a message.
struct Line {
    event: Arc<Event>,
    /// The event under which the history records the delivery. `None` if the receiver already has
    /// this level.
    news: Option<Arc<Event>>,
    was_missed: bool,
    /// True if only `keepFor` holds the alert at this level.
    is_recovering: bool,
}

impl Line {
    fn new(event: Arc<Event>, news: Option<Arc<Event>>) -> Self {
        let is_recovering = event.body.is_recovering();
        Self { event, news, was_missed: false, is_recovering }
    }

    /// A level that the alert no longer has, and that no message has reported.
    fn missed(event: &Arc<Event>, news: &Arc<Event>) -> Self {
        let news = Some(Arc::clone(news));
        Self { event: Arc::clone(event), news, was_missed: true, is_recovering: false }
    }

    /// See [`GroupedAlert::text_from`].
    fn text_from(&self, now: Time) -> Option<Time> {
        let body = &self.event.body;
        // Its sender keeps the text of a received alert current, until it goes stale.
        if body.source.is_received() && !self.was_missed {
            return body.reading.as_ref()?.stale_since;
        }
        let read_at = if self.was_missed { body.time } else { body.read_at() };
        (now.since(read_at) > MAX_TEXT_AGE).then_some(read_at)
    }

    /// Gives the alert all of its tags, or those that the receiver identifies it by.
    fn set_tags(&mut self, group: &Group, keeps_tags: bool) {
        let reported =
            group.reported(self.event.body.key()).filter(|alert| alert.level != Level::Ok);
        let kept = if keeps_tags { reported.and_then(|alert| alert.tags.clone()) } else { None };
        let data = &self.event.body.data;
        let tags = kept.unwrap_or_else(|| data.alert_tags().to_tags());
        if !tags.is_equal(&data.tags) {
            Arc::make_mut(&mut Arc::make_mut(&mut self.event).body).data.tags = tags;
        }
    }

    /// Gives the alert a message that says what is wrong, if its rule has written none.
    fn build_message(&mut self) {
        if let Some(message) = self.event.body.built_message() {
            Arc::make_mut(&mut Arc::make_mut(&mut self.event).body).message = message.into();
        }
    }
}

pub(super) fn compose(
    facts: &Facts<'_>,
    policy: &Policy,
    group: &Group,
    zone: &TimeZone,
) -> Option<Message> {
    let mut lines = lines(facts, policy, group);
    if lines.is_empty() {
        return None;
    }

    let keeps_tags = policy.refresh.is_some();
    for line in &mut lines {
        line.set_tags(group, keeps_tags);
        line.build_message();
    }
    let report = report(facts.now, group, &lines, keeps_tags);

    lines.sort_by_key(|line| (Reverse(line.event.body.level), line.news.is_none()));
    let news: Vec<_> = lines.iter().filter_map(|line| line.news.clone()).collect();
    let is_firing = |event: &Event| {
        let state = (facts.state)(&event.topic, event.body.key());
        state.is_some_and(|state| state.body.level != Level::Ok)
    };
    let listed = |line: Line| GroupedAlert {
        acknowledged_by: facts.acknowledgements.covering(&line.event).map(|ack| ack.author.clone()),
        was_missed: line.was_missed,
        is_recovering: line.is_recovering,
        text_from: line.text_from(facts.now),
        has_left: line.event.body.level == Level::Ok && is_firing(&line.event),
        event: Arc::new(Event {
            previous: group.reported_level(line.event.body.key()),
            ..Event::clone(&line.event)
        }),
    };
    let mut content = AlertGroup {
        key: group.key.clone(),
        occasion: occasion(policy, group, &lines),
        has_own_message: policy.message.is_some(),
        alerts: lines.into_iter().map(listed).collect(),
    };
    content.alerts.sort_by_key(|alert| Reverse(alert.trouble()));

    let first = &content.alerts[0].event;
    let mut event = match &content.key {
        None => Event { forced: None, ..Event::clone(first) },
        Some(key) => {
            Event::new(first.topic.clone(), Arc::new(summary(facts.now, &group.id, key, &content)))
        }
    };
    event.previous = group.level;
    let body = Arc::make_mut(&mut event.body);
    body.message = content.message(zone);
    body.insertions = Insertions::whole();
    event.group = Some(Arc::new(content));

    // A template that fails must not cost the message, so the default text stays then.
    let own = policy
        .message
        .as_ref()
        .map(|template| receiver::render(template, &Arc::new(event.clone()), zone));
    if let Some(Ok((text, insertions))) = own {
        let body = Arc::make_mut(&mut event.body);
        body.message = text.into();
        body.insertions = insertions;
    }
    Some(Message { event, news, report })
}

fn occasion(policy: &Policy, group: &Group, lines: &[Line]) -> Occasion {
    let mut firing = lines.iter().filter(|line| line.event.body.level != Level::Ok).peekable();
    // A receiver that needs each alert again and again does not show that to anyone.
    if firing.peek().is_none() || policy.refresh.is_some() {
        return Occasion::Change;
    }
    if lines.iter().all(|line| line.news.is_none()) {
        return Occasion::Reminder;
    }
    let has_new_alert = firing.any(|line| group.reported_level(line.event.body.key()) == Level::Ok);
    match policy.after {
        Some(after) if has_new_alert => Occasion::Escalation(after),
        _ => Occasion::Change,
    }
}

/// The alerts that the receiver should have after the message, and those that end with it.
fn lines(facts: &Facts<'_>, policy: &Policy, group: &Group) -> Vec<Line> {
    let situation = Situation::new(facts, policy);
    let mut candidates: Vec<_> = group.candidates.iter().collect();
    candidates.sort_unstable_by(|(a, _), (b, _)| compare_texts(a, b));
    let (missed, firing): (Vec<&Candidate>, Vec<_>) =
        candidates.into_iter().map(|(_, alert)| alert).partition(|alert| alert.has_ended);

    let mut lines = Vec::new();
    for alert in firing {
        let body = &alert.event.body;
        let reported = group.reported_level(body.key());
        let level = alert.level(reported);
        let is_held = (body.level > reported && alert.hold(&situation, reported).is_some())
            || alert.silenced_drop(facts, reported).is_some();
        if !is_held && let Some(peak) = group.peak(alert) {
            lines.push(Line::missed(peak, peak));
        } else if is_held || group.is_ahead(facts.now, body.key(), Some(body.position)) {
            lines.extend(as_reported(group, &alert.current(facts, body.level)));
        } else if level > reported.max(alert.true_level) {
            // The current text would not say what the message is about.
            let raised = Arc::clone(alert.released.as_ref().unwrap_or(&alert.cause));
            let news = Some(Arc::clone(&alert.cause));
            lines.push(Line { is_recovering: true, ..Line::new(raised, news) });
        } else if level != Level::Ok {
            let news = (level != reported).then(|| Arc::clone(&alert.cause));
            lines.push(Line::new(alert.current(facts, level), news));
        }
    }

    for alert in group.gone() {
        let state = (facts.state)(&group.handler.topic, &alert.id);
        let is_ahead =
            group.is_ahead(facts.now, &alert.id, state.as_ref().map(|state| state.body.position));
        let state = state.unwrap_or_else(|| unknown(facts.now, group, alert));
        lines.extend(match state.body.level {
            _ if is_ahead => as_reported(group, &state),
            // A handler keeps an alert that gets worse, unless the rise has changed its tags.
            level if level > alert.level => Some(moved(group, &state)),
            _ => Some(end(&state, false)),
        });
    }

    // An alert that came and went is shown as firing if nothing else is as bad. Otherwise it would
    // page no one.
    let level = lines.iter().map(|line| line.event.body.level).max().unwrap_or_default();
    for alert in missed {
        let news = Some(Arc::clone(&alert.cause));
        let body = &alert.event.body;
        if body.level > level.max(group.reported_level(body.key())) {
            lines.push(Line::missed(&alert.event, &alert.cause));
        } else {
            let state = (facts.state)(&group.handler.topic, body.key());
            let was_missed = group.reported_level(body.key()) == Level::Ok;
            lines.push(Line { news, ..end(state.as_ref().unwrap_or(&alert.event), was_missed) });
        }
    }
    lines
}

/// The alert as the receiver has it, if that is firing.
fn as_reported(group: &Group, event: &Arc<Event>) -> Option<Line> {
    let reported = group.reported(event.body.key()).filter(|alert| alert.level != Level::Ok)?;
    let body =
        Body { level: reported.level, position: reported.position, ..Body::clone(&event.body) };
    let event = Arc::new(Event { body: Arc::new(body), ..Event::clone(event) });
    Some(Line::new(event, None))
}

/// The end of an alert. Its state may be at any level that the handler does not match.
fn end(state: &Arc<Event>, was_missed: bool) -> Line {
    let mut event = Arc::clone(state);
    if state.body.level != Level::Ok || state.body.message.is_empty() {
        let body = Arc::make_mut(&mut Arc::make_mut(&mut event).body);
        body.message = match body.level {
            Level::Ok => format!("{} is OK", body.id),
            level => format!("{} is {level} and is no longer routed here", body.id),
        }
        .into();
        body.details = Details::from_plain_text(&body.message);
        body.level = Level::Ok;
    }
    Line { was_missed, ..Line::new(event, Some(Arc::clone(state))) }
}

/// The end of an alert that goes on elsewhere. It keeps the `group-by` tags of this group, because
/// they may choose the recipient.
fn moved(group: &Group, state: &Arc<Event>) -> Line {
    let mut line = end(state, false);
    let body = Arc::make_mut(&mut Arc::make_mut(&mut line.event).body);
    let Body { id, level, .. } = &*state.body;
    body.message =
        format!("{id} has moved and is {level}: its tags changed, so it is no longer routed here")
            .into();
    body.details = Details::from_plain_text(&body.message);
    for (name, value) in group.key.iter().flatten() {
        if body.data.alert_tags().get(name).is_some_and(|new| new != value) {
            body.data.gained_tags = body.data.gained_tags.with(name.clone(), value.clone());
        }
    }
    line
}

/// Stands in for the state of an alert that its topic no longer has.
fn unknown(now: Time, group: &Group, alert: &ReportedAlert) -> Arc<Event> {
    let mut body = Body::from_rows("", "", now, Vec::new()).with_key(alert.id.clone());
    body.level = Level::Ok;
    body.message = format!("{} is no longer in its topic", body.id).into();
    body.position = alert.position;
    body.data.tags = group.key.clone().unwrap_or_default();
    Arc::new(Event::new(group.handler.topic.clone(), Arc::new(body)))
}

fn report(now: Time, group: &Group, lines: &[Line], keeps_tags: bool) -> Report {
    let previous = group.report.as_ref();
    let at = previous.map_or(now, |report| report.at.plus(Duration(1)).max(now));
    let listed = lines.iter().map(|line| {
        let Body { level, position, data, .. } = &*line.event.body;
        let id = line.event.body.key();
        let tags = keeps_tags.then(|| data.tags.clone());
        ReportedAlert { id: id.clone(), level: *level, position: *position, at, tags }
    });
    // Members that lag behind must still learn that these have ended.
    let is_recent =
        |alert: &&ReportedAlert| alert.level == Level::Ok && at < alert.at.plus(MAX_LAG);
    let ended = previous.iter().flat_map(|report| &report.alerts).filter(is_recent).cloned();
    let mut alerts: Vec<_> = listed.chain(ended).collect();
    alerts.sort_by(|a, b| compare_texts(&a.id, &b.id));
    alerts.dedup_by(|later, earlier| later.id == earlier.id);
    Report {
        topic: group.handler.topic.clone(),
        handler: group.handler.handler.clone(),
        group: group.id.clone(),
        key: group.key.clone(),
        at,
        alerts,
        senders: previous.map_or_default(|report| report.senders.clone()),
        is_uncertain: false,
    }
}

/// The body of a group's message: its worst level, and what its alerts have in common.
fn summary(now: Time, id: &Str, key: &Tags, content: &AlertGroup) -> Body {
    let bodies = || content.alerts.iter().map(|alert| &*alert.event.body);
    let first = bodies().next().expect("a message has alerts");
    let common = |text: fn(&Body) -> &Str| {
        if bodies().all(|body| text(body) == text(first)) {
            text(first).clone()
        } else {
            Str::default()
        }
    };
    let is_common =
        |(name, value): &&(Str, Str)| bodies().all(|body| body.data.tags.get(name) == Some(value));
    let mut body = Body::from_rows(id, "", now, Vec::new());
    body.level = content.level();
    body.duration = duration(now, content);
    let texts: Vec<&str> = bodies().take(DETAILED).map(|body| &*body.message).collect();
    body.details = Details::from_plain_text(&texts.join("\n"));
    body.source = first.source.clone();
    body.data.name = common(|body| &body.data.name);
    body.data.task = common(|body| &body.data.task);
    body.data.group = AlertGroup::describe_key(key).into();
    let tags = first.data.tags.iter().filter(is_common);
    body.data.tags = tags.map(|(name, value)| (name.clone(), value.clone())).collect();
    body.data.annotations =
        first.data.annotations.shared_with(bodies().map(|body| &body.data.annotations));
    body
}

/// The time from the start of the first alert until now or, if all have ended, until the end of the
/// last one. The message may have waited since.
fn duration(now: Time, content: &AlertGroup) -> Duration {
    let bodies = content.alerts.iter().map(|alert| &*alert.event.body);
    // An alert that its topic no longer has is OK, and its times are unknown.
    let timed = bodies.filter(|body| body.level != Level::Ok || body.duration.0 > 0);
    let start = timed.clone().map(|body| body.time.minus(body.duration)).min();
    let end = timed.map(|body| if body.level == Level::Ok { body.time } else { now }).max();
    start.zip(end).map_or_default(|(start, end)| end.since(start))
}
