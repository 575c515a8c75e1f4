//! Lists the databases, retention policies, measurements and their keys of the InfluxDBs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use influx::ident;

use super::InfluxDbs;

/// Total time limit. It is short because a request to define a task waits for it.
const ANSWER_LIMIT: Duration = Duration::from_secs(1);

/// Maximum number of measurements to list. In a database with more, none is reported as missing.
const MAX_MEASUREMENTS: usize = 10_000;

/// All databases of all InfluxDBs, by name. Only the requested ones have their contents filled in.
pub(crate) type Inventory = BTreeMap<String, Database>;

#[derive(Debug, Default)]
pub(crate) struct Database {
    pub(crate) policies: BTreeSet<String>,
    pub(crate) measurements: BTreeSet<String>,
    /// By measurement. Only [`InfluxDbs::add_keys`] fills this in.
    pub(crate) keys: BTreeMap<String, Keys>,
}

/// The names of the fields and tags of a measurement.
#[derive(Debug, Default)]
pub(crate) struct Keys {
    pub(crate) fields: BTreeSet<String>,
    pub(crate) tags: BTreeSet<String>,
}

impl Database {
    /// True if the measurement is known to be missing. A database without measurements is assumed to be new.
    pub(crate) fn lacks(&self, measurement: &str) -> bool {
        (1..MAX_MEASUREMENTS).contains(&self.measurements.len())
            && !self.measurements.contains(measurement)
    }
}

impl InfluxDbs {
    /// Lists all databases, and the contents of `databases`. Returns `None` if an InfluxDB does not respond in time.
    pub(crate) async fn inventory(&self, databases: &BTreeSet<&str>) -> Option<Inventory> {
        let clients = self.now();
        let ask = async {
            let mut all = Inventory::new();
            for client in clients.by_name.values() {
                for name in client.names("SHOW DATABASES").await? {
                    let on = ident(&name);
                    let is_wanted = databases.contains(&*name);
                    let database = all.entry(name).or_default();
                    if is_wanted {
                        let policies = format!("SHOW RETENTION POLICIES ON {on}");
                        database.policies.extend(client.names(&policies).await?);
                        let measurements =
                            format!("SHOW MEASUREMENTS ON {on} LIMIT {MAX_MEASUREMENTS}");
                        database.measurements.extend(client.names(&measurements).await?);
                    }
                }
            }
            Ok::<_, influx::Error>(all)
        };
        let all = tokio::time::timeout(ANSWER_LIMIT, ask).await.ok()?.ok()?;
        (!clients.by_name.is_empty()).then_some(all)
    }

    /// Adds the keys of these measurements, each with its database, as far as InfluxDB responds in time.
    pub(crate) async fn add_keys(
        &self,
        all: &mut Inventory,
        wanted: &BTreeSet<(&str, model::Str)>,
    ) {
        let clients = self.now();
        let ask = async {
            for (name, measurement) in wanted {
                let Some(database) = all.get_mut(*name) else { continue };
                if !database.measurements.contains(&**measurement) {
                    continue;
                }
                let of = format!("ON {} FROM {}", ident(name), ident(measurement));
                let mut keys = Keys::default();
                for client in clients.by_name.values() {
                    keys.fields.extend(client.names(&format!("SHOW FIELD KEYS {of}")).await?);
                    keys.tags.extend(client.names(&format!("SHOW TAG KEYS {of}")).await?);
                }
                database.keys.insert(measurement.to_string(), keys);
            }
            Ok::<_, influx::Error>(())
        };
        let _ = tokio::time::timeout(ANSWER_LIMIT, ask).await;
    }
}
