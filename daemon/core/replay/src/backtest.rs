//! Counts the alerts and messages of a task on past data.
//!
//! For each point, in order of time: call [`Backtest::advance`] and answer its queries until it has
//! none, then [`Backtest::point`]. After the last point, advance to the end of the range in the
//! same way, and call [`Backtest::finish`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::Level;
use engine::{Answer, LogLevel, Measurement, NodeError, Query, Token};
use model::{Point, Str, Time};

use crate::{Observations, Player, Receivers, SentAlert, Simulation, Timeline};

/// Maximum number of messages, and of distinct errors, that are kept in full.
const MAX_SAMPLES: usize = 5;

/// The time, id and level of an alert. They identify it when two rules are compared.
pub type AlertKey = (Time, Str, Level);

/// A task that runs on past data.
pub struct Backtest {
    simulation: Simulation,
    begins: Time,
    tally: Tally,
}

/// What a task would have done.
#[derive(Default)]
pub struct Tally {
    /// The number of points that the task has read.
    pub points: u64,
    pub queries: u64,
    /// True if any query has returned data.
    pub has_rows: bool,
    /// The number of alerts of each id, by level from OK to CRITICAL.
    pub counts: BTreeMap<Str, [u64; 4]>,
    /// The first [`Self::MAX_KEYS`] alerts. It is empty if there is a timeline.
    pub keys: BTreeSet<AlertKey>,
    /// The number of messages by [`crate::Receiver::label`], including recoveries and reminders.
    pub messages: BTreeMap<String, u64>,
    pub first_messages: Vec<SentAlert>,
    /// The first errors, and how often each has occurred.
    pub errors: BTreeMap<String, u64>,
    /// The first error that names a line of the script.
    pub first_error: Option<NodeError>,
    /// The number of all errors.
    pub failures: u64,
    /// See [`Backtest::with_timeline`].
    pub timeline: Option<Timeline>,
}

impl Backtest {
    pub fn new(player: Player, receivers: Receivers) -> Self {
        let simulation = Simulation::new(player, receivers, None).with_history();
        Self { begins: simulation.now(), simulation, tally: Tally::default() }
    }

    /// The time from which the task needs points. For rolling aggregates, that is before the range.
    pub fn begins(&self) -> Time {
        self.begins
    }

    /// Records the course of the run instead of [`Tally::keys`], which takes much more memory.
    pub fn with_timeline(self, timeline: Timeline) -> Self {
        self.simulation.timeline().replace(Some(timeline));
        self
    }

    pub fn timeline_bytes(&self) -> usize {
        self.simulation.timeline().borrow().as_ref().map_or(0, |timeline| timeline.bytes)
    }

    /// Charges the state of the task to its [`engine::Budget`]. This visits every group.
    pub fn measure(&self) {
        let mut measurement = Measurement::default();
        while !measurement.is_complete() {
            self.simulation.task().measure(&mut measurement);
        }
    }

    /// The time of the task's next timer.
    pub fn poll_timeout(&self) -> Option<Time> {
        self.simulation.task().poll_timeout()
    }

    /// Advances the time to `to`, or to the next query, which it returns.
    pub fn advance(&mut self, to: Time) -> Result<Option<(Token, Query)>, String> {
        self.simulation.pass(to)?;
        self.count();
        Ok(self.simulation.take_query())
    }

    pub fn answer(&mut self, token: Token, answer: Answer) -> Result<(), String> {
        self.tally.queries += 1;
        self.tally.has_rows |= matches!(&answer, Answer::Series(series) if !series.is_empty());
        self.simulation.answer(token, answer)
    }

    pub fn point(&mut self, point: &Arc<Point>) -> Result<(), String> {
        if point.time < self.begins {
            return Ok(());
        }
        self.tally.points +=
            u64::from(!self.simulation.is_in_history() && self.simulation.reads(point));
        self.simulation.point(point.time, point)
    }

    pub fn finish(mut self) -> Tally {
        self.simulation.stop();
        self.count();
        Tally { timeline: self.simulation.timeline().take().map(Timeline::finish), ..self.tally }
    }

    fn count(&mut self) {
        let observed = self.simulation.take_observations();
        self.tally.add(observed, self.simulation.timeline().borrow_mut().as_mut());
    }
}

impl Tally {
    /// Maximum number of alerts that are kept for a comparison.
    pub const MAX_KEYS: usize = 1_000_000;

    /// The number of all alerts, including recoveries.
    pub fn alerts(&self) -> u64 {
        self.counts.values().flatten().sum()
    }

    /// True if the task fails on all of its input, so that its silence means nothing.
    pub fn is_broken(&self) -> bool {
        self.alerts() == 0 && self.failures >= self.points.max(self.queries).max(1)
    }

    fn add(&mut self, mut observed: Observations, mut timeline: Option<&mut Timeline>) {
        // An alert with a topic and with handlers in its script is raised twice.
        observed.raised.dedup_by(|(_, one), (_, other)| Arc::ptr_eq(&one.body, &other.body));
        for (at, event) in &observed.raised {
            let body = &event.body;
            if let Some(timeline) = &mut timeline {
                timeline.add_event(*at, body);
            }
            if body.quiet {
                continue;
            }
            self.counts.entry(body.id.clone()).or_default()[body.level as usize] += 1;
            if timeline.is_none() && self.keys.len() < Self::MAX_KEYS {
                self.keys.insert((*at, body.id.clone(), body.level));
            }
        }
        for sent in observed.alerts {
            for receiver in &sent.to {
                *self.messages.entry(receiver.label()).or_default() += 1;
                if let Some(timeline) = &mut timeline {
                    let (start, _) = timeline.range;
                    let at = start.plus(sent.at);
                    timeline.add_message(receiver.label(), at, &sent.event.body);
                }
            }
            if self.first_messages.len() < MAX_SAMPLES {
                self.first_messages.push(sent);
            }
        }
        for line in observed.log.into_iter().filter(|line| line.level == LogLevel::Error) {
            self.failures += 1;
            if self.first_error.is_none() {
                self.first_error = line.error.filter(|error| error.line > 0);
            }
            if self.errors.len() < MAX_SAMPLES || self.errors.contains_key(&line.text) {
                *self.errors.entry(line.text).or_default() += 1;
            }
        }
    }
}
