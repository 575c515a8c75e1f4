//! The member's process: version, log level and statistics.

use std::collections::BTreeMap;

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};

use crate::{Client, Error};

/// The part of `/debug/vars` that `kapacitor stats` shows.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Statistics {
    pub cluster_id: String,
    pub server_id: String,
    pub host: String,
    pub num_tasks: u64,
    pub num_enabled_tasks: u64,
    pub num_subscriptions: u64,
    pub platform: String,
    pub version: String,
    /// The keys have no meaning.
    #[serde(skip_serializing)]
    pub kapacitor: BTreeMap<String, StatisticsSet>,
}

/// The counters of one component, such as a node or a measurement.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StatisticsSet {
    /// `ingress`, `nodes`, …
    pub name: String,
    pub tags: BTreeMap<String, String>,
    pub values: Map<String, Json>,
}

impl Client {
    /// Returns the member's version.
    ///
    /// # Errors
    /// [`Error::NotTheApi`] if the response has no version, besides the
    /// [errors of any request](Self#errors).
    pub async fn ping(&self) -> Result<String, Error> {
        let response = self.call(Method::GET, &["ping"], &[], None).await?;
        let version =
            response.headers.get("x-kapacitor-version").and_then(|value| value.to_str().ok());
        let missing = || Error::not_the_api(self.address(), "is not a Kapacitor server");
        version.map(str::to_owned).ok_or_else(missing)
    }

    /// Succeeds if the member is ready. Needs no credentials.
    ///
    /// # Errors
    /// Status 503 if it isn't, besides the [errors of any request](Self#errors).
    pub async fn check_ready(&self) -> Result<(), Error> {
        self.call(Method::GET, &["ready"], &[], None).await.map(drop)
    }

    /// `level` is DEBUG, INFO or ERROR, in upper or lower case.
    ///
    /// # Errors
    /// Status 400 for any other level, besides the [errors of any request](Self#errors).
    pub async fn set_log_level(&self, level: &str) -> Result<(), Error> {
        self.post(&["loglevel"], json!({"level": level})).await.map(drop)
    }

    /// Makes the member create its missing subscriptions in InfluxDB now.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn sync_subscriptions(&self) -> Result<(), Error> {
        self.call(Method::POST, &["subscriptions"], &[], None).await.map(drop)
    }

    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn statistics(&self) -> Result<Statistics, Error> {
        self.get(&["debug", "vars"], &[]).await
    }

    /// All statistics, as the JSON text that the member sent.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn statistics_text(&self) -> Result<String, Error> {
        let response = self.call(Method::GET, &["debug", "vars"], &[], None).await?;
        response.decode::<serde::de::IgnoredAny>()?;
        Ok(String::from_utf8_lossy(&response.body.text).into_owned())
    }
}
