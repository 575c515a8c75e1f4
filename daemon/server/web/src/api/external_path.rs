//! The path of `[http] external-url`, under which a member serves everything a second time, for a
//! proxy that passes paths on unchanged.
//!
//! It is removed once, before anything else looks at a request. The member's plain paths take
//! precedence, so `/kapacitor` can be the external path although the API is at `/kapacitor/v1`.

use std::collections::BTreeSet;

use axum::http::Uri;

/// All plain paths that have parameters are below these.
const API_PREFIXES: [&str; 2] = ["/kapacitor/v1/", "/kapacitor/v1preview/"];

pub(super) struct ExternalPath {
    /// Without a final slash. Empty if there is none.
    prefix: String,
    /// The paths of the routes that begin with `prefix`.
    plain: BTreeSet<String>,
}

/// What the external path means for a request.
#[derive(Debug)]
pub(super) enum Target {
    Unchanged,
    /// The request is served as if it had this URI.
    Stripped(Uri),
    /// The final slash is missing, so the relative links of the page would lead out of the external
    /// path. The browser is sent to this address.
    Redirect(String),
}

impl ExternalPath {
    pub(super) fn new<'a>(prefix: &str, routes: impl Iterator<Item = &'a str>) -> Self {
        let plain = routes.filter(|path| path.starts_with(prefix)).map(str::to_owned).collect();
        Self { prefix: prefix.to_owned(), plain }
    }

    pub(super) fn target(&self, uri: &Uri) -> Target {
        let prefix = &self.prefix;
        let path = uri.path();
        if prefix.is_empty() || self.is_plain(path) {
            return Target::Unchanged;
        }

        let query = || uri.query().map_or_default(|query| format!("?{query}"));
        match path.strip_prefix(prefix) {
            Some("") => Target::Redirect(format!("{prefix}/{}", query())),
            Some(rest) if rest.starts_with('/') => {
                // The authority stays, because HTTP/2 has no `Host` header.
                let mut parts = uri.clone().into_parts();
                parts.path_and_query = format!("{rest}{}", query()).parse().ok();
                Uri::from_parts(parts).map_or(Target::Unchanged, Target::Stripped)
            }
            _ => Target::Unchanged,
        }
    }

    fn is_plain(&self, path: &str) -> bool {
        API_PREFIXES.iter().any(|api| path.starts_with(api)) || self.plain.contains(path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_external_path_is_removed_once_and_plain_paths_stay() {
        let mut routes = crate::api::routes::all();
        routes.extend(crate::ui::routes());
        for (prefix, uri, expect) in [
            ("", "/", "unchanged"),
            ("", "/kapacitor/ui/alerts", "unchanged"),
            ("/kapacitor", "/kapacitor", "redirect to /kapacitor/"),
            ("/kapacitor", "/kapacitor?q=db", "redirect to /kapacitor/?q=db"),
            ("/kapacitor", "/kapacitor/", "/"),
            ("/kapacitor", "/kapacitor/ui/alerts?q=a%20b", "/ui/alerts?q=a%20b"),
            ("/kapacitor", "/kapacitor/write?db=d", "/write?db=d"),
            ("/kapacitor", "/kapacitor/kapacitor/v1/tasks/a", "/kapacitor/v1/tasks/a"),
            ("/kapacitor", "/kapacitor/kapacitor/ui/alerts", "/kapacitor/ui/alerts"),
            ("/kapacitor", "https://example.com/kapacitor/metrics", "https://example.com/metrics"),
            ("/kapacitor", "/kapacitor/v1/tasks/a", "unchanged"),
            ("/kapacitor", "/kapacitor/v1preview/alerts/topics", "unchanged"),
            ("/kapacitor", "/kapacitors/ui/alerts", "unchanged"),
            ("/kapacitor", "/ui/alerts", "unchanged"),
            ("/kapacitor", "/", "unchanged"),
            ("/tools/alerts", "/tools/alerts/ui/tasks", "/ui/tasks"),
            ("/tools/alerts", "/tools/ui/tasks", "unchanged"),
            ("/ui", "/ui/alerts", "unchanged"),
            ("/ui", "/ui/ui/alerts", "/ui/alerts"),
            ("/metrics", "/metrics", "unchanged"),
            ("/subscription", "/subscription/write", "unchanged"),
        ] {
            let external = ExternalPath::new(prefix, routes.iter().map(|route| &*route.path));
            let found = match external.target(&uri.parse().expect("a URI")) {
                Target::Unchanged => "unchanged".to_owned(),
                Target::Stripped(uri) => uri.to_string(),
                Target::Redirect(location) => format!("redirect to {location}"),
            };
            assert_eq!(found, expect, "{uri} under {prefix:?}");
        }
    }
}
