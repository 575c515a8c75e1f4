//! Handles the member's notices to the rest of the daemon.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use app::App;
use dataplane::cluster::keys::new_cluster;
use dataplane::input::subscriptions::warn_of_mode;
use dataplane::output::history_recorder::chronograf;
use dataplane::runner::ClusterInfo;
use gossip::Key;
use member::{Member, Readiness};
use model::{ClusterId, Str};
use platform::store::files::write_whole;
use rpc::{ClusterState, RegisterKey};
use rules::tasks::shared;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

use super::member_outputs::Notice;

/// How often tasks learn whether all members run this release.
const UPGRADE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct MemberNotices {
    pub(crate) app: Arc<App>,
}

impl MemberNotices {
    /// Runs until the member is gone. Signals `stopped` once a stopping member has nothing left in
    /// flight.
    pub(crate) async fn run(
        self,
        mut notices: UnboundedReceiver<Notice>,
        stopped: oneshot::Sender<()>,
    ) {
        // Restarting tasks takes as long as the slowest one, so do it in the background.
        let (changes, changed) = watch::channel(None);
        let mut background = JoinSet::new();
        background.spawn(self.clone().follow(changed));
        background.spawn(self.clone().follow_upgrade());
        let tasks = self.app.tasks.clone();
        background.spawn(async move { tasks.follow_shared().await });
        let mut stopped = Some(stopped);
        while let Some(notice) = notices.recv().await {
            match notice {
                Notice::ClusterChanged(cluster, state, key) => {
                    let _ = changes.send(Some((cluster, state, key)));
                }
                Notice::SaveRegisters(registers) => {
                    self.save(&registers);
                    background.spawn(self.app.tasks.clone().stop_shared());
                }
                Notice::CompareLevels(levels) => self.app.runner.compare_levels(&levels),
                Notice::Ended(body) => {
                    if self.app.config.alert.history_influxdb {
                        chronograf::write_ending(&self.app.influxdb_writer, body);
                    }
                }
                Notice::NeedCluster => {
                    self.app.member.tell(member::Input::NextCluster(new_cluster()));
                }
                Notice::Stopped => {
                    if let Some(stopped) = stopped.take() {
                        let _ = stopped.send(());
                    }
                }
            }
        }
    }

    async fn follow_upgrade(self) {
        while let Ok(are_upgraded) = self.app.member.look(Member::all_are_upgraded).await {
            self.app.runner.set_all_upgraded(are_upgraded);
            tokio::time::sleep(UPGRADE_CHECK_INTERVAL).await;
        }
    }

    /// Applies cluster changes. If several arrive at once, only the last is applied.
    async fn follow(self, mut changes: watch::Receiver<Option<(ClusterId, ClusterState, Key)>>) {
        while changes.changed().await.is_ok() {
            let change = changes.borrow_and_update().clone();
            if let Some((cluster, state, key)) = change {
                self.cluster_changed(cluster, state, &key).await;
            }
        }
    }

    async fn cluster_changed(&self, cluster: ClusterId, state: ClusterState, key: &Key) {
        tracing::info!(service = "cluster", cluster = %cluster, %state, "cluster changed");
        let App { config, tasks, subscriptions, member_id, .. } = &*self.app;
        let files = tasks.store().identity();
        let written = tokio::task::block_in_place(|| files.write(*member_id, cluster, key));
        if let Err(error) = written {
            tracing::error!(service = "cluster", %error, "failed to write the new cluster ID to \
                                                          its file; the ID is still saved in the \
                                                          database");
        }
        let mut server = (*tasks.runner.cluster().server).clone();
        server.cluster_id = cluster.to_string().into();
        let align_windows = state == ClusterState::Initialized && config.cluster.align_windows;
        let aligned_before = tasks.runner.cluster().align_windows;
        tasks.runner.set_cluster(ClusterInfo { server: Arc::new(server), align_windows });
        if aligned_before != align_windows {
            // Windows must be aligned in the same way on all members.
            tasks.restart_running().await;
        }
        warn_of_mode(config, state);
        // A removed member that has seeds waits to join again.
        let Ok(readiness) = self.app.member.look(Member::readiness).await else { return };
        subscriptions.set_cluster(cluster, state, readiness == Readiness::Joining);
        if tasks.is_held() {
            super::start::finish_after_restore(&self.app).await;
        }
    }

    /// Saves the shared definitions that the member has dropped, as files that a user can define
    /// again.
    fn save(&self, registers: &[(RegisterKey, Str)]) {
        let mut count = 0;
        for (key, text) in registers {
            let (folder, name, json) = match key {
                // Ids and topics cannot contain an @.
                RegisterKey::Handler { topic, id } => {
                    ("removed-handlers", format!("{id}@{topic}"), Some(text.to_string()))
                }
                RegisterKey::Task { id } => {
                    ("removed-tasks", id.to_string(), shared::as_task(text))
                }
                RegisterKey::Template { id } => {
                    ("removed-templates", id.to_string(), shared::as_template(text))
                }
                RegisterKey::Inhibition { id } => {
                    ("removed-inhibitions", id.to_string(), Some(text.to_string()))
                }
                RegisterKey::Deletion { .. }
                | RegisterKey::Silence { .. }
                | RegisterKey::Acknowledgement { .. }
                | RegisterKey::Override { .. }
                | RegisterKey::User { .. }
                | RegisterKey::WriteToken { .. }
                | RegisterKey::Unknown { .. } => continue,
            };
            let Some(json) = json else { continue };
            let file = self.app.config.data_dir.join(folder).join(name + ".json");
            match tokio::task::block_in_place(|| write(&file, &json)) {
                Ok(()) => count += 1,
                Err(error) => tracing::error!(
                    service = "cluster", file = %file.display(), %error, "failed to save the {key}"
                ),
            }
        }
        let dir = self.app.config.data_dir.display();
        tracing::info!(
            service = "cluster", count, %dir,
            "removed the definitions from the previous cluster, and saved copies of them"
        );
    }
}

fn write(file: &Path, json: &str) -> std::io::Result<()> {
    if let Some(dir) = file.parent().filter(|dir| !dir.is_dir()) {
        platform::store::create_dir(dir)?;
    }
    write_whole(file, json.as_bytes())
}
