//! Alerts: levels, events, topics and their states, handlers, and the delivery of events.
//!
//! Layer 2; imports `model`, `tick` and `template`. This crate sends nothing: [`Delivery`] decides
//! the timing of attempts, and the daemon makes the attempts. `dedup` decides which member of a
//! cluster sends an event.
//!
//! Start with [`Event`] (raised by an alert node), [`Topics`] (last states), [`HandlerSpec`] and
//! [`Handler`] (defined by users) and [`Delivery`] (pending events). [`json`] and [`SeriesRow`]
//! write JSON as Go does, for all parts that show data.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod level;

mod event;

mod data;
mod details;
pub mod json;
mod row_template;
mod series;

mod glob;
mod inhibit;
mod position;
mod topics;

#[macro_use]
pub mod schema;

pub mod handler;
mod spec;
mod topic_handler;

mod aggregate;
mod delivery;
mod history;
mod matching;
mod silence;

#[cfg(test)]
mod tests;

pub use aggregate::Aggregate;
pub use data::{AlertData, template_value};
pub use delivery::{
    Attempt, Delivery, DeliveryCounters, DeliveryLimits, End, Finished, HandlerName, Outcome, Token,
};
pub use details::{Details, ServerInfo};
pub use event::{
    Body, Data, Event, EventOrigin, Forced, MAX_EVENT_BYTES, MAX_HOPS, MEMORY_FACTOR, Source,
};
pub use glob::{BadPattern, Glob};
pub use history::{AlertRecord, AlertUpdate, DeliveryRecord, DeliveryState, History, HistoryQuery};
pub use inhibit::{Inhibitor, Inhibitors};
pub use level::{InvalidLevel, Level};
pub use matching::Match;
pub use position::{Position, Positions};
pub use row_template::RowTemplate;
pub use series::{RowValues, Series, SeriesRow};
pub use silence::{InvalidSilence, Silence, Silences};
pub use spec::{HandlerSpec, InvalidSpec, MAX_SPEC_BYTES, ManagedHandler, REDACTED};
pub use topic_handler::{Handler, HandlerError};
pub use topics::{Collected, CurrentAlert, EventState, TopicStatus, Topics};
