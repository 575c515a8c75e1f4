//! Reads and sets how many replicas a workload of Kubernetes has, by the API's subresource `scale`: what
//! `k8sAutoscale` nodes ask for. Token and authority are read each time: they are renewed while a member runs.

use std::path::Path;
use std::time::Duration;

use connect::{Guard, Trust, causes, response};
use engine::{Resource, Scale};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Response, Url};
use serde::Deserialize;
use serde_json::json;

use crate::config::kubernetes::{Account, Kubernetes};
use crate::tls::read_pem;

/// Longest time of a request.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Said of every file that does not work, as the API can name any.
const UNUSABLE: &str = "ca-path must name a PEM file with certificates that the daemon can read";

/// Memory that an answer may take.
const ANSWER_MEMORY: usize = 1 << 20;

/// Where a pod finds the account that it runs as.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The `[[kubernetes]]` that a script means: that of the name, or the only one if it names none.
pub(crate) fn find<'a>(all: &'a [Kubernetes], id: &str) -> Result<&'a Kubernetes, String> {
    let named = all.iter().find(|it| it.id == id);
    let only = if let ([only], "") = (all, id) { Some(only) } else { None };
    named.or(only).ok_or_else(|| match id {
        "" => "no [[kubernetes]] is enabled in the configuration, or .cluster() must name one of several"
            .to_owned(),
        _ => format!("no [[kubernetes]] with id = {id:?} is enabled in the configuration"),
    })
}

/// How many replicas the resource has, after it was given as many as `scale` says.
pub(crate) async fn scale(all: &[Kubernetes], scale: &Scale, guard: &Guard) -> Result<i64, String> {
    let access = Access::of(&find(all, &scale.cluster)?.account)?;
    let tls = access.trust.clone().into();
    let builder = connect::http_client_builder(&tls, "kapacitord", guard);
    let builder = builder.map_err(|_| UNUSABLE.to_owned())?;
    let client = builder.timeout(TIMEOUT).build().map_err(|e| causes(&e))?;
    let mut failed = "it has no address".to_owned();
    for server in &access.servers {
        let url = address(server, &scale.resource)?;
        guard.check_url(url.as_str()).await?;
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
            // The next one may be there.
            Err(error) => failed = causes(&error.without_url()),
        }
    }
    Err(format!("no answer of the API server: {failed}"))
}

/// The subresource `scale` of a resource. Names were checked by the node.
fn address(server: &str, resource: &Resource) -> Result<Url, String> {
    let Resource { namespace, kind, name } = resource;
    let group = if &**kind == "replicationcontrollers" { "api/v1" } else { "apis/apps/v1" };
    let root = server.trim_end_matches('/');
    let address = format!("{root}/{group}/namespaces/{namespace}/{kind}/{name}/scale");
    Url::parse(&address).map_err(|e| format!("{server:?} is no URL: {e}"))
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
        return answer.map(|it| it.spec.replicas).map_err(|e| format!("no scale came: {e}"));
    }
    let message = answer.unwrap_or_default().message;
    let message: String = message.chars().take(500).collect();
    Err(format!("the API server answered {}: {message}", status.as_u16()))
}

/// What a request is made with.
struct Access {
    servers: Vec<String>,
    token: String,
    trust: Trust,
}

impl Access {
    fn of(account: &Account) -> Result<Self, String> {
        match account {
            Account::Pod => {
                let address = ["HOST", "PORT"].map(|it| format!("KUBERNETES_SERVICE_{it}"));
                Self::of_pod(Path::new(ACCOUNT), address.map(|name| std::env::var(name).ok()))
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

    /// By the service account that Kubernetes lays into each pod, and the address it puts into its environment.
    fn of_pod(account: &Path, address: [Option<String>; 2]) -> Result<Self, String> {
        let [Some(host), Some(port)] = address else {
            return Err(
                "in-cluster = true, but this member runs in no pod of Kubernetes".to_owned()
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
    std::fs::read_to_string(path).map_err(|e| format!("failed to read {}: {e}", path.display()))
}

#[cfg(test)]
mod tests;
