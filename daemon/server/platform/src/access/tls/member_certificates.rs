//! Member certificates. Every member derives the same certificate authority from each cluster key,
//! and issues itself a certificate at start-up. The certificate proves possession of the key,
//! regardless of host name, for as long as the key is in use. All keys are trusted, and the first
//! one signs.

use std::sync::Arc;

use anyhow::Context as _;
use gossip::Key;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ED25519,
};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{
    ClientConfig, DigitallySignedStruct, Error, RootCertStore, ServerConfig, SignatureScheme,
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use tokio_rustls::TlsAcceptor;

use super::Acceptor;
use crate::access::listener::framed;

/// The name in the certificate of every member.
const NAME: &str = "member.kapacitor";

/// Separates the authority's key from other keys derived from a cluster key.
const PURPOSE: &[u8] = b"kapacitor rpc authority";

/// The DER prefix of a 32-byte Ed25519 private key (RFC 8410).
const ED25519_DER_PREFIX: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// Both ends of TLS between members.
pub struct MemberTls {
    pub acceptor: Acceptor,
    pub client: ClientConfig,
}

/// Builds mutual TLS that accepts only peers with one of these keys.
///
/// # Errors
/// If `keys` is empty, or a certificate cannot be generated.
pub fn keyed(keys: &[Key]) -> anyhow::Result<MemberTls> {
    let mut roots = RootCertStore::empty();
    let mut issuers = Vec::new();
    for key in keys {
        let (certificate, issuer) = authority(key)?;
        roots.add(certificate)?;
        issuers.push(issuer);
    }
    let issuer = issuers.first().context("there is no cluster key")?;
    let pair = KeyPair::generate()?;
    let mut params = CertificateParams::new(vec![NAME.to_owned()])?;
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let chain = vec![params.signed_by(&pair, issuer)?.der().clone()];
    let private = || PrivateKeyDer::Pkcs8(pair.serialize_der().into());

    let provider = Arc::new(connect::crypto_provider());
    let roots = Arc::new(roots);
    let client_verifier =
        WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone()).build()?;
    let mut server = ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&TLS13])?
        .with_client_cert_verifier(client_verifier.clone())
        .with_single_cert(chain.clone(), private())?;
    // Disable resumption, so that every handshake presents a certificate.
    server.session_storage = Arc::new(NoServerSessionStorage {});
    server.send_tls13_tickets = 0;
    let server_verifier =
        WebPkiServerVerifier::builder_with_provider(roots, provider.clone()).build()?;
    let mut client = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyHost(server_verifier)))
        .with_client_auth_cert(chain, private())?;
    client.resumption = Resumption::disabled();
    server.alpn_protocols = vec![b"h2".to_vec(), framed::PROTOCOL.to_vec()];
    client.alpn_protocols = vec![b"h2".to_vec()];
    let tls = TlsAcceptor::from(Arc::new(server));
    let acceptor = Acceptor { tls, members: Some(client_verifier), invitation: None };
    Ok(MemberTls { acceptor, client })
}

/// Derives the certificate and the issuer of a key's authority.
fn authority(key: &Key) -> anyhow::Result<(CertificateDer<'static>, Issuer<'static, KeyPair>)> {
    let mac = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, key.expose());
    let seed = ring::hmac::sign(&mac, PURPOSE);
    let der = PrivatePkcs8KeyDer::from([&ED25519_DER_PREFIX[..], seed.as_ref()].concat());
    let pair = KeyPair::from_pkcs8_der_and_sign_algo(&der, &PKCS_ED25519)?;
    let mut params = CertificateParams::new(Vec::new())?;
    params.distinguished_name.push(DnType::CommonName, "Kapacitor cluster key");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let certificate = params.self_signed(&pair)?.der().clone();
    Ok((certificate, Issuer::new(params, pair)))
}

/// Accepts a member at any address, because the key proves membership, not the host name.
#[derive(Debug)]
struct AnyHost(Arc<WebPkiServerVerifier>);

impl ServerCertVerifier for AnyHost {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let name = ServerName::try_from(NAME).expect("a host name");
        self.0.verify_server_cert(certificate, intermediates, &name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use rpc::Call;
    use rustls::HandshakeKind;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio_rustls::TlsConnector;

    use super::*;
    use crate::access::tls::ClientCertificates;

    fn tls(keys: &[u8]) -> MemberTls {
        let keys: Vec<Key> = keys.iter().map(|n| Key::new([*n; 32])).collect();
        keyed(&keys).expect("certificates")
    }

    /// The certificates that the server accepted, if the client also accepted the server's.
    async fn meet(caller: MemberTls, callee: &Acceptor) -> Option<ClientCertificates> {
        let (here, there) = tokio::io::duplex(1 << 16);
        let name = ServerName::try_from("127.0.0.1").expect("an address");
        let connector = TlsConnector::from(Arc::new(caller.client));
        let (client, server) = tokio::join!(connector.connect(name, here), callee.accept(there));
        let mut client = client.ok()?;
        let (mut server, shown) = server.ok()?;
        // A resumption ticket would arrive after the handshake.
        server.write_all(b"x").await.expect("sent");
        assert_eq!(client.read_u8().await.expect("received"), b'x');
        assert_eq!(server.get_ref().1.handshake_kind(), Some(HandshakeKind::Full));
        Some(shown)
    }

    #[tokio::test]
    async fn both_ends_need_a_key_that_the_other_one_has() {
        for (caller, callee, expected) in [
            (&[1][..], &[1][..], true),
            (&[1], &[2], false),
            // Key rotation: add, promote, remove.
            (&[1], &[1, 2], true),
            (&[1, 2], &[2, 1], true),
            (&[2, 1], &[2], true),
            // Either side rejects a peer that lacks the first key.
            (&[1], &[2, 1], false),
            (&[2, 1], &[1], false),
        ] {
            let met = meet(tls(caller), &tls(callee).acceptor).await;
            assert_eq!(met.is_some(), expected, "{caller:?} calls {callee:?}");
        }
    }

    #[tokio::test]
    async fn an_invitation_is_for_one_call_and_for_a_time() {
        let shown = meet(tls(&[1]), &tls(&[1]).acceptor).await.expect("the same key");
        let in_an_hour = Instant::now() + Duration::from_hours(1);
        for (what, acceptor, take_key, others) in [
            ("a member", tls(&[1]).acceptor, false, true),
            ("its key was dropped", tls(&[2]).acceptor, false, false),
            ("invited", tls(&[1]).acceptor.for_invitation(in_an_hour), true, false),
            ("with another code", tls(&[2]).acceptor.for_invitation(in_an_hour), false, false),
            ("long ago", tls(&[1]).acceptor.for_invitation(Instant::now()), false, false),
        ] {
            for call in Call::ALL {
                let expected = if call == Call::TakeKey { take_key } else { others };
                assert_eq!(acceptor.permits(call, &shown), expected, "{what}: {call:?}");
                let none = ClientCertificates::default();
                assert!(!acceptor.permits(call, &none), "{what}: {call:?} without a certificate");
            }
        }
    }
}
