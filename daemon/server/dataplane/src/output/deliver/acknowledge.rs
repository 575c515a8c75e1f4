//! Makes single attempts to acknowledge an incident in a pager. The member decides when to attempt,
//! retry and cancel them.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;

use alert::Event;
use member::Input;
use notify::{Handler, Outcome, Token};
use platform::system::panics;
use receiver::Action;
use tokio::task::AbortHandle;
use tracing::Instrument as _;

use super::services::Services;
use super::{Deliverer, permanent, secrets};
use crate::cause_log;

/// The requests that may still be in flight.
#[derive(Default)]
pub struct Acknowledger(BTreeMap<Token, AbortHandle>);

impl Acknowledger {
    /// Starts an attempt, and reports its outcome to the member.
    pub fn start(
        &mut self,
        deliverer: &Deliverer,
        token: Token,
        handler: Arc<Handler>,
        event: Arc<Event>,
    ) {
        let span = tracing::info_span!(
            "acknowledgement",
            service = "alert",
            topic = %handler.spec().topic,
            handler = %handler.spec().id,
            incident = %event.body.id,
        );
        let member = deliverer.member.clone();
        let services = deliverer.services.clone();
        let is_disabled = deliverer.disabled.contains(&handler.spec().kind);
        let attempt = async move {
            let outcome = if is_disabled {
                permanent("this handler kind is disabled on this member")
            } else {
                send(&services, &handler, &event).await
            };
            log(&handler, &outcome);
            member.tell(Input::Acknowledged { token, outcome });
        };
        self.0.retain(|_, request| !request.is_finished());
        self.0.insert(token, deliverer.runtime.spawn(attempt.instrument(span)).abort_handle());
    }

    /// Aborts an attempt. A request that is still connecting is never sent.
    pub fn cancel(&mut self, token: Token) {
        if let Some(request) = self.0.remove(&token) {
            request.abort();
        }
    }
}

async fn send(services: &Services, handler: &Handler, event: &Arc<Event>) -> Outcome {
    let Action { kind, options } = handler.action();
    let send = pin!(services.acknowledge(kind, options, event));
    panics::catch_async(send).await.unwrap_or_else(|panic| permanent(panic.to_string()))
}

fn log(handler: &Handler, outcome: &Outcome) {
    let Some(text) = outcome.error() else {
        tracing::info!("forwarded the acknowledgement");
        return;
    };
    let error = secrets::redact(handler.spec(), text);
    let text = "failed to forward the acknowledgement";
    if cause_log::is_news(format!("{text}: {}", handler.name())) {
        tracing::warn!(%error, "{text}");
    } else {
        tracing::debug!(%error, "{text}");
    }
}
