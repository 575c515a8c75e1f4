//! Reads requests: query parameters, including the `pattern`, `fields`, `offset` and `limit` of all
//! lists, and JSON bodies.

use std::convert::Infallible;

use alert::Glob;
use axum::extract::{FromRequestParts, Query};
use axum::http::Uri;
use axum::http::request::Parts;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json};

use super::response::{ApiError, ApiResult};
use crate::system::text_file::without_mark;

/// Entries in a list when the request sets no limit.
const DEFAULT_LIMIT: i64 = 100;

/// Fields that identify an entry, and are in every list.
const IDENTITY: [&str; 3] = ["id", "name", "link"];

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
        Self(Query::try_from_uri(uri).map(|query| query.0).unwrap_or_default())
    }

    /// Returns the first value of a parameter, or `""`.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.0.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value)
    }

    /// True if the request is only to be validated.
    pub(super) fn is_dry_run(&self) -> bool {
        self.get("dry-run") == "true"
    }

    /// Applies `pattern`, `offset` and `limit`. A malformed pattern matches nothing.
    pub(super) fn page<T>(&self, all: Vec<T>, id: impl Fn(&T) -> &str) -> ApiResult<Vec<T>> {
        let offset = usize::try_from(self.number("offset", 0)?).unwrap_or(0);
        let limit = usize::try_from(self.number("limit", DEFAULT_LIMIT)?).unwrap_or(usize::MAX);
        let Ok(pattern) = Glob::parse(self.get("pattern")) else { return Ok(Vec::new()) };
        Ok(all.into_iter().filter(|it| pattern.matches(id(it))).skip(offset).take(limit).collect())
    }

    fn number(&self, name: &str, default: i64) -> ApiResult<i64> {
        let text = self.get(name);
        let number = if text.is_empty() { Ok(default) } else { text.parse() };
        number.map_err(|_| {
            ApiError::bad(format!(
                "invalid {name} parameter {text:?} must be an integer: strconv.ParseInt: parsing \
                 {text:?}: invalid syntax"
            ))
        })
    }

    /// Returns the requested fields. An empty list means all.
    pub(super) fn fields(&self) -> Vec<&str> {
        self.0.iter().filter(|(key, _)| key == "fields").map(|(_, field)| &**field).collect()
    }

    /// Reduces list entries to the requested fields, sorted by name as in the original.
    pub(super) fn select(
        &self,
        entries: impl IntoIterator<Item = Json>,
    ) -> ApiResult<Vec<Map<String, Json>>> {
        let fields = self.fields();
        let select = |entry| {
            let Json::Object(mut entry) = entry else { unreachable!("list entries are objects") };
            if let Some(field) = fields.iter().find(|field| !entry.contains_key(**field)) {
                return Err(ApiError::bad(format!("unsupported field {field:?}")));
            }
            if !fields.is_empty() {
                entry.retain(|key, _| fields.contains(&&**key) || IDENTITY.contains(&&**key));
            }
            entry.sort_keys();
            Ok(entry)
        };
        entries.into_iter().map(select).collect()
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
    use serde_json::json;

    use super::*;

    fn params(query: &str) -> Params {
        Params::of(&format!("/?{query}").parse().expect("a URI"))
    }

    #[test]
    fn lists_are_cut_after_the_pattern_was_applied() {
        let all = || vec!["a1", "a2", "a3", "b"];
        let page = |query| params(query).page(all(), |id| id).expect("valid");
        assert_eq!(page(""), all());
        assert_eq!(page("pattern=a*&offset=1&limit=1"), ["a2"]);
        assert_eq!(page("limit=0"), [""; 0]);
        assert_eq!(page("limit=-1"), all());
        assert_eq!(page("pattern=%5B"), [""; 0]);
    }

    #[test]
    fn entries_keep_their_id_and_the_requested_fields() {
        let select = |query| {
            let entries = params(query).select([json!({"id": "t", "b": 1, "a": 2})]);
            entries.map_or_else(|error| error.text, |entries| json!(entries).to_string())
        };
        assert_eq!(select(""), r#"[{"a":2,"b":1,"id":"t"}]"#);
        assert_eq!(select("fields=b"), r#"[{"b":1,"id":"t"}]"#);
        assert_eq!(select("fields=c"), r#"unsupported field "c""#);
    }

    #[test]
    fn numbers_are_refused_in_the_words_of_the_original() {
        assert_eq!(
            params("limit=x").page(vec![""], |id| id).expect_err("invalid").text,
            "invalid limit parameter \"x\" must be an integer: strconv.ParseInt: parsing \"x\": \
             invalid syntax"
        );
    }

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
