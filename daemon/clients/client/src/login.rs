//! `/users` and `/write-token`: the credentials that all members accept.

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{Client, Error};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct User {
    pub name: String,
    /// `normal` or `admin`.
    #[serde(rename = "type")]
    pub kind: String,
    pub permissions: Vec<String>,
}

#[derive(Deserialize)]
struct WriteToken {
    token: String,
}

impl Client {
    /// Returns the token that can only write points. The first call generates it.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn write_token(&self) -> Result<String, Error> {
        Ok(self.post(&["write-token"], json!({})).await?.decode::<WriteToken>()?.token)
    }

    /// Returns a new write token. The previous ones keep working for `overlap`, such as `24h`.
    ///
    /// # Errors
    /// Status 409 if the configuration sets the token, besides the
    /// [errors of any request](Self#errors).
    pub async fn rotate_write_token(&self, overlap: &str) -> Result<String, Error> {
        let response = self.post(&["write-token", "rotation"], json!({"overlap": overlap})).await?;
        Ok(response.decode::<WriteToken>()?.token)
    }
}
