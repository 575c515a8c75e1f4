//! `GET /history`: what became of alerts, as all members know it together.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{History, HistoryQuery};
use axum::extract::State;
use axum::http::Uri;
use member::Member;
use model::{Str, Time};
use rpc::Question;

use super::answer::{Refusal, Reply, ok};
use super::lists::query_of;
use crate::app::App;
use crate::clock;
use crate::net::ask::{HISTORY, ask_others};

/// How long the others have to answer.
const DEADLINE: Duration = Duration::from_secs(4);

/// How far back it looks unless told.
const SINCE: model::Duration = model::Duration::from_secs(24 * 3600);

/// Alerts that are shown unless told, and at most.
const LIMITS: (usize, usize) = (1_000, 5_000);

/// `GET /history?since=24h&until=…&topic=…&task=…&alert=…&tag=host=web1&level=CRITICAL&limit=…`
pub(crate) async fn get(State(app): State<Arc<App>>, uri: Uri) -> Reply {
    let query = parse(&query_of(&uri), clock::now()).map_err(Refusal::bad)?;
    let json = serde_json::to_string(&query).expect("plain data").into();
    let question = Question { about: HISTORY.into(), json };
    let me = app.member_id.to_string();
    let (own, others) = tokio::join!(
        app.services.history.read(query.clone(), &me),
        ask_others(&app.member, &app.dialer.caller, question, DEADLINE)
    );
    let mut answers = BTreeMap::from([(me, own)]);
    for (member, answer) in others {
        let history =
            answer.and_then(|json| serde_json::from_str(&json).map_err(|e| e.to_string()));
        match history {
            Ok(history) => drop(answers.insert(member.to_string(), history)),
            Err(error) => {
                tracing::warn!(service = "http", %member, error, "no answer about alerts");
            }
        }
    }
    let members = |member: &Member| -> BTreeMap<Str, Str> {
        let members = member.cluster_view().members.into_iter();
        members.map(|member| (member.id.to_string().into(), member.addresses.api)).collect()
    };
    Ok(ok(&merge(&query, answers, &app.member.look(members).await?)))
}

/// Puts the answers of all members together, and calls members by their addresses.
fn merge(
    query: &HistoryQuery,
    answers: BTreeMap<String, History>,
    members: &BTreeMap<Str, Str>,
) -> History {
    let unanswered = members.iter().filter(|(id, _)| !answers.contains_key(&***id));
    let unanswered = unanswered.map(|(_, address)| address.to_string()).collect();
    let more = answers.values().any(|answer| answer.more);
    let records = answers.into_values().flat_map(|answer| answer.history);
    let mut merged = History::collect(query, records);
    for delivery in merged.history.iter_mut().flat_map(|alert| &mut alert.deliveries) {
        if let Some(address) = members.get(&delivery.member) {
            delivery.member = address.clone();
        }
    }
    History { more: more || merged.more, unanswered, ..merged }
}

fn parse(parameters: &[(String, String)], now: Time) -> Result<HistoryQuery, String> {
    let (since, limit) = (now.minus(SINCE), LIMITS.0);
    let mut query = HistoryQuery { since, until: now, limit, ..HistoryQuery::default() };
    for (name, value) in parameters {
        match name.as_str() {
            "since" => query.since = moment(value, now)?,
            "until" => query.until = moment(value, now)?,
            "topic" => query.topic.clone_from(value),
            "task" => query.task.clone_from(value),
            "alert" => query.alert.clone_from(value),
            "tag" => {
                let tag = value.split_once('=');
                let (tag, pattern) =
                    tag.ok_or_else(|| format!("invalid tag {value:?}: write NAME=PATTERN"))?;
                query.tags.insert(tag.to_owned(), pattern.to_owned());
            }
            "level" => {
                query.level = Some(value.parse().map_err(|e: alert::InvalidLevel| e.to_string())?);
            }
            "limit" => {
                let limit = value.parse().ok().filter(|limit| (1..=LIMITS.1).contains(limit));
                query.limit = limit
                    .ok_or_else(|| format!("invalid limit {value:?}: write 1 to {}", LIMITS.1))?;
            }
            // Those are a login.
            "u" | "p" => {}
            _ => {
                return Err(format!(
                    "unknown parameter {name:?}: there are since, until, topic, task, alert, tag, level and limit"
                ));
            }
        }
    }
    Ok(query)
}

/// A time, or how long ago it was.
fn moment(text: &str, now: Time) -> Result<Time, String> {
    let ago = model::Duration::parse_influx(text).or_else(|| model::Duration::parse_go(text));
    let time = ago.filter(|ago| ago.0 >= 0).map(|ago| now.minus(ago)).or_else(|| text.parse().ok());
    time.ok_or_else(|| {
        format!("invalid time {text:?}: write how long ago, such as 24h, or 2026-01-31T03:00:00Z")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_says_what_is_wrong_with_it() {
        let now = Time(100_000_000_000_000);
        let parse = |name: &str, value: &str| parse(&[(name.to_owned(), value.to_owned())], now);
        for (name, value, expect) in [
            ("since", "yesterday", "invalid time \"yesterday\""),
            ("until", "-1h", "invalid time"),
            ("tag", "host", "write NAME=PATTERN"),
            ("level", "bad", "unknown alert level 'bad'"),
            ("limit", "0", "write 1 to 5000"),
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
            parse("level", "critical").map(|query| query.level),
            Ok(Some(alert::Level::Critical))
        );
    }
}
