//! Reads and sets the replica count of a Kubernetes workload through the `scale` subresource, for
//! `k8sAutoscale`. The token and the CA are read for every request, because they are rotated while
//! the member runs.

use std::path::Path;
use std::time::Duration;

use client::text_file;
use connect::{Trust, causes, response};
use engine::{Resource, Scale};
use platform::access::tls::read_pem;
use platform::config::kubernetes::{Account, Kubernetes};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Response, Url};
use serde::Deserialize;
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(10);

/// The same error for every unusable file, so that API users cannot probe the file system.
const UNUSABLE: &str =
    "ca-path must name a PEM file of certificates that is readable by the server";

/// Memory limit for a response.
const ANSWER_MEMORY: usize = 1 << 20;

/// The service account directory in a pod.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// Finds the `[[kubernetes]]` section with this id, or the only one if the id is empty.
pub(crate) fn find<'a>(all: &'a [Kubernetes], id: &str) -> Result<&'a Kubernetes, String> {
    let named = all.iter().find(|cluster| cluster.id == id);
    let only = match all {
        [only] if id.is_empty() => Some(only),
        _ => None,
    };
    named.or(only).ok_or_else(|| match id {
        "" => {
            "no [[kubernetes]] section is enabled in the configuration, or there are several and \
             .cluster() must select one"
                .to_owned()
        }
        _ => format!("no [[kubernetes]] section with id = {id:?} is enabled in the configuration"),
    })
}

/// Sets the replica count if `scale` has one, and returns the current count.
pub(crate) async fn scale(all: &[Kubernetes], scale: &Scale) -> Result<i64, String> {
    let Kubernetes { account, guard, .. } = find(all, &scale.cluster)?;
    let access = Access::from_account(account)?;
    let tls = access.trust.clone().into();
    let mut failed = "no address is configured".to_owned();
    for server in &access.servers {
        let url = address(server, &scale.resource)?;
        guard.check_url(url.as_str()).await?;
        let builder = connect::http_client_builder(&tls, "kapacitord", &guard.for_url(server));
        let builder = builder.map_err(|_| UNUSABLE.to_owned())?;
        let client = builder.timeout(TIMEOUT).build().map_err(|e| causes(&e))?;
        let request = match scale.replicas {
            None => client.get(url),
            Some(replicas) => client
                .patch(url)
                .header(CONTENT_TYPE, "application/merge-patch+json")
                .body(json!({"spec": {"replicas": replicas}}).to_string()),
        };
        let request =
            if access.token.is_empty() { request } else { request.bearer_auth(&access.token) };
        match request.send().await {
            Ok(response) => return replicas_in(response).await,
            // Try the next server.
            Err(error) => failed = causes(&error.without_url()),
        }
    }
    Err(format!("no response from the API server: {failed}"))
}

/// The URL of a resource's `scale` subresource. The node has already validated the names.
fn address(server: &str, resource: &Resource) -> Result<Url, String> {
    let Resource { namespace, kind, name } = resource;
    let group = if &**kind == "replicationcontrollers" { "api/v1" } else { "apis/apps/v1" };
    let root = server.trim_end_matches('/');
    let address = format!("{root}/{group}/namespaces/{namespace}/{kind}/{name}/scale");
    Url::parse(&address).map_err(|e| format!("invalid URL {server:?}: {e}"))
}

async fn replicas_in(response: Response) -> Result<i64, String> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Spec {
        replicas: i64,
    }
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Answer {
        spec: Spec,
        message: String,
    }
    let status = response.status();
    let body = response::read(response, ANSWER_MEMORY).await.map_err(|e| causes(&e));
    let answer = body
        .and_then(|body| serde_json::from_slice::<Answer>(&body.text).map_err(|e| e.to_string()));
    if status.is_success() {
        return answer
            .map(|answer| answer.spec.replicas)
            .map_err(|e| format!("invalid response from the API server: {e}"));
    }
    let message = answer.unwrap_or_default().message;
    let message: String = message.chars().take(500).collect();
    Err(format!("the API server returned {}: {message}", status.as_u16()))
}

/// Addresses and credentials of an API server.
struct Access {
    servers: Vec<String>,
    token: String,
    trust: Trust,
}

impl Access {
    fn from_account(account: &Account) -> Result<Self, String> {
        match account {
            Account::Pod => {
                let address = ["HOST", "PORT"].map(|part| format!("KUBERNETES_SERVICE_{part}"));
                Self::from_pod(Path::new(ACCOUNT), address.map(|name| std::env::var(name).ok()))
            }
            Account::Token { servers, token, ca } => {
                let trust = match ca {
                    None => Trust::System,
                    Some(path) => Trust::Only(read_pem(path).map_err(|_| UNUSABLE.to_owned())?),
                };
                let token = token.expose().to_owned();
                Ok(Self { servers: servers.clone(), token, trust })
            }
        }
    }

    /// Uses the pod's service account and the API address from its environment.
    fn from_pod(account: &Path, address: [Option<String>; 2]) -> Result<Self, String> {
        let [Some(host), Some(port)] = address else {
            return Err(
                "in-cluster = true, but this member is not running in a Kubernetes pod".to_owned()
            );
        };
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        Ok(Self {
            servers: vec![format!("https://{host}:{port}")],
            token: read(&account.join("token"))?.trim().to_owned(),
            trust: Trust::Only(read(&account.join("ca.crt"))?.into_bytes()),
        })
    }
}

fn read(path: &Path) -> Result<String, String> {
    text_file::read(path, text_file::MAX_BYTES)
        .map_err(|e| format!("failed to read {}: {e}", path.display()))
}

#[cfg(test)]
mod tests;
