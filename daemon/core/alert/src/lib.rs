//! Alerts as data: levels, events, their order, topics and their states, and the definitions of
//! handlers.
//!
//! Layer 2; imports `model` and `template`. This crate decides nothing about notifications:
//! `notify` does, and `receiver` builds their requests.
//!
//! Start with [`Event`] (raised by an alert node), [`Topics`] (last states) and [`HandlerSpec`]
//! (defined by users). [`json`] and [`SeriesRow`] write JSON as Go does, for all parts that show
//! data.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod annotations;
mod condition_values;
mod event;
mod inhibition;
mod insertions;
mod key;
mod level;
mod placeholder;
mod position;
mod reading;
pub mod received;
mod source;
mod tags;

mod data;
mod details;
pub mod json;
mod row_template;
mod series;

mod glob;
mod group;
mod handler_spec;
mod owner;
mod report;
mod topics;

pub mod sample;
#[cfg(test)]
mod tests;

pub use annotations::{Annotations, GENERATOR_URL, MAX_ANNOTATIONS};
pub use condition_values::ConditionValues;
pub use data::{AlertData, template_tags, template_value};
pub use details::{Details, ServerInfo, escape_html};
pub use event::{
    Body, Data, Event, EventOrigin, Farewell, Forced, Inhibit, MAX_EVENT_BYTES, MAX_HOPS,
    MEMORY_FACTOR, head, text_of,
};
pub use glob::{BadPattern, Glob};
pub use group::{AlertGroup, GroupedAlert, Occasion, Title, mentions};
pub use handler_spec::{HandlerMatch, HandlerName, HandlerSpec, InvalidSpec, MAX_SPEC_BYTES};
pub use inhibition::{Inhibitions, Participant};
pub use insertions::{Insertions, Piece};
pub use key::{DefaultId, join_key, split_key};
pub use level::{InvalidLevel, Level};
pub use owner::{Management, Owner};
pub use placeholder::{
    Placeholder, REDACTED, escape_variables, find_reference, refuse_placeholders,
    unescape_variables,
};
pub use position::{Position, Positions};
pub use reading::Reading;
pub use report::{GroupKey, Report, ReportedAlert};
pub use row_template::RowTemplate;
pub use series::{RowValues, Series, SeriesRow};
pub use source::{AnonymousTopic, Source};
pub use tags::{ALERT_NAME, AlertTags};
pub use topics::{
    Collected, Correction, CurrentAlert, EventState, Refreshed, Rivalry, SharedTopics, TopicLevel,
    TopicLevels, TopicReader, TopicStatus, Topics,
};
