//! The messages that members exchange about alerts.
//!
//! The caller resends a message until it arrives. Duplicates and reordering are harmless, because
//! positions only move forward.

use std::sync::Arc;

use alert::{Event, HandlerName, Level, Position};
use model::{MemberId, Str};
use serde::{Deserialize, Serialize};

use crate::queue::QueueId;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message {
    Progress(Progress),
    Offer(Offer),
    Probe(Probe),
    /// A message of a later release, which is ignored. New variants go before this one.
    #[serde(other)]
    Unknown,
}

/// Reports how far a queue is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub queue: QueueId,
    /// All events up to here were delivered, refused or given up.
    pub position: Position,
    /// The member that is sending the remaining events, if the sender knows of one.
    pub worker: Option<MemberId>,
    /// True if the sender only passes on progress that it has heard. `worker` may then be out of
    /// date, so the message counts only if its position is news.
    pub is_passed_on: bool,
    /// The level of the event at `position`, if the sender knows it.
    #[serde(default)]
    pub level: Option<Level>,
}

/// Passes on an event that others may lack. Sent if it is not done soon, or on leaving.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Offer {
    pub event: Arc<Event>,
    pub handler: Str,
    /// The member that offers it is sending the events of its queue, so the others wait even if
    /// they come first.
    pub is_sending: bool,
}

/// Reports that the sender is trying a parked queue, to find out whether its receiver is back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probe {
    pub topic: Str,
    pub handler: Str,
    pub queue: QueueId,
}

impl Probe {
    pub fn handler_name(&self) -> HandlerName {
        HandlerName { topic: self.topic.clone(), handler: self.handler.clone() }
    }
}

/// Where an offered event comes from.
#[derive(Clone, Copy, Debug)]
pub struct Offerer {
    pub member: MemberId,
    /// See [`Offer::is_sending`].
    pub is_sending: bool,
}

impl Message {
    /// The label for metrics.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Progress(_) => "progress",
            Self::Offer(_) => "offer",
            Self::Probe(_) => "probe",
            Self::Unknown => "unknown",
        }
    }

    /// Approximate size on the wire, in bytes.
    pub fn weight(&self) -> usize {
        match self {
            Self::Progress(_) | Self::Probe(_) | Self::Unknown => 64,
            Self::Offer(offer) => offer.event.weight(),
        }
    }
}
