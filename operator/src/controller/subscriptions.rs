//! Drops the InfluxDB subscriptions that are no longer needed: those of removed members, all of a
//! stopped or deleted cluster, and all in an InfluxDB that has left the spec.
//!
//! Subscriptions are matched by the member IDs in the status, never by host name: another
//! Kubernetes cluster with the same InfluxDB can have the same host names.

use std::collections::BTreeSet;
use std::time::Duration;

use connect::{Tls, Trust};
use futures::future::join_all;
use influx::subscription_plan::{drop_statement, list};
use influx::{Login, Settings, Version};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::runtime::events::EventType;
use prometheus::IntCounter;

use super::Reconciler;
use super::influxdbs::{self, Reached};
use super::snapshot::Snapshot;
use crate::crd::{CleanupPolicy, InfluxdbStatus, KapacitorCluster, MemberState, MemberStatus};
use crate::reason::{Blocker, Failure, Outcome, Reason, Wait};
use crate::{name, secret};

/// Timeout of a request. An InfluxDB that hangs delays each reconcile by this much while there is
/// work for it.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The most InfluxDBs that the status records.
const MAX_INFLUXDBS: usize = 100;

/// The members that may have subscriptions, and the InfluxDBs that may hold them. The status
/// records both.
pub(super) struct Subscriptions {
    pub(super) members: Vec<MemberStatus>,
    pub(super) influxdbs: Vec<InfluxdbStatus>,
    pub(super) reached: Reached,
    pub(super) failures: Vec<CleanupFailure>,
}

impl Subscriptions {
    pub(super) fn new(cluster: &KapacitorCluster, snapshot: &Snapshot) -> Self {
        let members = snapshot.member_statuses(cluster.recorded_members());
        let reached = influxdbs::recorded(cluster);
        Self { members, influxdbs: influxdbs(cluster).collect(), reached, failures: Vec::new() }
    }
}

/// The InfluxDBs of the spec that are cleaned up, then those that have left it.
fn influxdbs(cluster: &KapacitorCluster) -> impl Iterator<Item = InfluxdbStatus> {
    let present = cluster.spec.influxdb.iter().filter(|influxdb| influxdb.subscribes());
    let present =
        present.filter(|influxdb| influxdb.cleanup.policy != CleanupPolicy::Skip).map(Into::into);
    let former = cluster.recorded_influxdbs().iter().filter(|influxdb| has_left(cluster, influxdb));
    present.chain(former.cloned()).take(MAX_INFLUXDBS)
}

fn has_left(cluster: &KapacitorCluster, influxdb: &InfluxdbStatus) -> bool {
    let subscribed = cluster.spec.influxdb.iter().filter(|entry| entry.subscribes());
    !subscribed.flat_map(|entry| &entry.urls).any(|url| influxdb.urls.contains(url))
}

/// How long the cleanup in an InfluxDB may take.
fn cleanup_timeout(influxdb: &InfluxdbStatus) -> Duration {
    match influxdb.cleanup.policy {
        CleanupPolicy::Required => Duration::MAX,
        _ => influxdb.cleanup.deadline.time().unwrap_or_default(),
    }
}

/// An InfluxDB in which subscriptions could not be dropped.
pub(super) struct CleanupFailure {
    pub(super) message: String,
    /// How long to wait for it, if the resource is deleted or it has left the spec.
    timeout: Duration,
}

impl CleanupFailure {
    fn is_hopeless(&self, since: &Time) -> bool {
        let waited = Timestamp::now().duration_since(since.0).try_into().unwrap_or(Duration::ZERO);
        waited >= self.timeout
    }
}

impl Reconciler<'_> {
    /// True if subscriptions must be dropped before the resource is deleted.
    pub(super) fn needs_cleanup(&self) -> bool {
        influxdbs(&self.cluster).next().is_some()
    }

    /// True if no member should run, and no pod is left to wait for. Deletion does not wait for a
    /// lost pod, nor for longer than the shortest deadline of its cleanup.
    pub(super) fn has_stopped(&self, snapshot: &Snapshot) -> bool {
        if self.cluster.metadata.deletion_timestamp.is_none() {
            return snapshot.replicas == 0 && snapshot.pods.is_empty();
        }
        let shortest = influxdbs(&self.cluster).map(|influxdb| cleanup_timeout(&influxdb)).min();
        snapshot.has_waited_for_pods(shortest.unwrap_or_default())
    }

    /// Drops the subscriptions that are due, and records that.
    pub(super) async fn drop_subscriptions(
        &self,
        snapshot: &Snapshot,
        outcome: &Outcome,
        subscriptions: &mut Subscriptions,
    ) {
        // Until all pods are updated, some of them would subscribe again. Until the new InfluxDB is
        // reached, the old subscriptions may be the only ones that work.
        let is_rolled_out = outcome.reason == Reason::InSync && snapshot.partition == 0;
        if is_rolled_out || outcome.reason == Reason::Stopped {
            self.leave_influxdbs(snapshot, subscriptions).await;
        }
        self.drop_members(snapshot, subscriptions).await;
    }

    /// Drops the subscriptions of members that no longer run. On success, forgets removed members
    /// and marks the others as stopped.
    async fn drop_members(&self, snapshot: &Snapshot, subscriptions: &mut Subscriptions) {
        let Subscriptions { members, influxdbs, failures, .. } = subscriptions;
        let is_stopped = self.has_stopped(snapshot);
        let is_due = |member: &MemberStatus| match member.state {
            MemberState::Stopped => false,
            _ if is_stopped => true,
            // A running member would subscribe again. In a pod that stays, another member has taken
            // its place.
            MemberState::Removed => self.names.ordinal(&member.name).is_none_or(|ordinal| {
                ordinal < snapshot.replicas || !snapshot.pods.contains_key(&ordinal)
            }),
            _ => false,
        };
        let due: Vec<MemberStatus> =
            members.iter().filter(|member| is_due(member)).cloned().collect();
        for influxdb in influxdbs {
            failures.extend(self.drop_from(influxdb, &due).await.err());
        }
        if failures.is_empty() {
            members.retain(|member| !(member.state == MemberState::Removed && is_due(member)));
            if is_stopped {
                for member in members {
                    member.state = MemberState::Stopped;
                }
            }
        }
    }

    /// Drops all subscriptions in the InfluxDBs that have left the spec, and forgets these unless
    /// they are still worth waiting for.
    async fn leave_influxdbs(&self, snapshot: &Snapshot, subscriptions: &mut Subscriptions) {
        let Subscriptions { members, influxdbs, reached, failures } = subscriptions;
        let mut subscribed = members.clone();
        subscribed.retain(|member| member.state != MemberState::Stopped);
        let former: Vec<_> =
            influxdbs.extract_if(.., |influxdb| has_left(&self.cluster, influxdb)).collect();
        for mut influxdb in former {
            let dropped = self.drop_from(&influxdb, &subscribed).await;
            snapshot.sync_subscriptions().await;
            let Err(mut failure) = dropped else { continue };
            // An address with a typo has never had subscriptions.
            if !reached.contains(&influxdbs::fingerprint(&influxdb)) {
                continue;
            }
            failure.message += ". This InfluxDB was removed from the spec; if only its address \
                 changed, there is nothing to drop";
            let failing_since = influxdb.failing_since.get_or_insert(Time(Timestamp::now()));
            if failure.is_hopeless(failing_since) {
                self.report_orphans(&failure, &subscribed).await;
            } else {
                influxdbs.push(influxdb);
                failures.push(failure);
            }
        }
    }

    async fn drop_from(
        &self,
        influxdb: &InfluxdbStatus,
        members: &[MemberStatus],
    ) -> Result<(), CleanupFailure> {
        if members.is_empty() || name::is_set(&self.cluster, name::SKIP_CLEANUP) {
            return Ok(());
        }
        let names: BTreeSet<String> =
            members.iter().map(|member| name::subscription(&member.member_id)).collect();
        let failure = |error: String, timeout| {
            let message =
                format!("cannot drop subscriptions in InfluxDB {}: {error}", influxdb.name);
            CleanupFailure { message, timeout }
        };
        let timeout = cleanup_timeout(influxdb);
        let read = self.remember_login(influxdb).await;
        let cached = self.memory.logins.lock().get(&influxdb.urls).cloned();
        let settings = read.or_else(|error| cached.ok_or(error)).map_err(|error| {
            // A missing Secret is not waited for.
            let is_missing = matches!(error, Blocker::Failed(Failure::MissingDependency, _));
            failure(error.to_string(), if is_missing { Duration::ZERO } else { timeout })
        })?;
        let dropped = drop_named(settings, &names, &self.context.metrics.subscriptions_dropped);
        dropped.await.map_err(|error| failure(error.to_string(), timeout))
    }

    /// Removes the finalizer, unless an InfluxDB is still worth waiting for.
    pub(super) async fn finish_deletion(
        &mut self,
        snapshot: &Snapshot,
        subscriptions: &Subscriptions,
    ) -> Result<(), Blocker> {
        let Subscriptions { members, failures, .. } = subscriptions;
        let since = self.cluster.metadata.deletion_timestamp.as_ref();
        if let Some(failure) =
            failures.iter().find(|failure| !since.is_some_and(|at| failure.is_hopeless(at)))
        {
            return Err(Wait::Deleting.because(&*failure.message));
        }
        if let Some(failure) = failures.first() {
            self.report_orphans(failure, members).await;
        }
        for (ordinal, pod) in &snapshot.pods {
            let note = if pod.is_lost() {
                snapshot.describe_lost(*ordinal, pod)
            } else {
                format!(
                    "pod {} was still stopping at the deadline",
                    snapshot.pod_and_node(*ordinal)
                )
            };
            self.context.publish(&self.cluster, EventType::Warning, "PodLeftBehind", &note).await;
        }
        self.set_finalizer(false).await
    }

    async fn report_orphans(&self, failure: &CleanupFailure, members: &[MemberStatus]) {
        let names = members.iter().map(|member| name::subscription(&member.member_id));
        let statements: Vec<String> =
            names.map(|name| format!(r#"DROP SUBSCRIPTION "{name}" ON "DB"."RP""#)).collect();
        let note = format!(
            "{}. Run these statements for each database: {}",
            failure.message,
            statements.join("; ")
        );
        self.context
            .publish(&self.cluster, EventType::Warning, "SubscriptionsOrphaned", &note)
            .await;
        self.context.metrics.subscriptions_orphaned.inc_by(members.len() as u64);
    }

    /// Reads the login and TLS settings of an InfluxDB from their Secrets, and caches them.
    pub(super) async fn remember_login(
        &self,
        influxdb: &InfluxdbStatus,
    ) -> Result<Settings, Blocker> {
        let settings = Settings {
            urls: influxdb.urls.iter().map(|url| self.names.qualify_url(url)).collect(),
            login: self.read_login(influxdb).await?,
            tls: self.read_tls(influxdb).await?,
            timeout: Some(TIMEOUT),
            ..Settings::default()
        };
        self.memory.logins.lock().insert(influxdb.urls.clone(), settings.clone());
        Ok(settings)
    }

    async fn read_login(&self, influxdb: &InfluxdbStatus) -> Result<Login, Blocker> {
        let Some(secret) = &influxdb.credentials_secret_ref else { return Ok(Login::Open) };
        let data = secret::read(self.context, &self.names.namespace, &secret.name).await?;
        let text = |key| Some(String::from_utf8_lossy(data.get(key)?).into_owned());
        match (text("influxdb-token"), text("influxdb-user"), text("influxdb-password")) {
            (Some(token), ..) => Ok(Login::Token(token)),
            (_, Some(user), Some(password)) => Ok(Login::Basic { user, password }),
            _ => Err(Failure::MissingDependency.because(format!(
                "Secret {} must have the keys influxdb-user and influxdb-password, or \
                 influxdb-token",
                secret.name
            ))),
        }
    }

    async fn read_tls(&self, influxdb: &InfluxdbStatus) -> Result<Tls, Blocker> {
        let read = |name, key| secret::read_key(self.context, &self.names.namespace, name, key);
        let mut tls = Tls::default();
        if influxdb.tls.insecure_skip_verify {
            tls.trust = Trust::All;
        } else if let Some(ca) = &influxdb.tls.ca_secret_ref {
            tls.trust = Trust::Only(read(&ca.name, "ca.crt").await?);
        } else {
            tls.trust = self.default_trust().await?;
        }
        if let Some(client) = &influxdb.tls.client_secret_ref {
            let chain = read(&client.name, "tls.crt").await?;
            tls.identity = Some((chain, read(&client.name, "tls.key").await?));
        }
        Ok(tls)
    }
}

async fn drop_named(
    settings: Settings,
    names: &BTreeSet<String>,
    dropped: &IntCounter,
) -> Result<(), influx::Error> {
    let client = influx::Client::new(settings)?;
    // Later versions have no subscriptions, and refuse the statements.
    if client.version().await? != Version::One {
        return Ok(());
    }
    let all = match list(&client).await {
        // Members have the same login, so they poll.
        Err(error) if error.is_unavailable_statement() => return Ok(()),
        result => result?,
    };
    for subscription in all.iter().filter(|subscription| names.contains(&subscription.name)) {
        client.query("", &drop_statement(&subscription.source, &subscription.name)).await?;
        dropped.inc();
    }
    Ok(())
}

impl Snapshot {
    /// Has the members create their missing subscriptions now: an InfluxDB that seemed to leave may
    /// only have got another address. A member that fails to do so tries again at its next sync.
    async fn sync_subscriptions(&self) {
        let requests = self.members.iter().map(|(ordinal, member)| {
            let client = self.apis[ordinal].admin(&member.cluster_id);
            async { client?.sync_subscriptions().await }
        });
        for error in
            join_all(requests.collect::<Vec<_>>()).await.into_iter().filter_map(Result::err)
        {
            tracing::debug!(%error, "failed to sync a member's subscriptions");
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::routing::get;

    use super::*;

    #[tokio::test]
    async fn a_login_that_is_no_admin_has_no_subscriptions_to_drop() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let urls = vec![format!("http://{}", listener.local_addr().unwrap())];
        let refusal =
            r#"{"error": "not authorized to execute statement, requires admin privilege"}"#;
        let influxdb = Router::new()
            .route("/ping", get(async || [("X-Influxdb-Version", "1.8.10")]))
            .fallback(move || async move { (axum::http::StatusCode::FORBIDDEN, refusal) });
        tokio::spawn(axum::serve(listener, influxdb).into_future());
        let counter = IntCounter::new("dropped", "dropped").unwrap();
        drop_named(Settings { urls, ..Settings::default() }, &BTreeSet::new(), &counter)
            .await
            .unwrap();
    }

    #[tokio::test]
    async fn influxdb_2_and_3_are_not_asked_for_subscriptions() {
        for (version, is_asked) in [("1.8.10", true), ("v2.7.12", false), ("3.4.1", false)] {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let urls = vec![format!("http://{}", listener.local_addr().unwrap())];
            let ping = get(move || async move { [("X-Influxdb-Version", version)] });
            tokio::spawn(axum::serve(listener, Router::new().route("/ping", ping)).into_future());
            let counter = IntCounter::new("dropped", "dropped").unwrap();
            let settings = Settings { urls, ..Settings::default() };
            // The server refuses all queries.
            let result = drop_named(settings, &BTreeSet::new(), &counter).await;
            assert_eq!(result.is_err(), is_asked, "{version}");
        }
    }
}
