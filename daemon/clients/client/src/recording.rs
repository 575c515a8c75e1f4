//! `/recordings` and `/replays`. Both run on the member as background jobs.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::request::ApiPath;
use crate::{Client, Error};

/// The fields that recordings and replays have in common.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct BackgroundJob {
    pub id: String,
    /// Start or end time, RFC 3339.
    pub date: String,
    pub error: String,
    /// `running`, `finished` or `failed`.
    pub status: String,
    /// From 0 to 1.
    pub progress: f64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Recording {
    #[serde(flatten)]
    pub job: BackgroundJob,
    /// `stream` or `batch`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Bytes on disk.
    pub size: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Replay {
    #[serde(flatten)]
    pub job: BackgroundJob,
    pub task: String,
    /// Empty if the data came straight from InfluxDB.
    pub recording: String,
    /// `fast` or `real`.
    pub clock: String,
}

impl Client {
    /// Starts a recording or a replay, for example at `["recordings", "stream"]`.
    ///
    /// # Errors
    /// [`Error::Refused`] if the job cannot begin, besides the
    /// [errors of any request](Self#errors). A later failure shows only in the status of the job.
    pub async fn start_job(&self, path: ApiPath<'_>, body: Json) -> Result<BackgroundJob, Error> {
        self.post(path, body).await?.decode()
    }
}
