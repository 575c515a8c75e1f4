//! Access to the HTTP API of members.
//!
//! During a rolling update some pods use TLS or require a login and others do not, so the settings
//! come from each pod, not from the spec.

use std::sync::Arc;
use std::time::Duration;

use connect::Trust;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;

use crate::admin_key::{AdminKey, PRIVATE};
use crate::context::Context;
use crate::controller::build;
use crate::crd::KapacitorCluster;
use crate::name::{HTTP_PORT, Names};
use crate::reason::{Blocker, Failure};
use crate::secret;

/// Timeout for reading. A member that hangs delays each reconcile of its cluster by this much.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for changes. A member that is removed first hands over its pending alerts.
const CHANGE_TIMEOUT: Duration = Duration::from_mins(1);
/// Memory limit for a response: any image can pose as a member, and the operator has 128 MiB.
const RESPONSE_MEMORY: usize = 64 << 20;

/// Reads the key with which the operator signs its requests to a cluster.
///
/// # Errors
/// Those of [`secret::read_key`], and [`Failure::MissingDependency`] if the key is malformed.
pub async fn admin_key(context: &Context, cluster: &KapacitorCluster) -> Result<AdminKey, Blocker> {
    let names = Names::from_resource(cluster);
    let given = cluster.spec.http.admin_key_secret_ref.as_ref();
    let name = given.map_or_else(|| names.admin_key(), |secret| secret.name.clone());
    let pem = secret::read_key(context, &names.namespace, &name, PRIVATE).await?;
    AdminKey::parse(&String::from_utf8_lossy(&pem))
        .map_err(|error| Failure::MissingDependency.because(format!("Secret {name}: {error}")))
}

/// The HTTP API of one member.
#[derive(Clone, Debug)]
pub struct MemberApi {
    host: String,
    /// The CA of its certificate, in PEM; `None` without TLS.
    authority: Option<Vec<u8>>,
    key: Option<Arc<AdminKey>>,
}

impl MemberApi {
    /// The API of the member in `pod`. Without `key`, only health checks succeed.
    ///
    /// # Errors
    /// Those of [`secret::read_key`], if the pod's certificate authority is in a Secret.
    pub async fn for_pod(
        context: &Context,
        names: &Names,
        pod: &Pod,
        key: Option<Arc<AdminKey>>,
    ) -> Result<Self, Blocker> {
        let authority = match build::authority(pod) {
            Some(name) => Some(secret::read_key(context, &names.namespace, &name, "ca.crt").await?),
            None => None,
        };
        Ok(Self { host: names.host(&pod.name_any()), authority, key })
    }

    /// A client that can read. Its token names no cluster, so it permits no change.
    ///
    /// # Errors
    /// Those of [`client::Client::new`]: the address or the certificate authority is unusable.
    pub fn reader(&self) -> Result<client::Client, client::Error> {
        self.client(&self.host, READ_TIMEOUT)
    }

    /// A client with all permissions in the cluster with this ID.
    ///
    /// # Errors
    /// Those of [`client::Client::new`]: the address or the certificate authority is unusable.
    pub fn admin(&self, cluster_id: &str) -> Result<client::Client, client::Error> {
        self.client(cluster_id, CHANGE_TIMEOUT)
    }

    fn client(&self, audience: &str, timeout: Duration) -> Result<client::Client, client::Error> {
        let scheme = if self.authority.is_some() { "https" } else { "http" };
        let now = Timestamp::now().as_second().unsigned_abs();
        client::Client::new(client::Options {
            url: format!("{scheme}://{}:{HTTP_PORT}", self.host),
            trust: self.authority.clone().map_or(Trust::System, Trust::Only),
            token: self.key.as_ref().map(|key| key.token(audience, now)),
            timeout,
            memory: RESPONSE_MEMORY,
            user_agent: concat!("kapacitor-operator/", env!("CARGO_PKG_VERSION")).to_owned(),
        })
    }
}
