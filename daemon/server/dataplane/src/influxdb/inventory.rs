//! Lists the databases, retention policies, measurements and their keys of the InfluxDBs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use influx::stored_points::Measurements;
use influx::{Client, Series, Version, ident};
use model::Dbrp;

use super::InfluxDbs;

/// Total time limit. It is short because a request to define a task waits for it.
const ANSWER_LIMIT: Duration = Duration::from_secs(1);

/// Maximum number of measurements to list. In a database with more, none is reported as missing.
const MAX_MEASUREMENTS: usize = 10_000;

/// An inventory counts as recent for this long.
const RECENT: Duration = Duration::from_secs(5);

/// All databases of all InfluxDBs, by name. Only the requested ones have their contents filled in.
pub type Inventory = BTreeMap<String, Database>;

#[derive(Debug, Default)]
pub struct Database {
    pub policies: BTreeSet<String>,
    pub default_policy: Option<String>,
    pub measurements: BTreeSet<String>,
    /// By measurement. Only [`InfluxDbs::add_keys`] fills this in.
    pub keys: BTreeMap<String, Keys>,
}

/// The names of the fields and tags of a measurement.
#[derive(Debug, Default)]
pub struct Keys {
    pub fields: BTreeSet<String>,
    pub tags: BTreeSet<String>,
}

impl Database {
    /// Takes a result of `SHOW RETENTION POLICIES`.
    fn add_policies(&mut self, Series { columns, values, .. }: &Series) {
        let default_column = columns.iter().position(|column| column == "default");
        for row in values {
            let Some(name) = row.first().and_then(|name| name.as_str()) else { continue };
            self.policies.insert(name.to_owned());
            if default_column.and_then(|at| row.get(at)?.as_bool()) == Some(true) {
                self.default_policy = Some(name.to_owned());
            }
        }
    }

    /// True if the measurement is known to be missing. A database without measurements is assumed
    /// to be new.
    pub fn lacks(&self, measurement: &str) -> bool {
        (1..MAX_MEASUREMENTS).contains(&self.measurements.len())
            && !self.measurements.contains(measurement)
    }
}

impl InfluxDbs {
    /// Lists all databases, and the contents of `databases`. Returns `None` if an InfluxDB does not
    /// respond in time.
    pub async fn inventory(&self, databases: &BTreeSet<&str>) -> Option<Inventory> {
        let clients = self.now();
        let ask = async {
            let mut all = Inventory::new();
            for client in clients.by_name.values() {
                list(client, databases, &mut all).await?;
            }
            Ok::<_, influx::Error>(all)
        };
        let all = tokio::time::timeout(ANSWER_LIMIT, ask).await.ok()?.ok()?;
        (!clients.by_name.is_empty()).then_some(all)
    }

    pub fn remember_inventory(&self, inventory: Inventory) {
        *self.last_inventory.lock() = Some((Instant::now(), Arc::new(inventory)));
    }

    /// The inventory that was remembered last, unless it is old.
    pub fn recent_inventory(&self) -> Option<Arc<Inventory>> {
        let (time, inventory) = self.last_inventory.lock().clone()?;
        (time.elapsed() < RECENT).then_some(inventory)
    }

    /// Adds the keys of these measurements, each with its database, as far as InfluxDB responds in
    /// time.
    pub async fn add_keys(&self, all: &mut Inventory, wanted: &BTreeSet<(&str, model::Str)>) {
        let clients = self.now();
        let ask = async {
            for (name, measurement) in wanted {
                let Some(database) = all.get_mut(*name) else { continue };
                if !database.measurements.contains(&**measurement) {
                    continue;
                }
                let scope = format!("ON {} FROM {}", ident(name), ident(measurement));
                let mut keys = Keys::default();
                for client in clients.by_name.values() {
                    keys.fields.extend(client.names(&format!("SHOW FIELD KEYS {scope}")).await?);
                    keys.tags.extend(client.names(&format!("SHOW TAG KEYS {scope}")).await?);
                }
                database.keys.insert(measurement.to_string(), keys);
            }
            Ok::<_, influx::Error>(())
        };
        let _ = tokio::time::timeout(ANSWER_LIMIT, ask).await;
    }
}

/// Adds the databases of one InfluxDB, and the contents of the `wanted` ones.
pub(crate) async fn list(
    client: &Client,
    wanted: &BTreeSet<&str>,
    all: &mut Inventory,
) -> Result<(), influx::Error> {
    let version = client.version().await?;
    // InfluxDB 3 reads `db.rp` from a database called `db/rp`, and `db.autogen` from `db`.
    let has_policies = version != Version::Three;
    for full_name in client.databases(version).await? {
        let on = ident(&full_name);
        let parts = if has_policies { None } else { full_name.split_once('/') };
        let (name, policy) = parts.unwrap_or((&full_name, "autogen"));
        let database = all.entry(name.to_owned()).or_default();
        if !wanted.contains(name) {
            continue;
        }
        if has_policies {
            for series in client.query("", &format!("SHOW RETENTION POLICIES ON {on}")).await? {
                database.add_policies(&series);
            }
        } else {
            database.policies.insert(policy.to_owned());
        }
        let measurements = format!("SHOW MEASUREMENTS ON {on} LIMIT {MAX_MEASUREMENTS}");
        database.measurements.extend(client.names(&measurements).await?);
    }
    Ok(())
}

/// Adds those of the `wanted` databases that have points. Unlike [`list`], this needs only the right
/// to read them.
pub(crate) async fn look_up(
    client: &Client,
    wanted: impl Iterator<Item = Dbrp>,
    all: &mut Inventory,
) -> Result<(), influx::Error> {
    for dbrp in wanted {
        let source = Measurements { dbrp, name: None };
        let fields = match source.field_keys(client).await {
            Ok(fields) if fields.has_measurements() => fields,
            Ok(_) | Err(influx::Error::Refused { status: 403, .. }) => continue,
            Err(influx::Error::Refused { reason, .. }) if reason.is_not_found() => continue,
            Err(error) => return Err(error),
        };
        let database = all.entry(source.dbrp.db.to_string()).or_default();
        database.policies.insert(source.dbrp.rp.to_string());
        database.measurements.extend(fields.measurements().map(str::to_owned));
    }
    Ok(())
}
