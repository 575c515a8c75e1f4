//! The outside view of a run, which the checks read: raised events, arrivals at the receiver, faults.

use std::collections::BTreeMap;
use std::time::Duration;

use model::Str;

use crate::chaos::FaultKind;

/// Identifies an event as users see it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EventName {
    pub topic: Str,
    pub id: Str,
    /// Event time, in nanoseconds.
    pub at: i64,
    /// Numbers events that are otherwise equal, from 0.
    pub occurrence: u32,
}

impl From<&alert::Event> for EventName {
    /// The message ends with the occurrence.
    fn from(event: &alert::Event) -> Self {
        let body = &event.body;
        let occurrence = body.message.rsplit('#').next().and_then(|n| n.parse().ok()).unwrap_or(0);
        Self { topic: event.topic.clone(), id: body.id.clone(), at: body.time.0, occurrence }
    }
}

impl std::fmt::Display for EventName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}@{}", self.topic, self.id, self.at)?;
        if self.occurrence == 0 { Ok(()) } else { write!(f, "#{}", self.occurrence) }
    }
}

/// The history of one event. Each pair is a time and a host.
#[derive(Clone, Debug, Default)]
pub struct EventHistory {
    /// The first raise.
    pub raised: Option<(Duration, usize)>,
    /// A member with full windows was available to confirm the alert. Its verdict counts, even if
    /// it got its data too late.
    pub asked: bool,
    /// The first durable write at a member of the cluster. From then on the event must not be lost.
    pub accepted: Option<(Duration, usize)>,
    /// Topic handlers that the accepting member had.
    pub handlers: Vec<Str>,
    /// Attempts that the receiver accepted or finally refused, by handler, oldest first.
    pub arrivals: BTreeMap<Str, Vec<(Duration, usize)>>,
    /// The only disk that held the event was lost.
    pub excused: bool,
    /// A disk was restored to a state in which it held the event.
    pub revived: bool,
    /// A false alert, raised only by a task whose windows were still filling.
    pub is_false: bool,
}

impl EventHistory {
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
pub struct History {
    pub(crate) events: BTreeMap<EventName, EventHistory>,
    /// Ordered by start time.
    pub(crate) faults: Vec<Fault>,
}

impl History {
    pub fn event(&mut self, name: &EventName) -> &mut EventHistory {
        self.events.entry(name.clone()).or_default()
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
