//! Responses of unlimited length, read chunk by chunk: the log, backups and queries.

use std::time::Duration;

use reqwest::{Method, Response};

use crate::request::{ApiPath, UrlQuery};
use crate::{Address, Client, Error};

/// Replaces the client's timeout, which cannot be switched off for one request.
pub(crate) const TIMEOUT: Duration = Duration::from_hours(24 * 365);

#[derive(Debug)]
pub struct Download {
    address: Address,
    response: Response,
    /// The length that the member announced, in bytes.
    pub length: Option<u64>,
}

impl Client {
    /// # Errors
    /// The [errors of any request](Self#errors), until the response begins. Later ones come from
    /// [`Download::next_chunk`].
    pub async fn download(
        &self,
        path: ApiPath<'_>,
        query: UrlQuery<'_>,
    ) -> Result<Download, Error> {
        let response =
            self.send(self.request(Method::GET, path).query(query).timeout(TIMEOUT)).await?;
        Ok(Download {
            address: self.address().clone(),
            length: response.content_length(),
            response,
        })
    }
}

impl Download {
    /// For a caller that decodes the response itself.
    pub fn into_response(self) -> Response {
        self.response
    }

    /// Returns `None` at the end of the response.
    ///
    /// # Errors
    /// [`Error::Interrupted`] if the connection breaks, and [`Error::Unreachable`] if the download
    /// times out.
    pub async fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let chunk = self.response.chunk().await;
        Ok(chunk.map_err(|e| Error::from_transport(&self.address, e))?.map(Vec::from))
    }
}
