//! Tests against a fake SMTP server: STARTTLS, authentication and rejected recipients.

use std::sync::{Arc, Mutex};

use rustls::ServerConfig;
use rustls_pki_types::PrivateKeyDer;
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use super::*;

type Heard = Arc<Mutex<Vec<String>>>;

/// The `offer` of a server that sends an endless line.
const ENDLESS: &str = "";

/// Responds to commands until the client disconnects or starts TLS.
async fn converse(mut stream: impl AsyncBufRead + AsyncWrite + Unpin, offer: &str, heard: &Heard) {
    let mut line = String::new();
    let mut in_text = false;
    let hello = format!("250-here\r\n250 {offer}");
    while stream.read_line(&mut line).await.is_ok_and(|read| read > 0) {
        let said = std::mem::take(&mut line).trim_end().to_owned();
        heard.lock().unwrap().push(said.clone());
        while offer == ENDLESS && stream.write_all(&[b'2'; 4096]).await.is_ok() {}
        let answer = match said.split(' ').next().unwrap_or_default() {
            "." => "250 taken",
            _ if in_text => continue,
            "EHLO" => &hello,
            "AUTH" => "235 welcome",
            "DATA" => "354 go on",
            "RCPT" if said.contains("gone") => "550 unknown",
            "RCPT" if said.contains("away") => "450 not now",
            _ => "250 fine",
        };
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
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key)
        .unwrap();
    let tls = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let heard = Heard::default();
    let server = tokio::spawn({
        let heard = heard.clone();
        async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(play(stream, tls.clone(), offer, heard.clone()));
            }
        }
    });
    let mail = Mail {
        host: "127.0.0.1".to_owned(),
        port,
        login: Some(("me".to_owned(), "sesame".to_owned())),
        any_certificate,
        from: "k@x.example".to_owned(),
        to: to.iter().map(ToString::to_string).collect(),
        subject: subject.to_owned(),
        html: "<b>hot</b>".to_owned(),
    };
    let outcome = attempt("box", mail, &Guard::default()).await;
    server.abort();
    let heard = heard.lock().unwrap().clone();
    (outcome, heard)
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
        (&["a@x", "away@x"], &["a@x"], Some((!TRIES_AGAIN, "away@x: transient error"))),
        (&["a@x", "bob"], &["a@x"], Some((!TRIES_AGAIN, "invalid mail address \"bob\""))),
        (&["gone@x", "away@x"], &[], Some((TRIES_AGAIN, "not now"))),
        (&["gone@x"], &[], Some((!TRIES_AGAIN, "unknown"))),
        (&["Ann <a@x>"], &["a@x"], None),
    ];
    for (to, expect, failure) in cases {
        let (outcome, heard) = send_to(true, "AUTH PLAIN", to, "it is CRITICAL").await;
        let was_sent = heard.iter().any(|said| said == ".");
        let taken = heard.iter().filter_map(|said| said.strip_prefix("RCPT TO:<"));
        let taken = taken.filter(|to| !to.starts_with("gone") && !to.starts_with("away"));
        let taken: Vec<_> = taken.filter(|_| was_sent).map(|to| to.trim_end_matches('>')).collect();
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
