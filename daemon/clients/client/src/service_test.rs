//! `/service-tests`: sends a test message to a service such as Slack.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{Client, Error};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Service {
    /// `slack`, `smtp`, …
    pub name: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceTest {
    pub name: String,
    pub success: bool,
    /// The reason for a failure.
    pub message: String,
}

impl Client {
    /// The services that can be tested and whose names match a glob pattern.
    pub async fn services(&self, pattern: &str) -> Result<Vec<Service>, Error> {
        let query = [("pattern", pattern)];
        self.call(Method::GET, &["service-tests"], &query, None).await?.decode_list("services")
    }

    pub async fn test_service(&self, name: String) -> Result<ServiceTest, Error> {
        let result = self.post(&["service-tests", &name], json!({})).await?.decode()?;
        Ok(ServiceTest { name, ..result })
    }

    /// Has the member try the address and login of the `[[influxdb]]` with this name, and
    /// read from `database` unless that is empty.
    pub async fn test_influxdb(&self, name: &str, database: &str) -> Result<ServiceTest, Error> {
        let options = json!({"cluster": name, "database": database});
        self.post(&["service-tests", "influxdb"], options).await?.decode()
    }
}
