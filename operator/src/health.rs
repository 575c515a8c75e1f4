//! The operator's `/healthz`, `/readyz` and `/metrics`. It is ready if it can list
//! KapacitorClusters in any of its namespaces: one that has been deleted must not stop the others.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::routing::get;
use kube::api::ListParams;
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::context::Context;
use crate::crd::KapacitorCluster;
use crate::decoded::Decoded;

/// Time between checks of the CRD, while it is missing and while it exists.
const WHILE_MISSING: Duration = Duration::from_secs(2);
const WHILE_READY: Duration = Duration::from_mins(1);

/// Readiness of the process, or the reason why it is not ready.
pub(crate) struct Health(watch::Sender<Result<(), String>>);

impl Default for Health {
    fn default() -> Self {
        Self(watch::Sender::new(Err("starting".to_owned())))
    }
}

impl Health {
    /// Keeps the readiness up to date.
    pub(crate) async fn monitor(&self, context: &Context) -> ! {
        loop {
            let errors = list_errors(context).await;
            for error in &errors {
                tracing::warn!("{error}");
            }
            context.metrics.crd_missing.set((!errors.is_empty()).into());

            let has_any_namespace = errors.len() < context.scopes().count();
            let result = if has_any_namespace { Ok(()) } else { Err(errors.join("; ")) };
            let interval = if result.is_ok() { WHILE_READY } else { WHILE_MISSING };
            let _ = self.0.send_replace(result);
            tokio::time::sleep(interval).await;
        }
    }

    pub(crate) async fn until_ready(&self) {
        let _ = self.0.subscribe().wait_for(Result::is_ok).await;
    }

    pub(crate) async fn serve(
        &self,
        address: SocketAddr,
        context: Arc<Context>,
    ) -> std::io::Result<()> {
        let readiness = self.0.subscribe();
        let ready = async move || match &*readiness.borrow() {
            Ok(()) => (StatusCode::OK, "ok\n".to_owned()),
            Err(error) => (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")),
        };
        let header = [(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
        let metrics = async move || (header, context.metrics.render(&context.clusters()));
        let router = Router::new()
            .route("/healthz", get(async || "ok\n"))
            .route("/readyz", get(ready))
            .route("/metrics", get(metrics));
        axum::serve(TcpListener::bind(address).await?, router).await
    }
}

/// Returns an error for each watched namespace in which KapacitorClusters cannot be listed.
pub(crate) async fn list_errors(context: &Context) -> Vec<String> {
    let mut errors = Vec::new();
    for scope in context.scopes() {
        let clusters = context.scoped_api::<Decoded<KapacitorCluster>>(scope);
        let Err(error) = clusters.list(&ListParams::default().limit(1)).await else {
            continue;
        };
        errors.push(match (scope, &error) {
            (Some(namespace), kube::Error::Api(status)) if status.code == 403 => format!(
                "the operator has no Role in namespace {namespace}: if the namespace was deleted, \
                 remove it from watchNamespaces; otherwise, upgrade the operator chart"
            ),
            _ => format!("cannot list kapacitorclusters.kapacitor.dev: {error}"),
        });
    }
    errors
}
