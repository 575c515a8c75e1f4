//! Error messages for invalid TLS options.

use std::io;

use crate::{Tls, TlsError, Trust, causes, http_client};

const GARBLED: &str = "-----BEGIN CERTIFICATE-----\n!\n-----END CERTIFICATE-----\n";
const HOLLOW: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

/// A self-signed certificate and its key.
fn certificate() -> (String, String) {
    let made = rcgen::generate_simple_self_signed(["kapacitor".to_owned()]).expect("a certificate");
    (made.cert.pem(), made.signing_key.serialize_pem())
}

#[test]
fn errors_name_the_invalid_file() {
    let (good, key) = certificate();
    let (_, key_of_another) = certificate();
    let trusts = |pem: &str| Tls::from(Trust::Only(pem.as_bytes().to_vec()));
    let shows = |chain: &str, key: &str| Tls {
        trust: Trust::All,
        identity: Some((chain.as_bytes().to_vec(), key.as_bytes().to_vec())),
    };
    for (tls, expect) in [
        (trusts(""), "the CA file contains no certificate"),
        (trusts(GARBLED), "the CA file is not valid PEM"),
        (trusts(HOLLOW), "the CA file cannot be used"),
        (shows(&key, &key), "the certificate file contains no certificate"),
        (shows(&good, &good), "the key file is not valid PEM"),
        (shows(&good, &key_of_another), "the certificate and key pair cannot be used"),
    ] {
        let error = http_client(&tls, "test", None).expect_err(expect).to_string();
        assert!(error.starts_with(expect), "{error}");
    }
    for tls in [trusts(&good), shows(&good, &key)] {
        http_client(&tls, "test", None).expect("usable");
    }
}

#[tokio::test]
async fn a_refused_connection_is_described_without_the_layers_of_the_client() {
    let client = http_client(&Tls::default(), "test", None).expect("a client");
    let error = client.get("http://127.0.0.1:1").send().await.expect_err("nothing listens");
    let text = causes(&error.without_url());
    assert!(text.starts_with("error sending request: Connection refused"), "{text}");
}

#[test]
fn every_cause_is_shown_once() {
    #[derive(Debug, thiserror::Error)]
    #[error("{0}")]
    struct Says(&'static str, #[source] Box<dyn std::error::Error + Send + Sync>);
    let denied = || io::Error::other("denied").into();
    for (error, expect) in [
        (Says("[http] https-certificate", denied()), "[http] https-certificate: denied"),
        (Says("failed to read x: denied", denied()), "failed to read x: denied"),
        (Says("a", Says("b", denied()).into()), "a: b: denied"),
    ] {
        assert_eq!(causes(&error), expect);
    }
    let unusable = TlsError::Unusable("key", rustls::Error::General("odd".to_owned()));
    assert_eq!(causes(&unusable), unusable.to_string());
}

#[test]
fn a_tls_error_gets_its_advice_also_inside_others() {
    let unknown = rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer);
    let text = causes(&io::Error::other(io::Error::other(unknown)));
    assert!(text.contains("(add its CA") && text.contains("caSecretRef"), "{text}");
    assert_eq!(causes(&io::Error::other("UnknownIssuer")), "UnknownIssuer");
}
