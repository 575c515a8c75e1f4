//! Reads requests: query parameters and JSON bodies.

use std::convert::Infallible;

use axum::extract::FromRequestParts;
use axum::http::Uri;
use axum::http::request::Parts;
use host::system::text_file::without_mark;
use notify::Selector;
use serde::de::DeserializeOwned;

use super::response::{ApiError, ApiResult};

/// The decoded query parameters, in order.
pub(crate) struct Params(pub(crate) Vec<(String, String)>);

impl<S: Sync> FromRequestParts<S> for Params {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self::of(&parts.uri))
    }
}

impl Params {
    pub(crate) fn of(uri: &Uri) -> Self {
        let query = uri.query().unwrap_or_default();
        Self(form_urlencoded::parse(query.as_bytes()).into_owned().collect())
    }

    /// Returns the first value of a parameter, or `""`.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.0.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value)
    }

    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Reads a selector. Refuses parameters that are not among the route's `others`, because a
    /// misspelt one would select too much.
    pub(super) fn selector(&self, others: &[&str]) -> ApiResult<Selector> {
        const LOGIN: [&str; 2] = ["u", "p"];
        let known = [&Selector::PARAMETERS[..], others].concat();
        let mut names = self.pairs().map(|(name, _)| name);
        if let Some(name) = names.find(|name| !known.contains(name) && !LOGIN.contains(name)) {
            let known = known.join(", ");
            return Err(ApiError::bad(format!(
                "unknown parameter {name:?}: expected one of {known}"
            )));
        }
        Selector::parse(self.pairs()).map_err(ApiError::bad)
    }

    /// True if the request is only to be validated.
    pub(super) fn is_dry_run(&self) -> bool {
        self.get("dry-run") == "true"
    }
}

/// Decodes a body that must be a JSON object.
pub(super) fn read<T: DeserializeOwned>(body: &[u8]) -> ApiResult<T> {
    let body = without_mark(body);
    // serde would also read a struct from an array.
    if !body.trim_ascii_start().starts_with(b"{") {
        return Err(ApiError::bad("invalid JSON"));
    }
    serde_json::from_slice(body).map_err(|error| {
        let part = if error.is_data() { "request" } else { "JSON" };
        ApiError::bad(format!("invalid {part}: {error}"))
    })
}

/// Decodes a body for the routes where the original passes on the errors of Go's JSON decoder.
pub(super) fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    serde_json::from_slice(body).map_err(|error| {
        match String::from_utf8_lossy(body.trim_ascii()).chars().next() {
            None => "EOF".to_owned(),
            Some(_) if error.is_eof() => "unexpected EOF".to_owned(),
            Some(c) if error.is_syntax() && c != '{' => {
                format!("invalid character '{c}' looking for beginning of value")
            }
            Some(_) => error.to_string(),
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::Value as Json;

    use super::*;

    #[test]
    fn invalid_bodies_get_the_errors_of_go() {
        for (body, expect) in [
            ("", "EOF"),
            ("{", "unexpected EOF"),
            ("[", "unexpected EOF"),
            ("z", "invalid character 'z' looking for beginning of value"),
        ] {
            assert_eq!(decode::<Json>(body.as_bytes()).err().as_deref(), Some(expect), "{body}");
        }
    }
}
