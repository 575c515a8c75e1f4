//! `kapacitor history`: shows who received each alert and when, or why it was not sent.

use std::fmt::Write as _;

use alert::AnonymousTopic;
use jiff::tz::TimeZone;
use notify::{AlertRecord, DeliveryRecord, DeliveryState, History};

use crate::command::{Call, Command, CommandResult, FORMAT, Output};
use crate::dates::reformat;
use crate::flags::Flag;
use crate::selector::{ALERT, LEVEL, TAG, TASK, TOPIC};
use crate::table::{self, left};

pub(crate) const COMMAND: Command = Command {
    name: "history",
    arguments: "[matcher]...",
    about: "Shows recent alerts, and where each was sent or why it wasn't.\n\
            TIME is either relative, such as 2h (ago), or absolute, such as \
            2026-01-31T03:00:00Z.\n\
            In patterns, * matches any text.",
    flags: &[
        Flag::value("since", "TIME", "start of the time range (default: 24h)"),
        Flag::value("until", "TIME", "end of the time range (default: now)"),
        TOPIC,
        TASK,
        ALERT,
        TAG,
        LEVEL,
        FORMAT,
    ],
    run: |call| Box::pin(run(call)),
};

/// The table cuts messages to this many characters.
const MESSAGE_CHARS: usize = 60;

async fn run(call: Call) -> CommandResult {
    let given = |name| Some((name, call.line.flag(name)?));
    let range: Vec<_> = ["since", "until"].into_iter().filter_map(given).collect();
    let history = call.client()?.history(&call.selector(&call.arguments())?, &range).await?;
    let output = call.show(&history, || render(&history, &call.environment.zone));
    Ok(if call.is_json() { output } else { Output { note: warnings(&history), ..output } })
}

/// Warnings that the history is incomplete.
fn warnings(history: &History) -> String {
    let mut text = String::new();
    if history.more {
        text.push_str(
            "Older alerts are not shown: narrow the search with -until, -task or -tag.\n",
        );
    }
    if !history.unanswered.is_empty() {
        let members = history.unanswered.join(", ");
        let _ = writeln!(text, "No response from {members}: some deliveries may be missing.");
    }
    text
}

/// One row for each delivery. Only the first row of an alert describes the alert.
fn render(history: &History, zone: &TimeZone) -> String {
    let mut rows = Vec::new();
    for alert in &history.history {
        let has_match = alert.deliveries.iter().any(is_of_interest);
        let has_handler =
            alert.deliveries.iter().any(|delivery| delivery.state != DeliveryState::Unhandled);
        let mut first = describe(alert, zone);
        if has_handler && !has_match {
            let [time, level, id, message] = first;
            let result = "not sent: no handler matches".to_owned();
            rows.push([time, level, id, message, "-".to_owned(), result]);
            continue;
        }
        for delivery in
            alert.deliveries.iter().filter(|delivery| !has_match || is_of_interest(delivery))
        {
            let [time, level, id, message] = std::mem::take(&mut first);
            rows.push([time, level, id, message, handler(delivery), result(delivery, zone)]);
        }
    }
    let titles = ["Time", "Level", "Alert", "Message", "Handler", "Result"];
    table::render(titles.map(|title| left(title, 0)), rows)
}

/// False for the handlers of other teams, and for topics without handlers.
fn is_of_interest(delivery: &DeliveryRecord) -> bool {
    match delivery.state {
        DeliveryState::Unhandled => false,
        DeliveryState::Filtered => !delivery.reason.is_empty(),
        _ => true,
    }
}

fn describe(alert: &AlertRecord, zone: &TimeZone) -> [String; 4] {
    let mut message: String = alert.message.chars().take(MESSAGE_CHARS).collect();
    if message.len() < alert.message.len() {
        message.push('…');
    }
    let time = reformat(&alert.raised.to_string(), "%Y-%m-%d %H:%M:%S", zone);
    [time, alert.level.to_string(), alert.id.to_string(), message]
}

/// Omits the anonymous topic of handlers that are defined in a script.
fn handler(delivery: &DeliveryRecord) -> String {
    match &*delivery.topic {
        topic if delivery.handler.is_empty() => topic.to_owned(),
        topic if AnonymousTopic::is(topic) => delivery.handler.to_string(),
        topic => format!("{topic}/{}", delivery.handler),
    }
}

fn result(delivery: &DeliveryRecord, zone: &TimeZone) -> String {
    let at = reformat(&delivery.at.to_string(), "%H:%M:%S", zone);
    let by = if delivery.member.is_empty() { "another member" } else { &delivery.member };
    let mut text = match delivery.state {
        DeliveryState::Unhandled => "not sent: the topic has no handler".to_owned(),
        DeliveryState::Published => return format!("published to topic {}", delivery.reason),
        DeliveryState::Waiting if !delivery.reason.is_empty() => "waiting".to_owned(),
        DeliveryState::Waiting => "waiting to be sent".to_owned(),
        DeliveryState::Unchanged if !delivery.reason.is_empty() => "not sent".to_owned(),
        DeliveryState::Unchanged => "not sent: nothing new for the receiver".to_owned(),
        DeliveryState::Failing => format!("failing since {at}, still retrying"),
        DeliveryState::Done => format!("handled at {at} by {by}, result unknown"),
        DeliveryState::Filtered if delivery.is_withdrawn => "not sent".to_owned(),
        DeliveryState::Filtered => "not sent: filtered by the handler's match".to_owned(),
        DeliveryState::Silenced => "silenced".to_owned(),
        DeliveryState::Inhibited => "not sent: inhibited by another alert".to_owned(),
        DeliveryState::GivenUp => format!("given up at {at} by {by}"),
        DeliveryState::Refused => format!("refused by the receiver at {at}"),
        DeliveryState::Sent => format!("sent at {at} by {by}"),
        DeliveryState::Unknown => format!("recorded at {at} by a newer version"),
    };
    if delivery.attempts > 1 {
        let _ = write!(text, " after {} attempts", delivery.attempts);
    }
    match (delivery.state, &*delivery.reason) {
        (_, "") => text,
        (DeliveryState::Silenced, until) => format!("{text} {until}"),
        (_, reason) => format!("{text}: {reason}"),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use alert::Level;
    use model::Time;

    use super::*;

    #[test]
    fn each_delivery_has_a_line_that_shows_its_result() {
        let at = Time(3_723_000_000_000);
        let delivery = |topic: &str, handler: &str, state, member: &str, attempts, reason: &str| {
            let record = DeliveryRecord::new(&topic.into(), handler.into(), state, at);
            DeliveryRecord { member: member.into(), attempts, reason: reason.to_owned(), ..record }
        };
        let alert = |id: &str, deliveries| AlertRecord {
            raised: at,
            time: at,
            ends: None,
            duration: 0,
            no_recoveries: false,
            why_ended: None,
            level: Level::Critical,
            id: id.into(),
            rule: "".into(),
            task: "t".into(),
            node: "alert2".into(),
            message: "disk is full".into(),
            tags: BTreeMap::new(),
            fields: BTreeMap::new(),
            annotations: BTreeMap::new(),
            deliveries,
        };
        use DeliveryState::{Done, Filtered, Refused, Sent, Silenced, Unhandled};
        let history = History {
            history: vec![
                alert(
                    "a",
                    vec![
                        delivery("cpu", "", Unhandled, "", 0, ""),
                        delivery("main:t:alert2", "slack1", Sent, "host-a:9092", 1, ""),
                        delivery("all", "mail", Refused, "host-a:9092", 2, "550 no such user"),
                        delivery("all", "pager", Silenced, "", 0, "until 1970-01-01T02:00:00Z"),
                        delivery("all", "chat", Done, "", 0, ""),
                        delivery("all", "web", Filtered, "", 0, ""),
                    ],
                ),
                alert("b", vec![delivery("cpu", "", Unhandled, "", 0, "")]),
                alert("c", vec![delivery("all", "web", Filtered, "", 0, ""); 2]),
            ],
            more: true,
            unanswered: vec!["host-c:9092".to_owned()],
        };
        expect_test::expect![[r#"
            Time                Level    Alert Message      Handler   Result
            1970-01-01 01:02:03 CRITICAL a     disk is full slack1    sent at 01:02:03 by host-a:9092
                                                            all/mail  refused by the receiver at 01:02:03 after 2 attempts: 550 no such user
                                                            all/pager silenced until 1970-01-01T02:00:00Z
                                                            all/chat  handled at 01:02:03 by another member, result unknown
            1970-01-01 01:02:03 CRITICAL b     disk is full cpu       not sent: the topic has no handler
            1970-01-01 01:02:03 CRITICAL c     disk is full -         not sent: no handler matches
        "#]]
        .assert_eq(&render(&history, &TimeZone::UTC));
        expect_test::expect![[r#"
            Older alerts are not shown: narrow the search with -until, -task or -tag.
            No response from host-c:9092: some deliveries may be missing.
        "#]]
        .assert_eq(&warnings(&history));
    }
}
