//! The names of the fields and tags that InfluxDB knows for a measurement.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;

use model::Dbrp;
use serde_json::Value as Json;

use super::{Measurements, Server};
use crate::client::joined_name;
use crate::{Error, Refusal, Series, ident};

/// The type of each field of each measurement. JSON does not tell the integer 1 from 1.0.
#[derive(Default)]
pub struct IntegerFields(pub(super) BTreeMap<String, FieldTypes>);

pub(super) type FieldTypes = BTreeMap<String, FieldType>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FieldType {
    Float,
    Integer,
    Unsigned,
    Text,
    Boolean,
    /// The type differs between shards. Numbers are read as floats.
    Mixed,
}

impl FieldType {
    fn parse(name: &str) -> Self {
        match name {
            "float" => Self::Float,
            "integer" => Self::Integer,
            "unsigned" => Self::Unsigned,
            "string" => Self::Text,
            "boolean" => Self::Boolean,
            _ => Self::Mixed,
        }
    }

    /// True if one column can hold the values of both types.
    pub(super) fn agrees_with(self, other: Self) -> bool {
        self == other && self != Self::Mixed
    }
}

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

    /// Each of the measurements, as part of the database whose fields these are.
    pub fn each(&self, dbrp: &Dbrp) -> impl Iterator<Item = Measurements> {
        self.measurements().map(|name| Measurements { dbrp: dbrp.clone(), name: Some(name.into()) })
    }

    /// True if a series has a number in a field that isn't listed, and so may be an integer.
    pub(super) fn lacks_type_in(&self, series: &Series) -> bool {
        let fields = self.0.get(&series.name);
        let is_listed = |name: &String| fields.is_some_and(|fields| fields.contains_key(name));
        let has_number = |column: usize| {
            series.values.iter().any(|row| row.get(column).is_some_and(Json::is_number))
        };
        let mut columns = series.columns.iter().enumerate().skip(1);
        columns.any(|(column, name)| !is_listed(name) && has_number(column))
    }

    /// True if this measurement has this field.
    pub(super) fn has_field_in(&self, measurement: &Measurements, field: &str) -> bool {
        let fields = measurement.name.as_ref().and_then(|name| self.0.get(&**name));
        fields.is_some_and(|fields| fields.contains_key(field))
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
        field_keys_of_each(slice::from_ref(self), server).await
    }

    /// Lists the tags. InfluxDB 2 lists those of the default retention policy instead.
    ///
    /// # Errors
    /// The error of the query. See [`Error`].
    pub async fn tag_keys(&self, server: &impl Server) -> Result<BTreeSet<String>, Error> {
        let found = keys(slice::from_ref(self), server, "TAG").await?;
        let rows = found.into_iter().flat_map(|series| series.values);
        Ok(rows.filter_map(|row| Some(row.first()?.as_str()?.to_owned())).collect())
    }
}

/// [`Measurements::field_keys`] for several measurements of one database and retention policy.
pub(super) async fn field_keys_of_each(
    all: &[Measurements],
    server: &impl Server,
) -> Result<IntegerFields, Error> {
    let mut known = IntegerFields::default();
    for series in keys(all, server, "FIELD").await? {
        let fields = known.0.entry(series.name).or_default();
        for row in series.values {
            let [Json::String(name), Json::String(kind)] = &row[..] else { continue };
            let kind = FieldType::parse(kind);
            // A field that has changed its type is listed twice.
            let listed = fields.entry(name.clone()).or_insert(kind);
            if *listed != kind {
                *listed = FieldType::Mixed;
            }
        }
    }
    Ok(known)
}

async fn keys(
    all: &[Measurements],
    server: &impl Server,
    kind: &str,
) -> Result<Vec<Series>, Error> {
    let Some(Measurements { dbrp: Dbrp { db: database, rp: policy }, .. }) = all.first() else {
        return Ok(Vec::new());
    };
    let names: Vec<_> = all.iter().map(Measurements::quoted_name).collect();
    let in_policy: Vec<_> = names.iter().map(|name| format!("{}.{name}", ident(policy))).collect();
    let error = match show_keys(server, kind, database, &in_policy).await {
        Ok(found) => return Ok(found),
        Err(error) => error,
    };

    // InfluxDB 3 refuses a retention policy here. It is part of the name of the database.
    let joined = joined_name(database, policy);
    let is_default = joined == **database;
    match error {
        Error::Refused { reason: Refusal::NotImplemented, .. } => {
            show_keys(server, kind, &joined, &names).await
        }
        Error::Refused { reason: Refusal::DatabaseNotFound, .. }
        | Error::Refused { status: 401 | 403, .. }
            if !is_default =>
        {
            match show_keys(server, kind, &joined, &names).await {
                // The server may be of another version, so the first error says more.
                Err(Error::Refused { status: ..500, .. }) => Err(error),
                result => result,
            }
        }
        _ => Err(error),
    }
}

async fn show_keys(
    server: &impl Server,
    kind: &str,
    database: &str,
    from: &[String],
) -> Result<Vec<Series>, Error> {
    let statement = format!("SHOW {kind} KEYS ON {} FROM {}", ident(database), from.join(", "));
    let (found, _memory) = server.start(&statement).await?.whole().await?;
    Ok(found)
}
