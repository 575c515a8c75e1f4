//! The files that a test gives to `sideload` nodes. They stand in for every source, so a script can
//! keep the path that it has in production.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::{Sideload, Sideloads};
use model::Value;
use serde::Deserialize;
use serde_yaml::Value as Yaml;

/// Values by key, in files by their path as `.order()` renders it.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(transparent)]
pub(super) struct SideloadFiles(BTreeMap<String, BTreeMap<String, Scalar>>);

#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "Yaml")]
struct Scalar(Value);

impl SideloadFiles {
    /// Adds files. They replace those with the same path.
    pub(super) fn with(&self, more: &Self) -> Self {
        Self(self.0.clone().into_iter().chain(more.0.clone()).collect())
    }
}

impl Sideloads for SideloadFiles {
    fn open(&self, _source: &str) -> Result<Arc<dyn Sideload>, String> {
        Ok(Arc::new(self.clone()))
    }
}

impl Sideload for SideloadFiles {
    fn value(&self, path: &str, key: &str) -> Option<Value> {
        Some(self.0.get(path)?.get(key)?.0.clone())
    }
}

impl TryFrom<Yaml> for Scalar {
    type Error = &'static str;

    fn try_from(yaml: Yaml) -> Result<Self, Self::Error> {
        let value = match yaml {
            Yaml::Bool(value) => Some(Value::Bool(value)),
            Yaml::Number(n) => n.as_i64().map(Value::Int).or_else(|| n.as_f64().map(Value::Float)),
            Yaml::String(text) => Some(Value::Str(text.into())),
            _ => None,
        };
        value.map(Self).ok_or("each value must be a number, a string, true or false")
    }
}
