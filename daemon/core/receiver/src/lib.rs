//! The receivers of alerts, such as Slack, PagerDuty or a log file: their options, their sections
//! of `kapacitor.conf`, and the request that each makes of an event.
//!
//! Layer 3; imports `model`, `tick`, `template` and `alert`. Each kind is one file in [`kind`].
//! This crate sends nothing, and does not decide whether an event is sent: `notify` does.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

#[macro_use]
pub mod schema;

mod action;
pub mod kind;

mod context;
mod destination;
mod layout;
mod limits;
mod mailbox;
mod options;
mod parameter;
mod request;
mod sections;
mod service_test;
mod silence_link;
mod syntax;
mod truncate;

#[cfg(test)]
mod tests;

pub use action::Action;
pub use context::{Context, origin, parse_message, render};
pub use destination::Destination;
pub use kind::{
    HandlerKind, KINDS, KindError, Render, Script, Work, keeps_incidents, post, sections,
};
use layout::{Layout, Markup};
pub use limits::{Rate, RequestLimits};
pub use mailbox::Mailbox;
pub use options::Options;
pub use parameter::{Form, Parameter, whole_number, written_duration};
pub use request::{
    BodyCheck, HandlerRequest, Http, KafkaRecord, Mail, MailLogin, Method, MqttMessage, Rejection,
};
use schema::ConfigSection;
pub use sections::Sections;
use service_test::Sample;
pub use syntax::Syntax;
use truncate::{fit, fit_key, head};
