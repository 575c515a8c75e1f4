//! Maintains this member's subscriptions in every configured InfluxDB.
//!
//! Each `[[influxdb]]` has one task (`syncs`). It runs a pass at start-up, every
//! `subscriptions-sync-interval`, on request, and when the cluster id changes. An unreachable
//! InfluxDB blocks nothing: the pass is retried with backoff, and `/ready` and the metrics report
//! the error.
//!
//! With `disable-subscriptions`, and for InfluxDB 2 and 3, which have no subscriptions, a pass only
//! pings. A login that is no admin cannot subscribe either, which is no error.
//!
//! With UDP, each source has a separate port (`udp_sockets`).
//!
//! Over HTTP, each subscription gets a separate token, so that no one else can write as InfluxDB.
//! Its destination URL is therefore a secret, and is never logged.

mod failed_sends;
mod syncs;
mod udp_sockets;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use failed_sends::Transfers;
use influx::subscription_plan::{
    DesiredSubscriptions, DropReason, Subscription, SubscriptionChange, drop_statement, observe,
    plan, writer_stats,
};
use influx::{Client, Error, Refusal, Version};
use member::{Member, Readiness};
use model::{ClusterId, Dbrp, MemberId};
use parking_lot::{Mutex, MutexGuard, RwLock};
use platform::access::auth::subscription_tokens::Subscribers;
use platform::config::{Config, InfluxDb, Mode, Protocol, address};
use rpc::ClusterState;
use sources::Selection;
pub use syncs::{FirstPasses, SubscriptionSyncs};
use tokio::sync::{mpsc, oneshot};
use udp_sockets::Sockets;

use super::udp::UdpInputs;
use crate::cluster::member_handle::MemberHandle;
use crate::influxdb::InfluxDbs;

/// Bounds of the delay between retries.
const MIN_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(15);

/// Maximum number of queued requests per InfluxDB. Further callers wait.
const MAX_REQUESTS: usize = 16;

/// The state of one InfluxDB's subscriptions.
#[derive(Clone, Debug, Default)]
pub struct SubscriptionHealth {
    /// The error of the last pass.
    pub trouble: Option<String>,
    /// The number of our subscriptions after the last successful pass.
    pub linked: usize,
    /// True if the last successful pass found that this InfluxDB, login or configuration has no
    /// subscriptions.
    pub is_query_only: bool,
    pub passes: u64,
    pub failures: u64,
    /// Databases and retention policies whose points InfluxDB fails to send here.
    unheard: Vec<String>,
}

/// The identity that subscriptions are named after.
#[derive(Clone, Copy, Debug)]
pub struct SubscriberIdentity {
    pub cluster: ClusterId,
    pub member: MemberId,
    /// There are other members.
    pub in_cluster: bool,
    /// The member is waiting to join a cluster, and creates no subscriptions until it has.
    pub joining: bool,
}

/// Warns if the configuration asks for a single subscription for the whole cluster.
pub fn warn_of_mode(config: &Config, state: ClusterState) {
    if config.names_cluster_mode && state == ClusterState::Initialized {
        tracing::warn!(
            service = "influxdb",
            "subscription-mode = \"cluster\" is treated as \"server\" in a cluster, because every member needs every point"
        );
    }
}

/// True if the member cannot tell that it still belongs to its cluster. While it was cut off, a new
/// member may have taken its place and its host name.
fn may_be_replaced(member: &Member) -> bool {
    let others = member.others();
    match member.readiness() {
        Readiness::Leaving | Readiness::Joining => true,
        Readiness::Ready | Readiness::Unsynced => member.is_out_of_touch(),
        Readiness::Syncing => !others.is_empty() && others.iter().all(|other| !other.is_up),
    }
}

#[derive(Debug, thiserror::Error)]
enum SyncError {
    #[error(transparent)]
    Influx(#[from] Error),
    #[error("failed to listen on UDP: {0}")]
    Socket(#[from] std::io::Error),
    #[error("the subscription destination is not allowed: {0}")]
    Refused(String),
    #[error("InfluxDB is still sending points to a subscription's previous destination")]
    Stale,
    #[error("another member has subscribed with this address, and may have replaced this one")]
    AddressTaken,
}

/// Receives the result of a pass.
type Answer = oneshot::Sender<Result<(), String>>;

enum SyncRequest {
    /// Run a pass now.
    Pass(Answer),
    /// Drop the subscriptions and end.
    Leave,
}

/// All subscriptions of this member.
pub struct Subscriptions {
    identity: RwLock<SubscriberIdentity>,
    health: Mutex<BTreeMap<String, SubscriptionHealth>>,
    requests: Mutex<BTreeMap<String, mpsc::Sender<SyncRequest>>>,
}

/// Syncs the subscriptions of one InfluxDB.
struct SubscriptionSync {
    member: MemberHandle,
    config: InfluxDb,
    /// The destination port, or 0 with UDP.
    port: u16,
    client: Arc<Client>,
    tokens: Arc<Subscribers>,
    sockets: Sockets,
    transfers: Transfers,
    /// False if its subscriptions are to be left alone, or it has none.
    subscribes: bool,
}

impl Subscriptions {
    pub fn new(identity: SubscriberIdentity) -> Self {
        Self {
            identity: RwLock::new(identity),
            health: Mutex::default(),
            requests: Mutex::default(),
        }
    }

    /// Updates the identity after a cluster change, and triggers a pass.
    pub fn set_cluster(&self, cluster: ClusterId, state: ClusterState, joining: bool) {
        let in_cluster = state == ClusterState::Initialized;
        let member = self.identity().member;
        *self.identity.write() = SubscriberIdentity { cluster, member, in_cluster, joining };
        for ask in self.requests().values() {
            // If the queue is full, a pass will run anyway.
            let _ = ask.try_send(SyncRequest::Pass(oneshot::channel().0));
        }
    }

    /// Runs a pass on every InfluxDB and waits for the results.
    ///
    /// # Errors
    /// The error of the first pass that fails. The remaining InfluxDBs are then not asked for a
    /// pass.
    pub async fn sync_now(&self) -> Result<(), String> {
        let names: Vec<String> = self.requests().keys().cloned().collect();
        for name in names {
            let (answer, answered) = oneshot::channel();
            let Some(ask) = self.requests().get(&name).cloned() else { continue };
            // A sync that is ending will not respond, but its replacement starts with a pass.
            let asked = ask.send(SyncRequest::Pass(answer)).await;
            drop(ask);
            if asked.is_ok()
                && let Ok(result) = answered.await
            {
                result?;
            }
        }
        Ok(())
    }

    fn requests(&self) -> MutexGuard<'_, BTreeMap<String, mpsc::Sender<SyncRequest>>> {
        self.requests.lock()
    }

    fn add(&self, name: &str, ask: mpsc::Sender<SyncRequest>) {
        self.health_mut().insert(name.to_owned(), SubscriptionHealth::default());
        self.requests().insert(name.to_owned(), ask);
    }

    fn remove(&self, name: &str) -> Option<mpsc::Sender<SyncRequest>> {
        self.health_mut().remove(name);
        self.requests().remove(name)
    }

    fn health_mut(&self) -> MutexGuard<'_, BTreeMap<String, SubscriptionHealth>> {
        self.health.lock()
    }

    fn identity(&self) -> SubscriberIdentity {
        *self.identity.read()
    }

    /// The state of each InfluxDB, by name.
    pub fn health(&self) -> BTreeMap<String, SubscriptionHealth> {
        self.health_mut().clone()
    }

    /// Databases and retention policies whose points InfluxDB fails to send here.
    pub fn unheard(&self) -> Vec<String> {
        self.health_mut().values().flat_map(|health| health.unheard.clone()).collect()
    }

    fn note(&self, name: &str, result: &Result<BTreeSet<Dbrp>, SyncError>) {
        let mut all = self.health_mut();
        // A sync that is ending has no entry.
        let Some(health) = all.get_mut(name) else { return };
        match result {
            Ok(linked) => {
                if health.trouble.take().is_some() {
                    tracing::info!(service = "influxdb", cluster = name, "relinked subscriptions");
                }
                health.passes += 1;
                health.linked = linked.len();
            }
            Err(error) => {
                health.failures += 1;
                let text = error.to_string();
                if health.trouble.as_ref() != Some(&text) {
                    tracing::warn!(
                        service = "influxdb",
                        cluster = name,
                        error = %text,
                        "failed to link subscriptions, retrying"
                    );
                }
                health.trouble = Some(text);
            }
        }
    }
}

impl SubscriptionSync {
    fn new(
        member: MemberHandle,
        config: InfluxDb,
        client: Arc<Client>,
        api_port: u16,
        tokens: Arc<Subscribers>,
        packets: &Arc<UdpInputs>,
    ) -> Self {
        let is_udp = config.subscription_protocol == Protocol::Udp;
        let port = if is_udp { 0 } else { config.http_port.unwrap_or(api_port) };
        let sockets = Sockets::new(packets.clone(), &config);
        let transfers = Transfers::default();
        let subscribes = !config.disable_subscriptions;
        Self { member, config, port, client, tokens, sockets, transfers, subscribes }
    }

    /// Runs until it is removed or replaced. `first` receives the result of the first pass.
    async fn run(
        mut self,
        all: Arc<Subscriptions>,
        influxdbs: Arc<InfluxDbs>,
        mut requests: mpsc::Receiver<SyncRequest>,
        first: Answer,
    ) {
        let mut backoff = MIN_BACKOFF;
        let mut asked = Some(first);
        loop {
            let result = self.pass(all.identity()).await;
            all.note(&self.config.name, &result);
            if let Some(answer) = asked.take() {
                let _ = answer.send(result.as_ref().map(|_| ()).map_err(ToString::to_string));
            }
            let mut wait = self.config.subscriptions_sync_interval;
            if let Ok(sources) = result {
                backoff = MIN_BACKOFF;
                self.publish(&influxdbs, all.identity(), sources);
                self.check_transfers(&all).await;
            } else {
                wait = wait.min(backoff);
                backoff = MAX_BACKOFF.min(backoff * 2);
            }
            tokio::select! {
                () = tokio::time::sleep(wait) => {}
                ask = requests.recv() => match ask {
                    Some(SyncRequest::Pass(answer)) => asked = Some(answer),
                    Some(SyncRequest::Leave) => {
                        self.leave(all.identity()).await;
                        return;
                    }
                    None => return,
                },
            }
        }
    }

    /// Records which writes this member should get, and which of them InfluxDB fails to send.
    async fn check_transfers(&mut self, all: &Subscriptions) {
        let mut unheard = Vec::new();
        if self.subscribes {
            let writers = writer_stats(&self.client).await;
            unheard = self.transfers.failing(&writers, &self.desired(all.identity()).name);
        }
        if let Some(health) = all.health_mut().get_mut(&self.config.name) {
            health.unheard = unheard;
            health.is_query_only = !self.subscribes;
        }
    }

    /// Tells the member which subscriptions it has, after a pass that succeeded.
    fn publish(&self, influxdbs: &InfluxDbs, identity: SubscriberIdentity, linked: BTreeSet<Dbrp>) {
        let mut sources = influxdbs.sources.write();
        sources.set_subscribed(&self.config.name, linked);
        sources.set_selection(&self.config.name, self.selection(identity));
    }

    /// The subscriptions that this member should have, if their writes can be compared with those
    /// of others.
    fn selection(&self, identity: SubscriberIdentity) -> Option<Selection> {
        if !self.subscribes || self.is_udp() {
            return None;
        }
        let desired = self.desired(identity);
        Some(Box::new(move |dbrp| desired.includes(dbrp)))
    }

    async fn leave(mut self, identity: SubscriberIdentity) {
        self.config.disable_subscriptions = true;
        if self.subscribes
            && let Err(error) = self.reconcile(identity).await
        {
            let cluster = &self.config.name;
            let subscription = self.desired(identity).name;
            tracing::warn!(
                service = "influxdb", %cluster, %subscription, %error,
                "failed to drop subscriptions: drop them in InfluxDB manually"
            );
        }
    }

    /// Runs one pass and returns the sources of our subscriptions.
    async fn pass(&mut self, identity: SubscriberIdentity) -> Result<BTreeSet<Dbrp>, SyncError> {
        let version = self.client.version().await?;
        self.subscribes = !self.config.disable_subscriptions && version == Version::One;
        if !self.subscribes {
            return Ok(BTreeSet::new());
        }
        match self.reconcile(identity).await {
            // A stale destination comes from a race in InfluxDB, and is reported only if it
            // repeats.
            Err(SyncError::Stale) => self.reconcile(identity).await,
            // Only an admin can subscribe, and Cloud doesn't say that it's a later version. The
            // databases are then polled.
            Err(SyncError::Influx(error)) if error.is_unavailable_statement() => {
                self.subscribes = false;
                Ok(BTreeSet::new())
            }
            result => result,
        }
    }

    async fn reconcile(
        &mut self,
        identity: SubscriberIdentity,
    ) -> Result<BTreeSet<Dbrp>, SyncError> {
        let desired = self.desired(identity);
        if !desired.disabled {
            let address = address::join(&self.config.kapacitor_hostname, self.port);
            let guard = &self.config.subscription_guard;
            guard.check_address(&address).await.map_err(SyncError::Refused)?;
        }

        let (sources, present) = observe(&self.client).await?;
        if self.is_udp() {
            let ours: Vec<_> =
                present.iter().filter(|subscription| subscription.name == desired.name).collect();
            self.sockets.follow(&ours);
        }

        // A member that waits to join a cluster creates no subscriptions until it has.
        if identity.joining && !desired.disabled {
            return Ok(present
                .into_iter()
                .filter(|subscription| subscription.name == desired.name)
                .map(|subscription| subscription.source)
                .collect());
        }

        let steps = plan(&desired, &sources, &present, |subscription| self.takes(subscription));
        let takes_over = steps.iter().any(|step| {
            matches!(step, SubscriptionChange::Drop { reason: DropReason::Duplicate, .. })
        });
        // While this member was cut off, a new one may have taken its host name. What looks like a
        // duplicate is then that member's subscription.
        if takes_over && self.member.look(may_be_replaced).await.unwrap_or(true) {
            return Err(SyncError::AddressTaken);
        }

        for step in steps {
            match &step {
                SubscriptionChange::Create { source } => {
                    tracing::info!(
                        service = "influxdb",
                        cluster = %self.config.name,
                        database = %source.db,
                        retention_policy = %source.rp,
                        "creating subscription"
                    );
                    self.create(&desired, source).await?;
                }
                SubscriptionChange::Drop { source, name, reason } => {
                    tracing::info!(
                        service = "influxdb",
                        cluster = %self.config.name,
                        database = %source.db,
                        retention_policy = %source.rp,
                        subscription = %name,
                        ?reason,
                        "dropping subscription"
                    );
                    self.change(&drop_statement(source, name)).await?;
                }
            }
        }

        // Sockets and tokens are kept only for the subscriptions that InfluxDB really has now.
        let (_, mut present) = observe(&self.client).await?;
        present.retain(|subscription| subscription.name == desired.name);
        self.sockets.retain(&present.iter().map(|subscription| &subscription.source).collect());
        let used: BTreeSet<&str> = present.iter().filter_map(Subscription::token).collect();
        let tokens = &self.tokens;
        tokio::task::block_in_place(|| tokens.retain(&self.config.name, &used));

        if present.iter().any(|subscription| subscription.is_stale) {
            return Err(SyncError::Stale);
        }
        Ok(present.into_iter().map(|subscription| subscription.source).collect())
    }

    fn is_udp(&self) -> bool {
        self.config.subscription_protocol == Protocol::Udp
    }

    /// The URL that InfluxDB sends points to.
    fn destination(&self, port: u16) -> String {
        let host = address::join(&self.config.kapacitor_hostname, port);
        let scheme = self.config.subscription_protocol.as_str();
        if self.is_udp() {
            return format!("{scheme}://{host}");
        }
        // InfluxDB appends `/write`.
        format!(
            "{scheme}://{host}{}/subscription",
            self.config.subscription_path.trim_end_matches('/')
        )
    }

    /// True if this member would accept the points of an existing subscription.
    fn takes(&self, subscription: &Subscription) -> bool {
        if self.is_udp() {
            return self.sockets.takes(subscription) && !subscription.has_login();
        }
        let grant = subscription.token().and_then(|token| self.tokens.find(token));
        // The token may be that of another section with the same InfluxDB.
        grant.is_some_and(|grant| *grant.database == *subscription.source.db)
    }

    async fn create(
        &mut self,
        desired: &DesiredSubscriptions,
        source: &Dbrp,
    ) -> Result<(), SyncError> {
        if self.is_udp() {
            let port = self.sockets.port(source)?;
            let destination = self.destination(port);
            let desired = DesiredSubscriptions { destination, ..desired.clone() };
            return Ok(self.change(&desired.create_statement(source, None)).await?);
        }
        let issue = || self.tokens.issue(&self.config.name, source);
        let token = tokio::task::block_in_place(issue);
        let statement = desired.create_statement(source, Some(token.expose()));
        self.change(&statement).await.map_err(|error| match error {
            // InfluxDB quotes a rejected destination, including its token.
            Error::Refused { status, reason, text } => {
                let text = text.replace(token.expose(), &token.to_string());
                Error::Refused { status, reason, text }.into()
            }
            error => error.into(),
        })
    }

    async fn change(&self, statement: &str) -> Result<(), Error> {
        match self.client.query("", statement).await {
            // Another pass was faster.
            Err(Error::Refused { reason, .. })
                if reason == Refusal::AlreadyExists || reason.is_not_found() =>
            {
                Ok(())
            }
            done => done.map(drop),
        }
    }

    fn desired(&self, identity: SubscriberIdentity) -> DesiredSubscriptions {
        let id = match self.config.subscription_mode {
            Mode::Cluster if !identity.in_cluster => identity.cluster.to_string(),
            Mode::Cluster | Mode::Server | Mode::None => identity.member.to_string(),
        };
        DesiredSubscriptions {
            name: format!("kapacitor-{id}"),
            // Early releases of the original used these names.
            legacy_names: vec!["kapacitor".to_owned(), identity.cluster.to_string()],
            destination: self.destination(self.port),
            only: self.config.subscriptions.clone(),
            except: self.config.excluded_subscriptions.clone(),
            disabled: self.config.disable_subscriptions,
        }
    }
}

#[cfg(test)]
mod tests;
