//! The sync task of one InfluxDB: when it runs a pass, and what it does with the result.

mod reconcile;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use influx::subscription_plan::writer_stats;
use influx::{Client, Version};
use model::Dbrp;
use platform::access::auth::subscription_tokens::Subscribers;
use platform::config::{InfluxDb, Protocol};
use sources::Selection;
use tokio::sync::mpsc;

use super::failed_sends::Transfers;
use super::udp_sockets::Sockets;
use super::{Answer, SubscriberIdentity, Subscriptions, SyncError, SyncRequest};
use crate::cluster::member_handle::MemberHandle;
use crate::influxdb::InfluxDbs;
use crate::input::udp::UdpInputs;

/// Bounds of the delay between retries.
const MIN_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(15);

/// Syncs the subscriptions of one InfluxDB.
pub(super) struct SubscriptionSync {
    member: MemberHandle,
    pub(super) config: InfluxDb,
    /// The destination port, or 0 with UDP.
    port: u16,
    client: Arc<Client>,
    tokens: Arc<Subscribers>,
    sockets: Sockets,
    transfers: Transfers,
    /// False if its subscriptions are to be left alone, or it has none.
    pub(super) subscribes: bool,
}

impl SubscriptionSync {
    pub(super) fn new(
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
    pub(super) async fn run(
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
    pub(super) fn selection(&self, identity: SubscriberIdentity) -> Option<Selection> {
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
}
