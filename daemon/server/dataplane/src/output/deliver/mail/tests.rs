//! Tests against a fake SMTP server: STARTTLS, authentication and rejected recipients.

use std::sync::{Arc, Mutex};

use receiver::MailLogin;
use rustls::ServerConfig;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls_pki_types::PrivateKeyDer;
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use super::*;

type Heard = Arc<Mutex<Vec<String>>>;

/// The `offer` of a server that sends an endless line.
const ENDLESS: &str = "";

/// The `offer` of a server that hangs up on the second mail of a session.
const ONE_MAIL: &str = "ONEMAIL";

/// Responds to commands until the client disconnects or starts TLS.
async fn converse(mut stream: impl AsyncBufRead + AsyncWrite + Unpin, offer: &str, heard: &Heard) {
    let mut line = String::new();
    let mut in_text = false;
    let mut has_mail = false;
    let hello = format!("250-here\r\n250 {offer}");
    while stream.read_line(&mut line).await.is_ok_and(|read| read > 0) {
        let said = std::mem::take(&mut line).trim_end().to_owned();
        heard.lock().unwrap().push(said.clone());
        while offer == ENDLESS && stream.write_all(&[b'2'; 4096]).await.is_ok() {}
        let count = |start: &str| {
            heard.lock().unwrap().iter().filter(|line| line.starts_with(start)).count()
        };
        let answer = match said.split(' ').next().unwrap_or_default() {
            "." => "250 taken",
            _ if in_text => continue,
            "EHLO" => &hello,
            // The challenge of RFC 2195.
            "AUTH" if said == "AUTH CRAM-MD5" => {
                "334 PDE4OTYuNjk3MTcwOTUyQHBvc3RvZmZpY2UucmVzdG9uLm1jaS5uZXQ+"
            }
            "AUTH" => "235 welcome",
            "MAIL" if offer == ONE_MAIL && has_mail => return,
            "MAIL" if offer.starts_with("AUTH") && count("AUTH") == 0 => "530 log in first",
            "DATA" => "354 go on",
            "RCPT" if said.contains("gone") => "550 unknown",
            "RCPT" if said.contains("away") => "450 not now",
            "RCPT" if said.contains("late") && count(&said) == 1 => "450 not now",
            _ => "250 fine",
        };
        has_mail |= said == ".";
        in_text = said == "DATA" || (in_text && said != ".");
        stream.write_all(format!("{answer}\r\n").as_bytes()).await.unwrap();
        if said == "STARTTLS" {
            return;
        }
    }
}

async fn play(mut stream: TcpStream, tls: TlsAcceptor, offer: &str, heard: Heard) {
    stream.write_all(b"220 here\r\n").await.unwrap();
    converse(BufReader::new(&mut stream), "STARTTLS", &heard).await;
    if let Ok(stream) = tls.accept(stream).await {
        converse(BufReader::new(stream), offer, &heard).await;
    }
}

/// Shows a self-signed certificate that claims this version of X.509.
fn acceptor(version: u8) -> TlsAcceptor {
    const VERSION_3: [u8; 5] = [0xa0, 3, 2, 1, 2];
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let mut certificate = made.cert.der().to_vec();
    let at = certificate.windows(VERSION_3.len()).position(|bytes| bytes == VERSION_3).unwrap();
    certificate[at + 4] = version - 1;
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let provider = Arc::new(connect::crypto_provider());
    let key = provider.key_provider.load_private_key(key).unwrap();
    let pair = CertifiedKey::new(vec![certificate.into()], key);
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(pair)));
    TlsAcceptor::from(Arc::new(config))
}

/// Sends one mail to a server with a self-signed certificate, which offers this extension after
/// STARTTLS. Returns the outcome and the lines that the server received.
async fn send(any_certificate: bool, offer: &'static str) -> (Outcome, Vec<String>) {
    send_to(any_certificate, offer, &["a@x.example", "b@x.example"], "it is\nCRITICAL").await
}

async fn send_to(
    any_certificate: bool,
    offer: &'static str,
    to: &[&str],
    subject: &str,
) -> (Outcome, Vec<String>) {
    send_with(None, any_certificate, offer, to, subject).await
}

async fn send_with(
    token: Option<&str>,
    any_certificate: bool,
    offer: &'static str,
    to: &[&str],
    subject: &str,
) -> (Outcome, Vec<String>) {
    let (port, heard) = serve(any_certificate, offer).await;
    let mail = mail(port, any_certificate, to, subject);
    let token = token.map(str::to_owned);
    let outcome = attempt(&Sessions::default(), "box", mail, token, &Guard::default()).await;
    let heard = heard.lock().unwrap().clone();
    (outcome, heard)
}

/// Starts a server, and returns its port.
async fn serve(any_certificate: bool, offer: &'static str) -> (u16, Heard) {
    // A client that accepts any certificate must accept an old one, too.
    let tls = acceptor(if any_certificate { 1 } else { 3 });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let heard = Heard::default();
    tokio::spawn({
        let heard = heard.clone();
        async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(play(stream, tls.clone(), offer, heard.clone()));
            }
        }
    });
    (port, heard)
}

fn mail(port: u16, any_certificate: bool, to: &[&str], subject: &str) -> Mail {
    Mail {
        idle_timeout: model::Duration::from_secs(3600),
        host: "127.0.0.1".to_owned(),
        port,
        login: Some(MailLogin {
            user: "tim".to_owned(),
            password: "tanstaaftanstaaf".to_owned(),
            token_request: None,
        }),
        any_certificate,
        from: "k@x.example".to_owned(),
        to: to.iter().map(ToString::to_string).collect(),
        subject: subject.to_owned(),
        html: "<b>hot</b>".to_owned(),
        text: None,
    }
}

async fn send_in(sessions: &Sessions, mail: Mail) {
    assert_eq!(attempt(sessions, "box", mail, None, &Guard::default()).await, Outcome::Delivered);
}

fn count(heard: &Heard, line: &str) -> usize {
    heard.lock().unwrap().iter().filter(|said| *said == line).count()
}

#[tokio::test]
async fn a_burst_shares_three_sessions() {
    let (port, heard) = serve(true, "AUTH PLAIN").await;
    let sessions = Sessions::default();
    let mails = (0..40).map(|_| send_in(&sessions, mail(port, true, &["a@x"], "hot")));
    futures::future::join_all(mails).await;
    assert_eq!((count(&heard, "."), count(&heard, "STARTTLS")), (40, 3));
}

#[tokio::test]
async fn a_session_that_the_server_ends_costs_no_mail() {
    let (port, heard) = serve(true, ONE_MAIL).await;
    let sessions = Sessions::default();
    for _ in 0..3 {
        send_in(&sessions, mail(port, true, &["a@x"], "hot")).await;
    }
    assert_eq!((count(&heard, "."), count(&heard, "STARTTLS")), (3, 3));
}

#[tokio::test]
async fn a_session_is_not_reused_for_another_login_and_ends_when_idle() {
    let (port, heard) = serve(true, "8BITMIME").await;
    let sessions = Sessions::default();
    let new = || mail(port, true, &["a@x"], "hot");
    send_in(&sessions, new()).await;
    send_in(&sessions, Mail { login: None, ..new() }).await;
    assert_eq!(count(&heard, "STARTTLS"), 2);

    send_in(&sessions, Mail { idle_timeout: model::Duration(1), ..new() }).await;
    let has_quit = async {
        while count(&heard, "QUIT") == 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(crate::DEADLINE, has_quit).await.expect("the session ends");
}

#[tokio::test]
async fn a_login_follows_starttls() {
    let (outcome, heard) = send(true, "AUTH PLAIN").await;
    assert_eq!(outcome, Outcome::Delivered);
    let at = |text: &str| heard.iter().position(|said| said.starts_with(text)).expect(text);
    assert!(at("STARTTLS") < at("AUTH PLAIN "), "{heard:?}");
    assert!(at("RCPT TO:<a@x.example>") < at("RCPT TO:<b@x.example>"));
    assert!(at("Subject: it is CRITICAL") < at("<b>hot</b>"));
    assert!(at("Content-Type: text/html; charset=utf-8") < at("<b>hot</b>"));
}

#[tokio::test]
async fn the_login_is_one_that_the_server_offers_or_else_the_error_says_why_not() {
    // The token, the server's offer, and a line that it gets or a part of the error.
    for (token, offer, expect) in [
        (None, "AUTH CRAM-MD5", Ok("dGltIGI5MTNhNjAyYzdlZGE3YTQ5NWI0ZTZlNzMzNGQzODkw")),
        (Some("t"), "AUTH LOGIN XOAUTH2", Ok("AUTH XOAUTH2 dXNlcj10aW0BYXV0aD1CZWFyZXIgdAEB")),
        (
            None,
            "AUTH XOAUTH2",
            Err("not authenticated: the server offers XOAUTH2; set oauth-token-url"),
        ),
        (None, "AUTH NTLM", Err("offers NTLM, but not PLAIN, LOGIN or CRAM-MD5")),
        (Some("t"), "AUTH PLAIN CRAM-MD5", Err("but not XOAUTH2")),
    ] {
        match (send_with(token, true, offer, &["a@x"], "hot").await, expect) {
            ((Outcome::Delivered, heard), Ok(line)) => {
                assert!(heard.iter().any(|said| said == line), "{heard:?}");
            }
            ((Outcome::Unavailable { text }, _), Err(part)) => {
                assert!(text.contains(part), "{text}");
            }
            (other, _) => panic!("{offer}: {other:?}"),
        }
    }
}

#[tokio::test]
async fn only_a_deferred_recipient_gets_the_mail_again() {
    let (outcome, heard) = send_to(true, "AUTH PLAIN", &["a@x", "late@x"], "hot").await;
    assert_eq!(outcome, Outcome::Delivered);
    let steps: Vec<_> =
        heard.iter().filter(|line| line.starts_with("RCPT") || *line == ".").collect();
    assert_eq!(steps, ["RCPT TO:<a@x>", "RCPT TO:<late@x>", ".", "RCPT TO:<late@x>", "."]);
}

#[tokio::test]
async fn nothing_is_sent_to_a_server_with_an_unknown_certificate() {
    let (outcome, heard) = send(false, "AUTH PLAIN").await;
    assert!(matches!(outcome, Outcome::Failed { retryable: true, .. }), "{outcome:?}");
    assert_eq!(heard.last().map(String::as_str), Some("STARTTLS"), "{heard:?}");
}

#[tokio::test]
async fn a_server_without_logins_gets_none() {
    let (outcome, heard) = send(true, "8BITMIME").await;
    assert_eq!(outcome, Outcome::Delivered);
    assert!(heard.iter().all(|said| !said.starts_with("AUTH")), "{heard:?}");
}

#[tokio::test]
async fn a_server_that_never_ends_its_line_is_given_up() {
    let (outcome, _) = send(true, ENDLESS).await;
    let Outcome::Failed { retryable: true, text } = outcome else { panic!("{outcome:?}") };
    assert!(text.ends_with("the server sent more than 65536 bytes"), "{text}");
}

#[tokio::test]
async fn accepted_recipients_get_the_mail_and_the_others_are_reported() {
    const TRIES_AGAIN: bool = true;
    // Recipients, those who receive it, and for a failure: retryable, and a part of the message.
    type Case = (&'static [&'static str], &'static [&'static str], Option<(bool, &'static str)>);
    let cases: [Case; 6] = [
        (
            &["a@x", "gone@x", "b@x"],
            &["a@x", "b@x"],
            Some((!TRIES_AGAIN, "gone@x: permanent error")),
        ),
        (
            &["a@x", "away@x"],
            &["a@x"],
            Some((!TRIES_AGAIN, "(450): not now (retried for 30 minutes)")),
        ),
        (&["a@x", "bob"], &["a@x"], Some((!TRIES_AGAIN, "invalid email address \"bob\""))),
        (&["gone@x", "away@x"], &[], Some((TRIES_AGAIN, "not now"))),
        (&["gone@x"], &[], Some((!TRIES_AGAIN, "unknown"))),
        (&["Ann <a@x>"], &["a@x"], None),
    ];
    for (to, expect, failure) in cases {
        let (outcome, heard) = send_to(true, "AUTH PLAIN", to, "it is CRITICAL").await;
        let was_sent = heard.iter().any(|said| said == ".");
        let taken = heard.iter().filter_map(|said| said.strip_prefix("RCPT TO:<"));
        let taken = taken.filter(|to| !to.starts_with("gone") && !to.starts_with("away"));
        let taken: Vec<_> =
            if was_sent { taken.map(|to| to.trim_end_matches('>')).collect() } else { Vec::new() };
        assert_eq!(taken, expect, "{to:?}");
        match (failure, outcome) {
            (None, outcome) => assert_eq!(outcome, Outcome::Delivered),
            (Some((again, names)), Outcome::Failed { retryable, text }) => {
                assert!(again == retryable && text.contains(names), "{to:?}: {retryable} {text}");
            }
            (_, outcome) => panic!("{to:?}: {outcome:?}"),
        }
    }
}

#[tokio::test]
async fn a_subject_keeps_its_spaces_and_no_line_is_too_long() {
    let to = ["a@x.example"];
    let (_, heard) = send_to(true, "AUTH PLAIN", &to, "[ops]  CRITICAL:  host ").await;
    // The fake server trims the ends of lines.
    assert!(heard.iter().any(|said| said == "Subject: [ops]  CRITICAL:  host"), "{heard:?}");
    assert!(heard.iter().any(|said| said.starts_with("Message-ID: <") && said.ends_with("@box>")));
    let (outcome, heard) = send_to(true, "AUTH PLAIN", &to, &"x".repeat(1500)).await;
    assert_eq!(outcome, Outcome::Delivered);
    assert!(heard.iter().all(|said| said.len() <= 998), "{heard:?}");
}

#[tokio::test]
async fn a_name_with_punctuation_is_encoded() {
    let to = ["Lee, Ann (on call) <a@x.example>", "b@x.example (Bö \\\"B\\\")"];
    let (outcome, heard) = send_to(true, "SIZE", &to, "hot").await;
    assert_eq!(outcome, Outcome::Delivered);
    let name = base64::Engine::encode(&base64::prelude::BASE64_STANDARD, "Lee, Ann (on call)");
    let header = format!("To: =?utf-8?b?{name}?= <a@x.example>");
    for start in ["RCPT TO:<a@x.example>", "RCPT TO:<b@x.example>", &header] {
        assert!(heard.iter().any(|said| said.starts_with(start)), "{start}: {heard:?}");
    }
}

#[test]
fn an_ip_address_greets_as_an_address_literal() {
    for (name, expect) in [
        ("192.0.2.1", "[192.0.2.1]"),
        ("2001:db8::1", "[IPv6:2001:db8::1]"),
        ("[2001:db8::1]", "[IPv6:2001:db8::1]"),
        ("box.example", "box.example"),
    ] {
        assert_eq!(session::client_id(name).to_string(), expect);
    }
}
