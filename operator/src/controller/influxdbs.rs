//! Checks that the members can use a new or changed InfluxDB.
//!
//! The cluster is not ready until a member has reached it once, so a wrong address or login fails
//! the deployment that brought it. The status remembers that, so a later outage fails none.

use std::collections::BTreeSet;
use std::time::Duration;

use super::snapshot::Snapshot;
use crate::crd::{Influxdb, InfluxdbStatus, KapacitorCluster};
use crate::reason::{Blocker, Wait};

/// Timeout of a test. An InfluxDB that hangs delays each reconcile by this much until it is reached.
const TEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Marks the fingerprints that also cover the content of Secrets. `canary.rs` maintains those.
pub(super) const SETTINGS_PREFIX: &str = "settings-";

/// The fingerprints of the InfluxDBs that a member has reached.
pub(super) type Reached = BTreeSet<String>;

/// Identifies the way to an InfluxDB: its addresses, login and certificates.
pub(super) fn fingerprint(influxdb: &InfluxdbStatus) -> String {
    let way = (&influxdb.urls, &influxdb.credentials_secret_ref, &influxdb.tls);
    let json = serde_json::to_vec(&way).expect("the fields of a resource are JSON");
    format!("{:016x}", xxhash_rust::xxh3::xxh3_64(&json))
}

/// What the status records as reached, of the InfluxDBs that are in the spec or still have
/// subscriptions.
pub(super) fn recorded(cluster: &KapacitorCluster) -> Reached {
    let present = cluster.spec.influxdb.iter().map(|influxdb| fingerprint(&influxdb.into()));
    let former = cluster.recorded_influxdbs().iter().map(fingerprint);
    let known = cluster.status.as_ref().map_or(&[][..], |status| &status.reached_influxdbs);
    let settings = known.iter().filter(|known| known.starts_with(SETTINGS_PREFIX)).cloned();
    present
        .chain(former)
        .filter(|fingerprint| known.contains(fingerprint))
        .chain(settings)
        .collect()
}

/// Has a member try each InfluxDB that is not in `reached`, and adds those that work. All pods must
/// be up to date.
pub(super) async fn check(
    cluster: &KapacitorCluster,
    snapshot: &Snapshot,
    reached: &mut Reached,
) -> Result<(), Blocker> {
    // Members below the partition still have the old settings.
    let Some((ordinal, _)) = snapshot.members.range(snapshot.partition..).next_back() else {
        return Ok(());
    };

    for influxdb in &cluster.spec.influxdb {
        if reached.contains(&fingerprint(&influxdb.into())) {
            continue;
        }
        let Err(error) = test(influxdb, snapshot, *ordinal, reached).await else { continue };
        return Err(Wait::Influxdb.because(format!(
            "InfluxDB {} is new or has changed, and {} has not connected to it yet; check the \
             URLs and credentials in spec.influxdb: {error}",
            influxdb.name,
            snapshot.names.pod(*ordinal),
        )));
    }
    Ok(())
}

/// Has the member in this pod authenticate with an InfluxDB, and records a success in `reached`.
pub(super) async fn test(
    influxdb: &Influxdb,
    snapshot: &Snapshot,
    ordinal: i32,
    reached: &mut Reached,
) -> Result<(), String> {
    let response = ask(snapshot, ordinal, &influxdb.name, "").await;
    response.map_err(|error| match error {
        Refusal::Timeout => format!("{error} from {}", influxdb.urls.join(", ")),
        Refusal::Other(message) => message,
    })?;
    reached.insert(fingerprint(&influxdb.into()));
    Ok(())
}

/// Why a member could not use an InfluxDB.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("no response within {}s", TEST_TIMEOUT.as_secs())]
    Timeout,
    #[error("{0}")]
    Other(String),
}

/// Has the member in this pod connect to the InfluxDB `name`, and read from `database` unless that
/// is empty.
pub(super) async fn ask(
    snapshot: &Snapshot,
    ordinal: i32,
    name: &str,
    database: &str,
) -> Result<(), Refusal> {
    let client = snapshot.apis[&ordinal].admin(&snapshot.members[&ordinal].cluster_id);
    let request = async { client?.test_influxdb(name, database).await };
    match tokio::time::timeout(TEST_TIMEOUT, request).await {
        Ok(Ok(test)) if test.success => Ok(()),
        Ok(Ok(test)) => Err(Refusal::Other(test.message)),
        Ok(Err(error)) => Err(Refusal::Other(error.to_string())),
        Err(_) => Err(Refusal::Timeout),
    }
}
