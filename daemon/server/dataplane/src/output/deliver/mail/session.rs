//! One connection to an SMTP server: TLS, the login, and its mails.

use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsFd as _;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use std::{fmt, io};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use connect::{Guard, Trust};
use hmac::{Hmac, KeyInit as _, Mac as _};
use lettre::Address;
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection, AsyncTokioStream};
use lettre::transport::smtp::commands::{Data, Ehlo, Mail as MailFrom, Rcpt, Starttls};
use lettre::transport::smtp::extension::{ClientId, Extension, MailParameter};
use md5::Md5;
use platform::config::address::join;
use receiver::Mail;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// The port that uses TLS from the start.
const IMPLICIT_TLS: u16 = 465;

/// Maximum total size of the server's responses to one mail; enough for a thousand recipients.
const MAX_RESPONSES: usize = 64 << 10;

/// A session that takes longer to begin another mail, or to end, is dropped. A firewall may have
/// forgotten its connection.
const IDLE_RESPONSE_LIMIT: Duration = Duration::from_secs(5);

/// lettre waits for a greeting on each new stream, but a server sends none after STARTTLS.
const GREETING: &[u8] = b"220 ready\r\n";

type Error = Box<dyn std::error::Error + Send + Sync>;

/// A server, and how to log in to it.
#[derive(PartialEq)]
pub(super) struct Server {
    host: String,
    port: u16,
    any_certificate: bool,
    /// User name and password.
    login: Option<(String, String)>,
    token: Option<String>,
    hello: ClientId,
    guard: Guard,
    pub(super) idle_timeout: Duration,
}

/// A connection that is ready for a mail.
pub(super) struct Session {
    connection: AsyncSmtpConnection,
    /// The bytes that the server may still send for the current mail.
    allowance: Arc<AtomicUsize>,
    /// The reason if there is a login, but no way to use it.
    why_anonymous: Option<String>,
}

/// An error after which no recipient has the mail.
pub(super) struct Failure {
    pub(super) is_temporary: bool,
    /// True if the server wants other credentials (RFC 4954, section 6).
    pub(super) is_unauthorized: bool,
    pub(super) text: String,
}

/// A recipient that the server has not accepted.
pub(super) struct Refused {
    pub(super) address: Address,
    pub(super) is_temporary: bool,
    error: smtp::Error,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.address, connect::causes(&self.error))
    }
}

impl Server {
    pub(super) fn new(name: &str, mail: Mail, token: Option<String>, guard: &Guard) -> Self {
        let Mail { host, port, any_certificate, login, idle_timeout, .. } = mail;
        let login = login.map(|login| (login.user, login.password));
        let idle_timeout = idle_timeout.to_std();
        let hello = client_id(name);
        Self {
            host,
            port,
            any_certificate,
            login,
            token,
            hello,
            guard: guard.clone(),
            idle_timeout,
        }
    }

    /// Sends a mail, in the `idle` session if that still works. Returns the session for further
    /// mails, and the recipients that the server has refused.
    pub(super) async fn send(
        &self,
        mut idle: Option<Session>,
        from: &Address,
        to: &[Address],
        text: &[u8],
    ) -> Result<(Session, Vec<Refused>), Failure> {
        // The server may have closed the session, or may limit its number of mails.
        if let Some(session) = &mut idle
            && !matches!(timeout(IDLE_RESPONSE_LIMIT, session.begin(from, to)).await, Ok(Ok(())))
        {
            idle = None;
        }
        let has_begun = idle.is_some();
        let mut session = match idle {
            Some(session) => session,
            None => self.start_session().await.map_err(|error| self.failure(&error, None))?,
        };

        let sent = async {
            if !has_begun {
                session.begin(from, to).await?;
            }
            transfer(&mut session.connection, to, text).await
        };
        match sent.await {
            Ok(refused) => Ok((session, refused)),
            Err(error) => Err(self.failure(&error, session.why_anonymous)),
        }
    }

    async fn start_session(&self) -> Result<Session, Error> {
        let allowance = Arc::new(AtomicUsize::new(MAX_RESPONSES));
        let (mut connection, is_encrypted) = self.open(&allowance).await?;
        // The server may accept the mail without a login.
        let why_anonymous = self.log_in(&mut connection, is_encrypted).await?;
        Ok(Session { connection, allowance, why_anonymous })
    }

    fn failure(&self, error: &Error, why_anonymous: Option<String>) -> Failure {
        let mut text =
            format!("failed to send email through {}: {}", self.host, connect::causes(&**error));
        text.extend(why_anonymous.map(|why| format!(" (not authenticated: {why})")));
        let response = error.downcast_ref::<smtp::Error>();
        let code = response.and_then(smtp::Error::status).map(u16::from);
        Failure {
            is_temporary: !response.is_some_and(smtp::Error::is_permanent),
            is_unauthorized: matches!(code, Some(530 | 534 | 535 | 538)),
            text,
        }
    }

    /// Returns the connection, and whether it is encrypted.
    ///
    /// The STARTTLS of lettre cannot use our TLS configuration, and refuses old certificates even
    /// with `no-verify`. So we keep a second handle of the socket, and start TLS on that.
    async fn open(
        &self,
        allowance: &Arc<AtomicUsize>,
    ) -> Result<(AsyncSmtpConnection, bool), Error> {
        let stream = self.guard.connect(&join(&self.host, self.port)).await?;
        if self.port == IMPLICIT_TLS {
            let stream = self.encrypt(stream).await?;
            return Ok((self.greet(stream, allowance).await?, true));
        }
        let socket = stream.as_fd().try_clone_to_owned()?;
        let mut plain = self.greet(stream, allowance).await?;
        if !plain.can_starttls() {
            return Ok((plain, false));
        }
        plain.command(Starttls).await?;
        drop(plain);
        let stream = self.encrypt(TcpStream::from_std(socket.into())?).await?;
        let (reader, writer) = tokio::io::split(stream);
        let stream = tokio::io::join(GREETING.chain(reader), writer);
        Ok((self.greet(stream, allowance).await?, true))
    }

    async fn encrypt(&self, stream: TcpStream) -> Result<TlsStream<TcpStream>, Error> {
        let trust = if self.any_certificate { Trust::All } else { Trust::System };
        let tls = TlsConnector::from(Arc::new(connect::client_config(&trust.into())?));
        let name = ServerName::try_from(self.host.clone())?;
        Ok(tls.connect(name, stream).await?)
    }

    /// Reads the server's greeting, and asks for its extensions.
    async fn greet<S>(
        &self,
        stream: S,
        allowance: &Arc<AtomicUsize>,
    ) -> Result<AsyncSmtpConnection, smtp::Error>
    where
        S: AsyncRead + AsyncWrite + Send + Sync + Unpin + fmt::Debug + 'static,
    {
        let stream = Box::new(Limited { stream, left: Arc::clone(allowance) });
        AsyncSmtpConnection::connect_with_transport(stream, &self.hello).await
    }

    /// Returns the reason if there is a login, but no way to use it.
    async fn log_in(
        &self,
        connection: &mut AsyncSmtpConnection,
        is_encrypted: bool,
    ) -> Result<Option<String>, Error> {
        let Some((user, password)) = &self.login else { return Ok(None) };
        let (mechanisms, secret) = match &self.token {
            Some(token) => (&[Mechanism::Xoauth2][..], token),
            None => (DEFAULT_MECHANISMS, password),
        };
        // Never send a secret unencrypted to another host.
        let is_safe = is_encrypted || is_this_host(&self.host);
        let is_offered = connection.server_info().get_auth_mechanism(mechanisms).is_some();
        if is_offered && is_safe {
            connection.auth(mechanisms, &Credentials::new(user.clone(), secret.clone())).await?;
            return Ok(None);
        }
        // lettre forgets the mechanisms that it does not have, so ask again.
        let extensions = connection.command(Ehlo::new(self.hello.clone())).await?;
        let offer =
            extensions.message().find_map(|line| line.strip_prefix("AUTH ")).unwrap_or_default();
        if self.token.is_none() && offer.split(' ').any(|mechanism| mechanism == "CRAM-MD5") {
            cram_md5(connection, user, password).await?;
            return Ok(None);
        }
        Ok(Some(match offer {
            _ if is_offered => "the server does not offer STARTTLS".to_owned(),
            "" => "the server does not offer authentication".to_owned(),
            _ if self.token.is_some() => format!("the server offers {offer}, but not XOAUTH2"),
            _ if offer.contains("XOAUTH2") => {
                format!("the server offers {offer}; set oauth-token-url")
            }
            _ => format!("the server offers {offer}, but not PLAIN, LOGIN or CRAM-MD5"),
        }))
    }
}

/// Logs in as RFC 2195 describes. This does not reveal the password.
async fn cram_md5(
    connection: &mut AsyncSmtpConnection,
    user: &str,
    password: &str,
) -> Result<(), Error> {
    let challenge = connection.command("AUTH CRAM-MD5\r\n").await?;
    let challenge = STANDARD.decode(challenge.first_word().unwrap_or_default())?;
    let mac = Hmac::<Md5>::new_from_slice(password.as_bytes()).expect("HMAC takes any key");
    let digest = u128::from_be_bytes(mac.chain_update(challenge).finalize().into_bytes().into());
    connection.command(STANDARD.encode(format!("{user} {digest:032x}")) + "\r\n").await?;
    Ok(())
}

impl Session {
    /// Begins a mail. No recipient can have it yet, so it is safe to begin again after a failure.
    async fn begin(&mut self, from: &Address, to: &[Address]) -> Result<(), smtp::Error> {
        self.allowance.store(MAX_RESPONSES, Ordering::Relaxed);
        let uses_utf8 = to.iter().any(|to| !AsRef::<str>::as_ref(to).is_ascii())
            && self.connection.server_info().supports_feature(Extension::SmtpUtfEight);
        let parameters = if uses_utf8 { vec![MailParameter::SmtpUtfEight] } else { Vec::new() };
        self.connection.command(MailFrom::new(Some(from.clone()), parameters)).await.map(drop)
    }

    pub(super) async fn close(mut self) {
        let _ = timeout(IDLE_RESPONSE_LIMIT, self.connection.quit()).await;
    }
}

/// Completes a mail that has begun, and returns the refused recipients. Fails if all are refused.
async fn transfer(
    connection: &mut AsyncSmtpConnection,
    to: &[Address],
    text: &[u8],
) -> Result<Vec<Refused>, Error> {
    let mut refused = Vec::new();
    for address in to.iter().cloned() {
        match connection.command(Rcpt::new(address.clone(), Vec::new())).await {
            Ok(_) => {}
            Err(error) if error.status().is_some() => {
                refused.push(Refused { address, is_temporary: !error.is_permanent(), error });
            }
            Err(error) => return Err(error.into()),
        }
    }
    if refused.len() == to.len() {
        // Report a temporary error if there is one, so that the mail is retried.
        refused.sort_by_key(|recipient| !recipient.is_temporary);
        return Err(refused.swap_remove(0).error.into());
    }
    connection.command(Data).await?;
    connection.message(text).await?;
    Ok(refused)
}

/// How this member names itself. A strict server rejects an IP address unless it's written as an
/// address literal (RFC 5321, section 4.1.3).
pub(super) fn client_id(name: &str) -> ClientId {
    match name.trim_matches(['[', ']']).parse() {
        Ok(IpAddr::V4(address)) => ClientId::Ipv4(address),
        Ok(IpAddr::V6(address)) => ClientId::Ipv6(address),
        Err(_) => ClientId::Domain(name.to_owned()),
    }
}

fn is_this_host(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// Limits the bytes read from the server, because lettre reads lines of any length.
#[derive(Debug)]
struct Limited<S> {
    stream: S,
    left: Arc<AtomicUsize>,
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
        let left = self.left.load(Ordering::Relaxed).checked_sub(read).ok_or_else(too_much)?;
        self.left.store(left, Ordering::Relaxed);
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
    S: AsyncRead + AsyncWrite + Send + Sync + Unpin + fmt::Debug,
{
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        // Not used by lettre's client.
        Err(io::ErrorKind::Unsupported.into())
    }
}
