//! `GET /api/v2/status`: Grafana tests a data source with it, and amtool compares versions.

use member::{Member, MemberView};
use model::Duration;
use platform::system::clock;
use serde_json::{Value as Json, json};

use super::Reply;
use crate::api::AppState;
use crate::api::response::ok;

/// Clients parse this, so it must be a valid `alertmanager.yml`.
const CONFIG: &str = "\
# This is Kapacitor, which routes alerts with handlers. To see them, run:
#   kapacitor list handlers
#   kapacitor list inhibitions
route:
  receiver: kapacitor
receivers:
- name: kapacitor
";

pub(super) async fn get(app: AppState) -> Reply {
    let view = app.member.look(Member::cluster_view).await?;
    let peer = |member: &MemberView| json!({"name": member.id, "address": member.addresses.gossip});
    let peers = view.members.iter().filter(|member| member.status.is_active()).map(peer);
    let started = clock::now().minus(Duration(clock::elapsed().as_nanos() as i64));
    Ok(ok(&json!({
        "cluster": {
            "name": view.member,
            "status": if view.ready { "ready" } else { "settling" },
            "peers": peers.collect::<Json>(),
        },
        "versionInfo": {
            "version": platform::VERSION,
            "revision": "",
            "branch": "",
            "buildUser": "",
            "buildDate": "",
            "goVersion": "",
        },
        "config": {"original": CONFIG},
        "uptime": started.truncate(Duration::from_secs(1)).to_string(),
    })))
}
