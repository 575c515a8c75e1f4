//! Handlers with `notify`: the receiver ends up knowing exactly the alerts that are on.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, HandlerName, HandlerSpec, Level};
use member::Command;
use model::Str;
use serde_json::json;

use super::alerts::is_forgotten;
use super::deliver::is_apart;
use crate::node::since_start;
use crate::observed::Observed;
use crate::world::World;

/// The id of these handlers. No other one has `notify`.
const REPORTING: &str = "notify";

/// The topic of each, and its `notify` block.
const HANDLERS: [(&str, &str); 3] = [
    ("cpu", r#"{"group-by": [], "wait": "4s", "interval": "20s"}"#),
    ("disk", "{}"),
    ("web", r#"{"group-by": ["host"], "after": "6s", "wait": "0s", "interval": "10s"}"#),
];

/// The last message of each group of each handler.
pub(crate) type Told = BTreeMap<(HandlerName, Str), LastMessage>;

#[derive(Clone, Debug)]
pub(crate) struct LastMessage {
    /// The ids of the alerts that were on.
    on: BTreeSet<Str>,
    /// When it arrived, and from which host.
    arrival: (Duration, usize),
    /// The latest time that the clock of a sender of this group has shown.
    clock: Duration,
    /// No other member was up.
    was_alone: bool,
}

impl LastMessage {
    /// True if the members may take another message for the last one: its sender has lost its disk, or they were apart
    /// while a clock that had been ahead kept them from ordering their messages.
    fn may_be_unknown(&self, observed: &Observed) -> bool {
        let (at, _) = self.arrival;
        let were_apart = self.was_alone || is_apart(observed, at);
        is_forgotten(observed, self.arrival) || (self.clock > at && were_apart)
    }
}

impl World {
    pub(crate) fn define_reporting_handlers(&mut self) {
        for (topic, notify) in HANDLERS {
            let spec = HandlerSpec {
                id: REPORTING.to_owned(),
                topic: topic.to_owned(),
                kind: "post".to_owned(),
                options: [("url".to_owned(), json!("http://receiver"))].into_iter().collect(),
                notify: serde_json::from_str(notify).expect("JSON"),
                ..HandlerSpec::default()
            };
            let defined = self.command_now(
                0,
                Command::PutHandler { spec: Arc::new(spec), create: true, file: None },
            );
            assert!(matches!(defined, Some(Ok(_))), "failed to define a handler: {defined:?}");
        }
    }

    /// The receiver has taken a message from host `n`.
    pub(crate) fn message_arrives(&mut self, n: usize, handler: HandlerName, message: &Event) {
        let group = message.group.as_ref().expect("a message has a group");
        let on: BTreeSet<Str> = group.firing().map(|alert| alert.event.body.id.clone()).collect();
        let id = message.body.id.clone();
        self.say(|| format!("receiver gets the message {id} of {handler} from m{n}, on: {on:?}"));
        let has_ended_alert = on.len() < group.alerts.len();
        let key = (handler, id.clone());
        let clock = self.observed.told.get(&key).map(|it| it.clock).unwrap_or_default();
        let clock = clock.max(since_start(self.nodes[n].wall(self.now).0));
        let was_alone = self.nodes.iter().enumerate().all(|(other, it)| other == n || !it.is_up());
        let last = LastMessage { on: on.clone(), arrival: (self.now, n), clock, was_alone };
        let before = self.observed.told.insert(key, last).map(|it| it.on);
        let is_repeat = before == Some(on)
            && (!has_ended_alert || !group.alerts.iter().any(|it| it.was_missed));
        if self.observed.faults.is_empty() {
            self.checks
                .require("once", self.now, !is_repeat, || format!("m{n} repeats the message {id}"));
        }
    }

    /// Runs until the receiver knows what these members know, for at most `limit`.
    pub(crate) fn check_reports(&mut self, members: &[usize], limit: Duration) {
        let Some(&first) = members.first() else { return };
        self.poll(Duration::from_secs(1), limit, |world| world.misinformation(first).is_none());
        let wrong = self.misinformation(first);
        self.checks.require("reported", self.now, wrong.is_none(), || wrong.unwrap_or_default());
    }

    fn misinformation(&self, n: usize) -> Option<String> {
        let member = self.nodes[n].member.as_ref()?;
        HANDLERS.iter().find_map(|(topic, _)| {
            let on = member.topics().events(topic, Level::Info).unwrap_or_default();
            let on: BTreeSet<&Str> = on.iter().map(|(id, _)| id).collect();
            let groups =
                self.observed.told.iter().filter(|((handler, _), _)| *handler.topic == **topic);
            let may_differ = groups.clone().any(|(_, last)| last.may_be_unknown(&self.observed));
            let told: BTreeSet<&Str> = groups.flat_map(|(_, last)| &last.on).collect();
            (on != told && !may_differ)
                .then(|| format!("in {topic}, {on:?} are on, but the receiver has {told:?}"))
        })
    }
}
