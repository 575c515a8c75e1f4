//! A topic handler: a validated and compiled spec.

use std::sync::Arc;

use alert::{Event, HandlerName, HandlerSpec};
use receiver::{Action, KindError};

use crate::matching::Match;
use crate::route::Verdict;

#[derive(Clone, Debug)]
pub struct Handler {
    spec: Arc<HandlerSpec>,
    action: Action,
    matching: Option<Match>,
}

/// A spec that cannot be compiled (HTTP 500, `failed to create handler: …`).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandlerError {
    #[error(transparent)]
    Kind(#[from] KindError),
    #[error("{0}")]
    Match(String),
    /// It would publish to the topic that it listens to.
    #[error("handler {handler:?} would publish events of topic {topic:?} to the same topic")]
    Cycle { handler: String, topic: String },
}

impl Handler {
    /// Validates kind and options and compiles the match. [`HandlerSpec::validate`] checks the ids.
    pub fn compile(spec: Arc<HandlerSpec>) -> Result<Self, HandlerError> {
        let action = Action::parse(&spec.kind, &spec.options)?;
        if action.targets().contains(&spec.topic.as_str()) {
            let (handler, topic) = (spec.id.clone(), spec.topic.clone());
            return Err(HandlerError::Cycle { handler, topic });
        }
        let matching = match spec.matching.trim() {
            "" => None,
            text => Some(Match::compile(text).map_err(HandlerError::Match)?),
        };
        Ok(Self { spec, action, matching })
    }

    pub fn spec(&self) -> &Arc<HandlerSpec> {
        &self.spec
    }

    pub fn action(&self) -> &Action {
        &self.action
    }

    /// The number of concurrent first attempts. A log file keeps the order of the topic.
    pub fn parallel(&self) -> usize {
        if self.action.kind.name == "log" { 1 } else { crate::DeliveryLimits::PARALLEL }
    }

    pub fn name(&self) -> HandlerName {
        self.spec.name()
    }

    /// Evaluates the handler's `match`. Without one, every event matches.
    pub fn judge(&self, event: &Event) -> Verdict {
        match self.matching.as_ref().map_or(Ok(true), |matching| matching.matches(event)) {
            Ok(true) => Verdict::Matched,
            Ok(false) => Verdict::Filtered,
            Err(why) => Verdict::MatchFailed(why),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn handler(json: &str) -> Result<Handler, String> {
        let spec = HandlerSpec::from_json(json.as_bytes()).expect("json");
        Handler::compile(Arc::new(spec)).map_err(|e| e.to_string())
    }

    #[test]
    fn publishing_to_its_own_topic_is_refused() {
        let got =
            handler(r#"{"id":"p","topic":"a","kind":"publish","options":{"topics":["b","a"]}}"#);
        let text = "handler \"p\" would publish events of topic \"a\" to the same topic";
        assert_eq!(got.err().as_deref(), Some(text));
    }
}
