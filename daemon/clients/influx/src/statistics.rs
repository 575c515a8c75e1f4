//! Keeps the tokens of subscriptions from the authors of rules.
//!
//! InfluxDB 1 stores its statistics in `_internal`, and tags those of a subscription with the whole
//! destination URL. Points lose the token on their way to a task. That isn't enough for a query,
//! whose conditions could test the token letter by letter, so such a query is refused.

use std::sync::Arc;

use model::Point;

use crate::client::without_login;

const DATABASE: &str = "_internal";
const MEASUREMENT: &str = "subscriber";
const TAG: &str = "destination";

/// True if the values of this tag may contain tokens.
pub fn has_tokens(database: &str, tag: &str) -> bool {
    database == DATABASE && tag == TAG
}

/// Removes the tokens from the points of one database.
pub fn hide_tokens(points: &mut [Arc<Point>]) {
    if points.first().is_none_or(|point| *point.database != *DATABASE) {
        return;
    }
    for point in points {
        if let Some(url) = point.tags.get(TAG) {
            let tags = point.tags.with(TAG.into(), without_login(url).into());
            *point = Arc::new(Point { tags, ..Point::clone(point) });
        }
    }
}

/// True unless a statement that only reads certainly can't select or test a token. It doesn't parse,
/// because InfluxDB may disagree about where a string or a comment ends.
pub fn may_reveal_tokens(statement: &str) -> bool {
    let mut references = statement.match_indices(DATABASE).filter_map(|(at, _)| {
        let rest = &statement[at + DATABASE.len()..];
        let is_other_name = statement[..at].ends_with(is_word) || rest.starts_with(is_word);
        (!is_other_name && !rest.starts_with('\'')).then_some(rest)
    });
    let upper = statement.to_ascii_uppercase();
    if upper.starts_with("SHOW") {
        return references.next().is_some() && upper.contains("WHERE");
    }

    let may_select_token = statement.contains(MEASUREMENT)
        && (statement.contains(TAG) || statement.contains(['*', '/']));
    // Measurements such as `_series` list the series of all others.
    references
        .any(|rest| may_select_token || measurement(rest).is_none_or(|name| name.starts_with('_')))
}

/// The plain name at the end of `"."POLICY"."NAME"`, with or without quotes.
fn measurement(after_database: &str) -> Option<&str> {
    let rest = after_database.strip_prefix('"').unwrap_or(after_database);
    let (_, rest) = name(rest.strip_prefix('.')?)?;
    let (name, rest) = name(rest.strip_prefix('.')?)?;
    // InfluxDB reads `a"b"` as `b`.
    (!name.is_empty() && !rest.starts_with(['"', '.'])).then_some(name)
}

/// Splits off a name that may be empty or in quotes.
fn name(text: &str) -> Option<(&str, &str)> {
    let quoted = text.strip_prefix('"');
    let text = quoted.unwrap_or(text);
    let (name, rest) = text.split_at(text.find(|letter| !is_word(letter)).unwrap_or(text.len()));
    Some((name, if quoted.is_some() { rest.strip_prefix('"')? } else { rest }))
}

fn is_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_statements_that_cannot_reach_a_token_pass() {
        for statement in [
            "SELECT * FROM telegraf.autogen.subscriber GROUP BY destination",
            "SELECT a / b FROM \"_internal\".\"monitor\".\"runtime\" GROUP BY *",
            "SELECT * FROM _internal..httpd",
            "SELECT * FROM _internal.monitor.shard WHERE \"database\" != '_internal'",
            "SELECT last(writeFailures) FROM _internal.monitor.subscriber GROUP BY \"name\"",
            "SELECT * FROM app_internal.autogen./.*/",
            "SHOW TAG KEYS ON \"_internal\" FROM \"monitor\".\"subscriber\"",
        ] {
            assert!(!may_reveal_tokens(statement), "{statement}");
        }
        for statement in [
            "SELECT * FROM \"_internal\".\"monitor\".\"subscriber\"",
            "SELECT pointsWritten FROM _internal..subscriber GROUP BY /dest/",
            "SELECT pointsWritten FROM _internal..subscriber WHERE destination =~ /a/",
            "SELECT * FROM (SELECT * FROM _internal..runtime, _internal..subscriber)",
            "SELECT * FROM _internal.monitor./.*/",
            "SELECT * FROM _internal.monitor. /.*/",
            "SELECT * FROM _internal. monitor./.*/",
            "SELECT \"key\" FROM _internal.monitor._series",
            "SELECT \"key\" FROM _internal.monitor.a\"_series\"",
            "SHOW MEASUREMENTS ON _internal where destination =~ /a/",
        ] {
            assert!(may_reveal_tokens(statement), "{statement}");
        }
    }
}
