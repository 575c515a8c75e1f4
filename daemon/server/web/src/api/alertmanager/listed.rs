//! The firing alerts of tasks and of other senders, as Alertmanager lists them. They are copied, so
//! that filtering and routing them takes no time of the member's thread.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{Body, Event, Position, Source, received};
use member::{Member, ReceivedView};
use model::{Duration, Str, Time};
use notify::{Handler, Silences};
use serde::{Serialize, Serializer};
use xxhash_rust::xxh3::xxh3_64;

/// A task's alert has no end, but clients need one in the future.
const NOMINAL_LIFETIME: Duration = Duration::from_secs(3600);

pub(super) struct Snapshot {
    now: Time,
    states: Vec<TopicState>,
    /// By the ID of the alert.
    received: BTreeMap<Str, ReceivedView>,
    /// The handlers that have a receiver, by topic.
    handlers: BTreeMap<Str, Vec<Arc<Handler>>>,
    silences: Silences,
}

/// An alert in one of its topics.
struct TopicState {
    event: Arc<Event>,
    /// The fingerprint of an alert that inhibits it.
    cause: Option<String>,
}

/// `gettableAlert` in Alertmanager's specification.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ListedAlert<'a> {
    pub(super) labels: BTreeMap<&'a str, &'a str>,
    annotations: BTreeMap<&'a str, &'a str>,
    fingerprint: String,
    starts_at: String,
    updated_at: String,
    ends_at: String,
    #[serde(rename = "generatorURL", skip_serializing_if = "str::is_empty")]
    generator_url: &'a str,
    pub(super) status: Status,
    pub(super) receivers: Vec<Receiver<'a>>,
    #[serde(skip)]
    pub(super) topic: &'a str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Status {
    state: &'static str,
    pub(super) silenced_by: BTreeSet<String>,
    pub(super) inhibited_by: BTreeSet<String>,
    muted_by: [&'static str; 0],
}

/// A handler, under the name `TOPIC/ID`.
pub(super) struct Receiver<'a>(pub(super) &'a Handler);

impl Snapshot {
    pub(super) fn take(member: &Member, now: Time) -> Self {
        let topics = member.topics();
        let state = |topic, key| topics.last_event(topic, key, Position::FIRST);
        let mut states = Vec::new();
        // Summaries of `aggregate` never recover, and their alerts are listed anyway.
        let firing = topics.firing_alerts();
        for alert in firing.filter(|alert| !matches!(alert.origin.source, Source::Aggregate(_))) {
            let by_rule = member.inhibition_rules().cause_of_alert(&alert);
            let by_rule = by_rule.map(|cause| (cause.topic, cause.key));
            let mut by_script = topics.inhibitions().causes_of(alert.origin.participant());
            let cause = by_rule.or_else(|| by_script.next().map(|(topic, key)| (topic, key)));
            let cause = cause.and_then(|(topic, key)| Some(fingerprint(&state(topic, key)?.body)));
            let event = topics.last_event(&alert.topic, &alert.key_in_topic(), Position::FIRST);
            states.extend(event.map(|event| TopicState { event, cause }));
        }
        drop(topics);

        let names: BTreeSet<_> = states.iter().map(|state| &state.event.topic).collect();
        let handlers = names
            .into_iter()
            .map(|topic| (topic.clone(), with_receivers(member, topic).cloned().collect()));
        let received = member.received_alerts().into_iter();
        Self {
            now,
            handlers: handlers.collect(),
            states,
            received: received.map(|view| (view.alert.id.clone(), view)).collect(),
            silences: member.silence_index().clone(),
        }
    }

    /// Lists each alert once, sorted by fingerprint, if it `is_wanted` in one of its topics.
    pub(super) fn list(&self, is_wanted: impl Fn(&Event) -> bool) -> Vec<ListedAlert<'_>> {
        let mut alerts = BTreeMap::<String, Vec<&TopicState>>::new();
        for state in &self.states {
            alerts.entry(fingerprint(&state.event.body)).or_default().push(state);
        }
        alerts.retain(|_, states| states.iter().any(|state| is_wanted(&state.event)));
        alerts
            .into_iter()
            .map(|(fingerprint, states)| self.describe(fingerprint, &states))
            .collect()
    }

    /// `states` has the alert in each of its topics.
    fn describe<'a>(&'a self, fingerprint: String, states: &[&'a TopicState]) -> ListedAlert<'a> {
        let events = states.iter().map(|state| &*state.event);
        let event = events.min_by_key(|event| event.hops).expect("an alert is in a topic");
        let body = &*event.body;
        let pair = |(name, value): (&'a Str, &'a Str)| (&**name, &**value);
        let mut alert = ListedAlert {
            labels: body.data.alert_tags().iter().map(pair).collect(),
            annotations: BTreeMap::new(),
            fingerprint,
            starts_at: body.time.minus(body.duration).to_string(),
            updated_at: body.time.to_string(),
            ends_at: self.now.plus(NOMINAL_LIFETIME).to_string(),
            generator_url: "",
            status: self.status(states),
            receivers: self.receivers(states),
            topic: &event.topic,
        };
        if let Some(view) = self.received.get(&body.id).filter(|_| body.source.is_received()) {
            alert
                .annotations
                .extend(view.annotations.iter().map(|(name, text)| pair((name, text))));
            alert.generator_url = &view.generator_url;
            alert.updated_at = view.updated_at.to_string();
            alert.ends_at = view.ends_at.to_string();
        } else {
            let message = body.reading.as_ref().map_or(&body.message, |reading| &reading.message);
            alert.annotations.extend([("summary", &**message), ("level", body.level.name())]);
            let own = body.data.annotations.all().iter();
            alert.annotations.extend(own.map(|(name, text)| pair((name, text))));
        }
        alert
    }

    /// An alert counts as silenced only if it is silenced in all of its topics.
    fn status(&self, states: &[&TopicState]) -> Status {
        let ids = states.iter().map(|state| self.silences.ids_for(&state.event, self.now));
        let ids: Option<Vec<_>> = ids.map(|ids| (!ids.is_empty()).then_some(ids)).collect();
        let silenced_by: BTreeSet<_> = ids.into_iter().flatten().flatten().collect();
        let inhibited_by: BTreeSet<_> =
            states.iter().filter_map(|state| state.cause.clone()).collect();
        let is_active = silenced_by.is_empty() && inhibited_by.is_empty();
        let state = if is_active { "active" } else { "suppressed" };
        Status { state, silenced_by, inhibited_by, muted_by: [] }
    }

    /// The handlers that match. A fallback is left out if another handler selects the alert.
    fn receivers(&self, states: &[&TopicState]) -> Vec<Receiver<'_>> {
        let mut matching = Vec::new();
        for TopicState { event, .. } in states {
            let handlers = self.handlers.get(&event.topic).into_iter().flatten();
            matching.extend(handlers.filter(|handler| handler.takes(event)).map(Arc::as_ref));
        }
        let is_fallback =
            |handler: &Handler| handler.policy().is_some_and(|policy| policy.is_fallback);
        if matching.iter().any(|handler| handler.has_match() && !is_fallback(handler)) {
            matching.retain(|handler| !is_fallback(handler));
        }
        matching.into_iter().map(Receiver).collect()
    }
}

impl Status {
    pub(super) fn is_active(&self) -> bool {
        self.silenced_by.is_empty() && self.inhibited_by.is_empty()
    }
}

impl Serialize for Receiver<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map([("name", self.0.name().to_string())])
    }
}

/// The handlers of a topic, except for `publish` and `aggregate`.
pub(super) fn with_receivers<'a>(
    member: &'a Member,
    topic: &'a str,
) -> impl Iterator<Item = &'a Arc<Handler>> {
    member.handlers_of(topic).filter(|handler| !handler.action().is_internal())
}

/// 16 hexadecimal digits that are the same in all of an alert's topics.
fn fingerprint(body: &Body) -> String {
    if body.source.is_received() {
        return received::fingerprint(&body.id).to_owned();
    }
    format!("{:016x}", xxh3_64(format!("{}\n{}", body.source, body.id).as_bytes()))
}
