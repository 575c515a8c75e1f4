//! Calls that work alike for all resources. A path is a list of segments below `/kapacitor/v1`:
//! `["tasks", "cpu"]`.
//!
//! Calls that save a definition return the member's notes about it. An empty pattern matches
//! everything.

use connect::response::ReadError;
use reqwest::Method;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};

use crate::error::Error;
use crate::request::{ApiPath, ApiResponse, Client, UrlQuery};

/// Items per request when a collection is listed.
const PAGE: usize = 100;

impl Client {
    /// # Errors
    /// Status 404 if the resource does not exist, besides the [errors of any request](Self#errors).
    pub async fn get<T: DeserializeOwned>(
        &self,
        path: ApiPath<'_>,
        query: UrlQuery<'_>,
    ) -> Result<T, Error> {
        self.call(Method::GET, path, query, None).await?.decode()
    }

    /// Like [`Self::get`], but returns `None` if the resource does not exist.
    ///
    /// # Errors
    /// The [errors of any request](Self#errors), except status 404.
    pub async fn find<T: DeserializeOwned>(&self, path: ApiPath<'_>) -> Result<Option<T>, Error> {
        self.get(path, &[]).await.or_else(|e| if e.is_missing() { Ok(None) } else { Err(e) })
    }

    /// Reads a list that is not paged. The last segment of the path is also its key in the
    /// response.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn get_list<T: DeserializeOwned>(
        &self,
        path: ApiPath<'_>,
        query: UrlQuery<'_>,
    ) -> Result<Vec<T>, Error> {
        self.call(Method::GET, path, query, None).await?.decode_list(path.last().unwrap_or(&""))
    }

    /// Lists the `tasks`, `templates`, `recordings` or `replays` whose ids match a glob pattern,
    /// page by page. If `fields` is not empty, the member sends only those fields and the id.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn list<T: DeserializeOwned>(
        &self,
        collection: &str,
        pattern: &str,
        fields: &[&str],
    ) -> Result<Vec<T>, Error> {
        self.list_with(collection, pattern, fields, &[]).await
    }

    /// Like [`Self::list`], with more parameters for each request.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn list_with<T: DeserializeOwned>(
        &self,
        collection: &str,
        pattern: &str,
        fields: &[&str],
        parameters: UrlQuery<'_>,
    ) -> Result<Vec<T>, Error> {
        let mut all = Vec::new();
        let mut memory = 0;
        loop {
            let offset = all.len().to_string();
            let limit = PAGE.to_string();
            let mut query = vec![("pattern", pattern), ("offset", &offset), ("limit", &limit)];
            query.extend(fields.iter().map(|field| ("fields", *field)));
            query.extend(parameters);
            let response = self.call(Method::GET, &[collection], &query, None).await?;
            memory += response.body.memory();
            if memory > self.memory {
                return Err(self.read_error(ReadError::TooLarge(self.memory)));
            }
            let page = response.decode_list(collection)?;
            let is_last = page.len() < PAGE;
            all.extend(page);
            if is_last {
                return Ok(all);
            }
        }
    }

    /// Adds a task, template or handler to the collection at `path`.
    ///
    /// # Errors
    /// [`Error::Refused`] if the definition is invalid or its id is in use, besides the
    /// [errors of any request](Self#errors).
    pub async fn create(&self, path: ApiPath<'_>, new: &impl Serialize) -> Result<Notes, Error> {
        Ok(self.post(path, json!(new)).await?.notes())
    }

    /// Checks that [`Self::create`] would succeed, without changing anything.
    ///
    /// # Errors
    /// [`Error::Refused`] if the definition is invalid, besides the
    /// [errors of any request](Self#errors).
    pub async fn dry_run(&self, path: ApiPath<'_>, new: &impl Serialize) -> Result<(), Error> {
        self.call(Method::POST, path, &[("dry-run", "true")], Some(json!(new))).await.map(drop)
    }

    /// Changes some fields of a task or template. A running task keeps its old definition until it
    /// is restarted.
    ///
    /// # Errors
    /// Status 404 if it does not exist, and 400 if the result would be invalid, besides the
    /// [errors of any request](Self#errors).
    pub async fn update(&self, path: ApiPath<'_>, change: &impl Serialize) -> Result<Notes, Error> {
        Ok(self.call(Method::PATCH, path, &[], Some(json!(change))).await?.notes())
    }

    /// Replaces a handler or the state of an event.
    ///
    /// # Errors
    /// [`Error::Refused`] if the member rejects the new value, besides the
    /// [errors of any request](Self#errors).
    pub async fn replace(&self, path: ApiPath<'_>, new: &impl Serialize) -> Result<Notes, Error> {
        Ok(self.call(Method::PUT, path, &[], Some(json!(new))).await?.notes())
    }

    /// # Errors
    /// Only the [errors of any request](Self#errors). It is no error to delete a task or template
    /// that does not exist.
    pub async fn delete(&self, path: ApiPath<'_>) -> Result<(), Error> {
        self.call(Method::DELETE, path, &[], None).await.map(drop)
    }

    pub(crate) async fn post(
        &self,
        path: ApiPath<'_>,
        body: Json,
    ) -> Result<ApiResponse<'_>, Error> {
        self.call(Method::POST, path, &[], Some(body)).await
    }
}

/// Warnings about a definition that was accepted.
pub(crate) type Notes = Vec<String>;
