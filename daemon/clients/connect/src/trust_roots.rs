//! The verifier of each [`Trust`](crate::Trust) that has a list of roots.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

/// Like the verifier of rustls, but a server may also show one of the roots itself, as Go and
/// OpenSSL allow. That is the usual case for a self-signed certificate, which `openssl req -x509`
/// marks as a CA.
#[derive(Debug)]
pub(crate) struct TrustRoots {
    pub(crate) roots: RootCertStore,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

impl TrustRoots {
    /// True if a root has the subject and the key of this certificate. That key could sign any
    /// name.
    fn is_root(&self, certificate: &CertificateDer<'_>) -> bool {
        let mut own = RootCertStore::empty();
        own.add_parsable_certificates([certificate.clone()]);
        own.roots
            .iter()
            .any(|root| root.name_constraints.is_none() && self.roots.roots.contains(root))
    }
}

impl ServerCertVerifier for TrustRoots {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(certificate)?;
        let Self { roots, algorithms } = self;
        match verify_server_cert_signed_by_trust_anchor(
            &parsed,
            roots,
            intermediates,
            now,
            algorithms.all,
        ) {
            // rustls checks the dates first, so a certificate with this error has not expired.
            Err(Error::InvalidCertificate(CertificateError::Other(why)))
                if format!("{why:?}").contains("CaUsedAsEndEntity") =>
            {
                if !self.is_root(certificate) {
                    return Err(CertificateError::UnknownIssuer.into());
                }
            }
            result => result?,
        }
        verify_server_name(&parsed, name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, cert, dss, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, cert, dss, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};

    use super::*;

    /// A CA certificate for the host `lab` that expires in this year.
    fn self_signed(year: i32) -> CertificateDer<'static> {
        let mut params = CertificateParams::new(["lab".to_owned()]).expect("a name");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = date_time_ymd(year, 1, 1);
        let key = KeyPair::generate().expect("a key");
        params.self_signed(&key).expect("a certificate").der().clone()
    }

    #[test]
    fn a_root_is_accepted_as_the_certificate_of_its_own_host_while_it_is_valid() {
        let [trusted, expired, stranger] = [4000, 2000, 4000].map(self_signed);
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates([trusted.clone(), expired.clone()]);
        let algorithms = crate::crypto_provider().signature_verification_algorithms;
        let verifier = TrustRoots { roots, algorithms };
        for (certificate, host, expect) in [
            (&trusted, "lab", "Ok("),
            (&trusted, "other", "NotValidForName"),
            (&expired, "lab", "Expired"),
            (&stranger, "lab", "UnknownIssuer"),
        ] {
            let name = ServerName::try_from(host).expect("a name");
            let result = verifier.verify_server_cert(certificate, &[], &name, &[], UnixTime::now());
            assert!(format!("{result:?}").contains(expect), "{expect}: {result:?}");
        }
    }
}
