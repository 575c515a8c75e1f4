//! The loop of one cluster: compares its members with the selected resources, sends the differences
//! to one member, and reports a verdict for each resource. Members pass definitions on to each
//! other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use client::managed::{DefinitionKey, ManagedChange, ManagedState, RejectionKind};
use futures::future::join_all;
use futures::{StreamExt as _, stream};
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::ResourceExt as _;
use kube::api::ListParams;
use tokio::time::{Instant, sleep, timeout_at};

use super::cache::ObjectKey;
use super::resource::DefinitionSpec;
use super::selection::{Entry, Selection};
use super::status::{DefinitionReason, Verdict, Verdicts};
use super::{Shared, cluster_secrets};
use crate::admin_key::AdminKey;
use crate::context::Context;
use crate::crd::{KapacitorCluster, SecretKeyRef};
use crate::member::{self, MemberApi};
use crate::name::{self, Names};

/// Minimum time between two passes, which collects changes into batches.
const MIN_INTERVAL: Duration = Duration::from_millis(250);
/// Time between passes while nothing changes: with resources, and without any.
const POLL: Duration = Duration::from_secs(5);
const IDLE: Duration = Duration::from_mins(1);
/// Time for a change to reach all members, before the status reports the delay or the change is
/// sent again. Also the time for which a cluster may fail to respond before the status reports it.
const GRACE_PERIOD: Duration = Duration::from_secs(10);
/// Secrets are read again after this time. The operator has no right to watch them.
const SECRET_TTL: Duration = Duration::from_secs(9);
const MAX_SECRET_BYTES: usize = 16 << 10;
/// Changes per request, and concurrent requests for Secrets.
const BATCH: usize = 100;
const CONCURRENCY: usize = 8;

/// The managed definitions of one member.
pub(super) type Inventory = BTreeMap<DefinitionKey, ManagedState>;

/// Namespace, name and key.
type SecretKey = [String; 3];

struct SecretValue {
    /// The resource version of the Secret. A hash of the value could reveal a weak password.
    version: String,
    text: String,
}

/// A change that was sent, and is not on all members yet.
struct Attempt {
    revision: String,
    at: Instant,
    rejection: Option<Verdict>,
}

#[derive(Default)]
struct ClusterSync {
    /// The values from Secrets, each with the time at which it was read.
    secrets: BTreeMap<SecretKey, (Instant, Result<SecretValue, String>)>,
    attempts: BTreeMap<DefinitionKey, Attempt>,
    last_response: Option<Instant>,
}

pub(super) async fn run(shared: Arc<Shared>, key: ObjectKey) {
    let mut changed = shared.changed.subscribe();
    let mut sync = ClusterSync::default();
    let mut last_inputs = None;
    let mut due = Instant::now();
    while let Some(cluster) = shared.clusters.get(&key) {
        let mut selection = Selection::from_cluster(&cluster, &shared.context.options);
        selection.unreadable = shared.unreadable_namespaces();
        let mut selected = shared.definitions();
        selected.retain(|definition| shared.selects(&selection, definition));
        let mut entries = selection.plan(selected);

        let revisions: Vec<_> =
            entries.iter().map(|entry| (entry.revision.clone(), entry.is_checked)).collect();
        let inputs = Some((cluster.resource_version(), revisions, selection.unreadable.clone()));
        // Most changes concern other clusters.
        if inputs != last_inputs || Instant::now() >= due {
            cluster_secrets::protect(&shared.clusters.all(), &mut entries);
            let (verdicts, wait) = sync.pass(&shared.context, &cluster, &selection, entries).await;
            if let Some(verdicts) = verdicts {
                shared.verdicts.lock().insert(key.clone(), Arc::new(verdicts));
                shared.reported.notify_one();
            }
            last_inputs = inputs;
            due = Instant::now() + wait;
        }

        sleep(MIN_INTERVAL).await;
        let _ = timeout_at(due, changed.changed()).await;
    }
    shared.verdicts.lock().remove(&key);
}

impl ClusterSync {
    /// Returns the verdicts, unless the previous ones still stand, and the time until the next
    /// pass.
    #[tracing::instrument(name = "sync_definitions", skip_all, fields(namespace = cluster.namespace(), cluster = cluster.name_any()))]
    async fn pass(
        &mut self,
        context: &Context,
        cluster: &KapacitorCluster,
        selection: &Selection,
        mut entries: Vec<Entry>,
    ) -> (Option<Verdicts>, Duration) {
        let start = Instant::now();
        self.read_secrets(context, &mut entries).await;
        let (api, inventories) = match read_members(context, cluster).await {
            Ok((api, inventories)) => (Ok(api), inventories),
            Err(error) => (Err(error), Vec::new()),
        };
        let result = self.converge(cluster, selection, &entries, api, &inventories).await;

        // Clusters without members report that themselves.
        context.metrics.reconciled("definitions", false, start.elapsed());

        // A short failure leaves the previous verdicts in place, so that it does not rewrite the
        // status of every resource.
        if result.is_ok() {
            self.last_response = Some(Instant::now());
        } else if self.last_response.is_some_and(|at| at.elapsed() < GRACE_PERIOD) {
            return (None, POLL / 5);
        }

        let mut verdicts = Verdicts::new();
        for entry in entries.iter().filter(|entry| entry.is_checked) {
            let verdict = match (&entry.obstacle, &result) {
                (Some(obstacle), _) => Some(with_counts(obstacle, entry, &inventories)),
                (None, Ok(_)) => self.verdict(entry, &inventories),
                (None, Err(error)) => {
                    let pending = DefinitionReason::Pending.because(error.to_string());
                    Some(with_counts(&pending, entry, &inventories))
                }
            };
            verdicts.extend(verdict.map(|verdict| (entry.definition.revision(), verdict)));
        }

        let wait = match result {
            // The next pass reads the outcome of the changes.
            Ok(true) => Duration::ZERO,
            // Some resources have no verdict yet: they are unchecked, or their change is spreading.
            _ if verdicts.len() < entries.len() => MIN_INTERVAL * 2,
            Ok(_) if entries.is_empty() => IDLE,
            _ => POLL,
        };
        (Some(verdicts), wait)
    }

    /// Returns true if anything changed. `api` is that of the member with the first inventory.
    async fn converge(
        &mut self,
        cluster: &KapacitorCluster,
        selection: &Selection,
        entries: &[Entry],
        api: anyhow::Result<MemberApi>,
        inventories: &[Inventory],
    ) -> anyhow::Result<bool> {
        ensure!(!cluster.spec.paused, "the cluster is paused");
        // With a mistake the selection is unreliable, and whatever it lacks would be deleted.
        if let Some(mistake) = &selection.mistake {
            anyhow::bail!("the cluster's spec is invalid: {mistake}");
        }
        let api = api?;

        let keys: BTreeSet<_> = entries.iter().map(|entry| &entry.key).collect();
        self.attempts.retain(|key, _| keys.contains(key));

        let obsolete = obsolete(selection, entries, &inventories[0]);
        let mut outdated: Vec<&Entry> = entries.iter().collect();
        outdated.retain(|entry| {
            // A recent change may still be spreading, or was rejected. Neither is worth sending
            // again at once.
            let is_recent =
                self.attempt(entry).is_some_and(|attempt| attempt.at.elapsed() < GRACE_PERIOD);
            entry.obstacle.is_none() && !is_recent && current(entry, &inventories[0]).is_none()
        });
        if obsolete.is_empty() && outdated.is_empty() {
            return Ok(false);
        }

        // The status keeps the previous cluster ID until all members agree on a new one.
        let client = api.admin(&api.reader()?.cluster().await?.cluster_id.to_string())?;
        tracing::info!(deleted = obsolete.len(), sent = outdated.len(), "updating definitions");
        for keys in obsolete.chunks(BATCH) {
            let changes: Vec<_> = keys.iter().cloned().map(ManagedChange::Delete).collect();
            client.change_managed(&changes).await?;
        }
        for batch in outdated.chunks(BATCH) {
            self.send(&client, batch).await?;
        }
        Ok(true)
    }

    async fn send(&mut self, client: &client::Client, batch: &[&Entry]) -> anyhow::Result<()> {
        let change = |entry: &&Entry| {
            entry.change(|reference| {
                let (_, value) = &self.secrets[&secret_key(entry, reference)];
                value.as_ref().map_or_default(|value| value.text.clone())
            })
        };
        let changes: Vec<_> = batch.iter().map(change).collect();
        let rejections = client.change_managed(&changes).await?;

        for entry in batch {
            let rejection =
                rejections.iter().find(|rejection| rejection.key == entry.key).map(|rejection| {
                    let reason = match rejection.kind {
                        RejectionKind::Invalid => DefinitionReason::InvalidSpec,
                        RejectionKind::Forbidden => DefinitionReason::Forbidden,
                        RejectionKind::Conflict => DefinitionReason::Conflict,
                    };
                    reason.because(&rejection.error)
                });
            let attempt =
                Attempt { revision: entry.revision.clone(), at: Instant::now(), rejection };
            self.attempts.insert(entry.key.clone(), attempt);
        }
        Ok(())
    }

    fn attempt(&self, entry: &Entry) -> Option<&Attempt> {
        self.attempts.get(&entry.key).filter(|attempt| attempt.revision == entry.revision)
    }

    /// Returns `None` while a change spreads: an intermediate status would double the writes. Until
    /// then, members may also still report the fault of the previous version.
    fn verdict(&mut self, entry: &Entry, inventories: &[Inventory]) -> Option<Verdict> {
        let verdict = judge(entry, inventories);
        // All members have this revision, so the attempt is over.
        if verdict.reason <= DefinitionReason::Disabled {
            self.attempts.remove(&entry.key);
        }
        match self.attempt(entry) {
            Some(Attempt { rejection: Some(rejection), .. }) => {
                Some(with_counts(rejection, entry, inventories))
            }
            Some(attempt) if attempt.at.elapsed() < GRACE_PERIOD => None,
            _ => Some(verdict),
        }
    }

    /// Adds the versions of their Secrets to the revisions of handlers. A missing Secret is an
    /// obstacle.
    async fn read_secrets(&mut self, context: &Context, entries: &mut [Entry]) {
        let needed: BTreeSet<SecretKey> = entries.iter().flat_map(secret_keys).collect();
        self.secrets.retain(|key, (at, value)| {
            // A failure is kept only briefly, so that a Secret is found soon after it is created.
            let lifetime = if value.is_ok() { SECRET_TTL } else { POLL / 5 };
            needed.contains(key) && at.elapsed() < lifetime
        });

        let missing = needed.into_iter().filter(|key| !self.secrets.contains_key(key));
        let reads = missing.map(|key| async move {
            let value = read_secret(context, &key).await.map_err(|error| format!("{error:#}"));
            (key, (Instant::now(), value))
        });
        let reads = stream::iter(reads.collect::<Vec<_>>()).buffer_unordered(CONCURRENCY);
        self.secrets.extend(reads.collect::<Vec<_>>().await);

        // A changed Secret thus changes the revision, and the handler is sent again.
        for entry in entries {
            for key in secret_keys(entry) {
                let (_, value) = &self.secrets[&key];
                match value {
                    Ok(value) => entry.revision.extend(["/", &value.version]),
                    Err(why) => {
                        entry.obstacle = Some(DefinitionReason::MissingDependency.because(why));
                    }
                }
            }
        }
    }
}

/// The state of an entry on all members.
pub(super) fn judge(entry: &Entry, inventories: &[Inventory]) -> Verdict {
    let states: Vec<_> =
        inventories.iter().filter_map(|inventory| current(entry, inventory)).collect();
    let (running, members) = count_members(&states, inventories);
    let fault = |state: &ManagedState| state.fault.map(DefinitionReason::from);
    let worst = states.iter().max_by_key(|state| (fault(state), !state.error.is_empty()));
    let error = worst.map_or_default(|state| in_kubernetes_terms(&state.error));

    let id = &entry.key.id;
    let is_pending = running == 0 || running < members;
    let fault = worst.and_then(|state| fault(state));
    // A fault that counts as ready must not hide that some members do not run the definition yet.
    let verdict = if let Some(reason) = fault
        && !(is_pending && reason.is_ready())
    {
        reason.because(&error)
    } else if is_pending {
        DefinitionReason::Pending.because(format!("{id} is not running on all of its members yet"))
    } else {
        let reason = match &entry.definition.spec {
            DefinitionSpec::Task(task) if !task.enabled => DefinitionReason::Disabled,
            _ => DefinitionReason::InSync,
        };
        reason.because(format!("all members have {id}"))
    };
    Verdict { running, members, error, ..with_counts(&verdict, entry, inventories) }
}

/// Rewords the error of a member, since users cannot edit its kapacitor.conf.
fn in_kubernetes_terms(error: &str) -> String {
    error.replace("in kapacitor.conf", "in the KapacitorCluster's spec.extraConfig")
}

/// Adds the counts of whichever version the members have: the old one runs until it is replaced.
pub(super) fn with_counts(verdict: &Verdict, entry: &Entry, inventories: &[Inventory]) -> Verdict {
    let states: Vec<_> =
        inventories.iter().filter_map(|inventory| any_version(entry, inventory)).collect();
    let Some(firing) = states.iter().map(|state| state.firing).max() else {
        return verdict.clone();
    };
    let (running, members) = count_members(&states, inventories);
    Verdict { running, members, firing, ..verdict.clone() }
}

/// Returns how many members run a definition, and how many should. Those that leave a task to
/// others are not counted.
fn count_members(states: &[&ManagedState], inventories: &[Inventory]) -> (usize, usize) {
    let running = states.iter().filter(|state| state.is_ready && !state.is_elsewhere).count();
    let elsewhere = states.iter().filter(|state| state.is_elsewhere).count();
    (running, inventories.len() - elsewhere)
}

/// The state of an entry on a member, whatever its revision. A handler may have its old topic.
fn any_version<'a>(entry: &Entry, inventory: &'a Inventory) -> Option<&'a ManagedState> {
    let first = DefinitionKey { topic: String::new(), ..entry.key.clone() };
    let (key, state) =
        inventory.get_key_value(&entry.key).or_else(|| inventory.range(first..).next())?;
    (entry.keeps_its_id() && key.kind == entry.key.kind && key.id == entry.key.id).then_some(state)
}

/// The state of an entry on a member that has its revision.
fn current<'a>(entry: &Entry, inventory: &'a Inventory) -> Option<&'a ManagedState> {
    inventory.get(&entry.key).filter(|state| state.revision == entry.revision)
}

/// Returns the definitions to delete from a member.
pub(super) fn obsolete(
    selection: &Selection,
    entries: &[Entry],
    inventory: &Inventory,
) -> Vec<DefinitionKey> {
    let owners = entries.iter().filter(|entry| entry.keeps_its_id());
    let owners: BTreeMap<_, _> =
        owners.map(|entry| ((entry.key.kind, &entry.key.id), entry)).collect();

    let is_obsolete = |state: &&ManagedState| {
        let Some(owner) = owners.get(&(state.key.kind, &state.key.id)) else {
            // The resource may still exist, in a namespace that the operator cannot read.
            return !selection.may_have_unread_resource(&state.key.id);
        };

        // A handler that moves to another topic stays until its successor is in place.
        let has_moved = owner.key != state.key && current(owner, inventory).is_some();

        // An old version normally runs until it is replaced. It must not keep an access that its
        // namespace has lost.
        let namespace = &owner.definition.namespace;
        let has_lost_database =
            state.databases.iter().any(|database| !selection.may_stream(namespace, database));
        let has_lost_login = state.influxdb.is_some() && state.influxdb != owner.influxdb;
        has_moved || has_lost_database || has_lost_login
    };
    inventory.values().filter(is_obsolete).map(|state| state.key.clone()).collect()
}

/// Returns the inventories of the ready members that respond, and the API of the first one.
async fn read_members(
    context: &Context,
    cluster: &KapacitorCluster,
) -> anyhow::Result<(MemberApi, Vec<Inventory>)> {
    const NO_MEMBER: &str = "no member is ready";
    ensure!(cluster.status.as_ref().is_some_and(|status| status.ready_replicas > 0), NO_MEMBER);

    let names = Names::from_resource(cluster);
    let params =
        ListParams::default().labels(&format!("{},{}", names.selector_text(), name::MANAGED));
    let pods = context.api::<Pod>(&names.namespace).list(&params).await;
    let mut pods = pods.context("failed to list the members")?.items;
    pods.retain(|pod| {
        let mut conditions =
            pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
        pod.metadata.deletion_timestamp.is_none()
            && conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
    });

    // One member that responds is enough, because it passes changes on to the others.
    let key = Arc::new(member::admin_key(context, cluster).await?);
    let requests = pods.iter().map(|pod| read_member(context, &names, pod, key.clone()));
    let mut first = Err(anyhow::anyhow!(NO_MEMBER));
    let mut inventories = Vec::new();
    for response in join_all(requests.collect::<Vec<_>>()).await {
        let api = response.map(|(api, inventory)| {
            inventories.push(inventory);
            api
        });
        first = first.or(api);
    }
    Ok((first?, inventories))
}

async fn read_member(
    context: &Context,
    names: &Names,
    pod: &Pod,
    key: Arc<AdminKey>,
) -> anyhow::Result<(MemberApi, Inventory)> {
    let api = MemberApi::for_pod(context, names, pod, Some(key)).await?;
    let states = api.reader()?.managed().await?;
    Ok((api, states.into_iter().map(|state| (state.key.clone(), state)).collect()))
}

fn secret_key(entry: &Entry, reference: &SecretKeyRef) -> SecretKey {
    [&entry.definition.namespace, &reference.name, &reference.key].map(String::clone)
}

fn secret_keys(entry: &Entry) -> Vec<SecretKey> {
    entry.secrets().iter().map(|reference| secret_key(entry, reference)).collect()
}

async fn read_secret(context: &Context, place: &SecretKey) -> anyhow::Result<SecretValue> {
    let [namespace, name, key] = place;
    let secret = context.api::<Secret>(namespace).get_opt(name).await;
    let secret = secret.with_context(|| format!("failed to read Secret {name}"))?;
    let secret = secret.with_context(|| format!("Secret {name} does not exist"))?;
    let value = secret.data.as_ref().and_then(|data| data.get(key));
    let value = value.with_context(|| format!("Secret {name} has no key {key}"))?;
    let text = str::from_utf8(&value.0).ok().filter(|text| text.len() <= MAX_SECRET_BYTES);
    let text = text.with_context(|| {
        format!(
            "invalid key {key} in Secret {name}: expected at most {MAX_SECRET_BYTES} bytes of text"
        )
    })?;
    // `kubectl create secret --from-file` keeps the final newline of a file.
    let text = text.trim_end_matches(['\r', '\n']).to_owned();
    Ok(SecretValue { version: secret.resource_version().unwrap_or_default(), text })
}
