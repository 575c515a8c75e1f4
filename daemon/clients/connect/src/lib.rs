//! Builds HTTP clients with the TLS options of `kapacitor.conf`, Kubernetes resources and the
//! command lines.
//!
//! This crate knows no particular API. All requests to members, InfluxDB and alert receivers use
//! [`http_client`], and all responses are read through [`response`].

mod guard;
mod proxy;
mod redirect;
pub mod response;
mod system_roots;
#[cfg(test)]
mod tests;
mod trust_all;
mod trust_roots;

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use std::{io, iter};

use rustls::client::danger::ServerCertVerifier;
use rustls::{AlertDescription, CertificateError, OtherError, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem};

pub use guard::Guard;
pub use redirect::send;
pub use trust_all::TrustAll;
use trust_roots::TrustRoots;

pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The server certificates to accept.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Trust {
    /// Certificates that the system trusts. Mozilla's roots stand in if it has no bundle of roots.
    #[default]
    System,
    /// Those of [`Trust::System`] and of [`Trust::Only`].
    SystemAnd(Vec<u8>),
    /// Only these certificates (PEM), and those that they have signed.
    Only(Vec<u8>),
    /// Any certificate: `-skipVerify` or `insecure-skip-verify`.
    All,
}

/// TLS options. The fields contain PEM text, not file names.
#[derive(Clone, Debug, Default)]
pub struct Tls {
    /// The server certificates to accept.
    pub trust: Trust,
    /// The client certificate chain and its private key.
    pub identity: Option<(Vec<u8>, Vec<u8>)>,
}

impl From<Trust> for Tls {
    fn from(trust: Trust) -> Self {
        Self { trust, identity: None }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("the {0} contains no certificate")]
    Empty(&'static str),
    #[error("the {0} is not valid PEM: {1}")]
    NotPem(&'static str, #[source] pem::Error),
    /// The content is malformed, or the key does not match the certificate.
    #[error("the {0} cannot be used: {1}")]
    Unusable(&'static str, #[source] rustls::Error),
    #[error("failed to build the HTTP client: {0}")]
    Client(#[from] reqwest::Error),
}

/// What to do about a server whose TLS settings or certificate are refused.
fn tls_advice(error: &rustls::Error) -> Option<&'static str> {
    use rustls::Error::{AlertReceived, InvalidCertificate};
    Some(match error {
        AlertReceived(AlertDescription::HandshakeFailure) => {
            "the server must offer ECDHE with AES-GCM or ChaCha20, and may need a client certificate"
        }
        AlertReceived(AlertDescription::ProtocolVersion) => "the server must offer TLS 1.2 or 1.3",
        InvalidCertificate(CertificateError::Other(OtherError(error)))
            if matches!(error.downcast_ref(), Some(webpki::Error::UnsupportedCertVersion)) =>
        {
            "the server needs an X.509 version 3 certificate"
        }
        InvalidCertificate(CertificateError::BadSignature) => {
            "the trusted CA has the name of its issuer but another key, or an RSA key has fewer \
             than 2048 bits"
        }
        InvalidCertificate(CertificateError::UnknownIssuer) => {
            "add its CA to the configured CA file, or otherwise to /etc/ssl/certs; on Kubernetes, \
             to the tls.caSecretRef of an InfluxDB that has one, or otherwise to spec.trustedCA"
        }
        _ => return None,
    })
}

/// The layers of the HTTP client that only repeat what their cause says in plainer words.
const WRAPPERS: [&str; 2] = ["client error (Connect)", "tcp connect error"];

/// Formats an error and its causes on one line, outermost first. Skips a cause that adds nothing,
/// and explains why a server's TLS settings or certificate are refused.
pub fn causes(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let message = cause.to_string();
        if !text.contains(&message) && !WRAPPERS.contains(&message.as_str()) {
            text.push_str(": ");
            text.push_str(&message);
        }
        next = cause.source();
    }
    let advice = error_chain(error).find_map(|cause| tls_advice(cause.downcast_ref()?));
    match advice.filter(|advice| !text.contains(advice)) {
        Some(advice) => format!("{text} ({advice})"),
        None => text,
    }
}

/// An error and its causes, outermost first, for downcasting. Unlike `source`, it does not skip the
/// error that an `io::Error` wraps. TLS errors arrive that way.
pub fn error_chain<'a>(
    error: &'a (dyn Error + 'static),
) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    iter::successors(Some(error), |error| {
        let wrapped = error.downcast_ref().and_then(io::Error::get_ref);
        wrapped.map(|inner| inner as _).or_else(|| (*error).source())
    })
}

/// Builds a client with a connection pool and an optional request timeout. The client does not
/// follow redirects; [`send`] does.
///
/// # Errors
/// Those of [`client_config`].
pub fn http_client(
    tls: &Tls,
    user_agent: &str,
    timeout: Option<Duration>,
) -> Result<reqwest::Client, TlsError> {
    let mut builder = http_client_builder(tls, user_agent, &Guard::default())?;
    if let Some(timeout) = timeout {
        builder = builder.timeout(timeout);
    }
    Ok(builder.build()?)
}

/// The builder behind [`http_client`], for URLs that users choose. It rejects host names that
/// resolve to a place blocked by `guard`, which must come from [`Guard::for_url`]. URLs with an IP
/// address bypass the resolver: check them with [`Guard::check_url`].
///
/// # Errors
/// Those of [`client_config`].
pub fn http_client_builder(
    tls: &Tls,
    user_agent: &str,
    guard: &Guard,
) -> Result<reqwest::ClientBuilder, TlsError> {
    let builder = reqwest::Client::builder()
        .user_agent(user_agent)
        .connect_timeout(CONNECT_TIMEOUT)
        .dns_resolver(guard.clone())
        .redirect(redirect::policy(guard.clone()))
        .tls_backend_preconfigured(client_config(tls)?);
    Ok(proxy::follow_environment(builder, guard))
}

/// The cryptography of all TLS connections.
#[expect(
    deprecated,
    reason = "ring lacks post-quantum algorithms, but is quick to build and small"
)]
pub fn crypto_provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// The TLS configuration, also for protocols other than HTTP.
///
/// # Errors
/// If a certificate or the key in `tls` is missing or malformed, or the key does not match its
/// certificate.
pub fn client_config(tls: &Tls) -> Result<rustls::ClientConfig, TlsError> {
    let provider = Arc::new(crypto_provider());
    let builder = rustls::ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()
        .expect("the provider supports the default TLS versions");
    let algorithms = provider.signature_verification_algorithms;
    let trusting = |roots| Arc::new(TrustRoots { roots, algorithms });
    let verifier: Arc<dyn ServerCertVerifier> = match &tls.trust {
        Trust::System => trusting(system_roots::load()),
        Trust::SystemAnd(pem) => trusting(with_authorities(system_roots::load(), pem)?),
        Trust::Only(pem) => trusting(with_authorities(RootCertStore::empty(), pem)?),
        Trust::All => Arc::new(TrustAll(provider)),
    };
    let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
    let Some((chain, key)) = &tls.identity else { return Ok(builder.with_no_client_auth()) };
    let chain = certificates("certificate file", chain)?;
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|e| TlsError::NotPem("key file", e))?;
    builder
        .with_client_auth_cert(chain, key)
        .map_err(|e| TlsError::Unusable("certificate and key pair", e))
}

fn with_authorities(mut roots: RootCertStore, pem: &[u8]) -> Result<RootCertStore, TlsError> {
    for certificate in certificates("CA file", pem)? {
        roots.add(certificate).map_err(|e| TlsError::Unusable("CA file", e))?;
    }
    Ok(roots)
}

fn certificates(what: &'static str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let all = all.map_err(|e| TlsError::NotPem(what, e))?;
    if all.is_empty() { Err(TlsError::Empty(what)) } else { Ok(all) }
}
