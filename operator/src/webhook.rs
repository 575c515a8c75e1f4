//! The validating webhook, which makes `kubectl apply` refuse invalid tasks, templates and
//! handlers.
//!
//! Every operator serves it, not only the leader. They share a self-signed certificate in a Secret,
//! and write it into the ValidatingWebhookConfiguration. The Secret, the configuration and the
//! Service have the same name.
//!
//! Any pod can call it, so each step has a limit. Kubernetes accepts a resource if the webhook
//! gives up, and its status then shows the mistake.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use axum::body::{Body, to_bytes};
use axum::http::StatusCode;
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
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use crate::crd::{MAX_VALUES, TOO_LARGE, bounded_value};
use crate::definitions::{DefinitionSpec, check_in_child};

const MAX_CONNECTIONS: usize = 128;
/// The read buffer of a connection, which must hold the headers.
const MAX_BUFFER_BYTES: usize = 16 << 10;
/// A review has the old and the new resource, each with a copy of its spec in an annotation.
const MAX_REVIEW_BYTES: usize = 1 << 20;
/// Reviews in memory. Further ones wait before their bodies are read.
const MAX_REVIEWS: usize = 4;
/// The same as `timeoutSeconds` in the chart.
const REVIEW_TIMEOUT: Duration = Duration::from_secs(3);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time between checks of the certificate, and after an error.
const REFRESH: Duration = Duration::from_mins(1);
const RETRY: Duration = Duration::from_secs(1);

static REVIEWS: Semaphore = Semaphore::const_new(MAX_REVIEWS);

/// The parts of an AdmissionReview that matter. All others are skipped without taking memory.
#[derive(Deserialize)]
struct Review {
    request: ReviewRequest,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ReviewRequest {
    uid: String,
    object: ReviewedObject,
    old_object: Option<ReviewedObject>,
}

#[derive(Deserialize)]
struct ReviewedObject {
    kind: String,
    #[serde(default, deserialize_with = "bounded_value")]
    spec: Value,
}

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
                tokio::spawn(async move {
                    // The connection keeps its slot until it ends.
                    let _slot = slot;
                    respond(current, stream).await
                });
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
    let validate = async |body: Body| match timeout(REVIEW_TIMEOUT, review(body)).await {
        Ok(Ok(response)) => Ok(Json(response)),
        Ok(Err(error)) => Err((StatusCode::BAD_REQUEST, format!("{error:#}"))),
        Err(_) => Err((StatusCode::SERVICE_UNAVAILABLE, "the webhook is busy".to_owned())),
    };
    let service = TowerToHyperService::new(Router::new().route("/validate", post(validate)));
    let mut server = http1::Builder::new();
    server.timer(TokioTimer::new()).max_buf_size(MAX_BUFFER_BYTES);
    Ok(server.serve_connection(stream, service).await?)
}

/// Responds to an AdmissionReview.
async fn review(body: Body) -> anyhow::Result<Value> {
    let _slot = REVIEWS.acquire().await?;
    let Review { request } = serde_json::from_slice(&to_bytes(body, MAX_REVIEW_BYTES).await?)?;
    let mistake = match request.changed_spec() {
        Ok(Some(spec)) => check_in_child(&spec).await?.err(),
        Ok(None) => None,
        Err(mistake) => Some(mistake),
    };
    let mut response = json!({"uid": request.uid, "allowed": mistake.is_none()});
    if let Some(message) = mistake {
        response["status"] = json!({"code": 400, "message": message});
    }
    Ok(
        json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}),
    )
}

impl ReviewRequest {
    /// Returns the spec if it needs a check. The labels and finalizers of an invalid resource can
    /// still be changed.
    fn changed_spec(&self) -> Result<Option<DefinitionSpec>, String> {
        let ReviewedObject { kind, spec } = &self.object;
        if self.old_object.as_ref().is_some_and(|old| old.spec == *spec) {
            return Ok(None);
        }
        if *spec == TOO_LARGE {
            return Err(format!("spec is nested too deeply or has more than {MAX_VALUES} values"));
        }
        Ok(DefinitionSpec::deserialize(json!({"kind": kind, "spec": spec})).ok())
    }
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
    let certificate = read("tls.crt")?;
    let key = read("tls.key")?;
    for webhook in configuration.webhooks.iter().flatten() {
        if webhook.client_config.ca_bundle.as_ref() != Some(certificate) {
            let trust = json!({"name": webhook.name, "clientConfig": {"caBundle": certificate}});
            let patch = Patch::Strategic(json!({"webhooks": [trust]}));
            configurations.patch(name, &PatchParams::default(), &patch).await?;
        }
    }
    let chain = vec![CertificateDer::from_pem_slice(&certificate.0)?];
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(connect::crypto_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth();
    Ok(Arc::new(config.with_single_cert(chain, PrivateKeyDer::from_pem_slice(&key.0)?)?).into())
}
