//! Remembers which databases each InfluxDB has, and whether it accepts the login.
//!
//! A ping tells neither, because it needs no login.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use influx::{Client, Error};
use model::Str;

use super::InfluxDbs;
use super::inventory::{Inventory, list};

#[derive(Debug, Default)]
pub(super) struct Contents {
    /// `None` until InfluxDB has answered. It stays the same during an outage.
    inventory: Option<Inventory>,
    /// The error with which it has refused the login.
    refusal: Option<String>,
}

impl InfluxDbs {
    /// Lists all databases, and the contents of the `wanted` ones. Returns true if all InfluxDBs
    /// have answered.
    pub(crate) async fn survey(&self, wanted: &BTreeSet<&str>) -> bool {
        let clients = self.now();
        self.contents.lock().retain(|name, _| clients.by_name.contains_key(name));
        let surveys =
            clients.by_name.iter().map(|(name, client)| self.survey_one(name, client, wanted));
        !join_all(surveys).await.contains(&false)
    }

    async fn survey_one(&self, name: &Str, client: &Client, wanted: &BTreeSet<&str>) -> bool {
        let mut inventory = Inventory::new();
        let result = list(client, wanted, &mut inventory).await;
        let refusal = match &result {
            // Once it has listed databases, the login only lacks a privilege for one of them.
            Err(error @ Error::Refused { status: 401 | 403, .. }) if inventory.is_empty() => {
                Some(error.to_string())
            }
            _ => None,
        };
        let mut all = self.contents.lock();
        let contents = all.entry(name.clone()).or_default();
        if contents.refusal.is_none()
            && let Some(error) = &refusal
        {
            let text = "InfluxDB refuses the login: check it in [[influxdb]]";
            tracing::warn!(service = "influxdb", cluster = %name, %error, "{text}");
        }
        contents.refusal = refusal;
        if result.is_ok() {
            contents.inventory = Some(inventory);
        }
        result.is_ok()
    }

    /// The error of each InfluxDB that refuses the login, by name.
    pub fn refusals(&self) -> BTreeMap<Str, String> {
        let all = self.contents.lock();
        all.iter()
            .filter_map(|(name, contents)| Some((name.clone(), contents.refusal.clone()?)))
            .collect()
    }

    /// Tells if an InfluxDB has a database. Returns `None` if it has never answered.
    pub(crate) fn has_database(&self, name: &str, database: &str) -> Option<bool> {
        Some(self.contents.lock().get(name)?.inventory.as_ref()?.contains_key(database))
    }

    /// The InfluxDB that has a database, or else one that may have it, or else any. Among equals,
    /// the default one is chosen.
    pub(crate) fn likeliest_for(&self, database: &str) -> Option<Str> {
        let clients = self.now();
        let rank = |name: &&Str| {
            let has = self.has_database(name, database);
            (has == Some(true), has.is_none(), **name == clients.default)
        };
        clients.by_name.keys().max_by_key(rank).cloned()
    }

    /// True if the last survey has found this retention policy and all these measurements.
    pub(crate) fn has_all(&self, (database, policy): &(Str, Str), measurements: &[Str]) -> bool {
        let name = self.likeliest_for(database);
        let all = self.contents.lock();
        let found = name.and_then(|name| all.get(&name)?.inventory.as_ref()?.get(&**database));
        found.is_some_and(|found| {
            found.policies.contains(&**policy)
                && measurements.iter().all(|name| found.measurements.contains(&**name))
        })
    }
}
