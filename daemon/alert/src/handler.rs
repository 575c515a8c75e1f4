//! The kinds of handlers, one per file.
//!
//! To add one:
//! 1. Copy `handler/slack.rs`. Its table declares the options for scripts and topic handlers, and
//!    its section of `kapacitor.conf`. `render` is a pure function.
//! 2. Add the module and its static to the lists below.
//! 3. Document it in `docs/tickscript.md` and `docs/configure.md`, and run `make generated`.
//! 4. For a new protocol, add a [`HandlerRequest`] and send it in `daemon/src/deliver`.

#![expect(clippy::unnecessary_wraps, reason = "all kinds share the type of `Work::Send`")]

mod aggregate;
mod alerta;
mod bigpanda;
mod discord;
mod exec;
mod hipchat;
mod kafka;
mod log;
mod mqtt;
mod opsgenie;
mod opsgenie2;
mod pagerduty;
mod pagerduty2;
pub mod post;
mod publish;
mod pushover;
mod sensu;
mod servicenow;
mod slack;
mod smtp;
mod snmptrap;
mod talk;
mod tcp;
mod teams;
mod telegram;
mod victorops;
mod zenoss;

mod context;
mod fit;
mod kind;
mod options;
mod parameter;
mod request;
mod sample;
mod sections;
#[cfg(test)]
mod tests;

use serde_json::{Map, Value};

use crate::schema::ConfigSection;

pub use context::{Context, origin};
use fit::{fit, fit_key, head};
pub use kind::{HandlerKind, KindError, Script, Work};
pub use options::Options;
pub use parameter::{Form, Parameter, whole_number};
pub use request::{HandlerRequest, Http, KafkaRecord, Mail, MqttMessage};
use sample::Sample;
pub use sections::Sections;

pub static KINDS: &[&HandlerKind] = &[
    &aggregate::AGGREGATE,
    &alerta::ALERTA,
    &bigpanda::BIGPANDA,
    &discord::DISCORD,
    &exec::EXEC,
    &hipchat::HIPCHAT,
    &kafka::KAFKA,
    &log::LOG,
    &mqtt::MQTT,
    &opsgenie::OPSGENIE,
    &opsgenie2::OPSGENIE2,
    &pagerduty::PAGERDUTY,
    &pagerduty2::PAGERDUTY2,
    &post::POST,
    &publish::PUBLISH,
    &pushover::PUSHOVER,
    &sensu::SENSU,
    &servicenow::SERVICENOW,
    &slack::SLACK,
    &smtp::SMTP,
    &snmptrap::SNMPTRAP,
    &talk::TALK,
    &tcp::TCP,
    &teams::TEAMS,
    &telegram::TELEGRAM,
    &victorops::VICTOROPS,
    &zenoss::ZENOSS,
];

/// The sections of `kapacitor.conf` that belong to handlers.
pub fn sections() -> impl Iterator<Item = &'static ConfigSection> + Clone {
    KINDS.iter().filter_map(|kind| kind.section.as_ref())
}

/// A kind of handler with validated options.
#[derive(Clone, Debug)]
pub struct Action {
    pub kind: &'static HandlerKind,
    pub options: Options,
}

impl Action {
    pub fn parse(kind: &str, options: &Map<String, Value>) -> Result<Self, KindError> {
        let found = KINDS.iter().copied().find(|known| known.name == kind);
        let kind = found.ok_or_else(|| KindError::Unknown(kind.to_owned()))?;
        let options = Options::of_handler(kind, options)?;
        (kind.check)(&options).map_err(KindError::Value)?;
        Ok(Self { kind, options })
    }

    /// True if it only moves events between topics. Such handlers run on every member and bypass
    /// delivery.
    pub fn is_internal(&self) -> bool {
        matches!(self.kind.work, Work::Collect)
    }

    /// The number of concurrent first attempts. A log file keeps the order of the topic.
    pub fn parallel(&self) -> usize {
        if self.kind.name == "log" { 1 } else { crate::DeliveryLimits::PARALLEL }
    }

    /// The topics that it publishes to.
    pub fn targets(&self) -> Vec<&str> {
        match self.kind.work {
            Work::Collect => {
                let one = Some(self.options.text("topic")).filter(|topic| !topic.is_empty());
                self.options.texts("topics").into_iter().chain(one).collect()
            }
            Work::Send(_) => Vec::new(),
        }
    }
}
