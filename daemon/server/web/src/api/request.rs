//! Reads requests: query parameters and JSON bodies.

use std::collections::BTreeMap;
use std::convert::Infallible;

use axum::extract::FromRequestParts;
use axum::http::Uri;
use axum::http::request::Parts;
use model::without_byte_order_mark;
use notify::Selector;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::response::{ApiError, ApiResult};

/// The parameters of a login, which every route takes.
const LOGIN: [&str; 2] = ["u", "p"];

const DRY_RUN: &str = "dry-run";

/// The query parameters that a route accepts.
#[derive(Clone, Copy, Default)]
pub(super) struct Accepted {
    /// `None` if it ignores unknown ones, as the original does, or if its handler refuses them.
    pub(super) names: Option<&'static [&'static str]>,
    pub(super) has_dry_run: bool,
}

/// The decoded query parameters, in order.
pub(crate) struct Params(pub(crate) Vec<(String, String)>);

impl<S: Sync> FromRequestParts<S> for Params {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self::from_uri(&parts.uri))
    }
}

impl Params {
    pub(crate) fn from_uri(uri: &Uri) -> Self {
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
        self.refuse_unknown(&[&Selector::PARAMETERS[..], others].concat())?;
        Selector::parse(self.pairs()).map_err(ApiError::bad)
    }

    /// Refuses what the route would ignore. Whatever looks like a request for a dry run gets one, or
    /// is refused.
    pub(super) fn check(&self, accepted: Accepted) -> ApiResult<()> {
        let mut dry_runs = self.pairs().filter(|(name, _)| resembles_dry_run(name));
        match (dry_runs.next(), dry_runs.next()) {
            (None, _) => {}
            _ if !accepted.has_dry_run => {
                return Err(ApiError::bad(
                    "this operation does not support dry runs; nothing was changed",
                ));
            }
            (Some((DRY_RUN, "true" | "false")), None) => {}
            _ => return Err(ApiError::bad("specify dry-run=true or dry-run=false, and only once")),
        }
        accepted.names.map_or(Ok(()), |names| self.refuse_unknown(names))
    }

    fn refuse_unknown(&self, known: &[&str]) -> ApiResult<()> {
        let mut names = self.pairs().map(|(name, _)| name);
        let Some(name) = names.find(|name| !known.contains(name) && !LOGIN.contains(name)) else {
            return Ok(());
        };
        let expected = if known.is_empty() {
            "none".to_owned()
        } else {
            format!("one of {}", known.join(", "))
        };
        Err(ApiError::bad(format!("unknown parameter {name:?}: expected {expected}")))
    }

    /// True if the request is only to be validated.
    pub(super) fn is_dry_run(&self) -> bool {
        self.get(DRY_RUN) == "true"
    }
}

/// Refuses a JSON object with a field that asks for a dry run, because it might be ignored. Any other
/// body passes.
pub(super) fn refuse_dry_run(body: &[u8]) -> ApiResult<()> {
    #[expect(clippy::zero_sized_map_values, reason = "a JSON object is no set")]
    let fields: BTreeMap<String, IgnoredAny> = parse_json(body).unwrap_or_default();
    if fields.keys().any(|name| resembles_dry_run(name)) {
        return Err(ApiError::bad(
            "a dry run cannot be requested in the body; nothing was changed",
        ));
    }
    Ok(())
}

/// True also for `dry_run`, and for the `dryRun` of Kubernetes.
fn resembles_dry_run(name: &str) -> bool {
    let letters = name.bytes().filter(u8::is_ascii_alphabetic);
    letters.map(|letter| letter.to_ascii_lowercase()).eq(*b"dryrun")
}

/// Parses a body, which may have been read from a file with a byte order mark.
pub(super) fn parse_json<T: DeserializeOwned>(body: &[u8]) -> serde_json::Result<T> {
    serde_json::from_slice(without_byte_order_mark(body))
}

/// Decodes a body that must be a JSON object.
pub(super) fn read<T: DeserializeOwned>(body: &[u8]) -> ApiResult<T> {
    let body = without_byte_order_mark(body);
    refuse_dry_run(body)?;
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
    let body = without_byte_order_mark(body);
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

    #[test]
    fn a_byte_order_mark_is_ignored() {
        let body = "\u{feff}{\"dry-run\": true}".as_bytes();
        assert!(parse_json::<Json>(body).is_ok() && decode::<Json>(body).is_ok());
        assert!(refuse_dry_run(body).is_err());
    }
}
