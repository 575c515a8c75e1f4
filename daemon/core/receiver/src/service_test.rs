//! Service tests: their options, and the events that they send.

use std::sync::Arc;

use alert::{Body, Details, Event, Source};
use model::Time;
use serde_json::{Map, Value};

use crate::{HandlerKind, KindError, Options};

/// One option of a service test.
#[derive(Debug)]
pub(crate) struct Sample {
    name: &'static str,
    /// JSON, or else a plain string.
    default: &'static str,
    sets: Sets,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sets {
    /// The id of the event. `Message`, `Details` and `Level` also refer to the event.
    Id,
    Message,
    Details,
    Level,
    /// An option of the handler.
    Option(&'static str),
    /// Has no effect, but the original accepts it.
    Nothing,
}

/// An option of the handler that is empty by default.
pub(crate) const fn empty(name: &'static str, option: &'static str) -> Sample {
    Sample { name, default: "", sets: Sets::Option(option) }
}

pub(crate) const fn sample(name: &'static str, default: &'static str, sets: Sets) -> Sample {
    Sample { name, default, sets }
}

impl Sample {
    fn value(&self) -> Value {
        serde_json::from_str(self.default).unwrap_or_else(|_| self.default.into())
    }
}

impl HandlerKind {
    /// The options of the service test with their defaults.
    pub fn samples(&self) -> Map<String, Value> {
        self.test.iter().map(|sample| (sample.name.to_owned(), sample.value())).collect()
    }

    /// True if its section is a `[table]` with this key.
    fn has_key(&self, name: &str) -> bool {
        self.section
            .as_ref()
            .is_some_and(|section| section.id_key.is_none() && section.key(name).is_some())
    }

    /// Builds the event and handler options of a service test. Options missing from `given` have
    /// their defaults, unless the section sets them: a test is meant to try those settings.
    pub fn sample(
        &'static self,
        given: &Map<String, Value>,
        now: Time,
    ) -> Result<(Arc<Event>, Options), String> {
        let mut options = Map::new();
        let mut body = Body::from_rows("test", "test", now, Vec::new());
        body.message = format!("test {} message", self.name).into();
        body.source = Source::Other("service-tests".into());
        for sample in self.test {
            let value = given.get(sample.name).cloned().unwrap_or_else(|| sample.value());
            let text = || match &value {
                Value::String(text) => Ok(text.as_str()),
                _ => Err(format!("{:?} must be a string", sample.name)),
            };
            match sample.sets {
                Sets::Id => body.id = text()?.into(),
                Sets::Message => body.message = text()?.into(),
                Sets::Details => body.details = Details::from_html(text()?.into()),
                Sets::Level => body.level = text()?.parse().map_err(|e| format!("{e}"))?,
                Sets::Option(name) if !given.contains_key(sample.name) && self.has_key(name) => {}
                Sets::Option(name) => {
                    options.insert(name.to_owned(), value);
                }
                Sets::Nothing => {}
            }
        }
        let options = Options::for_handler(self, &options).map_err(|error| match error {
            KindError::Options { text, .. } => text,
            error => error.to_string(),
        })?;
        Ok((Arc::new(Event::new("service-tests".into(), Arc::new(body))), options))
    }
}
