//! Makes single delivery attempts for alert handlers and `httpPost` nodes, and reports their
//! outcomes. `notify::Delivery` decides when to attempt and retry.

pub mod acknowledge;
pub mod crash_guard;
pub mod exec;
pub mod http;
pub mod kafka;
mod kafka_proxy;
pub mod latency;
pub mod log_file;
pub mod mail;
pub mod mqtt;
pub mod oauth;
pub mod secrets;
pub mod services;
mod shared_by_key;
mod tcp;
pub mod throttle;
mod udp;

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use alert::Position;
use crash_guard::CrashGuard;
use member::{Input, Member};
use notify::{Attempt, Handler, Outcome};
use platform::system::{clock, fault_injection, panics};
use receiver::Action;
use services::Services;
use tokio::runtime::Handle;
use tracing::Instrument as _;

use crate::cause_log;
use crate::cluster::member_handle::MemberHandle;

/// The default timeout of an attempt.
pub const ATTEMPT_LIMIT: Duration = Duration::from_secs(30);

/// Makes attempts and reports their outcomes to the member.
pub struct Deliverer {
    pub runtime: Handle,
    pub member: MemberHandle,
    pub services: Arc<Services>,
    /// The kinds in `-disable-handlers`.
    pub disabled: BTreeSet<String>,
}

impl Deliverer {
    /// Starts an attempt. Its request waits for `saved`, so that the event is not lost if the
    /// request crashes the member.
    pub fn attempt(
        &self,
        attempt: Attempt,
        handler: Arc<Handler>,
        saved: impl Future<Output = ()> + Send + 'static,
    ) {
        let span = tracing::info_span!(
            "delivery",
            service = "alert",
            task = %attempt.event.body.data.task,
            topic = %attempt.handler.topic,
            handler = %attempt.handler.handler,
            event = %attempt.event.body.id,
            attempt = attempt.number,
        );
        let running = RunningAttempt {
            member: self.member.clone(),
            services: self.services.clone(),
            is_disabled: self.disabled.contains(&handler.spec().kind),
            attempt,
            handler,
        };
        fault_injection::point("attempt");
        self.runtime.spawn(running.run(saved).instrument(span));
    }
}

struct RunningAttempt {
    member: MemberHandle,
    services: Arc<Services>,
    /// True if the handler's kind is in `-disable-handlers`.
    is_disabled: bool,
    attempt: Attempt,
    handler: Arc<Handler>,
}

impl RunningAttempt {
    async fn run(self, saved: impl Future<Output = ()>) {
        let token = self.attempt.token;
        let due = clock::instant();
        if self.attempt.number > 1
            && let Err(why) =
                self.services.write_log.clearance(|log| log.contact.clear_retry(due)).await
        {
            self.member.tell(Input::Attempted { token, outcome: retryable(why) });
            return;
        }
        let mut outcome = match self.send(saved).await {
            Ok(outcome) => outcome,
            // Leave the event to the next member, which may have the handler's section in its
            // configuration, or may not crash.
            Err(text) if self.has_next_member().await => retryable(text),
            Err(text) => permanent(text),
        };
        if let Some(text) = outcome.error_mut() {
            *text = secrets::redact(self.handler.spec(), text);
        }
        self.report(&outcome);
        fault_injection::point("attempted");
        self.member.tell(Input::Attempted { token, outcome });
    }

    /// Fails if this member cannot make the request at all.
    async fn send(&self, saved: impl Future<Output = ()>) -> Result<Outcome, String> {
        let Self { services, attempt, handler, .. } = self;
        let Action { kind, options } = handler.action();
        if self.is_disabled {
            return Err(format!("handler kind {:?} is disabled on this member", kind.name));
        }
        services.sections().element(kind, options)?;
        let send = pin!(async {
            saved.await;
            let privileged = handler.spec().privileged;
            let send = pin!(services.attempt(kind, options, &attempt.event, privileged));
            panics::catch_async(send).await.unwrap_or_else(|panic| retryable(panic.to_string()))
        });
        let outcome = services.crash_guard.watch(delivery_id(attempt), send).await;
        outcome.ok_or_else(|| report_set_aside(attempt, &services.crash_guard))
    }

    async fn has_next_member(&self) -> bool {
        let event = Arc::clone(&self.attempt.event);
        let has_next = move |member: &Member| !member.is_last_in_order(&event);
        self.member.look(has_next).await.unwrap_or(false)
    }

    /// Records the outcome in the log and the metrics.
    fn report(&self, outcome: &Outcome) {
        let (again, error) = match outcome {
            Outcome::Delivered => {
                let latency = clock::elapsed().saturating_sub(self.attempt.since);
                self.services.latency.observe(self.handler.action().kind.name, latency);
                tracing::debug!(?latency, "delivered the event");
                return;
            }
            Outcome::Failed { retryable, text } => (*retryable, text),
            Outcome::Busy { text, .. }
            | Outcome::Unavailable { text }
            | Outcome::Unanswered { text } => (true, text),
        };
        // An outage of a receiver fails every attempt for every event. A retry must not hide the
        // first loss of an event, so the two count as different causes.
        let text = "failed to deliver the event";
        if cause_log::is_news(format!("{text}: {} {again}", self.attempt.handler)) {
            let others = "for the next minute, this handler's failures are logged at debug level";
            tracing::error!(again, %error, others, "{text}");
        } else {
            tracing::debug!(again, %error, "{text}");
        }
    }
}

/// An id of the delivery that is stable across restarts.
fn delivery_id(attempt: &Attempt) -> u128 {
    let Position { round, time, number } = attempt.event.body.position;
    // The key is a hash of everything except the position.
    let counts = (u128::from(round) << 96) | (u128::from(number) << 64);
    attempt.key.wrapping_add(time.0 as u128).wrapping_add(counts)
}

/// Logs and reports a delivery that is set aside. Returns the reason.
fn report_set_aside(attempt: &Attempt, crashes: &CrashGuard) -> String {
    let why = "this member crashed twice while delivering the event and will not try again";
    let handler = &attempt.handler;
    let body = &attempt.event.body;
    tracing::error!(level = %body.level, message = %body.message, "{why}");
    crashes.report(format!("alert {} for handler {handler}", body.id));
    why.to_owned()
}

fn retryable(text: impl Into<String>) -> Outcome {
    Outcome::Failed { retryable: true, text: text.into() }
}

fn permanent(text: impl Into<String>) -> Outcome {
    Outcome::Failed { retryable: false, text: text.into() }
}

/// Runs an attempt with a timeout.
async fn within(limit: Duration, attempt: impl Future<Output = Result<(), Outcome>>) -> Outcome {
    match tokio::time::timeout(limit, attempt).await {
        Ok(Ok(())) => Outcome::Delivered,
        Ok(Err(failed)) => failed,
        Err(_) => Outcome::Unanswered { text: format!("no response within {limit:?}") },
    }
}
