//! Receivers that can fail, and believe what they were last told about each incident.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use alert::{Event, Level};
use model::Str;
use notify::{Handler, Outcome};

/// The routing key of a pager, or the number in the URL of a webhook.
pub(super) type Address = u32;

/// The levels of the alerts that are firing.
pub(super) type Belief = BTreeMap<Subject, Level>;

/// An alert in a notification.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Subject {
    /// The ID of the notification, if that is about a group.
    pub(super) group: Option<String>,
    pub(super) task: Str,
    pub(super) id: String,
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.id, self.task)?;
        self.group.iter().try_for_each(|group| write!(f, " in {group}"))
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Behaviour {
    #[default]
    Accepts,
    /// Responds with 404.
    Refuses,
    /// Responds with 503.
    Fails,
    /// Accepts each request, but the sender gets no response.
    LosesResponses,
}

#[derive(Default)]
pub(crate) struct Receivers(pub(super) BTreeMap<Address, Receiver>);

#[derive(Default)]
pub(super) struct Receiver {
    behaviour: Behaviour,
    /// The alerts of each open incident, by its key.
    incidents: BTreeMap<String, Belief>,
    /// When it has stopped believing in which alert.
    pub(super) ends: Vec<(Duration, Subject)>,
    /// The time, the ID and the level of each notification that it has accepted.
    told: Vec<(Duration, Str, Level)>,
}

impl Receivers {
    pub(super) fn behave(&mut self, address: Address, behaviour: Behaviour) {
        self.0.entry(address).or_default().behaviour = behaviour;
    }

    pub(crate) fn told(&self, address: u32) -> &[(Duration, Str, Level)] {
        self.0.get(&address).map_or(&[], |receiver| &receiver.told)
    }

    /// Handles an attempt. Returns its outcome, and a line for the story.
    pub(crate) fn respond(
        &mut self,
        now: Duration,
        handler: &Handler,
        event: &Event,
    ) -> (Outcome, String) {
        let options = &handler.action().options;
        let address = [options.text("routing-key"), options.text("url")].concat();
        let address = address.trim_start_matches("http://r").parse().expect("the site has set it");
        let receiver = self.0.entry(address).or_default();

        let body = &event.body;
        let is_group = event.group.as_ref().is_some_and(|group| group.key.is_some());
        // A pager has only the key. Whoever reads a webhook also sees which rule a message is from.
        let key = if handler.keeps_incidents() || is_group {
            body.incident_key().into_owned()
        } else {
            format!("{} of {}", body.id, body.data.task)
        };
        let outcome = match receiver.behaviour {
            Behaviour::Refuses => Outcome::Unavailable { text: "404".into() },
            Behaviour::Fails => Outcome::Failed { retryable: true, text: "503".into() },
            Behaviour::LosesResponses => Outcome::Unanswered { text: "no response".into() },
            Behaviour::Accepts => Outcome::Delivered,
        };
        let line = format!(
            "{} {key} to receiver {address} for {}: {:?}, {}",
            body.level,
            handler.name(),
            receiver.behaviour,
            body.message.replace('\n', "; ")
        );
        if matches!(receiver.behaviour, Behaviour::Accepts | Behaviour::LosesResponses) {
            receiver.told.push((now, body.id.clone(), body.level));
            receiver.learn(now, key, firing_in(event, is_group));
        }
        (outcome, line)
    }
}

impl Receiver {
    pub(super) fn belief(&self) -> Belief {
        self.incidents.values().flatten().map(|(alert, level)| (alert.clone(), *level)).collect()
    }

    fn learn(&mut self, now: Duration, key: String, firing: Belief) {
        let before = self.incidents.insert(key, firing).unwrap_or_default();
        let belief = self.belief();
        let ended = before.into_keys().filter(|alert| !belief.contains_key(alert));
        self.ends.extend(ended.map(|alert| (now, alert)));
    }
}

fn firing_in(event: &Event, is_group: bool) -> Belief {
    let group = is_group.then(|| event.body.id.to_string());
    let alerts: Vec<&Event> = match &event.group {
        Some(content) if is_group => content.alerts.iter().map(|alert| &*alert.event).collect(),
        _ => vec![event],
    };
    let firing = alerts.into_iter().map(|alert| &alert.body).filter(|body| body.level != Level::Ok);
    let subject = |body: &alert::Body| Subject {
        group: group.clone(),
        task: body.data.task.clone(),
        id: body.id.to_string(),
    };
    firing.map(|body| (subject(body), body.level)).collect()
}
