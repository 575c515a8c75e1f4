//! `[alert] heartbeat-url`: one request a minute for as long as the cluster can raise and deliver
//! alerts.
//!
//! It is sent at the end of a check for problems, so it also stops when the member thread or a
//! worker hangs.

use std::sync::Arc;
use std::time::Duration;

use alert::{Body, Event, Level};
use dataplane::cluster::member_handle::Gone;
use member::Member;
use notify::Outcome;
use platform::system::clock;
use receiver::Action;
use serde_json::Map;

use super::kinds::{MUTED, RECEIVER};
use super::{ClusterProblem, Problems};
use crate::App;

const INTERVAL: Duration = Duration::from_mins(1);

/// Alerting has stopped if all members have a problem of one of these kinds.
const FATAL_EVERYWHERE: [&str; 4] = ["section", "influxdb", "subscription", "no-points"];

#[derive(Default)]
pub(super) struct Heartbeat {
    next: Duration,
}

impl Heartbeat {
    /// Sends the request in the background, if it is due.
    pub(super) async fn beat(&mut self, app: &App, problems: &Problems) -> Result<(), Gone> {
        let Some(url) = &app.config.alert.heartbeat_url else { return Ok(()) };
        if clock::elapsed() < self.next
            || has_fatal(problems)
            || are_all_disks_failing(app, problems)
            || has_halted_task(app, problems).await?
        {
            return Ok(());
        }
        self.next = clock::elapsed() + INTERVAL;
        let url = url.expose().to_owned();
        let services = app.services.clone();
        tokio::spawn(async move {
            let mut body = Body::from_rows("heartbeat", "", clock::now(), Vec::new());
            body.level = Level::Ok;
            body.message = "Kapacitor can raise and deliver alerts".into();
            let event = Arc::new(Event::new(super::alerts::TOPIC.into(), Arc::new(body)));
            let outcome =
                match Action::parse("post", &Map::from_iter([("url".to_owned(), url.into())])) {
                    Ok(post) => services.attempt(post.kind, &post.options, &event, false).await,
                    Err(error) => Outcome::Failed { retryable: false, text: error.to_string() },
                };
            if let Some(text) = outcome.error() {
                tracing::error!(service = "alert", error = text, "failed to send the heartbeat");
            }
        });
        Ok(())
    }
}

fn has_fatal(problems: &Problems) -> bool {
    let list = problems.lock();
    // A receiver is no problem as long as any member can deliver to it.
    list.all().iter().any(|ClusterProblem { problem, members }| {
        problem.kind == RECEIVER
            || problem.kind == MUTED
            || (FATAL_EVERYWHERE.contains(&&*problem.kind) && members.len() >= list.members.len())
    })
}

/// True if no member can save alerts, so that all will soon stop raising them. The problem alone
/// does not prove that: it also lasts from a refused edit until the next one.
fn are_all_disks_failing(app: &App, problems: &Problems) -> bool {
    let list = problems.lock();
    let is_everywhere = |found: &ClusterProblem| {
        found.problem.kind == "disk" && found.members.len() >= list.members.len()
    };
    app.disk_health.trouble().is_some() && list.all().iter().any(is_everywhere)
}

/// True if an enabled task is halted on all members that have started it.
async fn has_halted_task(app: &App, problems: &Problems) -> Result<bool, Gone> {
    let halted = problems.lock().halted_on();
    let look = move |member: &Member| {
        halted.iter().any(|(task, members)| member.addresses_running(task).is_subset(members))
    };
    app.member.look(look).await
}
