//! What is known of a kind of handler, whatever a user sets of it.

use tick::Signature;

use super::{ConfigSection, Context, HandlerRequest, Options, Parameter, Sample};

/// A kind of handler. Begin with [`HandlerKind::new`].
#[derive(Debug)]
pub struct HandlerKind {
    /// Its name in topic handlers, `-disable-handlers` and `service-tests`.
    pub name: &'static str,
    /// How scripts call it; `None`: only topic handlers have it.
    pub script: Option<Script>,
    /// What a user may set: an option of topic handlers, a property in scripts.
    pub options: &'static [Parameter],
    /// What is wrong with options that have the right types.
    pub check: fn(&Options) -> Result<(), String>,
    /// Its section of `kapacitor.conf`, if it has one.
    pub section: Option<ConfigSection>,
    /// Options of its service's test, in the original's words; the test is named like the section.
    pub(super) test: &'static [Sample],
    /// What it does with an event.
    pub work: Work,
}

/// How a script calls a kind.
#[derive(Debug)]
pub struct Script {
    /// The method of the alert node.
    pub method: Signature,
    /// The options that its arguments set, in order; a last one that is a list takes the rest.
    pub arguments: &'static [&'static str],
    /// Its name in messages and in the manual.
    pub go_type: &'static str,
}

/// What is done with an event.
#[derive(Clone, Copy, Debug)]
pub enum Work {
    /// It is handed over by the request that this makes of it. An error is for good.
    Send(Render),
    /// It is collected under other topics.
    Collect,
}

type Render = fn(&Context<'_>) -> Result<HandlerRequest, String>;

impl HandlerKind {
    pub(super) const fn sender(name: &'static str, render: Render) -> Self {
        Self::new(name, Work::Send(render))
    }

    /// A kind that only topic handlers have, without options and section.
    pub(super) const fn new(name: &'static str, work: Work) -> Self {
        Self { name, script: None, options: &[], check: |_| Ok(()), section: None, test: &[], work }
    }
}

impl Script {
    /// `.method()`, without arguments.
    pub const fn plain(method: &'static str, go_type: &'static str) -> Self {
        Self { method: Signature::method(method, &[]), arguments: &[], go_type }
    }
}

/// Why a kind or its options were refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KindError {
    /// No handler has that name.
    #[error("unsupported action kind {0:?}")]
    Unknown(String),
    /// An unknown option or one of the wrong type.
    #[error("failed to decode options into *{kind}.HandlerConfig: {text}")]
    Options {
        /// The kind.
        kind: &'static str,
        /// What is wrong.
        text: String,
    },
    /// An option that has the right type, but not a value that can work.
    #[error("{0}")]
    Value(String),
}
