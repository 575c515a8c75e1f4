//! `[alert] heartbeat-url`: one request a minute for as long as the cluster can raise and deliver alerts.
//!
//! It is sent at the end of a check for problems, so it also stops when the member thread or a worker hangs.

use std::sync::Arc;
use std::time::Duration;

use alert::{Body, Event, Level};
use notify::Outcome;
use receiver::Action;
use serde_json::Map;

use super::ClusterProblem;
use super::kinds::RECEIVER;
use crate::app::App;
use crate::system::clock;

const INTERVAL: Duration = Duration::from_mins(1);

/// Alerting has stopped if all members have a problem of one of these kinds.
const FATAL_EVERYWHERE: [&str; 4] = ["section", "influxdb", "subscription", "no-points"];

#[derive(Default)]
pub(super) struct Heartbeat {
    next: Duration,
}

impl Heartbeat {
    /// Sends the request in the background, if it is due. `members` is the number of members that are up.
    pub(super) fn beat(&mut self, app: &Arc<App>, problems: &[ClusterProblem], members: usize) {
        let Some(url) = &app.config.alert.heartbeat_url else { return };
        // A receiver is no problem as long as any member can deliver to it.
        let is_fatal = |ClusterProblem { problem, members: affected }: &ClusterProblem| {
            problem.kind == RECEIVER
                || (FATAL_EVERYWHERE.contains(&&*problem.kind) && affected.len() >= members)
        };
        if clock::elapsed() < self.next || problems.iter().any(is_fatal) {
            return;
        }
        self.next = clock::elapsed() + INTERVAL;
        let url = url.expose().to_owned();
        let services = app.services.clone();
        tokio::spawn(async move {
            let mut body = Body::of_rows("heartbeat", "", clock::now(), Vec::new());
            body.level = Level::Ok;
            body.message = "Kapacitor can raise and deliver alerts".into();
            let event = Arc::new(Event::new(super::alerts::TOPIC.into(), Arc::new(body)));
            let outcome =
                match Action::parse("post", &Map::from_iter([("url".to_owned(), url.into())])) {
                    Ok(post) => services.attempt(post.kind, &post.options, &event, false).await,
                    Err(error) => Outcome::Failed { retryable: false, text: error.to_string() },
                };
            if let Outcome::Failed { text, .. } | Outcome::Busy { text, .. } = outcome {
                tracing::error!(service = "alert", error = text, "failed to send the heartbeat");
            }
        });
    }
}
