//! The kinds of handlers, one per file.
//!
//! To add one:
//! 1. Copy `kind/slack.rs`. Its table declares the options for scripts and topic handlers, and
//!    its section of `kapacitor.conf`. `render` is a pure function.
//! 2. Add the module and its static to the lists below.
//! 3. Document it in `docs/handlers.md`, and run `make generated`.
//! 4. For a new protocol, add a [`HandlerRequest`] and send it in
//!    `daemon/server/dataplane/src/output/deliver`.

#![expect(clippy::unnecessary_wraps, reason = "all kinds share the type of `Work::Send`")]

pub mod aggregate;
mod alerta;
mod alertmanager;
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

use model::Duration;
use tick::Signature;

use crate::{ConfigSection, Context, HandlerRequest, Options, Parameter, RequestLimits, Sample};

pub static KINDS: &[&HandlerKind] = &[
    &aggregate::AGGREGATE,
    &alerta::ALERTA,
    &alertmanager::ALERTMANAGER,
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

/// Names that scripts, `kapacitor.conf` or other tools use for a kind, each with its name here.
const OTHER_NAMES: [(&str, &str); 6] = [
    ("email", "smtp"),
    ("mail", "smtp"),
    ("http", "post"),
    ("httppost", "post"),
    ("webhook", "post"),
    ("msteams", "teams"),
];

/// The sections of `kapacitor.conf` that belong to handlers.
pub fn sections() -> impl Iterator<Item = &'static ConfigSection> + Clone {
    KINDS.iter().filter_map(|kind| kind.section.as_ref())
}

/// One kind of handler, such as `slack`. Create it with `HandlerKind::sender` or
/// `HandlerKind::new`.
#[derive(Debug)]
pub struct HandlerKind {
    /// Its name in topic handlers, `-disable-handlers` and `service-tests`.
    pub name: &'static str,
    /// `None` if it is only available as a topic handler.
    pub script: Option<Script>,
    /// Options of topic handlers, and the corresponding properties in scripts.
    pub options: &'static [Parameter],
    /// Validates options that already have the right types.
    pub check: fn(&Options) -> Result<(), String>,
    /// Rejects more options that can't be delivered: see
    /// [`Action::check_new`](crate::Action::check_new).
    pub(crate) check_new: fn(&Options) -> Result<(), String>,
    /// Its section of `kapacitor.conf`, if it has one.
    pub section: Option<ConfigSection>,
    /// A handler that sets this option uses nothing from the section, including its credentials.
    pub(crate) replaces_section: Option<&'static str>,
    /// The options of its service test, with the original's names. The test is named after the
    /// section.
    pub(crate) test: &'static [Sample],
    /// For a receiver that forgets alerts: how often firing alerts are sent again. Such a
    /// handler always has `notify`.
    pub refresh: Option<Duration>,
    /// The limits that its service documents, if they are the same for all accounts.
    pub limits: Option<RequestLimits>,
    pub work: Work,
    /// For a pager: builds the request that acknowledges an incident. The event has the incident's
    /// ID, and a note as its message. Such a kind has the option `forward-acknowledgements`.
    pub acknowledge: Option<Render>,
}

/// How a script creates a handler of this kind.
#[derive(Debug)]
pub struct Script {
    /// The method of the alert node.
    pub method: Signature,
    /// The options that the arguments set, in order. If the last is a list, it gets all remaining
    /// arguments.
    pub arguments: &'static [&'static str],
    /// The type name in messages and in the original's manual.
    pub go_type: &'static str,
}

#[derive(Clone, Copy, Debug)]
pub enum Work {
    /// Builds a request that delivers the event. An error is permanent.
    Send(Render),
    /// Publishes to other topics.
    Collect,
}

pub type Render = fn(&Context<'_>) -> Result<HandlerRequest, String>;

/// True for the kinds that keep one incident for each alert id.
pub fn keeps_incidents(kind: &str) -> bool {
    ["opsgenie", "opsgenie2", "pagerduty", "pagerduty2", "victorops"].contains(&kind)
}

impl HandlerKind {
    pub(crate) const fn sender(name: &'static str, render: Render) -> Self {
        Self::new(name, Work::Send(render))
    }

    /// A kind without script method, options or section.
    pub(crate) const fn new(name: &'static str, work: Work) -> Self {
        Self {
            name,
            script: None,
            options: &[],
            check: |_| Ok(()),
            check_new: |_| Ok(()),
            section: None,
            replaces_section: None,
            test: &[],
            refresh: None,
            limits: None,
            work,
            acknowledge: None,
        }
    }
}

impl Script {
    /// `.method()`, without arguments.
    pub const fn plain(method: &'static str, go_type: &'static str) -> Self {
        Self { method: Signature::method(method, &[]), arguments: &[], go_type }
    }
}

/// An invalid kind, or invalid options.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KindError {
    #[error("unsupported action kind {0:?}{hint}", hint = suggest_kind(.0))]
    Unknown(String),
    /// An unknown option, or one of the wrong type.
    #[error("failed to decode options into *{kind}.HandlerConfig: {text}")]
    Options { kind: &'static str, option: String, text: String },
    /// An option with the right type but an invalid value.
    #[error("{0}")]
    Value(String),
}

/// Returns `: did you mean smtp?`, or nothing if no kind has a similar name.
fn suggest_kind(unknown: &str) -> String {
    let names = KINDS.iter().map(|kind| kind.name).chain(OTHER_NAMES.map(|(other, _)| other));
    let Some(near) = model::nearest(unknown, names) else { return String::new() };
    let renamed = OTHER_NAMES.into_iter().find(|(other, _)| *other == near);
    let kind = renamed.map_or(near, |(_, kind)| kind);
    format!(": did you mean {kind}?")
}
