//! Drops the InfluxDB subscriptions of members that no longer run: removed ones, and all of a stopped or deleted cluster.
//!
//! Subscriptions are matched by the member IDs in the status, never by host name: another Kubernetes cluster with the
//! same InfluxDB can have the same host names.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use connect::{Tls, Trust};
use influx::subscription::{drop_statement, list};
use influx::{Login, Settings};
use k8s_openapi::jiff::Timestamp;
use kube::runtime::events::EventType;

use super::Reconciler;
use super::snapshot::Snapshot;
use crate::crd::{CleanupPolicy, Influxdb, MemberState, MemberStatus};
use crate::reason::{Outcome, Reason};
use crate::{name, secret};

/// Timeout of a request. An InfluxDB that hangs delays each reconcile by this much while there is work for it.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The last settings that were read for each InfluxDB, by namespace, cluster and name. When a namespace is deleted,
/// its Secrets usually go before the subscriptions are dropped.
#[derive(Default)]
pub(super) struct LoginCache(Mutex<BTreeMap<[String; 3], Settings>>);

impl LoginCache {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<[String; 3], Settings>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An InfluxDB in which subscriptions could not be dropped.
pub(super) struct CleanupFailure {
    pub(super) message: String,
    /// How long a deleted resource waits for it.
    patience: Duration,
}

impl Reconciler<'_> {
    /// True if subscriptions must be dropped before the resource is deleted.
    pub(super) fn needs_cleanup(&self) -> bool {
        self.influxdbs().next().is_some()
    }

    fn influxdbs(&self) -> impl Iterator<Item = &Influxdb> {
        let subscribed = self.cluster.spec.influxdb.iter().filter(|it| it.subscribes());
        subscribed.filter(|it| it.cleanup.policy != CleanupPolicy::Skip)
    }

    /// Drops the subscriptions of members that no longer run. On success, deletes removed members from `members` and
    /// marks the others as stopped.
    pub(super) async fn drop_subscriptions(
        &self,
        snapshot: &Snapshot,
        members: &mut Vec<MemberStatus>,
    ) -> Vec<CleanupFailure> {
        let is_stopped = snapshot.replicas == 0 && snapshot.pods.is_empty();
        let is_due = |member: &MemberStatus| match member.state {
            MemberState::Stopped => false,
            // A running member would subscribe again. In a pod that stays, another member has taken its place.
            MemberState::Removed => self.names.ordinal(&member.name).is_none_or(|ordinal| {
                ordinal < snapshot.replicas || !snapshot.pods.contains_key(&ordinal)
            }),
            _ => is_stopped,
        };
        let due = members.iter().filter(|member| is_due(member));
        let due: BTreeSet<String> = due.map(|it| name::subscription(&it.member_id)).collect();
        let mut failures = Vec::new();
        if !due.is_empty() && !name::is_set(&self.cluster, name::SKIP_CLEANUP) {
            for influxdb in self.influxdbs() {
                failures.extend(self.drop_from(influxdb, &due).await.err());
            }
        }
        if failures.is_empty() {
            members.retain(|member| !(member.state == MemberState::Removed && is_due(member)));
            for member in members.iter_mut().filter(|_| is_stopped) {
                member.state = MemberState::Stopped;
            }
        }
        failures
    }

    async fn drop_from(
        &self,
        influxdb: &Influxdb,
        names: &BTreeSet<String>,
    ) -> Result<(), CleanupFailure> {
        let failure = |error: String, patience| {
            let message =
                format!("cannot drop subscriptions in InfluxDB {}: {error}", influxdb.name);
            CleanupFailure { message, patience }
        };
        let patience = match influxdb.cleanup.policy {
            CleanupPolicy::Required => Duration::MAX,
            _ => influxdb.cleanup.deadline.time().unwrap_or_default(),
        };
        let read = self.remember_login(influxdb).await;
        let cached = self.logins.lock().get(&self.cache_key(influxdb)).cloned();
        let settings = read.or_else(|error| cached.ok_or(error)).map_err(|error| {
            // A deleted resource does not wait for a missing Secret.
            let is_missing = error.reason == Reason::MissingDependency;
            failure(error.message, if is_missing { Duration::ZERO } else { patience })
        })?;
        let dropped = async {
            let client = influx::Client::new(settings)?;
            for subscription in list(&client).await? {
                if names.contains(&subscription.name) {
                    client
                        .query("", &drop_statement(&subscription.source, &subscription.name))
                        .await?;
                    self.context.metrics.subscriptions_dropped.inc();
                }
            }
            Ok(())
        };
        dropped.await.map_err(|error: influx::Error| failure(error.to_string(), patience))
    }

    /// Removes the finalizer, unless an InfluxDB is still worth waiting for.
    pub(super) async fn finish_deletion(
        &mut self,
        members: &[MemberStatus],
        failures: &[CleanupFailure],
    ) -> Result<(), Outcome> {
        let since = self.cluster.metadata.deletion_timestamp.as_ref();
        let waited =
            since.and_then(|since| Timestamp::now().duration_since(since.0).try_into().ok());
        let waited: Duration = waited.unwrap_or_default();
        if let Some(failure) = failures.iter().find(|failure| waited < failure.patience) {
            return Err(Reason::Deleting.because(&*failure.message));
        }
        if let Some(failure) = failures.first() {
            let statements = members.iter().map(|member| {
                format!(
                    r#"DROP SUBSCRIPTION "{}" ON "DB"."RP""#,
                    name::subscription(&member.member_id)
                )
            });
            let statements = statements.collect::<Vec<_>>().join("; ");
            let note = format!("{}. Run for each database: {statements}", failure.message);
            self.context
                .publish(&self.cluster, EventType::Warning, "SubscriptionsOrphaned", &note)
                .await;
            self.context.metrics.subscriptions_orphaned.inc_by(members.len() as u64);
        }
        self.set_finalizer(false).await?;
        let cluster = (&self.names.namespace, &self.names.cluster);
        self.logins.lock().retain(|[namespace, name, _], _| (namespace, name) != cluster);
        Ok(())
    }

    /// Reads the login and TLS settings of an InfluxDB from their Secrets, and caches them.
    pub(super) async fn remember_login(&self, influxdb: &Influxdb) -> Result<Settings, Outcome> {
        let settings = Settings {
            urls: influxdb.urls.iter().map(|url| self.names.qualify_url(url)).collect(),
            login: self.read_login(influxdb).await?,
            tls: self.read_tls(influxdb).await?,
            timeout: Some(TIMEOUT),
            ..Settings::default()
        };
        // The entry is removed with the finalizer.
        if influxdb.cleanup.policy != CleanupPolicy::Skip {
            self.logins.lock().insert(self.cache_key(influxdb), settings.clone());
        }
        Ok(settings)
    }

    async fn read_login(&self, influxdb: &Influxdb) -> Result<Login, Outcome> {
        let Some(secret) = &influxdb.credentials_secret_ref else { return Ok(Login::Open) };
        let data = secret::read(self.context, &self.names.namespace, &secret.name).await?;
        let text = |key| Some(String::from_utf8_lossy(data.get(key)?).into_owned());
        match (text("influxdb-token"), text("influxdb-user"), text("influxdb-password")) {
            (Some(token), ..) => Ok(Login::Token(token)),
            (_, Some(user), Some(password)) => Ok(Login::Basic { user, password }),
            _ => Err(Reason::MissingDependency.because(format!(
                "Secret {} needs the keys influxdb-user and influxdb-password, or influxdb-token",
                secret.name
            ))),
        }
    }

    async fn read_tls(&self, influxdb: &Influxdb) -> Result<Tls, Outcome> {
        let read = |name, key| secret::read_key(self.context, &self.names.namespace, name, key);
        let mut tls = Tls::default();
        if influxdb.tls.insecure_skip_verify {
            tls.trust = Trust::All;
        } else if let Some(ca) = &influxdb.tls.ca_secret_ref {
            tls.trust = Trust::Only(read(&ca.name, "ca.crt").await?);
        }
        if let Some(client) = &influxdb.tls.client_secret_ref {
            let chain = read(&client.name, "tls.crt").await?;
            tls.identity = Some((chain, read(&client.name, "tls.key").await?));
        }
        Ok(tls)
    }

    fn cache_key(&self, influxdb: &Influxdb) -> [String; 3] {
        [&self.names.namespace, &self.names.cluster, &influxdb.name].map(String::clone)
    }
}
