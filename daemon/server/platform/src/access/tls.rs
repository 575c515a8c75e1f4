//! TLS for the HTTP API, using the configured files, and for calls between members, using the
//! cluster keys.

pub(crate) mod certificate;
mod member_certificates;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use anyhow::Context as _;
use client::text_file;
use parking_lot::Mutex;
use rpc::Call;
use rustls::ServerConfig;
use rustls::server::danger::ClientCertVerifier;
use rustls_pki_types::{CertificateDer, UnixTime};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use self::certificate::Certificate;
use crate::config::{Config, TlsVersion};
pub use member_certificates::keyed;

/// Maximum size of a PEM file.
const PEM_LIMIT: u64 = 4 << 20;

/// The same error for every unusable TLS file, even in the log. API users can name any path and
/// must not learn which files exist.
pub const UNUSABLE: &str = "ssl-ca, ssl-cert and ssl-key must be PEM files that kapacitord can \
                            read, containing valid certificates and the private key for ssl-cert";

/// Reads a PEM file from an untrusted path.
///
/// # Errors
/// If the path is not a regular file, or cannot be read.
pub fn read_pem(path: &Path) -> Result<Vec<u8>, text_file::Error> {
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("not a regular file").into());
    }
    text_file::read_lossy(path, PEM_LIMIT).map(String::into_bytes)
}

/// The server side of TLS.
#[derive(Clone)]
pub struct Acceptor {
    tls: TlsAcceptor,
    /// Verifies callers on the RPC port.
    members: Option<Arc<dyn ClientCertVerifier>>,
    /// The expiry time, if the key is an invitation code.
    invitation: Option<Instant>,
}

impl Acceptor {
    /// Marks the key as an invitation code.
    pub fn for_invitation(self, until: Instant) -> Self {
        Self { invitation: Some(until), ..self }
    }

    pub fn is_for_invitation(&self) -> bool {
        self.invitation.is_some()
    }

    /// Returns the stream and the certificates that the caller presented.
    pub(crate) async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
    ) -> io::Result<(TlsStream<S>, ClientCertificates)> {
        let stream = self.tls.accept(stream).await?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
        Ok((stream, ClientCertificates { chain, accepted_by: Mutex::default() }))
    }

    /// True if a caller with these certificates may make this call now. Keys may have changed since
    /// the handshake.
    pub fn permits(&self, call: Call, shown: &ClientCertificates) -> bool {
        let is_open = match self.invitation {
            Some(until) => call == Call::TakeKey && Instant::now() < until,
            None => call != Call::TakeKey,
        };
        is_open && self.members.as_ref().is_some_and(|members| shown.are_accepted_by(members))
    }
}

/// The certificates that the client of a connection presented.
#[derive(Default)]
pub struct ClientCertificates {
    chain: Vec<CertificateDer<'static>>,
    /// The verifier that has last accepted the chain. Checking a signature takes longer than most
    /// calls, so it is repeated only when the keys, and with them the verifier, have changed.
    accepted_by: Mutex<Option<Arc<dyn ClientCertVerifier>>>,
}

impl ClientCertificates {
    fn are_accepted_by(&self, verifier: &Arc<dyn ClientCertVerifier>) -> bool {
        let mut accepted_by = self.accepted_by.lock();
        if accepted_by.as_ref().is_some_and(|known| Arc::ptr_eq(known, verifier)) {
            return true;
        }
        let is_accepted = self.chain.split_first().is_some_and(|(own, others)| {
            verifier.verify_client_cert(own, others, UnixTime::now()).is_ok()
        });
        *accepted_by = is_accepted.then(|| verifier.clone());
        is_accepted
    }
}

/// TLS of the HTTP API; `None` when `https-enabled` is off.
///
/// # Errors
/// If the certificate or its key cannot be read or used.
pub fn http_server(config: &Config) -> anyhow::Result<Option<Acceptor>> {
    let Some(https) = &config.http.https else { return Ok(None) };
    let key = https.private_key.as_deref().unwrap_or(&https.certificate);
    let certificate =
        Certificate::read(&https.certificate, key).context("[http] https-certificate")?;
    let versions: &[_] = match (config.tls.min_version, config.tls.max_version) {
        (TlsVersion::V1_3, _) => &[&rustls::version::TLS13],
        (_, TlsVersion::V1_2) => &[&rustls::version::TLS12],
        _ => rustls::ALL_VERSIONS,
    };
    let mut server = ServerConfig::builder_with_provider(Arc::new(connect::crypto_provider()))
        .with_protocol_versions(versions)
        .context("[tls]")?
        .with_no_client_auth()
        .with_cert_resolver(certificate);
    server.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    let tls = TlsAcceptor::from(Arc::new(server));
    Ok(Some(Acceptor { tls, members: None, invitation: None }))
}

/// True if a connection failed because either side rejected a certificate.
pub fn is_about_certificates(error: &(dyn std::error::Error + 'static)) -> bool {
    matches!(
        cause(error),
        Some(
            rustls::Error::InvalidCertificate(_)
                | rustls::Error::NoCertificatesPresented
                | rustls::Error::AlertReceived(_)
        )
    )
}

/// True if a connection failed because the peer does not use TLS.
pub fn is_no_tls(error: &(dyn std::error::Error + 'static)) -> bool {
    matches!(cause(error), Some(rustls::Error::InvalidMessage(_)))
}

/// Finds the TLS error in a chain of errors.
fn cause<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a rustls::Error> {
    let mut next = Some(error);
    while let Some(error) = next {
        // `io::Error` exposes a wrapped error through `get_ref`, not `source`.
        let inner = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        let found = error.downcast_ref().or_else(|| inner.and_then(|inner| cause(inner)));
        if found.is_some() {
            return found;
        }
        next = error.source();
    }
    None
}
