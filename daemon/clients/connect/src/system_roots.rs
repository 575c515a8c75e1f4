//! The certificate authorities that are trusted by default.
//!
//! A system without a bundle of roots, such as our images, gets Mozilla's roots in its place.
//! Single files in `/etc/ssl/certs` are no bundle, so adding a company's CA keeps the public ones.
//! A system that has a bundle decides alone, and so can distrust a root.

use std::sync::Once;

use rustls::RootCertStore;

pub(crate) fn load() -> RootCertStore {
    static WARNINGS: Once = Once::new();
    let found = rustls_native_certs::load_native_certs();
    WARNINGS.call_once(|| {
        for error in &found.errors {
            tracing::warn!(service = "tls", %error, "ignoring a file of trusted certificates");
        }
    });
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(found.certs);
    if !has_bundle() {
        roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
    }
    roots
}

/// True if there is a keychain, `SSL_CERT_FILE`, or a file such as `ca-certificates.crt`.
fn has_bundle() -> bool {
    cfg!(target_os = "macos")
        || std::env::var_os(openssl_probe::ENV_CERT_FILE).is_some()
        || openssl_probe::probe().cert_file.is_some()
}
