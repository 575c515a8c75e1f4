//! Sends one MQTT message over a new connection.
//!
//! A broker closes a connection when another one uses the same client id, so a member opens only
//! one at a time per broker.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use connect::Guard;
use notify::Outcome;
use receiver::{MqttMessage, Options};
use rumqttc::{
    AsyncClient, Broker, EventLoop, MqttOptions, PublishOptions, QoS, TlsConfiguration, Transport,
};

use super::http::tls_config;
use super::{ATTEMPT_LIMIT, permanent, retryable, within};

/// How long to wait for a clean disconnect.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Maximum sizes of incoming and outgoing packets. The largest event fits.
const MAX_RESPONSE: usize = 10 << 10;
const MAX_MESSAGE: usize = 8 << 20;

/// Held by the current connection to a broker.
type BrokerLock = Arc<tokio::sync::Mutex<()>>;

#[derive(Default)]
pub struct Publisher {
    locks: Mutex<BTreeMap<(String, u16), BrokerLock>>,
}

impl Publisher {
    pub(super) async fn attempt(
        &self,
        message: MqttMessage,
        section: &Options,
        guard: &Guard,
    ) -> Outcome {
        let broker = (message.host.clone(), message.port);
        let lock = {
            let mut locks = self.locks.lock().unwrap_or_else(PoisonError::into_inner);
            locks.entry(broker).or_default().clone()
        };
        let _lock = lock.lock().await;
        within(ATTEMPT_LIMIT, send(message, section, guard.clone())).await
    }
}

async fn send(message: MqttMessage, section: &Options, guard: Guard) -> Result<(), Outcome> {
    let MqttMessage { host, port, .. } = &message;
    let failed = |why: String| retryable(format!("failed to publish to mqtt {host}:{port}: {why}"));
    let mut options = MqttOptions::new(&message.client, Broker::tcp(host, *port));
    options.set_socket_connector(move |address, _| {
        let guard = guard.clone();
        async move { guard.connect(&address).await }
    });
    options.set_clean_session(true).set_max_packet_size(MAX_RESPONSE, MAX_MESSAGE);
    if let Some((user, password)) = &message.login {
        options.set_credentials(user, password.clone());
    }
    if message.is_encrypted {
        let config = TlsConfiguration::Rustls(tls_config(section).map_err(permanent)?);
        options.set_transport(Transport::tls_with_config(config));
    }
    let quality = match message.quality {
        0 => QoS::AtMostOnce,
        1 => QoS::AtLeastOnce,
        _ => QoS::ExactlyOnce,
    };
    let (client, mut events) = AsyncClient::builder(options).capacity(2).build();
    let how = PublishOptions::new(quality).retain(message.is_retained);
    let payload = message.payload.clone();
    let notice = client.publish_tracked(message.topic.clone(), payload, how).await;
    let notice = notice.map_err(|e| permanent(format!("invalid MQTT topic: {e}")))?;
    let done = tokio::select! {
        biased;
        done = notice.wait_async() => done.map(drop).map_err(|e| e.to_string()),
        why = drive(&mut events) => Err(why),
    };
    done.map_err(failed)?;
    if client.disconnect().await.is_ok() {
        let _ = tokio::time::timeout(DISCONNECT_TIMEOUT, drive(&mut events)).await;
    }
    Ok(())
}

/// Drives the connection until it ends, and returns the reason.
async fn drive(events: &mut EventLoop) -> String {
    loop {
        if let Err(error) = events.poll().await {
            return error.to_string();
        }
    }
}
