//! Alerts: levels, events, topics with their states, handler specs, and the delivery of events to
//! handlers.
//!
//! Layer 2. Imports `model`, `tick` and `template`. It judges and remembers; it sends nothing: single
//! attempts are made by the daemon, which is told by [`Delivery`] what to attempt and when. Which
//! member of a cluster acts is decided in `dedup`, not here.
//!
//! Start with [`Event`] (what an alert node raises), [`Topics`] (last states), [`HandlerSpec`] and
//! [`Handler`] (what users define), [`Delivery`] (what is pending). [`json`] and [`SeriesRow`] write JSON
//! as Go's encoder does and are used by every part that shows data.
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
pub use event::{Body, Data, Event, MAX_EVENT_BYTES, MAX_HOPS, MEMORY_FACTOR, Source};
pub use glob::{BadPattern, Glob};
pub use history::{AlertRecord, AlertUpdate, DeliveryRecord, DeliveryState, History, HistoryQuery};
pub use inhibit::{Inhibitor, Inhibitors};
pub use level::{InvalidLevel, Level};
pub use matching::Match;
pub use position::{Position, Positions};
pub use row_template::RowTemplate;
pub use series::{RowValues, Series, SeriesRow};
pub use silence::{InvalidSilence, Silence, Silences};
pub use spec::{HandlerSpec, InvalidSpec, MAX_SPEC_BYTES};
pub use topic_handler::{Handler, HandlerError};
pub use topics::{Collected, EventState, Firing, FiringEntry, FiringEvent, TopicStatus, Topics};
