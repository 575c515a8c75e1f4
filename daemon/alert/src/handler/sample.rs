//! Options of a service's test: what `service-tests` sends when nothing else is asked for.

use std::sync::Arc;

use model::{Duration, Fields, Tags, Time};
use serde_json::{Map, Value};

use super::{HandlerKind, KindError, Options};
use crate::{Body, Data, Details, Event, Level, Position, Series, SeriesRow, Source};

/// One option of a test.
#[derive(Debug)]
pub(super) struct Sample {
    /// Its name.
    name: &'static str,
    /// JSON, or else a text.
    default: &'static str,
    /// What it is of the test's event and handler.
    sets: Sets,
}

/// What an option of a test sets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sets {
    /// Id of the event.
    Id,
    /// Its message.
    Message,
    /// Its details.
    Details,
    /// Its level.
    Level,
    /// This option of the handler.
    Option(&'static str),
    /// Nothing here; the original has it.
    Nothing,
}

/// An option of the handler that is empty unless asked for.
pub(super) const fn empty(name: &'static str, option: &'static str) -> Sample {
    Sample { name, default: "", sets: Sets::Option(option) }
}

/// An option with a default.
pub(super) const fn sample(name: &'static str, default: &'static str, sets: Sets) -> Sample {
    Sample { name, default, sets }
}

impl Sample {
    /// The default.
    fn value(&self) -> Value {
        serde_json::from_str(self.default).unwrap_or_else(|_| self.default.into())
    }
}

impl HandlerKind {
    /// The options of its test with their defaults.
    pub fn samples(&self) -> Map<String, Value> {
        self.test.iter().map(|sample| (sample.name.to_owned(), sample.value())).collect()
    }

    /// The event and the options that a test hands over at `now`. What `given` does not name is the default.
    pub fn sample(
        &'static self,
        given: &Map<String, Value>,
        now: Time,
    ) -> Result<(Arc<Event>, Options), String> {
        let mut options = Map::new();
        let mut body = Body::of_rows("test", "test", now, Vec::new());
        body.message = format!("test {} message", self.name).into();
        body.source = Source("service-tests".into());
        for sample in self.test {
            let value = given.get(sample.name).cloned().unwrap_or_else(|| sample.value());
            let text = || match &value {
                Value::String(text) => Ok(text.as_str()),
                _ => Err(format!("{:?} must be a string", sample.name)),
            };
            match sample.sets {
                Sets::Id => body.id = text()?.into(),
                Sets::Message => body.message = text()?.into(),
                Sets::Details => body.details = Details::of_text(text()?.into()),
                Sets::Level => body.level = text()?.parse().map_err(|e| format!("{e}"))?,
                Sets::Option(name) => {
                    options.insert(name.to_owned(), value);
                }
                Sets::Nothing => {}
            }
        }
        let options = Options::of_handler(self, &options).map_err(|error| match error {
            KindError::Options { text, .. } => text,
            error => error.to_string(),
        })?;
        Ok((Arc::new(Event::new("service-tests".into(), Arc::new(body))), options))
    }
}

impl Event {
    /// An event about nothing of each level, to try templates with.
    pub(crate) fn samples() -> impl Iterator<Item = Arc<Self>> {
        Level::ALL.into_iter().map(|level| {
            let body = Body { level, ..Body::sample("test", Time(0)) };
            Arc::new(Self::new("test".into(), Arc::new(body)))
        })
    }
}

impl Body {
    /// An event that no task raised. `name` is used as its measurement and task.
    pub(crate) fn of_rows(id: &str, name: &str, time: Time, rows: Vec<SeriesRow>) -> Self {
        let (body, series) = (Self::sample(id, time), Series::Rows(rows.into()));
        Self { data: Data { name: name.into(), task: name.into(), series, ..body.data }, ..body }
    }

    /// An event about nothing, as the node `alert2` of a task `t` would raise it: for tests and simulations, which
    /// change what matters to them.
    pub fn sample(id: &str, time: Time) -> Self {
        Self {
            id: id.into(),
            message: format!("{id} is CRITICAL").into(),
            details: Details::of_text("".into()),
            time,
            duration: Duration(0),
            level: Level::Critical,
            data: Data {
                name: "cpu".into(),
                task: "t".into(),
                category: "".into(),
                group: "".into(),
                tags: Tags::empty(),
                fields: Fields::empty(),
                recoverable: true,
                series: Series::Point,
            },
            quiet: false,
            source: Source::of_node(None, "t", "alert2"),
            position: Position { time, number: 0 },
        }
    }
}
