//! `/alerts/topics`: topics, their events and their handlers.

use alert::{AnonymousTopic, HandlerSpec, Level};
use serde::{Deserialize, Serialize};

use crate::{Client, Error};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Topic {
    pub id: String,
    /// The highest level among its events.
    pub level: Level,
    /// Events received since the member started.
    #[serde(default)]
    pub collected: u64,
}

/// The latest state of an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicEvent {
    pub id: String,
    pub state: TopicEventState,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicEventState {
    #[serde(default)]
    pub message: String,
    /// HTML.
    #[serde(default)]
    pub details: String,
    /// Time of the data that raised the event, RFC 3339.
    pub time: String,
    /// Time since the level left OK, in Go's format: `5m0s`.
    #[serde(default)]
    pub duration: String,
    pub level: Level,
}

impl Client {
    /// The topics whose ids match a glob pattern and whose level is at least `min`, sorted by id.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn topics(&self, pattern: &str, min: Level) -> Result<Vec<Topic>, Error> {
        let query = [("pattern", pattern), ("min-level", min.name())];
        self.get_list(&["alerts", "topics"], &query).await
    }

    /// The events of a topic whose level is at least `min`.
    ///
    /// # Errors
    /// Status 404 if the topic does not exist, besides the [errors of any request](Self#errors).
    pub async fn events(&self, topic: &str, min: Level) -> Result<Vec<TopicEvent>, Error> {
        self.get_list(&["alerts", "topics", topic, "events"], &[("min-level", min.name())]).await
    }

    /// The handlers of a topic whose ids match a glob pattern, sorted by id. An unknown topic has
    /// none.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn handlers(&self, topic: &str, pattern: &str) -> Result<Vec<HandlerSpec>, Error> {
        let path = ["alerts", "topics", topic, "handlers"];
        let handlers = self.get_list(&path, &[("pattern", pattern)]).await?.into_iter();
        Ok(handlers.map(|spec| HandlerSpec { topic: topic.to_owned(), ..spec }).collect())
    }

    /// The handlers of all topics, without those in scripts.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn all_handlers(&self) -> Result<Vec<HandlerSpec>, Error> {
        let mut handlers = Vec::new();
        for topic in self.topics("", Level::Ok).await? {
            if !AnonymousTopic::is(&topic.id) {
                handlers.extend(self.handlers(&topic.id, "").await?);
            }
        }
        Ok(handlers)
    }

    /// Creates a handler, or replaces the one with the same id and topic. Returns the member's
    /// notes about it.
    ///
    /// # Errors
    /// [`Error::Refused`] if the member rejects the new value, besides the
    /// [errors of any request](Self#errors).
    pub async fn define_handler(&self, spec: &HandlerSpec) -> Result<Vec<String>, Error> {
        let path = ["alerts", "topics", &spec.topic, "handlers", &spec.id];
        match self.find::<HandlerSpec>(&path).await? {
            Some(_) => self.replace(&path, spec).await,
            None => self.create(&["alerts", "topics", &spec.topic, "handlers"], spec).await,
        }
    }
}
