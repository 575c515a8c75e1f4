//! `kapacitor list alerts` and `kapacitor delete alerts`.

use std::collections::BTreeSet;

use client::alerts::{Alert, AlertList};
use jiff::tz::TimeZone;
use notify::{Field, Matcher};

use crate::command::{Call, Command, CommandResult, FORMAT, Failure};
use crate::dates::{is_past, reformat};
use crate::flags::Flag;
use crate::selector::{
    ALERT, LEVEL, MATCHERS_OR_IDS, TAG, TASK, TOPIC, change_and_report, report_lines,
};
use crate::table::{self, left};

/// The number of characters of a message that the table shows. `-o json` has all of it.
const MAX_MESSAGE: usize = 80;

pub(crate) const LIST: Command = Command {
    name: "list alerts",
    arguments: MATCHERS_OR_IDS,
    about: "Lists the current alerts.\n\
            This includes firing, acknowledged, silenced, pending and inhibited alerts.\n\
            An alert must satisfy every matcher and option. In patterns, * matches any text and ? \
            matches\n\
            any single character.\n\
            Example: kapacitor list alerts team=db 'host!~db[0-9]+'",
    flags: &[
        TOPIC,
        TASK,
        ALERT,
        TAG,
        LEVEL,
        Flag::value(
            "state",
            "STATE",
            "filter by state: firing, acknowledged, silenced, pending, inhibited or recovered",
        ),
        FORMAT,
    ],
    run: |call| Box::pin(list(call)),
};

pub(crate) const DELETE: Command = Command {
    name: "delete alerts",
    arguments: MATCHERS_OR_IDS,
    about: "Ends alerts that won't recover on their own, and the alerts that they .inhibit().\n\
            Handlers receive a recovery, and a deadman stops tracking the host.\n\
            Example: kapacitor delete alerts -tag host=web7",
    flags: &[TOPIC, TASK, ALERT, TAG, LEVEL],
    run: |call| Box::pin(delete(call)),
};

async fn list(call: Call) -> CommandResult {
    let state = call.line.flag("state").map(str::parse).transpose().map_err(Failure::Usage)?;
    let client = call.client()?;
    let mut all = AlertList::default();
    let mut advice = String::new();
    for selector in call.selectors()? {
        let found = client.alerts(&selector, state).await?;
        if found.alerts.is_empty() {
            advice.extend(call.advice_on_id(&selector));
            advice += &call.advice_on_tags(&selector).await;
        }
        all.alerts.extend(found.alerts);
        all.incomplete |= found.incomplete;
    }
    let mut seen = BTreeSet::new();
    all.alerts.retain(|alert| seen.insert((alert.topic.clone(), alert.id.clone(), alert.level)));
    let mut output = call.show(&all, || {
        let columns =
            ["ID", "Level", "Since", "State", "Message", "Tags"].map(|title| left(title, 0));
        table::render(columns, all.alerts.iter().map(|alert| row(alert, &call.environment.zone)))
    });
    output.note += &advice;
    if all.incomplete {
        output.note +=
            "Some alerts may be missing: there are too many, or a member did not respond.\n";
    }
    Ok(output)
}

fn row(alert: &Alert, zone: &TimeZone) -> [String; 6] {
    let time = |time: &str| reformat(time, "%b %d %H:%M", zone);
    let name = alert.state.name();
    let until = alert.due.as_ref().filter(|due| !is_past(due)).or(alert.silenced_until.as_ref());
    let mut state = match (until, &alert.acknowledged_by) {
        (Some(until), _) => format!("{name} until {}", time(until)),
        (None, Some(author)) => format!("{name} by {author}"),
        (None, None) => name.to_owned(),
    };
    if alert.recovering {
        state.push_str(", recovering");
    }
    state.extend(
        alert.no_data_since.as_ref().map(|since| format!(", no data since {}", time(since))),
    );
    // As matchers, so that they can be pasted.
    let tags = alert.tags.iter();
    let tags = tags.map(|(name, value)| Matcher::exact(Field::Tag(name.to_string()), value));
    let tags: Vec<_> = tags.map(|matcher| matcher.to_string()).collect();
    let message = summary(&alert.message);
    [
        alert.id.to_string(),
        alert.level.to_string(),
        time(&alert.since),
        state,
        message,
        tags.join(" "),
    ]
}

/// The first line of a message, truncated to [`MAX_MESSAGE`].
fn summary(message: &str) -> String {
    let line = message.trim().lines().next().unwrap_or_default();
    match line.char_indices().nth(MAX_MESSAGE) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    }
}

async fn delete(call: Call) -> CommandResult {
    let client = call.client()?;
    change_and_report(&call, "firing", async |selector| {
        let alerts = client.end_alerts(selector).await?;
        Ok(report_lines("Ended", &alerts.ended) + &report_lines("Forgot", &alerts.forgotten))
    })
    .await
}
