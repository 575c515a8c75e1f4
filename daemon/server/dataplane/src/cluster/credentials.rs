//! Authenticates calls between members with the current cluster keys.
//!
//! An invited member accepts only a caller that has the invitation code, and only the call that
//! delivers the cluster key. The code grants nothing else. After that call the member authenticates
//! like any other.

use std::sync::Arc;
use std::time::{Duration, Instant};

use gossip::Key;
use parking_lot::{Mutex, MutexGuard};
use platform::access::tls::{self, Acceptor, ClientCertificates};
use rpc::Call;
use tokio::sync::watch;

use super::call::Clients;
use super::write_connections::WriteConnections;

/// How long the code of an invitation is valid.
const INVITATION_LIFETIME: Duration = Duration::from_hours(1);

/// Client and server credentials. A key change applies to all later connections.
pub struct Credentials {
    state: Mutex<KeysInUse>,
    acceptor: watch::Sender<Acceptor>,
}

struct KeysInUse {
    configured: Vec<Key>,
    /// The cluster's generated key, used if none is configured.
    own: Key,
    clients: Clients,
}

impl KeysInUse {
    fn ring(&self) -> Vec<Key> {
        if self.configured.is_empty() { vec![self.own.clone()] } else { self.configured.clone() }
    }
}

impl Credentials {
    /// # Errors
    /// If TLS cannot be set up from the keys.
    pub fn new(configured: Vec<Key>, own: Key) -> anyhow::Result<Self> {
        let ring = if configured.is_empty() { vec![own.clone()] } else { configured.clone() };
        let tls = tls::keyed(&ring)?;
        let clients = Clients::new(tls.client)?;
        Ok(Self {
            state: Mutex::new(KeysInUse { configured, own, clients }),
            acceptor: watch::Sender::new(tls.acceptor),
        })
    }

    /// The TLS acceptor for the RPC port.
    pub fn acceptor(&self) -> watch::Receiver<Acceptor> {
        self.acceptor.subscribe()
    }

    /// True if a caller that presented these certificates may make this call.
    pub fn permits(&self, call: Call, shown: &ClientCertificates) -> bool {
        self.acceptor.borrow().permits(call, shown)
    }

    /// The client for calls to members.
    pub(crate) fn client(&self, call: Call) -> reqwest::Client {
        self.state().clients.for_call(call)
    }

    pub(super) fn write_connections(&self) -> Arc<WriteConnections> {
        self.state().clients.writing.clone()
    }

    /// True if the keys come from the configuration.
    pub fn are_configured(&self) -> bool {
        !self.state().configured.is_empty()
    }

    /// The keys in use.
    pub(crate) fn keys(&self) -> Vec<Key> {
        self.state().ring()
    }

    /// The cluster's generated key.
    pub fn own(&self) -> Key {
        self.state().own.clone()
    }

    /// Replaces the configured keys.
    pub(crate) fn set_configured(&self, keys: Vec<Key>) {
        let mut state = self.state();
        state.configured = keys;
        self.renew(&mut state);
    }

    /// Replaces the cluster's generated key.
    pub fn set_own(&self, key: Key) {
        let mut state = self.state();
        state.own = key;
        self.renew(&mut state);
    }

    /// Accepts the cluster key, once, from a caller that has this code. Revokes any earlier code.
    ///
    /// # Errors
    /// If TLS cannot be set up from the code. An earlier code then stays valid.
    pub fn invite(&self, code: Key) -> anyhow::Result<()> {
        let acceptor = tls::keyed(&[code])?.acceptor;
        self.acceptor.send_replace(acceptor.for_invitation(Instant::now() + INVITATION_LIFETIME));
        Ok(())
    }

    /// Revokes a pending invitation, because this member has joined a cluster.
    pub fn end_invitation(&self) {
        if self.acceptor.borrow().is_for_invitation() {
            self.renew(&mut self.state());
        }
    }

    /// Issues new certificates from the current keys.
    fn renew(&self, state: &mut KeysInUse) {
        let renewed = tls::keyed(&state.ring()).and_then(|tls| {
            state.clients = Clients::new(tls.client)?;
            self.acceptor.send_replace(tls.acceptor);
            Ok(())
        });
        if let Err(error) = renewed {
            tracing::error!(service = "rpc", %error, "failed to create certificates from the cluster keys");
        }
    }

    fn state(&self) -> MutexGuard<'_, KeysInUse> {
        self.state.lock()
    }
}
