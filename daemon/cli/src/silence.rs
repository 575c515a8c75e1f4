//! `kapacitor silence (add|list|end)`, which `kapacitorctl` has, too.

use notify::Silence;

use crate::command::{Call, Command, CommandResult, FORMAT, Failure, Output};
use crate::dates::{self, rfc822};
use crate::flags::Flag;
use crate::selector::{ALERT, LEVEL, TAG, TASK, TOPIC};
use crate::table::left;

pub(crate) const ADD: Command = Command {
    name: "silence add",
    arguments: "",
    about: "Stops matching alerts from being sent for a while.\n\
            An alert must match all given options. In patterns, * matches any text and ? any character.",
    flags: &[
        TOPIC,
        TASK,
        ALERT,
        TAG,
        LEVEL,
        Flag::value(
            "from",
            "TIME",
            "begin later: after a time such as 2h, or at one such as '2026-01-31 22:00'",
        ),
        Flag::value(
            "for",
            "DURATION",
            "length of the silence, such as 2h (default: 1h, or 52w with -during)",
        ),
        Flag::value(
            "during",
            "PERIOD",
            "hold only in a weekly period such as 'Sun 02:00-04:00 UTC'; may be repeated",
        ),
        Flag::value("comment", "TEXT", "reason for the silence"),
    ],
    run: |call| Box::pin(add(call)),
};

pub(crate) const LIST: Command = Command {
    name: "silence list",
    arguments: "",
    about: "Lists silences, including those that ended in the last day.",
    flags: &[FORMAT],
    run: |call| Box::pin(list(call)),
};

pub(crate) const END: Command = Command {
    name: "silence end",
    arguments: "<silence ID>",
    about: "Ends a silence now.\nAlerts that it held back are sent if they are still active.",
    flags: &[],
    run: |call| Box::pin(end(call)),
};

async fn add(call: Call) -> CommandResult {
    let from = call.line.flag("from");
    let begin = from.map_or(Ok(dates::now()), |text| dates::later(text, &call.environment.zone))?;
    let during: Vec<String> = call.line.all("during").map(str::to_owned).collect();
    let length = call.line.flag("for").unwrap_or(if during.is_empty() { "1h" } else { "52w" });
    let silence = Silence {
        id: String::new(),
        selector: call.selector()?,
        begin,
        end: begin.plus(dates::duration(length)?),
        during,
        author: call.environment.var("USER").unwrap_or_default().to_owned(),
        comment: call.line.flag("comment").unwrap_or_default().to_owned(),
    };
    silence.validate().map_err(|why| Failure::Usage(why.to_string()))?;
    if silence.end <= dates::now() {
        return Err(Failure::Usage("the silence would end in the past: check -from".to_owned()));
    }
    let added = call.client()?.add_silence(&silence).await?;
    let plural = if added.alerts == 1 { "" } else { "s" };
    let mut note = format!("It matches {} alert{plural} now.\n", added.alerts);
    if silence.selector.matches_all() {
        note += "It mutes all rules, so the heartbeat stops while it is active.\n";
    }
    Ok(Output { out: added.id + "\n", note })
}

async fn list(call: Call) -> CommandResult {
    let silences = call.client()?.get_list(&["silences"], &[]).await?;
    let columns = ["ID", "Begin", "End", "Author", "Alerts", "Comment"].map(|title| left(title, 0));
    Ok(call.show_list("silences", silences, columns, |silence: Silence| {
        let time = |at: model::Time| rfc822(&at.to_string(), &call.environment.zone);
        let alerts = silence.to_string();
        [
            silence.id,
            time(silence.begin),
            time(silence.end),
            silence.author,
            alerts,
            silence.comment,
        ]
    }))
}

async fn end(call: Call) -> CommandResult {
    let [id] = call.exactly("Must provide the ID of the silence to end")?;
    call.client()?.delete(&["silences", id]).await?;
    Ok(Output::default())
}
