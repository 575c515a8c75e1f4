//! `GET /history`: the history of alerts, merged from all members.

use app::status::history;
use model::Time;
use notify::HistoryQuery;
use platform::system::clock;

use super::AppState;
use super::request::Params;
use super::response::{ApiError, ApiResult, ok};

const DEFAULT_SINCE: model::Duration = model::Duration::from_secs(24 * 3600);
const DEFAULT_LIMIT: usize = 1_000;
const MAX_LIMIT: usize = 5_000;

/// `GET /history?since=24h&until=…&topic=…&task=…&alert=…&tag=host=web1&level=CRITICAL&limit=…`
pub(super) async fn get(app: AppState, params: Params) -> ApiResult {
    let query = parse(&params, clock::now())?;
    Ok(ok(&history::read(&app, query).await?))
}

fn parse(params: &Params, now: Time) -> ApiResult<HistoryQuery> {
    let selector = params.selector(&["since", "until", "limit"])?;
    let since = now.minus(DEFAULT_SINCE);
    let limit = DEFAULT_LIMIT;
    let mut query = HistoryQuery { since, until: now, selector, limit, changes_only: false };
    for (name, value) in params.pairs() {
        let invalid = |noun, expected: &str| {
            ApiError::bad(format!("invalid {noun} {value:?}: expected {expected}"))
        };
        let time = || parse_time(value, now).ok_or_else(|| invalid_time(value));
        match name {
            "since" => query.since = time()?,
            "until" => query.until = time()?,
            "limit" => {
                let limit = value.parse().ok().filter(|limit| (1..=MAX_LIMIT).contains(limit));
                query.limit = limit.ok_or(invalid("limit", &format!("1 to {MAX_LIMIT}")))?;
            }
            _ => {}
        }
    }
    Ok(query)
}

/// Like [`parse_time`], for a parameter that may be empty.
pub(crate) fn time_parameter(text: &str, now: Time) -> ApiResult<Option<Time>> {
    if text.is_empty() {
        return Ok(None);
    }
    parse_time(text, now).map(Some).ok_or_else(|| invalid_time(text))
}

fn invalid_time(text: &str) -> ApiError {
    let expected = "a duration such as 24h, or a time such as 2026-01-31T03:00:00Z";
    ApiError::bad(format!("invalid time {text:?}: expected {expected}"))
}

/// Parses a time, or a duration before `now`.
pub(crate) fn parse_time(text: &str, now: Time) -> Option<Time> {
    let ago = model::Duration::parse_influx(text).or_else(|| model::Duration::parse_go(text));
    ago.filter(|ago| ago.0 >= 0).map(|ago| now.minus(ago)).or_else(|| text.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_says_what_is_wrong_with_it() {
        let now = Time(100_000_000_000_000);
        let parse = |name: &str, value: &str| {
            parse(&Params(vec![(name.to_owned(), value.to_owned())]), now)
                .map_err(|error| error.text)
        };
        for (name, value, expect) in [
            ("since", "yesterday", "invalid time \"yesterday\""),
            ("until", "-1h", "invalid time"),
            ("tag", "host", "at column 5: expected one of =, !=, =~ and !~"),
            ("level", "bad", "unknown alert level 'bad'"),
            ("limit", "0", "expected 1 to 5000"),
            ("host", "a", "unknown parameter \"host\""),
        ] {
            let error = parse(name, value).expect_err(value);
            assert!(error.contains(expect), "{error}");
        }
        let hour = model::Duration::from_secs(3600);
        assert_eq!(parse("since", "1h").map(|query| query.since), Ok(now.minus(hour)));
        assert_eq!(
            parse("until", "1970-01-01T00:00:01Z").map(|query| query.until),
            Ok(Time(1_000_000_000))
        );
        assert_eq!(
            parse("level", "critical").map(|query| query.selector.level),
            Ok(Some(alert::Level::Critical))
        );
    }
}
