//! Decides which events are sent to which receivers, and when.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod aggregate;
mod delivery;
mod handler;
mod history;
mod matching;
mod silence;

pub use aggregate::Aggregate;
pub use delivery::{
    Attempt, Delivery, DeliveryCounters, DeliveryLimits, End, Finished, Outcome, Token,
};
pub use handler::{Handler, HandlerError};
pub use history::{AlertRecord, AlertUpdate, DeliveryRecord, DeliveryState, History, HistoryQuery};
pub use matching::Match;
pub use silence::{InvalidSilence, Silence, Silences};
