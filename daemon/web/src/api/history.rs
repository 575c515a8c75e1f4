//! `GET /history`: the history of alerts, merged from all members.

use std::collections::BTreeMap;
use std::time::Duration;

use alert::HandlerName;
use app::App;
use host::system::clock;
use member::Member;
use model::{Str, Time};
use notify::{AlertRecord, DeliveryState, History, HistoryQuery};
use rpc::Question;
use runtime::cluster::ask::{HISTORY, ask_others};

use super::AppState;
use super::request::Params;
use super::response::{ApiError, ApiResult, ok};

/// Time that other members have to respond.
const DEADLINE: Duration = Duration::from_secs(4);

const DEFAULT_SINCE: model::Duration = model::Duration::from_secs(24 * 3600);
const DEFAULT_LIMIT: usize = 1_000;
const MAX_LIMIT: usize = 5_000;

/// `GET /history?since=24h&until=…&topic=…&task=…&alert=…&tag=host=web1&level=CRITICAL&limit=…`
pub(super) async fn get(app: AppState, params: Params) -> ApiResult {
    let query = parse(&params, clock::now())?;
    Ok(ok(&read(&app, query).await?))
}

/// Queries all members.
pub(crate) async fn read(app: &App, query: HistoryQuery) -> ApiResult<History> {
    let json = serde_json::to_string(&query).expect("plain data").into();
    let question = Question { about: HISTORY.into(), json };
    let me = app.member_id.to_string();
    let (own, others) = tokio::join!(
        app.services.history.read(query.clone(), &me),
        ask_others(&app.member, &app.dialer.caller, question, DEADLINE)
    );
    let mut responses = BTreeMap::from([(me, own)]);
    for (member, json) in others {
        match json.and_then(|json| serde_json::from_str(&json).map_err(|e| e.to_string())) {
            Ok(history) => {
                responses.insert(member.to_string(), history);
            }
            Err(error) => tracing::warn!(service = "http", %member, error, "failed to get history"),
        }
    }
    let members = app.member.look(Member::cluster_view).await?.members.into_iter();
    let addresses =
        members.map(|member| (member.id.to_string().into(), member.addresses.api)).collect();
    let history = merge(&query, responses, &addresses);
    Ok(app.member.look(|member| with_current_reasons(member, history)).await?)
}

/// Updates the reasons of waiting messages. A record has the first reason, but someone may have
/// acknowledged or silenced the alert since.
fn with_current_reasons(member: &Member, mut history: History) -> History {
    for AlertRecord { id, deliveries, .. } in &mut history.history {
        for delivery in
            deliveries.iter_mut().filter(|delivery| delivery.state == DeliveryState::Waiting)
        {
            let name =
                HandlerName { topic: delivery.topic.clone(), handler: delivery.handler.clone() };
            if let Some(reason) = member.wait_reason(&name, id) {
                delivery.reason = reason.to_string();
            }
        }
    }
    history
}

/// Merges the responses of all members, and replaces member ids with addresses.
fn merge(
    query: &HistoryQuery,
    responses: BTreeMap<String, History>,
    addresses: &BTreeMap<Str, Str>,
) -> History {
    let unanswered = addresses.iter().filter(|(id, _)| !responses.contains_key(&***id));
    let unanswered = unanswered.map(|(_, address)| address.to_string()).collect();
    let more = responses.values().any(|response| response.more);
    let records = responses.into_values().flat_map(|response| response.history);
    // Changes are relative to one member's records, which are not interleaved here.
    let mut merged =
        History::collect(&HistoryQuery { changes_only: false, ..query.clone() }, records);
    for delivery in merged.history.iter_mut().flat_map(|alert| &mut alert.deliveries) {
        if let Some(address) = addresses.get(&delivery.member) {
            delivery.member = address.clone();
        }
    }
    History { more: more || merged.more, unanswered, ..merged }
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
        let time = || {
            let expected = "a duration such as 24h, or a time such as 2026-01-31T03:00:00Z";
            parse_time(value, now).ok_or_else(|| invalid("time", expected))
        };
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

/// Parses a time, or a duration before `now`.
pub(super) fn parse_time(text: &str, now: Time) -> Option<Time> {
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
            ("tag", "host", "expected NAME=PATTERN"),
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
