//! One request to InfluxDB, and whether its failure is worth a retry.

use std::sync::Arc;

use engine::Destination;
use influx::{Client, Error, Refusal, ident};

use super::Writer;

/// A request to InfluxDB.
pub(super) enum Request {
    Create(Arc<Destination>),
    Write(Arc<Destination>, String),
}

/// A failed request.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("[[influxdb]] {0:?} is no longer configured")]
    NotConfigured(String),
    #[error(transparent)]
    Create(Error),
    #[error(transparent)]
    Write(Error),
}

impl Failure {
    pub(super) fn is_transient(&self) -> bool {
        match self {
            Self::NotConfigured(_) => true,
            // A user who may write is not necessarily allowed to create.
            Self::Create(error) => {
                matches!(error, Error::Blocked { .. } | Error::Unreachable { .. })
            }
            Self::Write(error) => error.is_transient(),
        }
    }

    /// The number of rejected points, if only some were rejected.
    pub(super) fn dropped(&self) -> Option<u64> {
        if let Self::Write(error) = self { error.dropped() } else { None }
    }
}

impl Writer {
    pub(super) async fn attempt(&self, influxdb: &str, request: Request) -> Result<(), Failure> {
        let clients = self.influxdbs.now();
        let Some((_, client)) = clients.get(influxdb) else {
            return Err(Failure::NotConfigured(influxdb.into()));
        };
        let (to, lines) = match request {
            Request::Create(to) => return create(client, &to).await,
            Request::Write(to, lines) => (to, lines),
        };
        let to = influx::Destination {
            database: &to.database,
            retention_policy: &to.retention_policy,
            consistency: &to.consistency,
            precision: &to.precision,
        };
        client.write(&to, lines.as_bytes()).await.map_err(Failure::Write)
    }
}

/// Creates the database with the retention policy as its default, or only the policy if the
/// database exists.
async fn create(client: &Client, to: &Destination) -> Result<(), Failure> {
    let database = ident(&to.database);
    let policy = ident(&to.retention_policy);
    let named =
        if to.retention_policy.is_empty() { String::new() } else { format!(" WITH NAME {policy}") };
    let statement = format!("CREATE DATABASE {database}{named}");
    let mut created = client.query("", &statement).await;
    if let Err(Error::Refused { reason: Refusal::RetentionPolicyConflict, .. }) = &created {
        let statement =
            format!("CREATE RETENTION POLICY {policy} ON {database} DURATION INF REPLICATION 1");
        created = client.query("", &statement).await;
    }

    // InfluxDB 3 has no such statement. It creates a database with the first write.
    if matches!(created, Err(Error::Refused { .. }))
        && matches!(client.ping().await, Ok(influx::Version::Three))
    {
        return Ok(());
    }
    created.map(drop).map_err(Failure::Create)
}
