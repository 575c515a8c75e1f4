//! `/cluster`: lists, adds and removes members.

use std::sync::Arc;

use axum::Extension;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gossip::Key;
use member::{Command, CommandError};
use model::{Duration, MemberId};
use rpc::{Call, Request};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::answer::{Refusal, Reply, no_content, ok};
use crate::app::App;
use crate::auth::access::Caller;
use crate::clock;
use crate::config::keys::ClusterKey;
use crate::keys::new_key;
use crate::member_handle::Gone;
use crate::net::call::Caller as RpcCaller;
use crate::net::credentials::Credentials;

impl From<Gone> for Refusal {
    fn from(_: Gone) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "this member is going down")
    }
}

/// Topics and tasks that are shown at most, those with pending events first.
const SHOWN: usize = 1000;

/// `GET /cluster`
pub(crate) async fn get(State(app): State<Arc<App>>) -> Reply {
    let look = |m: &member::Member| {
        (m.cluster_view(), m.topics_view(SHOWN), m.tasks_view(SHOWN), m.replication_view())
    };
    let (view, topics, tasks, replication) = app.member.look(look).await?;
    let ago = |d: std::time::Duration| view.now.minus(Duration(d.as_nanos() as i64)).to_string();
    let members: Vec<Json> = view
        .members
        .iter()
        .map(|m| {
            json!({
                "id": m.id.to_string(),
                "gossip-address": &*m.addresses.gossip,
                "rpc-address": &*m.addresses.rpc,
                "api-address": &*m.addresses.api,
                "roles": m.roles.iter().map(|r| &**r).collect::<Vec<_>>(),
                "status": m.status.as_str(),
                "since": ago(m.since),
                "version": m.release.as_deref(),
                "ready": m.status.is_active().then_some(m.ready),
                "boot": m.boot.map(|b| b.0),
                "last-sync": m.sync.map(|s| ago(s.ago)),
                "digest-equal": m.sync.map(|s| s.equal),
            })
        })
        .collect();
    let conflicts: Vec<Json> = view.conflicts.iter().map(conflict_json).collect();
    Ok(ok(&json!({
        "state": view.state.to_string(),
        "cluster-id": view.cluster.to_string(),
        "member-id": view.member.to_string(),
        "version": &*view.release,
        "ready": view.ready,
        "load-errors": app.loader.mistakes(),
        "members": members,
        "conflicts": conflicts,
        "replication": {
            "specs": replication.specs,
            "states": replication.states,
            "done": replication.done,
            "pending": replication.pending,
            "syncs": replication.syncs,
            "syncs-failed": replication.syncs_failed,
            "conflicts": replication.conflicts,
        },
        "topics": topics.shown.iter().map(topic_json).collect::<Vec<_>>(),
        "topics-total": topics.total,
        "tasks": tasks.shown.iter().map(task_json).collect::<Vec<_>>(),
        "tasks-total": tasks.total,
    })))
}

fn topic_json(view: &member::TopicView) -> Json {
    let owners: Vec<String> = view.owners.iter().map(ToString::to_string).collect();
    json!({"topic": &*view.topic, "owners": owners, "pending": view.pending})
}

fn task_json(view: &member::TaskView) -> Json {
    let run = |run: &member::TaskRun| json!({"member": run.member.to_string(), "warm": run.ready});
    json!({"id": &*view.id, "runs": view.runs.iter().map(run).collect::<Vec<_>>()})
}

fn conflict_json(conflict: &member::specs::Conflict) -> Json {
    let (kind, topic, id) = match &conflict.key {
        rpc::SpecKey::Handler { topic, id } => ("handler", &**topic, Some(&**id)),
        rpc::SpecKey::Deletion { topic } => ("topic-deletion", &**topic, None),
        rpc::SpecKey::Template { id } => ("template", "", Some(&**id)),
        rpc::SpecKey::Task { id } => ("task", "", Some(&**id)),
        rpc::SpecKey::Silence { id } => ("silence", "", Some(&**id)),
        rpc::SpecKey::Override { path } => ("settings", "", Some(&**path)),
    };
    // Settings may hold secrets.
    let lost = conflict.lost.as_deref().filter(|_| kind != "settings");
    let writer = |stamp: &rpc::Stamp| stamp.member.to_string();
    json!({
        "kind": kind,
        "topic": topic,
        "id": id,
        "winner": writer(&conflict.winner),
        "loser": writer(&conflict.loser),
        "lost": lost,
    })
}

const WRONG_CODE: &str =
    "the code is incomplete: copy the whole command that `kapacitorctl member invite` prints";

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct AddRequest {
    rpc_address: String,
    /// That of the new member's invitation.
    code: Option<String>,
}

/// `POST /cluster/members {"rpc-address": "host:port", "code": "…"}`
pub(crate) async fn add(
    State(app): State<Arc<App>>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
    body: Bytes,
) -> Reply {
    check(&app, &caller, &headers).await?;
    let request: AddRequest = serde_json::from_slice(&body).map_err(|e| {
        let want = r#"{"rpc-address": "host:port"}"#;
        Refusal::bad(format!("invalid JSON, want {want}: {e}"))
    })?;
    let code = request.code.as_deref().map(ClusterKey::parse).transpose();
    if let Some(code) = code.map_err(|_| Refusal::bad(WRONG_CODE))? {
        give_key(&app, &request.rpc_address, Key::new(*code.expose())).await?;
    }
    let rpc_address = request.rpc_address.as_str().into();
    app.member.command(Command::AddMember { rpc_address }).await.map_err(refused)?;
    Ok(no_content())
}

/// Gives the cluster's key to the member that has made this code.
async fn give_key(app: &App, address: &str, code: Key) -> Result<(), Refusal> {
    let failed = |e: anyhow::Error| Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, e.to_string());
    // To that member, the code is the only key.
    let credentials = Arc::new(Credentials::new(Vec::new(), code).map_err(failed)?);
    let caller = RpcCaller { credentials, refused: app.refused.clone() };
    let (request, deadline) = (Request::TakeKey(app.credentials.own()), Call::TakeKey.deadline());
    match caller.call(address, &app.dialer.header, &request, deadline).await {
        // It may have the key already. If it has not, adding it fails, and says what to do.
        Ok(Ok(_) | Err(rpc::Refusal::Unauthenticated)) | Err(_) => Ok(()),
        Ok(Err(refusal)) => {
            let (address, reason) = (address.into(), refusal.to_string());
            Err(refused(CommandError::JoinFailed { address, reason }))
        }
    }
}

/// `POST /cluster/invitation`: makes a code with which this member can be added, once.
pub(crate) async fn invite(
    State(app): State<Arc<App>>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
) -> Reply {
    check(&app, &caller, &headers).await?;
    let conflict = |text: &str| Err(Refusal::new(StatusCode::CONFLICT, text));
    if app.credentials.are_configured() {
        return conflict(
            "this member has [cluster] keys in its configuration, and joins without a code: run \
             `kapacitorctl member add` on a member with the same keys",
        );
    }
    let look = |m: &member::Member| (m.state(), m.rpc_address().clone());
    let (state, address) = app.member.look(look).await?;
    if state == rpc::ClusterState::Initialized {
        return conflict(
            "this member is in a cluster: run `kapacitorctl member invite` on the member that is to join it, or \
             remove this one first",
        );
    }
    let code = new_key();
    let text = STANDARD.encode(code.expose());
    let failed = |e: anyhow::Error| Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, e.to_string());
    app.credentials.invite(code).map_err(failed)?;
    Ok(ok(&json!({"rpc-address": &*address, "code": text})))
}

/// `DELETE /cluster/members/ID`
pub(crate) async fn remove(
    State(app): State<Arc<App>>,
    Extension(caller): Extension<Caller>,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Reply {
    check(&app, &caller, &headers).await?;
    let id: MemberId = id.parse().map_err(|_| {
        let text =
            format!("{id:?} is no member ID: give the ID as `kapacitorctl member list` shows it");
        Refusal::bad(text)
    })?;
    app.member.command(Command::RemoveMember { id }).await.map_err(refused)?;
    Ok(no_content())
}

/// Who had to log in was judged by that; without users a token is needed all the same.
pub(super) async fn check(app: &App, caller: &Caller, headers: &HeaderMap) -> Result<(), Refusal> {
    if !matches!(caller, Caller::Anyone) {
        return Ok(());
    }
    let cluster = app.member.look(member::Member::cluster).await?;
    app.permission
        .check(headers, cluster, clock::now())
        .map_err(|why| Refusal::new(StatusCode::UNAUTHORIZED, why))
}

/// The status of a command's failure.
pub(crate) fn refused(error: CommandError) -> Refusal {
    let status = match &error {
        CommandError::Unreachable { .. } => StatusCode::BAD_GATEWAY,
        CommandError::NotRpc { .. }
        | CommandError::Unauthenticated { .. }
        | CommandError::CannotAdd { .. }
        | CommandError::InvalidSpec(_) => StatusCode::BAD_REQUEST,
        CommandError::CannotRemove(gossip::RemoveError::UnknownId(_)) => StatusCode::NOT_FOUND,
        CommandError::CannotRemove(_) | CommandError::NoSurvivor | CommandError::ChangeUnderWay => {
            StatusCode::CONFLICT
        }
        CommandError::Leaving(_) | CommandError::Disk(_) | CommandError::Unsaved(_) => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        CommandError::JoinFailed { .. }
        | CommandError::HandlerExists { .. }
        | CommandError::Spec(_) => StatusCode::INTERNAL_SERVER_ERROR,
    };
    Refusal::new(status, error.to_string())
}
