//! A receiver that can fail, and believes what it was last told about each alert.

use std::collections::BTreeMap;
use std::time::Duration;

use alert::{Event, Level};
use model::{Str, Time};
use notify::Outcome;

#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Behaviour {
    #[default]
    Accepts,
    /// Responds with 404.
    Refuses,
    /// Responds with 404 to the alerts whose ids begin with this text.
    RefusesAlert(&'static str),
    /// Responds with 404 to the events of this level.
    RefusesLevel(Level),
    /// Responds with 503.
    Fails,
    /// Accepts each request, but the sender gets no response.
    LosesResponses,
}

#[derive(Debug, Default)]
pub(super) struct Receiver {
    pub(super) behaviour: Behaviour,
    /// The number of receivers that its handler had before it.
    pub(super) moves: usize,
    /// The time and the alert of each request.
    pub(super) requests: Vec<(Duration, Str)>,
    /// The requests that it has accepted.
    pub(super) told: Vec<(Duration, Str, Level)>,
    /// The alerts that were resolved by a recovery which is older than their incident here.
    pub(super) resolved_out_of_order: Vec<Str>,
    /// The time of the newest event of each alert that it has confirmed as firing.
    pub(super) fired: BTreeMap<Str, Time>,
}

impl Receiver {
    pub(super) fn replace(&mut self) {
        *self = Self { behaviour: self.behaviour, moves: self.moves + 1, ..Self::default() };
    }

    pub(super) fn respond(&mut self, now: Duration, event: &Event) -> Outcome {
        let id = &event.body.id;
        self.requests.push((now, id.clone()));
        let not_found = Outcome::Unavailable { text: "404".to_owned() };
        let outcome = match self.behaviour {
            Behaviour::Refuses => return not_found,
            Behaviour::RefusesAlert(refused) if id.starts_with(refused) => return not_found,
            Behaviour::RefusesLevel(refused) if event.body.level == refused => return not_found,
            Behaviour::Fails => return Outcome::Failed { retryable: true, text: "503".to_owned() },
            Behaviour::LosesResponses => Outcome::Unanswered { text: "no response".to_owned() },
            _ => Outcome::Delivered,
        };
        let time = event.body.time;
        let is_recovery = event.body.level == Level::Ok;
        if is_recovery && self.fired.get(id).is_some_and(|fired| time < *fired) {
            self.resolved_out_of_order.push(id.clone());
        }
        // Without a response, the cluster has to assume that the events are still to be sent.
        if !is_recovery && outcome == Outcome::Delivered {
            let fired = self.fired.entry(id.clone()).or_insert(time);
            *fired = time.max(*fired);
        }
        self.told.push((now, id.clone(), event.body.level));
        outcome
    }

    /// The incidents that are open here, with their levels.
    pub(super) fn belief(&self) -> BTreeMap<Str, Level> {
        let mut levels: BTreeMap<_, _> =
            self.told.iter().map(|(_, id, level)| (id.clone(), *level)).collect();
        levels.retain(|_, level| *level != Level::Ok);
        levels
    }
}
