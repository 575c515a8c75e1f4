//! Sends one email. All recipients that the server accepts get it; the outcome lists the others.

mod pool;
mod session;

use std::sync::Arc;
use std::time::Duration;

use connect::Guard;
use lettre::message::header::{ContentType, MIME_VERSION_1_0};
use lettre::message::{Mailbox, MessageBuilder, MultiPart};
use lettre::{Address, Message};
use notify::Outcome;
use receiver::Mail;
use tokio::sync::Semaphore;
use tracing::Instrument as _;
use uuid::Uuid;

use super::{permanent, retryable};
pub use pool::Sessions;
use session::{Failure, Refused, Server};

/// Maximum size of a word in the subject. A line has at most 998 bytes and is only folded between
/// words.
const MAX_WORD: usize = 900;

/// Seconds before each retry for recipients that the server has deferred. Greylisting lasts a few
/// minutes.
const RETRY_DELAYS: [u64; 9] = [1, 2, 5, 30, 60, 120, 240, 480, 840];

/// How long an attempt waits for those retries. Later events of the alert wait as long, for all
/// recipients.
const DEFERRED_WAIT: Duration = Duration::from_secs(10);

/// Limits the number of mails with deferred recipients.
static DEFERRED: Semaphore = Semaphore::const_new(1_000);

/// A mail that is ready to be sent.
struct Outgoing {
    sessions: Sessions,
    server: Arc<Server>,
    from: Address,
    text: Vec<u8>,
}

/// `name` is the host name of this member, and `token` the OAuth access token, if the login needs
/// one.
pub(super) async fn attempt(
    sessions: &Sessions,
    name: &str,
    mail: Mail,
    token: Option<String>,
    guard: &Guard,
) -> Outcome {
    deliver(sessions, name, mail, token, guard).await.err().unwrap_or(Outcome::Delivered)
}

async fn deliver(
    sessions: &Sessions,
    name: &str,
    mail: Mail,
    token: Option<String>,
    guard: &Guard,
) -> Result<(), Outcome> {
    let from = mailbox(&mail.from).map_err(permanent)?;
    let mut left_out = Vec::new();
    let mut to = Vec::new();
    for address in &mail.to {
        match mailbox(address) {
            Ok(mailbox) => to.push(mailbox),
            Err(why) => left_out.push(why),
        }
    }
    if to.is_empty() {
        return Err(permanent(left_out.join("; ")));
    }
    let text = message(name, &mail, &from, &to).map_err(permanent)?;
    let server = Arc::new(Server::new(name, mail, token, guard));
    let outgoing = Outgoing { sessions: sessions.clone(), server, from: from.email, text };
    let to: Vec<Address> = to.into_iter().map(|mailbox| mailbox.email).collect();
    let refused = outgoing.send(&to).await.map_err(|failure| match failure {
        Failure { is_unauthorized: true, text, .. } => Outcome::Unavailable { text },
        Failure { is_temporary: true, text, .. } => retryable(text),
        Failure { text, .. } => permanent(text),
    })?;

    let (deferred, rejected): (Vec<_>, Vec<_>) =
        refused.into_iter().partition(|recipient| recipient.is_temporary);
    left_out.extend(rejected.iter().map(Refused::to_string));
    if !deferred.is_empty() {
        left_out.extend(wait_for_retries(outgoing, deferred).await);
    }
    if left_out.is_empty() {
        return Ok(());
    }
    // Another attempt would send a duplicate to the other recipients.
    Err(permanent(format!(
        "the email was sent, but not to all recipients: {}",
        left_out.join("; ")
    )))
}

/// Retries for the deferred recipients. Returns a reason for each one that still lacks the mail
/// after [`DEFERRED_WAIT`]; the retries then go on in the background.
async fn wait_for_retries(outgoing: Outgoing, deferred: Vec<Refused>) -> Vec<String> {
    let reasons = |refused: &[Refused]| refused.iter().map(Refused::to_string).collect::<Vec<_>>();
    let first_reasons = reasons(&deferred);
    let Ok(permit) = DEFERRED.try_acquire() else { return first_reasons };
    let retries = async move {
        let _permit = permit;
        outgoing.retry(deferred).await
    };
    match tokio::time::timeout(DEFERRED_WAIT, tokio::spawn(retries.in_current_span())).await {
        Ok(Ok(refused)) => reasons(&refused),
        _ => first_reasons
            .iter()
            .map(|reason| format!("{reason} (retried for 30 minutes)"))
            .collect(),
    }
}

impl Outgoing {
    /// Returns the recipients that the server has refused. Fails if no one has the mail.
    async fn send(&self, to: &[Address]) -> Result<Vec<Refused>, Failure> {
        self.sessions.send(&self.server, &self.from, to, &self.text).await
    }

    /// Sends the mail to the deferred recipients until all have it. Returns those that never got
    /// it.
    async fn retry(self, mut refused: Vec<Refused>) -> Vec<Refused> {
        for delay in RETRY_DELAYS {
            let deferred = refused.iter().filter(|recipient| recipient.is_temporary);
            let to: Vec<Address> = deferred.map(|recipient| recipient.address.clone()).collect();
            if to.is_empty() {
                break;
            }
            tokio::time::sleep(Duration::from_secs(delay)).await;
            match self.send(&to).await {
                Ok(again) => {
                    refused.retain(|recipient| !recipient.is_temporary);
                    refused.extend(again);
                }
                Err(failure) if failure.is_temporary => {}
                Err(_) => break,
            }
        }
        for error in &refused {
            tracing::error!(%error, "gave up sending the email to a recipient");
        }
        refused
    }
}

fn mailbox(address: &str) -> Result<Mailbox, String> {
    let receiver::Mailbox { name, address } = receiver::Mailbox::parse(address)?;
    let email = address.parse().map_err(|e| format!("invalid email address {address:?}: {e}"))?;
    Ok(Mailbox::new(name, email))
}

/// The complete message with its headers.
fn message(name: &str, mail: &Mail, from: &Mailbox, to: &[Mailbox]) -> Result<Vec<u8>, String> {
    let message = Message::builder().from(from.clone());
    let message = to.iter().cloned().fold(message, MessageBuilder::to);
    let message = message.subject(subject(&mail.subject)).message_id(Some(format!(
        "<{}@{}>",
        Uuid::new_v4(),
        session::client_id(name)
    )));
    let html = mail.html.clone();
    let message = match &mail.text {
        Some(text) => message.multipart(MultiPart::alternative_plain_html(text.clone(), html)),
        None => message.header(MIME_VERSION_1_0).header(ContentType::TEXT_HTML).body(html),
    };
    let message = message.map_err(|e| format!("failed to build the email: {e}"))?;
    let mut text = message.formatted();
    // The SMTP client terminates the last line itself.
    if text.ends_with(b"\r\n") {
        text.truncate(text.len() - 2);
    }
    Ok(text)
}

/// Replaces line breaks with spaces, and truncates words that do not fit on a line.
fn subject(text: &str) -> String {
    let text = text.replace("\r\n", " ").replace(['\r', '\n'], " ");
    let word = |word: &str| match word.floor_char_boundary(MAX_WORD) {
        end if end < word.len() => format!("{}…", &word[..end]),
        _ => word.to_owned(),
    };
    text.split(' ').map(word).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests;
