//! Tells whether two handlers send to the same place, even if their messages or credentials differ.

use serde_json::Value;
use url::Url;
use xxhash_rust::xxh3::Xxh3;

use crate::Action;

/// A parameter of a URL is a credential if its name ends with one of these.
const CREDENTIALS: [&str; 8] =
    ["auth", "code", "key", "password", "secret", "sig", "signature", "token"];

/// A hash of a handler's kind and of the options that say where its alerts go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Destination(u64);

impl Action {
    pub fn destination(&self) -> Destination {
        let mut hasher = Xxh3::new();
        hasher.update(self.kind.name.as_bytes());
        for option in self.kind.options.iter().filter(|option| option.is_destination) {
            let mut parts = match self.options.get(option.name) {
                Some(Value::Array(items)) => items.iter().map(Value::to_string).collect(),
                Some(Value::String(text)) if text.is_empty() => Vec::new(),
                Some(Value::String(text)) => vec![without_credentials(text)],
                other => Vec::from_iter(other.map(Value::to_string)),
            };
            parts.sort();
            hasher.update(format!("{parts:?}").as_bytes());
        }
        Destination(hasher.digest())
    }
}

/// Any text other than a URL stays as it is.
fn without_credentials(text: &str) -> String {
    let Some(url) = Url::parse(text).ok().filter(Url::has_host) else { return text.to_owned() };
    let is_credential = |name: &str| CREDENTIALS.iter().any(|end| name.ends_with(end));
    let query: Vec<_> =
        url.query_pairs().filter(|(name, _)| !is_credential(&name.to_lowercase())).collect();
    format!("{:?}", (url.host_str(), url.port(), url.path(), query))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn destination(kind: &str, options: &str) -> Destination {
        let options = serde_json::from_str(options).expect("JSON");
        Action::parse(kind, &options).expect("valid").destination()
    }

    #[test]
    fn only_another_address_is_another_destination() {
        for (kind, old, new, is_same) in [
            ("pagerduty2", r#"{"routing-key": "a"}"#, r#"{"routing-key": "b"}"#, false),
            ("pagerduty2", "{}", r#"{"routing-key": ""}"#, true),
            ("post", r#"{"url": "http://a/x"}"#, r#"{"url": "http://a/y"}"#, false),
            ("post", r#"{"url": "http://a/"}"#, r#"{"url": "http://a:81/"}"#, false),
            ("post", r#"{"url": "http://a/?team=1"}"#, r#"{"url": "http://a/?team=2"}"#, false),
            ("post", r#"{"url": "http://a"}"#, r#"{"URL": "https://ann:new@a/?apiKey=2"}"#, true),
            ("post", r#"{"url": "http://a"}"#, r#"{"url": "http://a", "timeout": "9s"}"#, true),
            ("slack", r#"{"channel": "a"}"#, r#"{"workspace": "a"}"#, false),
            ("slack", r#"{"channel": "a"}"#, r#"{"channel": "a", "token": "new"}"#, true),
            ("smtp", r#"{"to": ["a@x", "b@x"]}"#, r#"{"to": ["b@x", "a@x"]}"#, true),
            ("smtp", r#"{"to": ["a@x"]}"#, r#"{"to": ["b@x"]}"#, false),
            ("pushover", r#"{"url": "http://a"}"#, r#"{"url": "http://b"}"#, true),
        ] {
            assert_eq!(destination(kind, old) == destination(kind, new), is_same, "{old}, {new}");
        }
        assert_ne!(destination("pagerduty2", "{}"), destination("victorops", "{}"));
    }
}
