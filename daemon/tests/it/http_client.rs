//! A minimal HTTP client with one request per connection, so that tests see the raw status, headers
//! and body.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;

use rcgen::{CertificateParams, Issuer, KeyPair};
use rustls::ClientConfig;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use serde_json::Value as Json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::wait::in_time;

/// A raw response.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    /// By name in lower case.
    pub(crate) headers: BTreeMap<String, String>,
    pub(crate) body: Vec<u8>,
}

impl Answer {
    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    #[track_caller]
    pub(crate) fn json(&self) -> Json {
        serde_json::from_slice(&self.body).unwrap_or_else(|e| panic!("{e}: {self:?}"))
    }

    /// The text of an error in the shape of the API.
    #[track_caller]
    pub(crate) fn error(&self) -> String {
        let json = self.json();
        assert_eq!(json["error"], json["message"], "{json}");
        assert_eq!(json.as_object().map(serde_json::Map::len), Some(2), "{json}");
        json["error"].as_str().expect("a text").to_owned()
    }

    /// Returns the response, which must be a success.
    #[track_caller]
    pub(crate) fn success(self) -> Self {
        assert!((200..300).contains(&self.status), "{} {}", self.status, self.text());
        self
    }
}

/// Sends one request and reads the response.
pub(crate) async fn request(
    to: SocketAddr,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &[u8],
) -> Answer {
    let mut head = format!("{method} {path} HTTP/1.1\r\nHost: {to}\r\nConnection: close\r\n");
    for (name, value) in headers {
        let _ = write!(head, "{name}: {value}\r\n");
    }
    let _ = write!(head, "Content-Length: {}\r\n\r\n", body.len());
    let mut all = head.into_bytes();
    all.extend_from_slice(body);
    parse(&raw(to, &all).await, method)
}

/// Sends bytes as they are and reads until the other side closes.
pub(crate) async fn raw(to: SocketAddr, bytes: &[u8]) -> Vec<u8> {
    let exchange = async {
        let mut stream = TcpStream::connect(to).await.expect("the member listens");
        // A refused body may end the connection before all of it is sent.
        let _ = stream.write_all(bytes).await;
        let mut answer = Vec::new();
        let _ = stream.read_to_end(&mut answer).await;
        answer
    };
    in_time("the member responds", exchange).await
}

/// Makes calls like a member with this key, or like an outsider if there is none. Trusts any
/// server.
pub(crate) fn rpc_client(key: Option<[u8; 32]>) -> reqwest::Client {
    let provider = Arc::new(connect::crypto_provider());
    let config = ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()
        .expect("TLS of today")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(connect::TrustAll(provider)));
    let mut config = match key.map(certificate) {
        None => config.with_no_client_auth(),
        Some((shown, key)) => config.with_client_auth_cert(vec![shown], key).expect("a pair"),
    };
    config.alpn_protocols = vec![b"h2".to_vec()];
    let client = reqwest::Client::builder().http2_prior_knowledge().no_proxy();
    client.tls_backend_preconfigured(config).build().expect("a client")
}

/// The certificate that proves a key, as described in RPC.md.
fn certificate(key: [u8; 32]) -> (CertificateDer<'static>, PrivateKeyDer<'static>) {
    let mac = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &key);
    let seed = ring::hmac::sign(&mac, b"kapacitor rpc authority");
    let prefix = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
    let der = PrivatePkcs8KeyDer::from([&prefix[..], seed.as_ref()].concat());
    let authority = KeyPair::from_pkcs8_der_and_sign_algo(&der, &rcgen::PKCS_ED25519);
    let mut params = CertificateParams::new([]).expect("no names");
    params.distinguished_name.push(rcgen::DnType::CommonName, "Kapacitor cluster key");
    let issuer = Issuer::new(params, authority.expect("a key"));
    let pair = KeyPair::generate().expect("a key");
    let mut params = CertificateParams::new(["member.kapacitor".to_owned()]).expect("a name");
    params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ClientAuth];
    let certificate = params.signed_by(&pair, &issuer).expect("signed");
    (certificate.der().clone(), PrivateKeyDer::Pkcs8(pair.serialize_der().into()))
}

/// Makes a call. Returns `None` if the member rejects the connection.
pub(crate) async fn call(
    client: &reqwest::Client,
    to: SocketAddr,
    header: &rpc::Header,
    request: &rpc::Request,
) -> Option<rpc::Answer> {
    let call = client.post(format!("https://{to}{}", request.call().path()));
    let answer = call.body(rpc::encode_request(header, request)).send().await.ok()?;
    let body = answer.bytes().await.expect("the whole answer");
    Some(rpc::decode_answer(request.call(), &body).expect("an answer"))
}

/// Parses a response.
pub(crate) fn parse(bytes: &[u8], method: &str) -> Answer {
    let end = bytes.windows(4).position(|w| w == b"\r\n\r\n");
    let end = end.unwrap_or_else(|| panic!("no HTTP: {:?}", String::from_utf8_lossy(bytes)));
    let head = String::from_utf8_lossy(&bytes[..end]).into_owned();
    let mut lines = head.split("\r\n");
    let status = lines.next().and_then(|l| l.split(' ').nth(1)).and_then(|s| s.parse().ok());
    let headers: BTreeMap<String, String> = lines
        .filter_map(|l| l.split_once(": "))
        .map(|(name, value)| (name.to_lowercase(), value.to_owned()))
        .collect();
    let rest = &bytes[end + 4..];
    let chunked = headers.get("transfer-encoding").is_some_and(|v| v == "chunked");
    let body = match method {
        "HEAD" => Vec::new(),
        _ if chunked => unchunk(rest),
        _ => rest.to_vec(),
    };
    Answer { status: status.expect("a status"), headers, body }
}

fn unchunk(mut rest: &[u8]) -> Vec<u8> {
    let mut body = Vec::new();
    while let Some(line) = rest.windows(2).position(|w| w == b"\r\n") {
        let size = String::from_utf8_lossy(&rest[..line]).into_owned();
        let size = usize::from_str_radix(size.trim(), 16).expect("a chunk's size");
        if size == 0 {
            break;
        }
        body.extend_from_slice(&rest[line + 2..line + 2 + size]);
        rest = &rest[line + 4 + size..];
    }
    body
}
