//! `/silences` and `/acknowledgements`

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
    /// `author` counts only without a login.
    pub async fn acknowledge(&self, alert: &str, author: &str, comment: &str) -> Result<(), Error> {
        let body = json!({"alert": alert, "author": author, "comment": comment});
        self.post(&["acknowledgements"], body).await.map(drop)
    }

    pub async fn add_silence(&self, silence: &Silence) -> Result<NewSilence, Error> {
        self.post(&["silences"], json!(silence)).await?.decode()
    }
}
