//! `/storage`: backing up and restoring a running member. For admins.

use reqwest::{Body, Method};
use serde::{Deserialize, Serialize};

use crate::download::{Download, TIMEOUT};
use crate::{Client, Error};

/// The definitions of a backup, with names such as `task cpu`.
#[derive(Debug, Serialize, Deserialize)]
pub struct Restored {
    pub added: Vec<String>,
    /// The definitions that exist already, and were left as they are.
    pub kept: Vec<String>,
}

impl Client {
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn backup(&self) -> Result<Download, Error> {
        self.download(&["storage", "backup"], &[]).await
    }

    /// Adds the definitions of a backup that the cluster lacks.
    ///
    /// # Errors
    /// Status 400 if the backup is incomplete, and 413 if it is too large, besides the
    /// [errors of any request](Self#errors).
    pub async fn restore(&self, backup: impl Into<Body>) -> Result<Restored, Error> {
        let request = self.request(Method::POST, &["storage", "restore"]);
        let response = self.send(request.body(backup).timeout(TIMEOUT)).await?;
        self.read(response).await?.decode()
    }
}
