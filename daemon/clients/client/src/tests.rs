//! Calls to servers that are not members. The `cli` crate tests how commands use the responses.

use std::sync::Arc;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;

use crate::managed::{ManagedChange, ManagedTask};
use crate::overrides::Override;
use crate::{Address, Client, Error, Options, Trust};

fn client(url: &str, trust: Trust) -> Client {
    let options = Options { url: url.to_owned(), trust, ..Options::default() };
    Client::new(options).expect("a client")
}

/// Responds to every request with `response`.
async fn serve(response: &'static str) -> String {
    listen(response, None).await
}

/// Like `serve`, but over TLS with a self-signed certificate. Also returns the certificate as PEM.
async fn serve_tls(response: &'static str) -> (String, Vec<u8>) {
    let (acceptor, certificate) = acceptor();
    (listen(response, Some(acceptor)).await, certificate)
}

async fn listen(response: &'static str, acceptor: Option<TlsAcceptor>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("bound").port();
    let scheme = if acceptor.is_some() { "https" } else { "http" };
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut request = [0; 4096];
            match &acceptor {
                Some(acceptor) => {
                    let Ok(mut stream) = acceptor.accept(stream).await else { continue };
                    let _ = stream.read(&mut request).await;
                    let _ = stream.write_all(response.as_bytes()).await;
                    let _ = stream.shutdown().await;
                }
                None => {
                    let _ = stream.read(&mut request).await;
                    let _ = stream.write_all(response.as_bytes()).await;
                }
            }
        }
    });
    format!("{scheme}://127.0.0.1:{port}")
}

fn acceptor() -> (TlsAcceptor, Vec<u8>) {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    let key = made.signing_key.serialize_der().try_into().expect("a key");
    let config = ServerConfig::builder_with_provider(Arc::new(connect::crypto_provider()))
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key)
        .expect("a certificate and its key");
    (TlsAcceptor::from(Arc::new(config)), made.cert.pem().into_bytes())
}

const PONG: &str =
    "HTTP/1.1 204 No Content\r\nX-Kapacitor-Version: 1.2.3\r\nConnection: close\r\n\r\n";

#[tokio::test]
async fn a_certificate_is_trusted_by_its_authority_or_blindly() {
    let (url, authority) = serve_tls(PONG).await;
    let (_, other_authority) = serve_tls(PONG).await;
    for trust in [Trust::System, Trust::Only(other_authority)] {
        let error = client(&url, trust).ping().await.expect_err("not trusted");
        assert!(matches!(error, Error::Untrusted { .. }), "{error}");
        let begin = format!("cannot reach {url}: its certificate is not trusted (");
        assert!(error.to_string().starts_with(&begin), "{error}");
    }
    for trust in [Trust::Only(authority), Trust::All] {
        assert_eq!(client(&url, trust).ping().await.expect("trusted"), "1.2.3");
    }
}

#[test]
fn an_empty_ca_file_is_rejected() {
    let trust = Trust::Only(Vec::new());
    let error = Client::new(Options { trust, ..Options::default() }).err().expect("refused");
    let expect = "the CA file contains no certificate";
    assert!(matches!(&error, Error::Setup(why) if why == expect), "{error}");
}

#[tokio::test]
async fn other_servers_are_distinguished_from_a_member_that_returns_an_error() {
    for (response, expect) in [
        ("220 mail.example ESMTP\r\n", "is not an HTTP server"),
        ("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n<html>", "sent an invalid response"),
        ("HTTP/1.1 302 Found\r\nContent-Length: 0\r\n\r\n", "returned 302 Found"),
        (
            "HTTP/1.1 404 Not Found\r\nConnection: close\r\n\r\nnginx",
            "returned 404 Not Found (nginx)",
        ),
    ] {
        let url = serve(response).await;
        let error = client(&url, Trust::System).cluster().await.expect_err(expect);
        assert!(matches!(error, Error::NotTheApi { .. }), "{error:?}");
        assert!(error.to_string().starts_with(&format!("{url} {expect}")), "{error}");
        assert!(error.to_string().contains("9092 by default"), "{error}");
    }
    for (response, status, expect) in [
        ("HTTP/1.1 409 Conflict\r\nConnection: close\r\n\r\n{\"error\":\"busy\"}", 409, "busy"),
        (
            "HTTP/1.1 502 Bad Gateway\r\nConnection: close\r\n\r\nproxy",
            502,
            "invalid response: code 502: body: proxy",
        ),
    ] {
        let error =
            client(&serve(response).await, Trust::System).cluster().await.expect_err(expect);
        assert_eq!((error.status(), error.to_string().as_str()), (Some(status), expect));
    }
}

#[tokio::test]
async fn a_connection_that_breaks_is_not_blamed_on_the_address() {
    for response in [
        "",
        "HTTP/1.1 200 OK\r\nContent-",
        "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n",
    ] {
        for url in [serve(response).await, serve_tls(response).await.0] {
            let client = client(&url, Trust::All);
            let download = async {
                let mut download = client.backup().await?;
                while download.next_chunk().await?.is_some() {}
                Ok(())
            };
            for result in [client.cluster().await.map(drop), download.await] {
                let is_interrupted = matches!(result, Err(Error::Interrupted { .. }));
                assert!(is_interrupted, "{url}, {response:?}: {result:?}");
            }
        }
    }
}

#[tokio::test]
async fn a_connection_that_breaks_at_the_port_of_gossip_is_blamed_on_the_address() {
    let result = client(&serve("").await, Trust::System).ping().await;
    let Err(Error::Interrupted { source, .. }) = result else { panic!("{result:?}") };
    let (gossip, _) = Address::parse("http://a:9090").expect("an address");
    let error = Error::from_transport(&gossip, source);
    assert!(matches!(error, Error::NotTheApi { .. }), "{error:?}");
}

#[tokio::test]
async fn a_member_that_has_moved_is_named_with_its_new_address() {
    let response = "HTTP/1.1 301 Moved Permanently\r\nLocation: https://new.example/kap\r\nContent-Length: 0\r\n\r\n";
    let url = serve(response).await;
    let error = client(&url, Trust::System).ping().await.expect_err("the redirect is not followed");
    let expect = format!("cannot reach {url}: moved to https://new.example/kap");
    assert_eq!(error.to_string(), expect);
}

#[tokio::test]
async fn an_unreachable_member_is_reported_with_the_reason() {
    // No name server is asked about a label of this length.
    let unknown = format!("http://{}.invalid:1", "a".repeat(64));
    for (url, why) in [
        ("http://127.0.0.1:1", "connection refused"),
        (&unknown, "the hostname cannot be resolved"),
    ] {
        let error = client(url, Trust::System).ping().await.expect_err(why);
        assert_eq!(error.to_string(), format!("cannot reach {url}: {why}"));
    }
}

#[tokio::test]
async fn a_member_that_would_drop_overrides_does_not_get_their_task() {
    let older = "HTTP/1.1 200 OK\r\nX-Kapacitor-Version: 1\r\nContent-Type: application/json\r\n\
                 Connection: close\r\n\r\n{\"managed\": [], \"rejections\": []}";
    let task = |id: &str, overrides| {
        ManagedChange::Task(ManagedTask { id: id.to_owned(), overrides, ..ManagedTask::default() })
    };
    let changes = [task("plain", Vec::new()), task("tuned", vec![Override::default()])];
    let member = client(&serve(older).await, Trust::System);
    let rejections = member.change_managed(&changes).await.expect("a response");
    let ids: Vec<_> = rejections.iter().map(|rejection| &*rejection.key.id).collect();
    assert_eq!(ids, ["tuned"]);
}
