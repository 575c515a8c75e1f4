//! The names of the fields and tags that InfluxDB knows for a measurement.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::{Measurements, Server};
use crate::{Error, Refusal, Series, ident};

/// Tells for each field of each measurement whether it holds integers. JSON does not tell 1 from
/// 1.0.
#[derive(Default)]
pub struct IntegerFields(pub(super) BTreeMap<String, BTreeMap<String, bool>>);

impl IntegerFields {
    /// True if InfluxDB knows this measurement.
    pub fn has_measurement(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// False if InfluxDB knows none of the measurements.
    pub fn has_measurements(&self) -> bool {
        !self.0.is_empty()
    }

    pub fn measurements(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// True if one of the measurements has this field, of any type.
    pub fn has_field(&self, name: &str) -> bool {
        self.0.values().any(|fields| fields.contains_key(name))
    }
}

impl Measurements {
    /// Lists the fields.
    ///
    /// # Errors
    /// [`Error::Refused`] if the database or retention policy does not exist, or any other error of
    /// the query.
    pub async fn field_keys(&self, server: &impl Server) -> Result<IntegerFields, Error> {
        let mut all = IntegerFields::default();
        for series in self.keys(server, "FIELD").await? {
            let fields = all.0.entry(series.name).or_default();
            for row in series.values {
                let [Json::String(name), kind] = &row[..] else { continue };
                // A field that has changed its type is listed twice, and is read as a float.
                let is_integer = fields.entry(name.clone()).or_insert(true);
                *is_integer &= kind == "integer" || kind == "unsigned";
            }
        }
        Ok(all)
    }

    /// Lists the tags. InfluxDB 2 lists those of the default retention policy instead.
    ///
    /// # Errors
    /// The error of the query. See [`Error`].
    pub async fn tag_keys(&self, server: &impl Server) -> Result<BTreeSet<String>, Error> {
        let rows = self.keys(server, "TAG").await?.into_iter().flat_map(|series| series.values);
        Ok(rows.filter_map(|row| Some(row.first()?.as_str()?.to_owned())).collect())
    }

    async fn keys(&self, server: &impl Server, kind: &str) -> Result<Vec<Series>, Error> {
        let (database, policy) = &self.dbrp;
        let name = self.quoted_name();
        let in_policy = format!("{}.{name}", ident(policy));
        let error = match show_keys(server, kind, database, &in_policy).await {
            Ok(found) => return Ok(found),
            Err(error) => error,
        };

        // InfluxDB 3 refuses a retention policy here. It is part of the name of the database.
        let is_default = matches!(&**policy, "autogen" | "default");
        let joined = if is_default { database.to_string() } else { format!("{database}/{policy}") };
        match error {
            Error::Refused { reason: Refusal::NotImplemented, .. } => {
                show_keys(server, kind, &joined, &name).await
            }
            Error::Refused { reason: Refusal::DatabaseNotFound, .. }
            | Error::Refused { status: 401 | 403, .. }
                if !is_default =>
            {
                match show_keys(server, kind, &joined, &name).await {
                    // The server may be of another version, so the first error says more.
                    Err(Error::Refused { status: ..500, .. }) => Err(error),
                    result => result,
                }
            }
            _ => Err(error),
        }
    }
}

async fn show_keys(
    server: &impl Server,
    kind: &str,
    database: &str,
    from: &str,
) -> Result<Vec<Series>, Error> {
    let statement = format!("SHOW {kind} KEYS ON {} FROM {from}", ident(database));
    let (found, _memory) = server.start(&statement, false).await?.whole().await?;
    Ok(found)
}
