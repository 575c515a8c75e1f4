//! The validating webhook, which makes `kubectl apply` refuse invalid tasks, templates and handlers.
//!
//! Every operator serves it, not only the leader. They share a self-signed certificate in a Secret, and write it into
//! the ValidatingWebhookConfiguration. The Secret, the configuration and the Service have the same name.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use axum::body::Bytes;
use axum::routing::post;
use axum::{Json, Router};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use k8s_openapi::ByteString;
use k8s_openapi::api::admissionregistration::v1::ValidatingWebhookConfiguration;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, Client, Resource as _};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde::Deserialize as _;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use crate::definitions::DefinitionSpec;

const MAX_CONNECTIONS: usize = 128;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time between checks of the certificate, and after an error.
const REFRESH: Duration = Duration::from_mins(1);
const RETRY: Duration = Duration::from_secs(1);

/// Returns only if it cannot listen.
pub(crate) async fn serve(client: &Client, name: &str, address: SocketAddr) -> std::io::Result<()> {
    let listener = TcpListener::bind(address).await?;
    let acceptor = watch::Sender::new(None);
    let refresh = async {
        loop {
            match certificate(client, name).await {
                Ok(current) => {
                    acceptor.send_replace(Some(current));
                    sleep(REFRESH).await;
                }
                Err(error) => {
                    tracing::warn!("failed to set up the webhook: {error:#}");
                    sleep(RETRY).await;
                }
            }
        }
    };
    let accept = async {
        let slots = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                sleep(RETRY).await;
                continue;
            };
            // Kubernetes skips the webhook if the connection is closed.
            let current = acceptor.borrow().clone();
            if let (Some(current), Ok(slot)) = (current, slots.clone().try_acquire_owned()) {
                tokio::spawn(async move { (respond(current, stream).await, slot) });
            }
        }
    };
    tokio::select! {
        never = refresh => never,
        never = accept => never,
    }
}

async fn respond(acceptor: TlsAcceptor, stream: TcpStream) -> anyhow::Result<()> {
    stream.set_nodelay(true)?;
    let stream = TokioIo::new(timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await??);
    // Compiling a script can take long, and must not hold up the controllers.
    let validate = async |body: Bytes| {
        let review = move || review(&serde_json::from_slice(&body).unwrap_or_default());
        Json(tokio::task::spawn_blocking(review).await.unwrap_or_default())
    };
    let service = TowerToHyperService::new(Router::new().route("/validate", post(validate)));
    Ok(http1::Builder::new().timer(TokioTimer::new()).serve_connection(stream, service).await?)
}

/// Responds to an AdmissionReview.
fn review(review: &Value) -> Value {
    let request = &review["request"];
    let object = &request["object"];
    // The labels and finalizers of an invalid resource can still be changed.
    let is_changed = object["spec"] != request["oldObject"]["spec"];
    let spec = DefinitionSpec::deserialize(object).ok().filter(|_| is_changed);
    let mistake = spec.and_then(|spec| spec.check().err());
    let mut response = json!({"uid": request["uid"], "allowed": mistake.is_none()});
    if let Some(message) = mistake {
        response["status"] = json!({"code": 400, "message": message});
    }
    json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response})
}

/// Reads or creates the certificate, and makes Kubernetes trust it.
async fn certificate(client: &Client, name: &str) -> anyhow::Result<TlsAcceptor> {
    let configurations = Api::<ValidatingWebhookConfiguration>::all(client.clone());
    let configuration = configurations.get(name).await?;
    let secrets = Api::<Secret>::default_namespaced(client.clone());
    let secret = match secrets.get_opt(name).await? {
        Some(secret) => secret,
        None => {
            let host = format!("{name}.{}.svc", client.default_namespace());
            // It is valid until the year 4096. Delete the Secret to replace it.
            let new = rcgen::generate_simple_self_signed([host])?;
            let data = |pem: String| ByteString(pem.into_bytes());
            let secret = serde_json::from_value(json!({
                "metadata": {"name": name, "ownerReferences": [configuration.owner_ref(&())]},
                "type": "kubernetes.io/tls",
                "data": {"tls.crt": data(new.cert.pem()), "tls.key": data(new.signing_key.serialize_pem())},
            }))?;
            secrets.create(&PostParams::default(), &secret).await?
        }
    };
    let data = secret.data.unwrap_or_default();
    let read = |key: &str| data.get(key).with_context(|| format!("Secret {name} has no key {key}"));
    let (certificate, key) = (read("tls.crt")?, read("tls.key")?);
    for webhook in configuration.webhooks.iter().flatten() {
        if webhook.client_config.ca_bundle.as_ref() != Some(certificate) {
            let trust = json!({"name": webhook.name, "clientConfig": {"caBundle": certificate}});
            let patch = Patch::Strategic(json!({"webhooks": [trust]}));
            configurations.patch(name, &PatchParams::default(), &patch).await?;
        }
    }
    let chain = vec![CertificateDer::from_pem_slice(&certificate.0)?];
    let config = rustls::ServerConfig::builder().with_no_client_auth();
    Ok(Arc::new(config.with_single_cert(chain, PrivateKeyDer::from_pem_slice(&key.0)?)?).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_mistake_is_refused_and_an_old_one_is_not() {
        let template = |script: &str| json!({"kind": "KapacitorTemplate", "metadata": {"name": "a"}, "spec": {"script": script}});
        let (good, bad) = (template("stream|from()"), template("stream\n  |form()"));
        for (object, old, allowed) in [
            (&good, &bad, true),
            (&bad, &Value::Null, false),
            (&bad, &good, false),
            (&bad, &bad, true),
        ] {
            let got = review(&json!({"request": {"uid": "1", "object": object, "oldObject": old}}));
            assert_eq!(
                (&got["response"]["uid"], &got["response"]["allowed"]),
                (&json!("1"), &json!(allowed))
            );
            let message = got["response"]["status"]["message"].as_str().unwrap_or_default();
            assert_eq!(
                message.starts_with("spec.script: line 2, column 4: "),
                !allowed,
                "{message}"
            );
        }
    }
}
