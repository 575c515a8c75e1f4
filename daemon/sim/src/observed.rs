//! The outside view of a run, which the checks read: raised events, arrivals at the receiver, faults,
//! and the events that follow from the data.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use alert::{Body, Level, Position};
use model::Str;

use crate::chaos::FaultKind;
use crate::node::EPOCH;
use crate::rules::MEMORY;

/// [`Observed::complete`] is recorded at the multiples of this interval.
pub(crate) const AUDIT_INTERVAL: Duration = Duration::from_millis(500);

/// Identifies an event as users see it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EventName {
    pub topic: Str,
    pub id: Str,
    /// Event time, in nanoseconds.
    pub at: i64,
    /// Numbers events that are otherwise equal, from 0.
    pub occurrence: u32,
    pub level: Level,
}

impl EventName {
    /// The name of a ready-made event.
    pub fn critical(topic: &str, id: &str, at: i64) -> Self {
        Self { topic: topic.into(), id: id.into(), at, occurrence: 0, level: Level::Critical }
    }

    /// The message ends with the occurrence, unless that is always 0.
    pub(crate) fn new(topic: &Str, body: &Body) -> Self {
        let occurrence = body.message.rsplit('#').next().and_then(|n| n.parse().ok()).unwrap_or(0);
        let (topic, id) = (topic.clone(), body.id.clone());
        Self { topic, id, at: body.time.0, occurrence, level: body.level }
    }

    pub(crate) fn has_id_of(&self, other: &Self) -> bool {
        self.topic == other.topic && self.id == other.id
    }
}

impl From<&alert::Event> for EventName {
    fn from(event: &alert::Event) -> Self {
        Self::new(&event.topic, &event.body)
    }
}

impl std::fmt::Display for EventName {
    /// Ready-made events have times near 0. Others are shown with the time of the simulation, and their level.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { topic, id, at, occurrence, level } = self;
        if *at < EPOCH / 2 {
            write!(f, "{topic}/{id}@{at}")?;
        } else {
            write!(f, "{level} {topic}/{id}@{}s", (at - EPOCH) as f64 / 1e9)?;
        }
        if *occurrence == 0 { Ok(()) } else { write!(f, "#{occurrence}") }
    }
}

/// An event that follows from the data.
#[derive(Clone, Debug)]
pub(crate) struct Expected {
    pub(crate) task: Str,
    /// When a member that gets each write at once can raise it.
    pub(crate) due: Duration,
}

/// The history of one event. Each pair is a time and a host.
#[derive(Clone, Debug, Default)]
pub struct EventHistory {
    /// The first raise.
    pub raised: Option<(Duration, usize)>,
    /// When the task on each host first raised it.
    pub(crate) raised_by: BTreeMap<usize, Duration>,
    /// The task that raised it.
    pub(crate) task: Str,
    /// The highest position with which it was sent.
    pub(crate) sent_at: Option<Position>,
    /// The member that raised it first could not compare its writes with one that had all points:
    /// then, when it sent it, or when its process ended.
    pub(crate) is_apart: bool,
    /// It was first raised before [`crate::runner::Provenance::ordered_from`].
    pub(crate) is_irregular: bool,
    /// It arrived after a newer one from the other side of a partition, and its sender did not take
    /// itself for cut off. Nothing sends the newer one again.
    pub(crate) is_crossed: bool,
    /// The first durable write at a member of the cluster. From then on the event must not be lost.
    pub accepted: Option<(Duration, usize)>,
    /// Topic handlers that the accepting member had.
    pub handlers: Vec<Str>,
    /// Attempts that the receiver accepted or finally refused, by handler, oldest first.
    pub arrivals: BTreeMap<Str, Vec<(Duration, usize)>>,
    /// The only disk that held the event was lost.
    pub excused: bool,
    /// The number of repeats whose sender had not been up together with another member since the first arrival.
    pub(crate) lone_repeats: usize,
    /// A disk was restored to a state in which it held the event.
    pub revived: bool,
    /// A member raised it while it was cut off, and then dropped it for the state of another member.
    pub(crate) is_withdrawn: bool,
    /// It is false, and was raised by this host at this time, while the windows of its task were filling.
    pub(crate) from_filling: Option<(Duration, usize)>,
    /// A member with full windows raised it.
    pub(crate) is_from_warm: bool,
}

impl EventHistory {
    pub(crate) fn must_arrive(&self) -> bool {
        self.accepted.is_some() && !self.excused && !self.is_withdrawn
    }

    /// True if the receiver accepted or finally refused the event for this handler.
    pub fn is_settled(&self, handler: &Str) -> bool {
        self.arrivals.contains_key(handler)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Fault {
    pub(crate) kind: FaultKind,
    pub(crate) from: Duration,
    /// `None` while the fault lasts. A kill lasts until the member is up again.
    pub(crate) to: Option<Duration>,
}

impl Fault {
    /// True if the fault, or the `aftermath` that follows it, overlaps the given period.
    pub(crate) fn overlaps(&self, from: Duration, to: Duration, aftermath: Duration) -> bool {
        self.from <= to && self.to.is_none_or(|end| end + aftermath >= from)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Observed {
    pub(crate) told: crate::check::reports::Told,
    pub(crate) events: BTreeMap<EventName, EventHistory>,
    /// Ordered by start time.
    pub(crate) faults: Vec<Fault>,
    /// The events that a member dropped because its windows were filling.
    pub(crate) dropped: BTreeSet<EventName>,
    /// The times at which hosts lost their disks, got old ones, or exited with full ones.
    pub(crate) lost_disks: Vec<(Duration, usize)>,
    /// The last time at which each task went on from a disk or from nothing, after the first write.
    pub(crate) loaded: BTreeMap<Str, Duration>,
    /// The events that follow from the data.
    pub(crate) expected: BTreeMap<EventName, Expected>,
    /// For each task, the times at which it was complete on some member, and since when; see
    /// [`crate::runner::Provenance::complete_from`].
    pub(crate) complete: BTreeMap<Str, BTreeMap<Duration, Duration>>,
}

impl Observed {
    pub fn event(&mut self, name: &EventName) -> &mut EventHistory {
        self.events.entry(name.clone()).or_default()
    }

    /// True if the data gives another level at the time of an event.
    pub(crate) fn is_false(&self, name: &EventName) -> bool {
        let end = EventName { occurrence: u32::MAX, ..name.clone() };
        let last = self.expected.range(..end).next_back().filter(|it| it.0.has_id_of(name));
        !self.complete.is_empty() && name.level != last.map_or(Level::Ok, |(last, _)| last.level)
    }

    /// True if one member had all points of a task throughout a period.
    pub(crate) fn is_complete(&self, task: &Str, from: Duration, to: Duration) -> bool {
        let interval = AUDIT_INTERVAL.as_nanos();
        let mut audits = (from.as_nanos() / interval..=to.as_nanos() / interval)
            .map(|number| AUDIT_INTERVAL * number as u32);
        let Some(complete) = self.complete.get(task) else { return false };
        audits.all(|at| complete.get(&at).is_some_and(|since| *since <= from))
    }

    /// True if a fault of this kind may have affected the levels in a period.
    pub(crate) fn had(&self, kind: FaultKind, from: Duration, to: Duration) -> bool {
        self.faults.iter().any(|it| it.kind == kind && it.overlaps(from, to, MEMORY))
    }

    /// Records the start of a fault and returns its index.
    pub(crate) fn begin(&mut self, kind: FaultKind, from: Duration) -> usize {
        self.faults.push(Fault { kind, from, to: None });
        self.faults.len() - 1
    }

    pub(crate) fn end(&mut self, fault: usize, at: Duration) {
        self.faults[fault].to = Some(at);
    }
}
