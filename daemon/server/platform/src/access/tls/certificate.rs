//! A certificate and its key, reloaded when their files change, so that a renewal needs no restart.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use anyhow::Context as _;
use client::text_file;
use parking_lot::Mutex;
use rustls::crypto::ring;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, OtherError};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

use super::PEM_LIMIT;

/// Checks the files for changes on every handshake, which is cheap by comparison. If the new files
/// are invalid (for example, only one has been replaced so far), the previous certificate stays in
/// use.
#[derive(Debug)]
pub(crate) struct Certificate {
    chain: PathBuf,
    key: PathBuf,
    loaded: Mutex<Loaded>,
}

#[derive(Debug)]
struct Loaded {
    stamps: [Option<Stamp>; 2],
    pair: Arc<CertifiedKey>,
}

/// Modification time and size, to detect changes.
type Stamp = (SystemTime, u64);

impl Certificate {
    /// Reads both files. The key must match the certificate.
    pub(crate) fn read(certificate: &Path, key: &Path) -> anyhow::Result<Arc<Self>> {
        let stamps = [stamp(certificate), stamp(key)];
        let loaded = Mutex::new(Loaded { stamps, pair: pair(certificate, key)? });
        let chain = certificate.to_owned();
        let key = key.to_owned();
        Ok(Arc::new(Self { chain, key, loaded }))
    }

    fn current(&self) -> Arc<CertifiedKey> {
        let mut loaded = self.loaded.lock();
        let stamps = [stamp(&self.chain), stamp(&self.key)];
        if stamps != loaded.stamps {
            loaded.stamps = stamps;
            match pair(&self.chain, &self.key) {
                Ok(pair) => {
                    loaded.pair = pair;
                    let file = self.chain.display();
                    tracing::info!(service = "http", "reloaded the certificate from {file}");
                }
                Err(why) => {
                    tracing::error!(service = "http", "keeping the previous certificate: {why:#}");
                }
            }
        }
        loaded.pair.clone()
    }
}

impl ResolvesServerCert for Certificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.current())
    }
}

fn stamp(path: &Path) -> Option<Stamp> {
    let file = std::fs::metadata(path).ok()?;
    Some((file.modified().ok()?, file.len()))
}

fn pair(certificate: &Path, key: &Path) -> anyhow::Result<Arc<CertifiedKey>> {
    let chain = chain(certificate)?;
    let about =
        |e: &dyn Display| anyhow::anyhow!("failed to read the key in {}: {e}", key.display());
    let private = text_file::read_lossy(key, PEM_LIMIT).map_err(|e| about(&e))?;
    let private = PrivateKeyDer::from_pem_slice(private.as_bytes()).map_err(|e| about(&e))?;
    let both = || format!("{} and {}", certificate.display(), key.display());
    let private = ring::sign::any_supported_type(&private).with_context(both)?;
    let pair = CertifiedKey::new(chain, private);
    match pair.keys_match() {
        // rustls can present a certificate of X.509 version 1, but not read it.
        Err(rustls::Error::InvalidCertificate(CertificateError::Other(OtherError(error))))
            if matches!(error.downcast_ref(), Some(webpki::Error::UnsupportedCertVersion)) => {}
        result => result.with_context(both)?,
    }
    Ok(Arc::new(pair))
}

/// Reads all certificates in a file. Fails if there are none.
fn chain(path: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let about = |e: &dyn Display| anyhow::anyhow!("failed to read {}: {e}", path.display());
    let file = text_file::read_lossy(path, PEM_LIMIT).map_err(|e| about(&e))?;
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(file.as_bytes()).collect();
    let all = all.map_err(|e| about(&e))?;
    anyhow::ensure!(!all.is_empty(), "{} contains no certificate", path.display());
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A certificate and its key, in PEM format.
    fn made() -> (String, String) {
        let made = rcgen::generate_simple_self_signed(["a".to_owned()]).expect("a certificate");
        (made.cert.pem(), made.signing_key.serialize_pem())
    }

    #[test]
    fn a_new_certificate_is_used_once_its_key_matches() {
        let dir = tempfile::tempdir().expect("a directory");
        let certificate = dir.path().join("tls.crt");
        let key = dir.path().join("tls.key");
        let put = |path: &Path, text: &str| std::fs::write(path, text).expect("written");
        let old = made();
        let new = made();
        put(&certificate, &old.0);
        put(&key, &old.1);
        let followed = Certificate::read(&certificate, &key).expect("a pair");
        let shown = |pem: &str| {
            let expect = CertificateDer::from_pem_slice(pem.as_bytes()).expect("PEM");
            assert_eq!(followed.current().cert, [expect]);
        };
        shown(&old.0);
        put(&certificate, &new.0[..100]);
        shown(&old.0);
        put(&certificate, &new.0);
        shown(&old.0);
        // Change the size too: the modification time may be the same.
        put(&key, &format!("{}\n", new.1));
        shown(&new.0);
        std::fs::remove_file(&key).expect("removed");
        shown(&new.0);
    }

    #[test]
    fn a_certificate_of_version_1_is_accepted() {
        let made = rcgen::generate_simple_self_signed(["a".to_owned()]).expect("a certificate");
        let mut der = made.cert.der().to_vec();
        let version_3 = [0xa0, 3, 2, 1, 2];
        let at = der.windows(5).position(|bytes| bytes == version_3).expect("a version");
        der[at + 4] = 0;
        let body = base64::Engine::encode(&base64::prelude::BASE64_STANDARD, der);
        let pem = format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n");
        let dir = tempfile::tempdir().expect("a directory");
        let certificate = dir.path().join("tls.crt");
        let key = dir.path().join("tls.key");
        std::fs::write(&certificate, pem).expect("written");
        std::fs::write(&key, made.signing_key.serialize_pem()).expect("written");
        pair(&certificate, &key).expect("a pair");
    }

    #[test]
    fn errors_name_the_invalid_file() {
        let dir = tempfile::tempdir().expect("a directory");
        let certificate = dir.path().join("tls.crt");
        let key = dir.path().join("tls.key");
        let one = made();
        let other = made();
        for (first, second, expect) in [
            ("", one.1.as_str(), "tls.crt contains no certificate"),
            (&one.0, "", "failed to read the key in"),
            (&one.0, &other.1, "tls.key"),
        ] {
            std::fs::write(&certificate, first).expect("written");
            std::fs::write(&key, second).expect("written");
            let error = Certificate::read(&certificate, &key).expect_err("no pair");
            assert!(format!("{error:#}").contains(expect), "{error:#}");
        }
        let error = Certificate::read(&dir.path().join("none"), &key).expect_err("no file");
        assert!(format!("{error:#}").contains("none"), "{error:#}");
    }
}
