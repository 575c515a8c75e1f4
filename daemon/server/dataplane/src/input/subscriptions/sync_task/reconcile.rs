//! Creates and drops subscriptions until an InfluxDB has those that this member should have.

use std::collections::BTreeSet;

use influx::subscription_plan::{
    DesiredSubscriptions, DropReason, Subscription, SubscriptionChange, drop_statement, observe,
    plan,
};
use influx::{Error, Refusal};
use member::{Member, Readiness};
use model::Dbrp;
use platform::config::{Mode, Protocol, address};

use super::SubscriptionSync;
use crate::input::subscriptions::{SubscriberIdentity, SyncError};

impl SubscriptionSync {
    pub(super) async fn reconcile(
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

    pub(super) fn is_udp(&self) -> bool {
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

    pub(super) fn desired(&self, identity: SubscriberIdentity) -> DesiredSubscriptions {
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
