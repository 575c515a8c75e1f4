//! Decides which events are sent to which receivers, and when.
//!
//! Layer 4; imports `model`, `tick`, `template`, `alert` and `receiver`. It does no I/O, and knows
//! nothing about other members. An event arrives here once its alert node has raised it and its
//! topic has stored it. It then passes these stages in order, and each of them names the reason for
//! what it does (in parentheses):
//!
//! 1. [`route()`] decides which handlers of the topic match ([`Verdict`]).
//! 2. [`Publisher`] decides which other topics get the event, or a summary ([`Unpublished`]).
//! 3. For a handler without `notify`, [`release`] decides whether a [`Silence`] or an
//!    [`InhibitionRule`] holds the event back, and what is sent when that ends ([`ReleaseReason`]).
//!
//!    For a handler with `notify`, [`Reporter`] finds the event's group, and decides when a message
//!    is due, by fallback, inhibition, silences, hours, acknowledgements and timers
//!    ([`WaitReason`]).
//!
//!    After either, the crate `dedup` decides which member sends it.
//! 4. [`Delivery`] decides when it is attempted, retried or postponed ([`End`]).
//! 5. [`AlertRecord`] is what the history says about all of this ([`DeliveryState`]).
//!
//! When a handler is edited or deleted, [`HandlerChange`] decides what its receivers are told.
//!
//! `member::events` runs the stages in a member, and `replay::Receivers` runs them in a rule test.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

// The handlers that the stages work for.
mod handler;
mod handlers;
mod matching;
mod policy;

// Which alerts a silence, a query or a command is about.
mod selector;

// Stage 1
mod route;

// Stage 2
mod aggregate;
mod publish;

// Stage 3
mod acknowledgement;
mod calendar;
mod inhibition;
mod muting;
mod reporter;
mod silence;

// Which alerts a receiver has, and what it's told when they leave it.
mod change;
mod incidents;

// Stage 4
mod delivery;

// Stage 5
mod history;

pub use acknowledgement::{Acknowledgement, Acknowledgements};
pub use calendar::{Calendar, InvalidPeriod};
pub use change::HandlerChange;
pub use delivery::{
    Attempt, Delivery, DeliveryCounters, DeliveryLimits, End, Finished, Outcome, Persistence,
    Retry, Token,
};
pub use handler::{Handler, HandlerError};
pub use handlers::Handlers;
pub use history::activity::{Activity, ActivityQuery, EditVerb, RuleEdit};
pub use history::incident::{Incident, IncidentQuery, IncidentScope};
pub use history::{AlertRecord, AlertUpdate, DeliveryRecord, DeliveryState, History, HistoryQuery};
pub use incidents::kept_open_by;
pub use inhibition::{InhibitedBy, InhibitionRule, InhibitionRules, InvalidInhibition};
pub use muting::Muting;
pub use policy::{InvalidPolicy, Policy};
pub use publish::{CollectedEvent, Publisher, Unpublished};
pub use receiver::{Destination, keeps_incidents};
pub use reporter::{
    DueAcknowledgement, FAREWELL_TIME, Facts, Message, Reporter, ReporterOutput, SavedAlert,
    SavedTimers, WaitReason,
};
pub use route::{Route, Verdict, is_unrouted, route};
pub use selector::{
    Contradiction, Field, InvalidMatcher, InvalidSelector, LabelMatcher, Matcher, Matchers,
    Mismatch, Selector,
};
pub use silence::edit::{EditedSilence, SilenceEdit};
pub use silence::release::{Release, ReleaseReason, refresh_held, release};
pub use silence::set::SetSilence;
pub use silence::{InvalidSilence, Silence, Silences};
