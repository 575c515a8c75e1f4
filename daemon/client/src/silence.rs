//! `/silences`

use notify::Silence;
use serde::Deserialize;
use serde_json::json;

use crate::{Client, Error};

#[derive(Debug, Deserialize)]
pub struct NewSilence {
    pub id: String,
    /// The number of active alerts that the silence matches.
    pub alerts: usize,
}

impl Client {
    pub async fn add_silence(&self, silence: &Silence) -> Result<NewSilence, Error> {
        self.post(&["silences"], json!(silence)).await?.decode()
    }
}
