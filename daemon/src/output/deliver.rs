//! Makes single delivery attempts for alert handlers and `httpPost` nodes, and reports their
//! outcomes. `notify::Delivery` decides when to attempt and retry.

pub(crate) mod crash_guard;
mod exec;
pub(crate) mod http;
pub(crate) mod kafka;
pub(crate) mod log;
mod mail;
pub(crate) mod mqtt;
mod relay;
pub(crate) mod secrets;
pub(crate) mod services;
mod tcp;
mod udp;

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use alert::Position;
use member::{Input, Member};
use notify::{AlertUpdate, Attempt, DeliveryRecord, DeliveryState, Handler, Outcome};
use tokio::runtime::Handle;

use crate::cluster::member_handle::MemberHandle;
use crate::system::{clock, fault, panics};
use crash_guard::CrashGuard;
use services::Services;

/// The default timeout of an attempt.
pub(crate) const ATTEMPT_LIMIT: Duration = Duration::from_secs(30);

/// Makes attempts and reports their outcomes to the member.
pub(crate) struct Deliverer {
    pub(crate) runtime: Handle,
    pub(crate) member: MemberHandle,
    pub(crate) services: Arc<Services>,
    /// The kinds in `-disable-handlers`.
    pub(crate) disabled: BTreeSet<String>,
}

impl Deliverer {
    /// The request waits for `saved`, so that the event is not lost if the request crashes the member.
    pub(crate) fn attempt(
        &self,
        attempt: Attempt,
        handler: Arc<Handler>,
        saved: impl Future<Output = ()> + Send + 'static,
    ) {
        let (member, services) = (self.member.clone(), self.services.clone());
        let disabled = self.disabled.contains(&handler.spec().kind);
        fault::point("attempt");
        self.runtime.spawn(async move {
            let (kind, options) = (handler.action().kind, &handler.action().options);
            let due = clock::elapsed();
            if attempt.number > 1
                && let Err(why) = services.write_log.clearance(|log| log.clear_retry(due)).await
            {
                return member
                    .tell(Input::Attempted { token: attempt.token, outcome: retryable(why) });
            }
            let tried = match services.sections().element(kind, options) {
                _ if disabled => {
                    Err(format!("handler kind {:?} is disabled on this member", kind.name))
                }
                Err(text) => Err(text),
                Ok(_) => {
                    let privileged = handler.spec().privileged;
                    let send = pin!(async {
                        saved.await;
                        let send =
                            pin!(services.attempt(kind, options, &attempt.event, privileged));
                        panics::catch_async(send)
                            .await
                            .unwrap_or_else(|panic| retryable(panic.to_string()))
                    });
                    let outcome = services.crashes.watch(name_of(&attempt), send).await;
                    outcome.ok_or_else(|| report_set_aside(&attempt, &services.crashes))
                }
            };
            let mut outcome = match tried {
                Ok(outcome) => outcome,
                // Leave it to the next member, which may have the section or may not crash.
                Err(text) => {
                    let event = Arc::clone(&attempt.event);
                    let is_last = move |member: &Member| member.is_last_in_order(&event);
                    let is_last = member.look(is_last).await.unwrap_or(true);
                    if is_last { permanent(text) } else { retryable(text) }
                }
            };
            if let Outcome::Failed { text, .. } | Outcome::Busy { text, .. } = &mut outcome {
                *text = handler.spec().redact(text);
            }
            let failed = match &outcome {
                Outcome::Delivered => None,
                Outcome::Failed { retryable, text } => Some((*retryable, text)),
                Outcome::Busy { text, .. } => Some((true, text)),
            };
            if let Some((again, error)) = failed {
                if again && attempt.number == 1 {
                    services.history.record(failing(&attempt, error.clone()));
                }
                tracing::error!(
                    service = "alert",
                    task = %attempt.event.body.data.task,
                    topic = %attempt.handler.topic,
                    handler = %attempt.handler.handler,
                    event = %attempt.event.body.id,
                    attempt = attempt.number,
                    again,
                    %error,
                    "failed to deliver the event"
                );
            }
            fault::point("attempted");
            member.tell(Input::Attempted { token: attempt.token, outcome });
        });
    }
}

/// An id of the delivery that is stable across restarts.
fn name_of(attempt: &Attempt) -> u128 {
    let Position { round, time, number } = attempt.event.body.position;
    // The key is a hash of everything except the position.
    let counts = (u128::from(round) << 96) | (u128::from(number) << 64);
    attempt.key.wrapping_add(time.0 as u128).wrapping_add(counts)
}

/// Logs and reports a delivery that is set aside. Returns the reason.
fn report_set_aside(attempt: &Attempt, crashes: &CrashGuard) -> String {
    let why = "this member crashed twice while delivering the event and will not try again";
    let (handler, body) = (&attempt.handler, &attempt.event.body);
    tracing::error!(
        service = "alert",
        %handler,
        event = %body.id,
        level = %body.level,
        message = %body.message,
        "{why}"
    );
    crashes.report(format!("alert {} for handler {handler}", body.id));
    why.to_owned()
}

/// The history record for a failed first attempt.
fn failing(attempt: &Attempt, reason: String) -> AlertUpdate {
    let Attempt { handler, event, .. } = attempt;
    let (state, now) = (DeliveryState::Failing, clock::now());
    let delivery = DeliveryRecord::new(&handler.topic, handler.handler.clone(), state, now);
    let deliveries = vec![DeliveryRecord { reason, attempts: 1, ..delivery }];
    let is_forced = event.forced.is_some();
    AlertUpdate { body: Arc::clone(&event.body), is_raised: false, is_forced, deliveries }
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
        Err(_) => retryable(format!("no response within {limit:?}")),
    }
}
