//! `GET /cluster/check`, for `kapacitorctl doctor`: probes every address of every other member, and
//! reports the settings that must be the same on all members.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Extension;
use futures::{StreamExt as _, stream};
use gossip::Service;
use member::{Member, MemberView};
use serde_json::{Value as Json, json};
use tokio::time::timeout;

use super::AppState;
use super::response::{ApiResult, ok};
use crate::app::App;
use crate::cluster::resolve;
use crate::system::clock;

const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// Members that are probed concurrently.
const CONCURRENCY: usize = 16;
/// Results are reused for this long, so that clients cannot make a member flood the others.
const CACHE_TTL: Duration = Duration::from_secs(2);

/// The last result. The lock also keeps checks from running concurrently.
pub(super) type LastCheck = Arc<tokio::sync::Mutex<Option<(Instant, Json)>>>;

pub(super) async fn get(app: AppState, last: Extension<LastCheck>) -> ApiResult {
    let mut last = last.lock().await;
    let result = match last.take().filter(|(at, _)| at.elapsed() < CACHE_TTL) {
        Some(cached) => cached,
        None => (Instant::now(), check(&app).await?),
    };
    let (_, body) = last.insert(result);
    // The time is never cached: clients compare the clocks of members with it.
    body["time"] = clock::now().to_string().into();
    Ok(ok(body))
}

async fn check(app: &App) -> ApiResult<Json> {
    let mut others = app.member.look(Member::cluster_view).await?.members;
    others.retain(|member| member.id != app.member_id);
    let ports = stream::iter(others).map(|member| probe(app, member)).buffered(CONCURRENCY);
    let ports: Vec<Json> = ports.concat().await;
    Ok(json!({
        "member-id": app.member_id,
        "keys": app.keys.snapshot().keys,
        "key-names": app.keys.names(),
        "ports": ports,
        "share-definitions": app.config.cluster.share_definitions,
    }))
}

/// Probes the three addresses of a member.
async fn probe(app: &App, member: MemberView) -> Vec<Json> {
    let mut results = Vec::new();
    for (service, name, address) in [
        (Service::Gossip, "gossip", &member.addresses.gossip),
        (Service::Rpc, "rpc", &member.addresses.rpc),
        (Service::Api, "api", &member.addresses.api),
    ] {
        let resolved = timeout(PROBE_TIMEOUT, resolve(address)).await;
        let failure = if let Err(error) = resolved.unwrap_or(Err(ErrorKind::TimedOut.into())) {
            Some(("name", error.to_string()))
        } else if let Err(e) = app.dialer.probe(service, address, member.id, PROBE_TIMEOUT).await {
            Some(("port", e.why()))
        } else {
            let text = "its UDP packets do not arrive directly; other members relay them";
            (member.unheard && service == Service::Gossip).then(|| ("udp", text.to_owned()))
        };
        let (problem, error) = failure.unzip();
        results.push(json!({
            "member": member.id, "status": member.status.as_str(), "service": name,
            "address": address, "problem": problem, "error": error,
        }));
    }
    results
}
