//! `/config`: the options that can be changed through the API.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use crate::{Client, Error};

/// A section of the configuration, or one element of a section that can be repeated.
#[derive(Clone, Debug, Deserialize)]
pub struct ConfigElement {
    link: Link,
    /// The values in effect. A secret is `true` if it is set, else `false`.
    pub options: Map<String, Json>,
    /// Names of the options that are secrets.
    pub redacted: Option<Vec<String>>,
}

#[derive(Clone, Debug, Deserialize)]
struct Link {
    href: String,
}

#[derive(Deserialize)]
struct Section {
    elements: Option<Vec<ConfigElement>>,
}

#[derive(Deserialize)]
struct Sections {
    sections: BTreeMap<String, Section>,
}

impl ConfigElement {
    /// `SECTION/ELEMENT`, or `SECTION/` for a section that cannot be repeated.
    pub fn path(&self) -> &str {
        self.link.href.split_once("/config/").map_or("", |(_, path)| path)
    }

    pub fn is_enabled(&self) -> bool {
        self.options.get("enabled").is_none_or(|enabled| *enabled == true)
    }
}

impl Client {
    /// The elements of every section, by section name.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn config(&self) -> Result<BTreeMap<String, Vec<ConfigElement>>, Error> {
        let Sections { sections } = self.get(&["config"], &[]).await?;
        Ok(sections
            .into_iter()
            .map(|(name, section)| (name, section.elements.unwrap_or_default()))
            .collect())
    }

    /// Overrides options of the element at [`ConfigElement::path`].
    ///
    /// # Errors
    /// [`Error::Refused`] if the result would be invalid, with status 403 if overrides are
    /// disabled. See also the [errors of any request](Self#errors).
    pub async fn set_options(&self, path: &str, options: Json) -> Result<(), Error> {
        let (section, element) = path.split_once('/').unwrap_or((path, ""));
        self.post(&["config", section, element], json!({"set": options})).await.map(drop)
    }

    /// # Errors
    /// [`Error::Refused`] if the result would be invalid, with status 403 if overrides are
    /// disabled. See also the [errors of any request](Self#errors).
    pub async fn add_element(&self, section: &str, options: Json) -> Result<(), Error> {
        self.post(&["config", section], json!({"add": options})).await.map(drop)
    }

    /// Makes the member drop its subscriptions in one InfluxDB, or (`false`) follow its
    /// configuration file again.
    ///
    /// # Errors
    /// [`Error::Refused`] if the result would be invalid, with status 403 if overrides are
    /// disabled. See also the [errors of any request](Self#errors).
    pub async fn disable_subscriptions(&self, influxdb: &str, disable: bool) -> Result<(), Error> {
        let option = "disable-subscriptions";
        let body =
            if disable { json!({"set": {option: true}}) } else { json!({"delete": [option]}) };
        self.post(&["config", "influxdb", influxdb], body).await.map(drop)
    }
}
