//! `/cluster`: lists, adds and removes members. `login.rs` lets only admins make these changes.

use std::sync::Arc;

use app::App;
use axum::body::Bytes;
use axum::extract::{Extension, Path};
use axum::http::StatusCode;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use dataplane::cluster::call::Caller;
use dataplane::cluster::credentials::Credentials;
use dataplane::cluster::keys::new_key;
use gossip::Key;
use member::{Command, CommandError, Done, Member};
use model::Duration;
use platform::access::auth::permissions::{self, Needs};
use platform::config::keys::ClusterKey;
use platform::system::audit;
use rpc::{Call, Request};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::AppState;
use super::request::{parse_json, refuse_dry_run};
use super::response::{ApiError, ApiResult, no_content, ok};

/// Maximum number of topics and of tasks in a response. Those with pending events come first.
const MAX_SHOWN: usize = 1000;

/// `GET /cluster`
pub(super) async fn get(app: AppState, caller: Extension<permissions::Caller>) -> ApiResult {
    let look = |member: &Member| {
        (
            member.cluster_view(),
            member.topics_view(MAX_SHOWN),
            member.tasks_view(MAX_SHOWN),
            member.replication_view(),
        )
    };
    let (view, topics, tasks, replication) = app.member.look(look).await?;

    let ago =
        |age: std::time::Duration| view.now.minus(Duration(age.as_nanos() as i64)).to_string();
    let members = view.members.iter().map(|member| {
        json!({
            "id": member.id,
            "gossip-address": member.addresses.gossip,
            "rpc-address": member.addresses.rpc,
            "api-address": member.addresses.api,
            "roles": member.roles,
            "zone": member.location.zone,
            "node": member.location.node,
            "status": member.status.as_str(),
            "since": ago(member.since),
            "version": member.release,
            "ready": member.status.is_active().then_some(member.ready),
            "boot": member.boot.map(|boot| boot.0),
            "last-sync": member.sync.map(|sync| ago(sync.ago)),
            "digest-equal": member.sync.map(|sync| sync.equal),
        })
    });
    let topic = |view: &member::TopicView| {
        let member::TopicView { topic, owners, pending, .. } = view;
        json!({"topic": topic, "owners": owners, "pending": pending})
    };
    let task = |task: &member::TaskView| {
        let runs = task.runs.iter().map(|run| json!({"member": run.member, "warm": run.ready}));
        json!({"id": task.id, "runs": runs.collect::<Json>()})
    };
    let conflict = |conflict| conflict_json(conflict, caller.has(Needs::Api));

    Ok(ok(&json!({
        "state": view.state.to_string(),
        "cluster-id": view.cluster,
        "member-id": view.member,
        "version": view.release,
        "ready": view.ready,
        "load-errors": app.loader.errors(),
        "members": members.collect::<Json>(),
        "conflicts": view.conflicts.iter().map(conflict).collect::<Json>(),
        "replication": {
            "specs": replication.registers,
            "states": replication.states,
            "done": replication.done,
            "pending": replication.pending,
            "syncs": replication.syncs,
            "syncs-failed": replication.syncs_failed,
            "conflicts": replication.conflicts,
        },
        "topics": topics.shown.iter().map(topic).collect::<Json>(),
        "topics-total": topics.total,
        "tasks": tasks.shown.iter().map(task).collect::<Json>(),
        "tasks-total": tasks.total,
    })))
}

/// The edit that was lost has a script or options, which not every caller may see.
fn conflict_json(conflict: &member::registers::Conflict, shows_lost: bool) -> Json {
    let (kind, topic, id) = match &conflict.key {
        rpc::RegisterKey::Handler { topic, id } => ("handler", &**topic, Some(&**id)),
        rpc::RegisterKey::Deletion { topic } => ("topic-deletion", &**topic, None),
        rpc::RegisterKey::Template { id } => ("template", "", Some(&**id)),
        rpc::RegisterKey::Task { id } => ("task", "", Some(&**id)),
        rpc::RegisterKey::Acknowledgement { alert } => ("acknowledgement", "", Some(&**alert)),
        rpc::RegisterKey::Silence { id } => ("silence", "", Some(&**id)),
        rpc::RegisterKey::Override { path } => ("settings", "", Some(&**path)),
        rpc::RegisterKey::User { name } => ("user", "", Some(&**name)),
        rpc::RegisterKey::WriteToken { id } => ("write-token", "", Some(&**id)),
        rpc::RegisterKey::Inhibition { id } => ("inhibition", "", Some(&**id)),
        rpc::RegisterKey::Unknown { kind, name } => (&**kind, "", name.last().map(|id| &**id)),
    };
    // Logins, settings, managed handlers and the kinds of a later release may contain secrets.
    let is_secret = conflict.key.is_login()
        || matches!(
            conflict.key,
            rpc::RegisterKey::Override { .. } | rpc::RegisterKey::Unknown { .. }
        );
    let has_secrets = |json: &str| {
        alert::HandlerSpec::from_json(json.as_bytes()).is_ok_and(|spec| spec.has_secrets())
    };
    let lost =
        conflict.lost.as_deref().filter(|json| shows_lost && !is_secret && !has_secrets(json));
    let winner = conflict.winner.member;
    let loser = conflict.loser.member;
    json!({"kind": kind, "topic": topic, "id": id, "winner": winner, "loser": loser, "lost": lost})
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct AddRequest {
    rpc_address: String,
    /// The code of the new member's invitation.
    code: Option<String>,
}

/// `POST /cluster/members {"rpc-address": "host:port", "code": "…"}`
pub(super) async fn add(app: AppState, body: Bytes) -> ApiResult {
    refuse_dry_run(&body)?;
    let AddRequest { rpc_address, code } = parse_json(&body).map_err(|e| {
        ApiError::bad(format!(r#"invalid JSON: expected {{"rpc-address": "host:port"}}: {e}"#))
    })?;
    if !gossip::is_host_port(&rpc_address) {
        return Err(ApiError::bad(format!("invalid address {rpc_address:?}: expected host:port")));
    }
    if let Some(code) = code {
        let text =
            "incomplete invitation code: copy the whole command from `kapacitorctl member invite`";
        let code = ClusterKey::parse(&code).map_err(|_| ApiError::bad(text))?;
        send_key(&app, &rpc_address, Key::new(*code.expose())).await?;
    }
    app.member.command(Command::AddMember { rpc_address: rpc_address.into() }).await?;
    Ok(no_content())
}

/// Sends the cluster key to the member that created this code.
async fn send_key(app: &App, address: &str, code: Key) -> ApiResult<()> {
    // The code is the only key that both members have so far.
    let credentials = Arc::new(Credentials::new(Vec::new(), code).map_err(ApiError::failed)?);
    let caller = Caller { credentials, rejections: app.rpc_rejections.clone() };
    audit::record("send", format_args!("cluster key to {address}"));
    let request = Request::TakeKey(app.credentials.own());
    let deadline = Call::TakeKey.deadline();
    match caller.call(address, &app.dialer.header, &request, deadline).await {
        // The member may already have the key. If not, adding it fails with a helpful error.
        Ok(Ok(_) | Err(rpc::Refusal::Unauthenticated)) | Err(_) => Ok(()),
        Ok(Err(refusal)) => {
            let address = address.into();
            let reason = refusal.to_string();
            Err(CommandError::JoinFailed { address, reason }.into())
        }
    }
}

/// `POST /cluster/invitation`: creates a single-use code for adding this member to a cluster.
pub(super) async fn invite(app: AppState) -> ApiResult {
    if app.credentials.are_configured() {
        let text = "this member has [cluster] keys configured, so it doesn't need an invitation: \
                    run `kapacitorctl member add` on a member with the same keys";
        return Err(ApiError::new(StatusCode::CONFLICT, text));
    }
    let (state, address) =
        app.member.look(|member| (member.state(), member.rpc_address().clone())).await?;
    if state == rpc::ClusterState::Initialized {
        let text = "this member is already in a cluster: run `kapacitorctl member invite` on the \
                    new member, or remove this one first";
        return Err(ApiError::new(StatusCode::CONFLICT, text));
    }
    let code = new_key();
    let text = STANDARD.encode(code.expose());
    app.credentials.invite(code).map_err(ApiError::failed)?;
    audit::record("create", "invitation");
    Ok(ok(&json!({"rpc-address": address, "code": text})))
}

/// `POST /cluster/confirmation`: puts a member that has started from a backup to work.
pub(super) async fn confirm(app: AppState) -> ApiResult {
    if app.member.command(Command::Confirm).await? == Done::Unchanged {
        let text = "nothing to confirm: this member is already active";
        return Err(ApiError::new(StatusCode::CONFLICT, text));
    }
    Ok(no_content())
}

/// `DELETE /cluster/members/ID`
pub(super) async fn remove(app: AppState, Path(id): Path<String>) -> ApiResult {
    let text = format!("invalid member ID {id:?}: use an ID from `kapacitorctl member list`");
    let id = id.parse().map_err(|_| ApiError::bad(text))?;
    app.member.command(Command::RemoveMember { id }).await?;
    Ok(no_content())
}

impl From<CommandError> for ApiError {
    fn from(error: CommandError) -> Self {
        let status = match &error {
            CommandError::Unreachable { .. } | CommandError::JoinFailed { .. } => {
                StatusCode::BAD_GATEWAY
            }
            CommandError::NotRpc { .. }
            | CommandError::Unauthenticated { .. }
            | CommandError::CannotAdd { .. }
            | CommandError::Register(_)
            | CommandError::InvalidSpec(_) => StatusCode::BAD_REQUEST,
            CommandError::CannotRemove(gossip::RemoveError::UnknownId(_)) => StatusCode::NOT_FOUND,
            CommandError::CannotRemove(_)
            | CommandError::NoSurvivor
            | CommandError::Unconfirmed
            | CommandError::BackupOf { .. }
            | CommandError::DuplicateId { .. }
            | CommandError::HandlerExists { .. }
            | CommandError::ChangeUnderWay => StatusCode::CONFLICT,
            CommandError::Leaving(_) | CommandError::Disk(_) | CommandError::Unsaved(_) => {
                StatusCode::SERVICE_UNAVAILABLE
            }
        };
        Self::new(status, error)
    }
}
