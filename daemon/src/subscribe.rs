//! Keeps this member's subscriptions in every InfluxDB that is configured.
//!
//! One task per `[[influxdb]]` ([`syncs`]): a pass at start, one every `subscriptions-sync-interval`, one on
//! request, one when the cluster id changes. An InfluxDB that is away stops nothing: the pass is
//! tried again with growing pauses, and `/ready` and the metrics say so.
//!
//! Over UDP each source has a port of its own ([`sockets`]).
//!
//! When the HTTP API asks for logins, each subscription carries a token of its own. A destination is a
//! secret then: it is never logged.

mod sockets;
mod syncs;
mod unheard;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use connect::Guard;
use influx::subscription::{
    DesiredSubscriptions, Source, Subscription, SubscriptionChange, drop_statement, observe, plan,
};
use influx::{Client, Error};
use model::{ClusterId, MemberId};
use rpc::ClusterState;
use tokio::sync::{mpsc, oneshot};

use crate::auth::subscribers::{Grant, Subscribers};
use crate::config::{Config, InfluxDb, Mode, Protocol, address};
use crate::store::StoreError;
use crate::udp::Packets;
use sockets::Sockets;
pub(crate) use syncs::SubscriptionSyncs;
use unheard::Transfers;

/// Pauses between tries while InfluxDB is away: from the first to the last.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LAST_PAUSE: Duration = Duration::from_secs(15);

/// Passes over one InfluxDB that may be asked for; who asks for more waits.
const ASKS: usize = 16;

/// How one InfluxDB was found at the last pass.
#[derive(Clone, Debug, Default)]
pub(crate) struct Health {
    /// Why the last pass failed.
    pub(crate) trouble: Option<String>,
    /// Subscriptions of ours after the last good pass.
    pub(crate) linked: usize,
    pub(crate) passes: u64,
    pub(crate) failures: u64,
    /// Databases and retention policies whose points it fails to send here.
    unheard: Vec<String>,
}

/// Who we are to InfluxDB.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Names {
    pub(crate) cluster: ClusterId,
    pub(crate) member: MemberId,
    /// There are other members.
    pub(crate) in_cluster: bool,
    /// It waits to join a cluster, and subscribes to nothing until then.
    pub(crate) joining: bool,
}

/// Warns where the configuration asks for one subscription of all members.
pub(crate) fn warn_of_mode(config: &Config, state: ClusterState) {
    if config.names_cluster_mode && state == ClusterState::Initialized {
        tracing::warn!(
            service = "influxdb",
            "subscription-mode = \"cluster\" works like \"server\", as there are other members: each must get every point"
        );
    }
}

/// Why a pass failed.
#[derive(Debug, thiserror::Error)]
enum Trouble {
    #[error(transparent)]
    Influx(#[from] Error),
    #[error("its tokens cannot be kept: {0}")]
    Store(#[from] StoreError),
    #[error("failed to listen on UDP: {0}")]
    Socket(#[from] std::io::Error),
    #[error("subscriptions must not lead there: {0}")]
    Refused(String),
}

/// Told how a pass went.
type Answer = oneshot::Sender<Result<(), String>>;

/// What a sync is asked for.
enum Ask {
    /// A pass now.
    Pass(Answer),
    /// To drop its subscriptions and end.
    Leave,
}

/// All subscriptions of this member.
pub(crate) struct Subscriptions {
    names: RwLock<Names>,
    health: Mutex<BTreeMap<String, Health>>,
    asks: Mutex<BTreeMap<String, mpsc::Sender<Ask>>>,
}

/// What subscriptions log in with.
#[derive(Clone)]
pub(crate) struct Tokens {
    pub(crate) subscribers: Arc<Subscribers>,
    /// The HTTP API asks for a login.
    pub(crate) needed: bool,
}

/// Where InfluxDB finds this member, if the configuration names no other place.
#[derive(Clone)]
pub(crate) struct Here {
    pub(crate) hostname: String,
    /// Of the HTTP API.
    pub(crate) port: u16,
    /// Where it must not be sent to instead.
    pub(crate) guard: Guard,
}

/// One configured InfluxDB.
struct SubscriptionSync {
    config: InfluxDb,
    /// The port InfluxDB is to send to; with UDP any.
    port: u16,
    client: Arc<Client>,
    tokens: Tokens,
    sockets: Sockets,
    /// What it has sent here.
    transfers: Transfers,
    /// Judges addresses other than this member's.
    guard: Guard,
}

impl Subscriptions {
    /// Of no InfluxDB yet.
    pub(crate) fn new(names: Names) -> Self {
        Self { names: RwLock::new(names), health: Mutex::default(), asks: Mutex::default() }
    }

    /// The member belongs to another cluster now.
    pub(crate) fn set_cluster(&self, cluster: ClusterId, state: ClusterState) {
        let in_cluster = state == ClusterState::Initialized;
        let member = self.names().member;
        *self.names.write() = Names { cluster, member, in_cluster, joining: false };
        for ask in self.asks().values() {
            // Where so many passes are asked for that there is no room, one of them is this one.
            let _ = ask.try_send(Ask::Pass(oneshot::channel().0));
        }
    }

    /// A pass over every InfluxDB now.
    pub(crate) async fn sync_now(&self) -> Result<(), String> {
        let names: Vec<String> = self.asks().keys().cloned().collect();
        for name in names {
            let (answer, answered) = oneshot::channel();
            let Some(ask) = self.asks().get(&name).cloned() else { continue };
            // One that ends does no more passes, and whoever takes its place begins with one.
            let asked = ask.send(Ask::Pass(answer)).await;
            drop(ask);
            if asked.is_ok()
                && let Ok(result) = answered.await
            {
                result?;
            }
        }
        Ok(())
    }

    fn asks(&self) -> MutexGuard<'_, BTreeMap<String, mpsc::Sender<Ask>>> {
        self.asks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, name: &str, ask: mpsc::Sender<Ask>) {
        self.health_mut().insert(name.to_owned(), Health::default());
        self.asks().insert(name.to_owned(), ask);
    }

    fn remove(&self, name: &str) -> Option<mpsc::Sender<Ask>> {
        self.health_mut().remove(name);
        self.asks().remove(name)
    }

    fn health_mut(&self) -> MutexGuard<'_, BTreeMap<String, Health>> {
        self.health.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn names(&self) -> Names {
        *self.names.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// How each InfluxDB was found, by name.
    pub(crate) fn health(&self) -> BTreeMap<String, Health> {
        self.health_mut().clone()
    }

    /// Databases and retention policies whose points InfluxDB fails to send here.
    pub(crate) fn unheard(&self) -> Vec<String> {
        self.health_mut().values().flat_map(|health| health.unheard.clone()).collect()
    }

    fn note(&self, name: &str, result: &Result<usize, Trouble>) {
        let mut all = self.health_mut();
        // One that ends has none any more.
        let Some(health) = all.get_mut(name) else { return };
        match result {
            Ok(linked) => {
                if health.trouble.take().is_some() {
                    tracing::info!(service = "influxdb", cluster = name, "InfluxDB answers again");
                }
                health.passes += 1;
                health.linked = *linked;
            }
            Err(error) => {
                health.failures += 1;
                let text = error.to_string();
                if health.trouble.as_ref() != Some(&text) {
                    tracing::warn!(
                        service = "influxdb",
                        cluster = name,
                        error = %text,
                        "failed to link subscriptions, trying again"
                    );
                }
                health.trouble = Some(text);
            }
        }
    }
}

impl SubscriptionSync {
    fn new(
        config: InfluxDb,
        client: Arc<Client>,
        here: &Here,
        mut tokens: Tokens,
        packets: &Arc<Packets>,
    ) -> Self {
        let is_udp = config.subscription_protocol == Protocol::Udp;
        tokens.needed &= !is_udp;
        let port = if is_udp { 0 } else { config.http_port.unwrap_or(here.port) };
        let sockets = Sockets::new(packets.clone(), &config);
        let is_here = config.kapacitor_hostname == here.hostname;
        let guard = if is_here { Guard::default() } else { here.guard.clone() };
        let transfers = Transfers::default();
        Self { config, port, client, tokens, sockets, transfers, guard }
    }

    /// Works until it is told to leave, or replaced. `first` is told of the first pass.
    async fn run(mut self, all: Arc<Subscriptions>, mut asks: mpsc::Receiver<Ask>, first: Answer) {
        let mut pause = FIRST_PAUSE;
        let mut asked = Some(first);
        loop {
            let result = self.pass(all.names()).await;
            all.note(&self.config.name, &result);
            if let Some(answer) = asked.take() {
                let _ = answer.send(result.as_ref().map(|_| ()).map_err(ToString::to_string));
            }
            let mut wait = self.config.subscriptions_sync_interval;
            if result.is_ok() {
                pause = FIRST_PAUSE;
                let name = self.desired(all.names()).name;
                let unheard = self.transfers.failing(&self.client, &name).await;
                if let Some(health) = all.health_mut().get_mut(&self.config.name) {
                    health.unheard = unheard;
                }
            } else {
                wait = wait.min(pause);
                pause = LAST_PAUSE.min(pause * 2);
            }
            tokio::select! {
                () = tokio::time::sleep(wait) => {}
                ask = asks.recv() => match ask {
                    Some(Ask::Pass(answer)) => asked = Some(answer),
                    Some(Ask::Leave) => return self.leave(all.names()).await,
                    None => return,
                },
            }
        }
    }

    async fn leave(mut self, names: Names) {
        self.config.disable_subscriptions = true;
        if let Err(error) = self.pass(names).await {
            let (cluster, subscription) = (&self.config.name, self.desired(names).name);
            tracing::warn!(
                service = "influxdb", %cluster, %subscription, %error,
                "subscriptions are left behind: drop them there"
            );
        }
    }

    /// One pass; how many subscriptions are ours after it.
    async fn pass(&mut self, names: Names) -> Result<usize, Trouble> {
        self.client.ping().await?;
        let desired = self.desired(names);
        if !desired.disabled {
            let address = address::join(&self.config.kapacitor_hostname, self.port);
            self.guard.check_address(&address).await.map_err(Trouble::Refused)?;
        }
        let (sources, present) = observe(&self.client).await?;
        if self.is_udp() {
            let ours: Vec<_> = present.iter().filter(|it| it.name == desired.name).collect();
            self.sockets.follow(&ours);
        }
        if names.joining && !desired.disabled {
            return Ok(present.iter().filter(|it| it.name == desired.name).count());
        }
        for step in plan(&desired, &sources, &present, |subscription| self.takes(subscription)) {
            match &step {
                SubscriptionChange::Create { source } => {
                    tracing::info!(
                        service = "influxdb",
                        cluster = %self.config.name,
                        database = %source.database,
                        retention_policy = %source.policy,
                        "creating subscription"
                    );
                    self.create(&desired, source).await?;
                }
                SubscriptionChange::Drop { source, name, reason } => {
                    tracing::info!(
                        service = "influxdb",
                        cluster = %self.config.name,
                        database = %source.database,
                        retention_policy = %source.policy,
                        subscription = %name,
                        ?reason,
                        "dropping subscription"
                    );
                    self.change(&drop_statement(source, name)).await?;
                }
            }
        }
        let (_, mut present) = observe(&self.client).await?;
        present.retain(|subscription| subscription.name == desired.name);
        self.sockets.retain(&present.iter().map(|subscription| &subscription.source).collect());
        let used: BTreeSet<&str> = present.iter().filter_map(Subscription::token).collect();
        let tokens = &self.tokens.subscribers;
        tokio::task::block_in_place(|| tokens.retain(&self.config.name, &used))?;
        Ok(present.len())
    }

    fn is_udp(&self) -> bool {
        self.config.subscription_protocol == Protocol::Udp
    }

    /// The address InfluxDB is to send to.
    fn destination(&self, port: u16) -> String {
        let host = address::join(&self.config.kapacitor_hostname, port);
        let scheme = self.config.subscription_protocol.as_str();
        let path = if self.is_udp() { "" } else { &self.config.subscription_path };
        format!("{scheme}://{host}{path}")
    }

    /// Whether we take what a subscription of ours sends here.
    fn takes(&self, subscription: &Subscription) -> bool {
        if !self.tokens.needed {
            let arrives = !self.is_udp() || self.sockets.takes(subscription);
            return arrives && !subscription.has_login();
        }
        let grant = subscription.token().and_then(|token| self.tokens.subscribers.find(token));
        grant.is_some_and(|grant| *grant == Grant::new(&self.config.name, &subscription.source))
    }

    async fn create(
        &mut self,
        desired: &DesiredSubscriptions,
        source: &Source,
    ) -> Result<(), Trouble> {
        if self.is_udp() {
            let port = self.sockets.port(source)?;
            let destination = self.destination(port);
            let desired = DesiredSubscriptions { destination, ..desired.clone() };
            return Ok(self.change(&desired.create_statement(source, None)).await?);
        }
        if !self.tokens.needed {
            return Ok(self.change(&desired.create_statement(source, None)).await?);
        }
        let issue = || self.tokens.subscribers.issue(&self.config.name, source);
        let token = tokio::task::block_in_place(issue)?;
        let statement = desired.create_statement(source, Some(token.expose()));
        self.change(&statement).await.map_err(|error| match error {
            // InfluxDB repeats a destination that it does not like.
            Error::Refused { status, text } => {
                let text = text.replace(token.expose(), &token.to_string());
                Error::Refused { status, text }.into()
            }
            error => error.into(),
        })
    }

    async fn change(&self, statement: &str) -> Result<(), Error> {
        match self.client.query("", statement).await {
            // Another pass was faster.
            Err(Error::Refused { text, .. })
                if text.contains("already exists") || text.contains("not found") =>
            {
                Ok(())
            }
            done => done.map(drop),
        }
    }

    fn desired(&self, names: Names) -> DesiredSubscriptions {
        let id = match self.config.subscription_mode {
            Mode::Cluster if !names.in_cluster => names.cluster.to_string(),
            Mode::Cluster | Mode::Server => names.member.to_string(),
        };
        DesiredSubscriptions {
            name: format!("kapacitor-{id}"),
            legacy_names: vec!["kapacitor".to_owned(), names.cluster.to_string()],
            destination: self.destination(self.port),
            only: self.config.subscriptions.clone(),
            except: self.config.excluded_subscriptions.clone(),
            disabled: self.config.disable_subscriptions,
        }
    }
}

#[cfg(test)]
mod tests;
