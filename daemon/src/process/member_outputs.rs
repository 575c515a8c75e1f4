//! Dispatches each output of the member to the part of the daemon that carries it out. Results come
//! back as inputs. Nothing here blocks.

use std::sync::{Arc, LazyLock};

use dataplane::cluster::member_handle::{Disk, Executor, MemberHandle};
use dataplane::cluster::{gossip_tcp, gossip_udp, probe::Dialer};
use dataplane::output::deliver::Deliverer;
use dataplane::output::deliver::acknowledge::Acknowledger;
use dataplane::runner::workers::{Job, Worker};
use gossip::Key;
use member::{Callee, Input, LogLine, Output, Severity};
use model::{ClusterId, Str};
use notify::{Attempt, Handler};
use platform::system::{clock, fault_injection};
use rpc::{ClusterState, RegisterKey};
use rules::tasks::shared::SharedChanges;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Notify;
use tokio::sync::mpsc::UnboundedSender;

/// A message from the member to the rest of the daemon.
pub(crate) enum Notice {
    /// The member belongs to another cluster now.
    ClusterChanged(ClusterId, ClusterState, Key),
    /// The member was removed from its cluster, which shared these definitions.
    SaveRegisters(Vec<(RegisterKey, Str)>),
    /// See [`Output::CompareLevels`].
    CompareLevels(Arc<alert::TopicLevels>),
    /// See [`Output::Ended`].
    Ended(Arc<alert::Body>),
    /// The member has used its spare cluster id and needs a new one.
    NeedCluster,
    /// Nothing is in flight any more.
    Stopped,
}

pub(crate) struct OutputExecutor {
    pub(crate) member: MemberHandle,
    pub(crate) runtime: Handle,
    pub(crate) disk: Disk,
    pub(crate) packets: gossip_udp::Sender,
    /// For calls and probes.
    pub(crate) dialer: Dialer,
    pub(crate) deliverer: Deliverer,
    pub(crate) acknowledger: Acknowledger,
    /// The attempts of this round. They start once its writes have been passed to the disk.
    pub(crate) attempts: Vec<(Attempt, Arc<Handler>)>,
    pub(crate) workers: Vec<Worker>,
    pub(crate) notices: UnboundedSender<Notice>,
    /// Set if `share-definitions` is enabled.
    pub(crate) shared: Option<Arc<SharedChanges>>,
    /// Notified when a user or a write token changes.
    pub(crate) logins_changed: Arc<Notify>,
    /// The cluster's generated key.
    pub(crate) key: Key,
}

impl Executor for OutputExecutor {
    fn member(&self) -> &MemberHandle {
        &self.member
    }

    fn disk_has_room(&self) -> bool {
        self.disk.has_room()
    }

    fn set_peers(&self, peers: Vec<Callee>) {
        self.deliverer.services.write_log.write().contact.set_peers(clock::instant(), peers);
    }

    fn carry_out(&mut self, output: Output) {
        match output {
            Output::Persist { number, write } => self.disk.write(number, write),
            Output::Datagram { to, bytes } => self.packets.send(&self.member, to.address, bytes),
            Output::GossipSync { to, bytes } => self.sync(to, bytes),
            Output::Call { id, to, header, request, deadline } => {
                let handle = self.member.clone();
                let caller = self.dialer.caller.clone();
                self.runtime.spawn(async move {
                    fault_injection::calling(&request);
                    let result = caller.call(&to, &header, &request, deadline).await;
                    fault_injection::answered(&request);
                    handle.tell(Input::Answer { id, result });
                });
            }
            Output::Probe { id, service, address, member, deadline } => {
                let handle = self.member.clone();
                let dialer = self.dialer.clone();
                self.runtime.spawn(async move {
                    let result = dialer.probe(service, &address, member, deadline).await;
                    handle.tell(Input::Probed { id, result });
                });
            }
            Output::Attempt { attempt, handler } => self.attempts.push((attempt, handler)),
            Output::Acknowledge { token, handler, event } => {
                self.acknowledger.start(&self.deliverer, token, handler, event);
            }
            Output::CancelAcknowledge(token) => self.acknowledger.cancel(token),

            Output::ClusterChanged { cluster, state } => {
                self.dialer.header.cluster = cluster;
                if state == ClusterState::Initialized {
                    self.dialer.caller.credentials.end_invitation();
                }
                self.notice(Notice::ClusterChanged(cluster, state, self.key.clone()));
            }
            Output::DefinitionChanged(RegisterKey::Override { .. }) => {
                self.deliverer.services.overrides.hear_of_change();
            }
            Output::DefinitionChanged(key) if key.is_login() => self.logins_changed.notify_one(),
            Output::DefinitionChanged(key) => {
                if let Some(shared) = &self.shared {
                    shared.add(key);
                }
            }
            Output::PlacementChanged => {
                if let Some(shared) = &self.shared {
                    shared.placement.notify_one();
                }
            }
            Output::CompareLevels(levels) => self.notice(Notice::CompareLevels(levels)),
            Output::SaveRegisters(registers) => self.notice(Notice::SaveRegisters(registers)),
            Output::ClusterKey(key) => {
                // The next calls must already use this key.
                self.dialer.caller.credentials.set_own(key.clone());
                self.key = key;
            }
            Output::NeedCluster => self.notice(Notice::NeedCluster),
            Output::Stopped => self.notice(Notice::Stopped),

            Output::Record(update) => self.deliverer.services.history.record(update),
            Output::Ended(body) => self.notice(Notice::Ended(body)),
            Output::Activity(activity) => {
                self.deliverer.services.history.record_activity(*activity);
            }
            Output::Log(line) => log(&line),
            Output::Completed { .. } | Output::Answer { .. } | Output::GossipSyncReply { .. } => {
                unreachable!("the driver handles responses")
            }
        }
    }

    fn flush(&mut self) {
        self.disk.flush();
        for (attempt, handler) in self.attempts.drain(..) {
            let saved = self.disk.written(attempt.since);
            self.deliverer.attempt(attempt, handler, saved);
        }
    }

    fn wake_tasks(&self) {
        for worker in &self.workers {
            worker.give(Job::Wake);
        }
    }
}

impl OutputExecutor {
    fn notice(&self, notice: Notice) {
        // The receiver is gone only during shutdown.
        let _ = self.notices.send(notice);
    }

    fn sync(&self, to: gossip::Destination, bytes: Vec<u8>) {
        let handle = self.member.clone();
        self.runtime.spawn(async move {
            let reply = gossip_tcp::exchange(&to.address, &bytes).await;
            if let Err(error) = &reply {
                tracing::debug!(service = "gossip", to = %to.address, %error, "push/pull failed");
            }
            handle.tell(Input::GossipSyncReply(reply.ok()));
        });
    }
}

/// The runtime for deliveries, and for the calls that report them.
///
/// While a member is short of CPU, each step on the main runtime waits for seconds behind incoming
/// writes. The next member would then repeat an alert before it hears that this one has sent it.
pub(super) fn outbound_runtime() -> Handle {
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
        let runtime = Builder::new_multi_thread().enable_all().thread_name("outbound").build();
        runtime.expect("a runtime can be created at start-up")
    });
    RUNTIME.handle().clone()
}

fn log(line: &LogLine) {
    let fields: Vec<_> = line.fields.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let details = fields.join(" ");
    let message = line.message;
    match line.severity {
        Severity::Debug => tracing::debug!(service = "cluster", details, "{message}"),
        Severity::Info => tracing::info!(service = "cluster", details, "{message}"),
        Severity::Warn => tracing::warn!(service = "cluster", details, "{message}"),
        Severity::Error => tracing::error!(service = "cluster", details, "{message}"),
    }
}
