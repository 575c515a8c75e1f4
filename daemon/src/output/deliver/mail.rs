//! Sends one email over a new connection. All recipients that the server accepts get it; the
//! outcome lists the others.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use connect::{Guard, Trust};
use lettre::message::header::{ContentType, MIME_VERSION_1_0};
use lettre::message::{Mailbox, MessageBuilder};
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, AsyncTokioStream, TlsParameters};
use lettre::transport::smtp::commands::{Data, Mail as MailFrom, Rcpt};
use lettre::transport::smtp::extension::{ClientId, Extension, MailParameter};
use lettre::{Address, Message};
use notify::Outcome;
use receiver::Mail;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsConnector;
use uuid::Uuid;

use super::{ATTEMPT_LIMIT, permanent, within};

/// The port that uses TLS from the start.
const IMPLICIT_TLS: u16 = 465;

/// Maximum total size of the server's responses; enough for a thousand recipients.
const MAX_RESPONSES: usize = 64 << 10;

/// Maximum size of a word in the subject. A line has at most 998 bytes and is only folded between
/// words.
const MAX_WORD: usize = 900;

type Error = Box<dyn std::error::Error + Send + Sync>;

/// `name` is the host name of this member.
pub(super) async fn attempt(name: &str, mail: Mail, guard: &Guard) -> Outcome {
    within(ATTEMPT_LIMIT, deliver(name, mail, guard)).await
}

async fn deliver(name: &str, mail: Mail, guard: &Guard) -> Result<(), Outcome> {
    let from = mailbox(&mail.from).map_err(permanent)?;
    let mut left_out = Vec::new();
    let to = mail.to.iter().filter_map(|to| mailbox(to).map_err(|why| left_out.push(why)).ok());
    let to: Vec<Mailbox> = to.collect();
    if to.is_empty() {
        return Err(permanent(left_out.join("; ")));
    }
    let text = message(name, &mail, &from, &to).map_err(permanent)?;
    let failed = |error: Error| Outcome::Failed {
        retryable: !error.downcast_ref().is_some_and(smtp::Error::is_permanent),
        text: format!("failed to send mail through {}: {}", mail.host, connect::causes(&*error)),
    };
    let server = open(name, &mail, guard).await.map_err(failed)?;
    left_out.extend(send(server, from.email, &to, &text).await.map_err(failed)?);
    if left_out.is_empty() {
        return Ok(());
    }
    // A retry would send a duplicate to the other recipients.
    Err(permanent(format!("the mail was sent, but not to all recipients: {}", left_out.join("; "))))
}

fn mailbox(address: &str) -> Result<Mailbox, String> {
    address.trim().parse().map_err(|e| format!("invalid mail address {address:?}: {e}"))
}

/// The complete message with its headers.
fn message(name: &str, mail: &Mail, from: &Mailbox, to: &[Mailbox]) -> Result<Vec<u8>, String> {
    let message = Message::builder().from(from.clone());
    let message = to.iter().cloned().fold(message, MessageBuilder::to);
    let message = message
        .subject(subject(&mail.subject))
        .message_id(Some(format!("<{}@{name}>", Uuid::new_v4())))
        .header(MIME_VERSION_1_0)
        .header(ContentType::TEXT_HTML)
        .body(mail.html.clone())
        .map_err(|e| format!("failed to write the mail: {e}"))?;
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

/// Sends the mail and returns the rejected recipients with the reasons. Fails if all are rejected.
async fn send(
    mut server: AsyncSmtpConnection,
    from: Address,
    to: &[Mailbox],
    text: &[u8],
) -> Result<Vec<String>, Error> {
    let is_wide = to.iter().any(|to| !AsRef::<str>::as_ref(&to.email).is_ascii())
        && server.server_info().supports_feature(Extension::SmtpUtfEight);
    let parameters = if is_wide { vec![MailParameter::SmtpUtfEight] } else { Vec::new() };
    server.command(MailFrom::new(Some(from), parameters)).await?;
    let mut refused = Vec::new();
    for Mailbox { email, .. } in to {
        match server.command(Rcpt::new(email.clone(), Vec::new())).await {
            Ok(_) => {}
            Err(error) if error.status().is_some() => refused.push((email, error)),
            Err(error) => return Err(error.into()),
        }
    }
    if refused.len() == to.len() {
        // Report a transient error if there is one, so that the mail is retried.
        refused.sort_by_key(|(_, error)| error.is_permanent());
        let (_, error) = refused.swap_remove(0);
        return Err(error.into());
    }
    server.command(Data).await?;
    server.message(text).await?;
    let _ = server.quit().await;
    let why = |(email, error)| format!("{email}: {}", connect::causes(&error));
    Ok(refused.into_iter().map(why).collect())
}

/// Connects and logs in.
async fn open(name: &str, mail: &Mail, guard: &Guard) -> Result<AsyncSmtpConnection, Error> {
    let stream = guard.connect(&crate::config::address::join(&mail.host, mail.port)).await?;
    let mut is_encrypted = mail.port == IMPLICIT_TLS;
    let stream: Box<dyn AsyncTokioStream> = if is_encrypted {
        let trust = if mail.any_certificate { Trust::All } else { Trust::System };
        let tls = TlsConnector::from(Arc::new(connect::client_config(&trust.into())?));
        let stream = tls.connect(ServerName::try_from(mail.host.clone())?, stream).await?;
        Box::new(Limited { stream, left: MAX_RESPONSES })
    } else {
        Box::new(Limited { stream, left: MAX_RESPONSES })
    };
    let hello = ClientId::Domain(name.to_owned());
    let mut server = AsyncSmtpConnection::connect_with_transport(stream, &hello).await?;
    if !is_encrypted && server.can_starttls() {
        let tls = TlsParameters::builder(mail.host.clone())
            .dangerous_accept_invalid_certs(mail.any_certificate)
            .dangerous_accept_invalid_hostnames(mail.any_certificate)
            .build()?;
        server.starttls(tls, &hello).await?;
        is_encrypted = true;
    }
    // Never send a password unencrypted to another host. The server may accept the mail without it.
    if let Some((user, password)) = mail.login.clone()
        && (is_encrypted || is_this_host(&mail.host))
    {
        match server.auth(DEFAULT_MECHANISMS, &Credentials::new(user, password)).await {
            // The server does not support authentication.
            Err(error) if error.is_client() => {}
            logged_in => drop(logged_in?),
        }
    }
    Ok(server)
}

fn is_this_host(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// Limits the bytes read from the server, because lettre reads lines of any length.
#[derive(Debug)]
struct Limited<S> {
    stream: S,
    left: usize,
}

impl<S: AsyncRead + Unpin> AsyncRead for Limited<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        let read = buffer.filled().len() - before;
        let too_much =
            || io::Error::other(format!("the server sent more than {MAX_RESPONSES} bytes"));
        self.left = self.left.checked_sub(read).ok_or_else(too_much)?;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Limited<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

impl<S> AsyncTokioStream for Limited<S>
where
    S: AsyncRead + AsyncWrite + Send + Sync + Unpin + std::fmt::Debug,
{
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        // Not used by lettre's client.
        Err(io::ErrorKind::Unsupported.into())
    }
}

#[cfg(test)]
mod tests;
