//! Certificates of the members, from Secrets or from cert-manager.

#![expect(unreachable_pub, reason = "KubeSchema generates a second type inside a function")]

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::pattern;

/// TLS of the members.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("!has(self.api) || !has(self.certManager)")
        .message("tls.api and tls.certManager exclude each other")
)]
pub struct Tls {
    /// Certificate of the HTTP API, port 9092, for the host names of all members, such as
    /// `*.demo-members.default.svc.cluster.local`, and for the Service. None: plain HTTP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api: Option<TlsSecrets>,
    /// Lets cert-manager issue and renew the certificate, instead of `api`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cert_manager: Option<CertManager>,
}

/// The Secrets with a certificate and its CA.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TlsSecrets {
    /// Secret of type kubernetes.io/tls: `tls.crt` and `tls.key`.
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub secret_name: String,
    /// Secret whose key `ca.crt` is the authority that signed it. By default the same Secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub ca_secret_name: Option<String>,
}

/// A certificate from cert-manager.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CertManager {
    /// The issuer. Its CA must be in the Secret that cert-manager writes, as with issuers of
    /// type CA: members, the operator and Prometheus trust that one alone.
    pub issuer_ref: IssuerRef,
}

/// An issuer of cert-manager.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IssuerRef {
    /// Its name.
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub name: String,
    /// `Issuer` (in the same namespace), `ClusterIssuer`, or the kind of an external issuer.
    #[serde(default = "issuer")]
    #[schemars(length(min = 1, max = 63), regex(pattern = pattern::KIND))]
    pub kind: String,
    /// Its API group.
    #[serde(default = "cert_manager")]
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub group: String,
}

impl Tls {
    /// Sets `api` to `secret` if cert-manager issues the certificate.
    pub fn with_issued(mut self, secret: &str) -> Self {
        if self.cert_manager.is_some() {
            self.api = Some(TlsSecrets { secret_name: secret.to_owned(), ca_secret_name: None });
        }
        self
    }
}

impl TlsSecrets {
    /// The Secret with `ca.crt`.
    pub fn ca(&self) -> &str {
        self.ca_secret_name.as_deref().unwrap_or(&self.secret_name)
    }
}

fn issuer() -> String {
    "Issuer".to_owned()
}

fn cert_manager() -> String {
    "cert-manager.io".to_owned()
}
