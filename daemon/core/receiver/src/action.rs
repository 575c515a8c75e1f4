//! What a handler does with an event: its kind, and its validated options.

use serde_json::{Map, Value};

use crate::parameter::FORWARD_ACKNOWLEDGEMENTS;
use crate::{HandlerKind, KINDS, KindError, Options, Work};

/// A kind of handler with validated options.
#[derive(Clone, Debug)]
pub struct Action {
    pub kind: &'static HandlerKind,
    pub options: Options,
}

impl Action {
    /// # Errors
    /// [`KindError::Unknown`] for an unknown kind, [`KindError::Options`] if the options do not
    /// have its names and types, and [`KindError::Value`] if it rejects a value.
    pub fn parse(kind: &str, options: &Map<String, Value>) -> Result<Self, KindError> {
        let found = KINDS.iter().copied().find(|known| known.name == kind);
        let kind = found.ok_or_else(|| KindError::Unknown(kind.to_owned()))?;
        let options = Options::for_handler(kind, options)?;
        (kind.check)(&options).map_err(KindError::Value)?;
        Ok(Self { kind, options })
    }

    /// Checks a handler that is being added or changed. [`Action::parse`] also loads stored
    /// handlers, so it has to accept whatever any release has accepted.
    ///
    /// # Errors
    /// [`KindError::Value`] if an option can't be delivered as it's written.
    pub fn check_new(&self) -> Result<(), KindError> {
        for option in self.kind.options {
            if let Some(value) = self.options.get(option.name) {
                option.check_new(self.kind.name, value).map_err(KindError::Value)?;
            }
        }
        (self.kind.check_new)(&self.options).map_err(KindError::Value)
    }

    /// True if the handler only moves events between topics. Such handlers run on every member and
    /// bypass delivery.
    pub fn is_internal(&self) -> bool {
        matches!(self.kind.work, Work::Collect)
    }

    /// True if the handler acknowledges its incidents in the pager.
    pub fn forwards_acknowledgements(&self) -> bool {
        self.options.flag(FORWARD_ACKNOWLEDGEMENTS.name)
    }

    /// The topics that the handler publishes to.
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
