//! The static description of a kind of handler.

use tick::Signature;

use super::{ConfigSection, Context, HandlerRequest, Options, Parameter, Sample};

/// Create one with `HandlerKind::sender` or `HandlerKind::new`.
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
    /// Its section of `kapacitor.conf`, if it has one.
    pub section: Option<ConfigSection>,
    /// A handler that sets this option uses nothing from the section, including its credentials.
    pub(super) replaces_section: Option<&'static str>,
    /// The options of its service test, with the original's names. The test is named after the
    /// section.
    pub(super) test: &'static [Sample],
    pub work: Work,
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

type Render = fn(&Context<'_>) -> Result<HandlerRequest, String>;

impl HandlerKind {
    pub(super) const fn sender(name: &'static str, render: Render) -> Self {
        Self::new(name, Work::Send(render))
    }

    /// A kind without script method, options or section.
    pub(super) const fn new(name: &'static str, work: Work) -> Self {
        Self {
            name,
            script: None,
            options: &[],
            check: |_| Ok(()),
            section: None,
            replaces_section: None,
            test: &[],
            work,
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
    #[error("unsupported action kind {0:?}")]
    Unknown(String),
    /// An unknown option, or one of the wrong type.
    #[error("failed to decode options into *{kind}.HandlerConfig: {text}")]
    Options { kind: &'static str, text: String },
    /// An option with the right type but an invalid value.
    #[error("{0}")]
    Value(String),
}
