//! Limits the connections to the SMTP server, and keeps them open for further mails.

use std::sync::{Arc, Weak};

use lettre::Address;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep_until, timeout};

use super::session::{Failure, Refused, Server, Session};
use crate::output::deliver::ATTEMPT_LIMIT;
use crate::output::deliver::throttle::MAX_WAIT;

/// Microsoft 365 accepts no more connections for one mailbox:
/// learn.microsoft.com/exchange/troubleshoot/send-emails/smtp-submission-improvements.
const MAX_SESSIONS: usize = 3;

/// The sessions of all handlers. A member has only one SMTP server at a time.
#[derive(Clone)]
pub struct Sessions {
    turns: Arc<Semaphore>,
    idle: Arc<Mutex<Vec<Idle>>>,
}

struct Idle {
    server: Arc<Server>,
    session: Session,
    until: Instant,
}

impl Default for Sessions {
    fn default() -> Self {
        Self { turns: Arc::new(Semaphore::new(MAX_SESSIONS)), idle: Arc::default() }
    }
}

impl Sessions {
    /// Returns the recipients that the server has refused. Fails if no one has the mail.
    pub(super) async fn send(
        &self,
        server: &Arc<Server>,
        from: &Address,
        to: &[Address],
        text: &[u8],
    ) -> Result<Vec<Refused>, Failure> {
        let temporary = |text| Failure { is_temporary: true, is_unauthorized: false, text };
        let Ok(_turn) = timeout(MAX_WAIT, self.turns.acquire()).await else {
            return Err(temporary("too many emails are waiting for a connection".to_owned()));
        };
        let sent = timeout(ATTEMPT_LIMIT, server.send(self.take(server), from, to, text)).await;
        let sent = sent.map_err(|_| temporary(format!("no response within {ATTEMPT_LIMIT:?}")))?;
        let (session, refused) = sent?;
        self.keep(server, session);
        Ok(refused)
    }

    /// The session that was used last. Those with another configuration or token are dropped.
    fn take(&self, server: &Arc<Server>) -> Option<Session> {
        let mut idle = self.idle.lock();
        idle.retain(|idle| idle.server == *server);
        idle.pop().map(|idle| idle.session)
    }

    fn keep(&self, server: &Arc<Server>, session: Session) {
        let until = Instant::now() + server.idle_timeout;
        self.idle.lock().push(Idle { server: Arc::clone(server), session, until });
        tokio::spawn(close_expired(Arc::downgrade(&self.idle), until));
    }
}

async fn close_expired(idle: Weak<Mutex<Vec<Idle>>>, at: Instant) {
    sleep_until(at).await;
    let Some(idle) = idle.upgrade() else { return };
    let expired: Vec<Idle> = idle.lock().extract_if(.., |idle| idle.until <= at).collect();
    for Idle { session, .. } in expired {
        session.close().await;
    }
}
