//! The health check for `kapacitorctl doctor`: probes every address of every other member, and
//! reports the settings that must be the same on all members.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use dataplane::cluster::ask::ask;
use dataplane::cluster::member_handle::Gone;
use dataplane::cluster::resolve;
use futures::{StreamExt as _, stream};
use gossip::Service;
use member::{Callee, Member, MemberView, Unanswered};
use platform::system::clock;
use rpc::Question;
use serde_json::{Value as Json, json};
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::App;

/// The value of [`Question::about`] that asks a member for its check.
pub const CHECK: &str = "check";

const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// Time for the check of another member, which may wait for probes that time out.
const PEER_TIMEOUT: Duration = Duration::from_secs(20);
/// Members that are probed concurrently.
const CONCURRENCY: usize = 16;
/// Results are reused for this long.
const CACHE_TTL: Duration = Duration::from_secs(2);

/// Runs one check at a time, so that clients cannot make a member flood the others.
#[derive(Default)]
pub struct Checks {
    last: Mutex<Option<(Instant, Json)>>,
    asking: Mutex<()>,
}

impl Checks {
    /// The check of this member.
    ///
    /// # Errors
    /// [`Gone`] if this member is shutting down.
    pub async fn own(&self, app: &App) -> Result<Json, Gone> {
        let mut last = self.last.lock().await;
        let (at, mut body) = match last.take().filter(|(at, _)| at.elapsed() < CACHE_TTL) {
            Some(cached) => cached,
            None => (Instant::now(), check(app).await?),
        };
        *last = Some((at, body.clone()));
        // The time is never cached: clients compare the clocks of members with it.
        body["time"] = clock::now().to_string().into();
        Ok(body)
    }

    /// Asks another member for its check.
    ///
    /// # Errors
    /// If the member does not answer in time, refuses the question, or sends invalid JSON.
    pub async fn ask_member(&self, app: &App, other: &Callee) -> Result<Json, String> {
        let _asking = self.asking.lock().await;
        let question = Question { about: CHECK.into(), json: "null".into() };
        let answer = ask(&app.dialer.caller, other, question, PEER_TIMEOUT).await?;
        serde_json::from_str(&answer).map_err(|error| error.to_string())
    }
}

async fn check(app: &App) -> Result<Json, Gone> {
    let mut others = app.member.look(Member::cluster_view).await?.members;
    others.retain(|member| member.id != app.member_id);
    let ports = stream::iter(others).map(|member| probe(app, member)).buffered(CONCURRENCY);
    let ports: Vec<Json> = ports.concat().await;
    Ok(json!({
        "member-id": app.member_id,
        "keys": app.keys.snapshot().keys,
        "key-names": app.keys.names(),
        "generated-key": !app.credentials.are_configured(),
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
            let problem = match e {
                Unanswered::WrongKey(_) => "key",
                Unanswered::Replaced(_) => "replaced",
                _ => "port",
            };
            Some((problem, e.why()))
        } else {
            let text =
                "its UDP packets aren't arriving directly, so other members are relaying them";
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
