//! `kapacitor ack`: acknowledges alerts, so that they cause no reminder and no escalation.

use client::alerts::Acknowledged;
use notify::{Acknowledgement, Selector};

use crate::command::{Call, Command, CommandResult, FORMAT};
use crate::dates::rfc822;
use crate::flags::Flag;
use crate::selector::{
    ALERT, LEVEL, MATCHERS_OR_IDS, TAG, TASK, TOPIC, change_alerts, change_and_report,
};
use crate::table::left;

pub(crate) const COMMAND: Command = Command {
    name: "ack",
    arguments: MATCHERS_OR_IDS,
    about: "Acknowledges alerts, which stops reminders and escalation.\n\
            An acknowledgement lasts until the alert recovers or becomes more severe.\n\
            To acknowledge all alerts in a group, pass the ID of the group's notification.\n\
            If you don't select any alerts, the command lists the acknowledged ones.",
    flags: &[
        TOPIC,
        TASK,
        ALERT,
        TAG,
        LEVEL,
        Flag::value("comment", "TEXT", "a comment for your team"),
        Flag::switch("undo", "remove the acknowledgements"),
        FORMAT,
    ],
    run: |call| Box::pin(run(call)),
};

async fn run(call: Call) -> CommandResult {
    let client = call.client()?;
    if call.line.is_on("undo") {
        let undo = async |selector: &Selector| client.unacknowledge(selector).await;
        return change_alerts(&call, "acknowledged", "Unacknowledged", undo).await;
    }
    let comment = call.line.flag("comment");
    if comment.is_none() && call.selectors()?.iter().all(Selector::is_empty) {
        let all = client.get_list(&["acknowledgements"], &[]).await?;
        let columns = ["Alert", "Level", "Time", "Author", "Comment"].map(|title| left(title, 0));
        return Ok(call.show_list("acknowledgements", all, columns, |ack: Acknowledgement| {
            let time = rfc822(&ack.at.to_string(), &call.environment.zone);
            [
                ack.alert.to_string(),
                ack.level.to_string(),
                time,
                ack.author.to_string(),
                ack.comment.to_string(),
            ]
        }));
    }
    let author = call.environment.var("USER").unwrap_or_default();
    let comment = comment.unwrap_or_default();
    let add = async |selector: &Selector| {
        Ok(report(&client.acknowledge(selector, author, comment).await?))
    };
    change_and_report(&call, "firing", add).await
}

fn report(Acknowledged { acknowledgements, kept }: &Acknowledged) -> String {
    let line = |Acknowledgement { alert, author, .. }: &Acknowledgement| {
        if kept.contains(alert) {
            format!("{alert} is already acknowledged by {author}\n")
        } else {
            format!("Acknowledged {alert}\n")
        }
    };
    acknowledgements.iter().map(line).collect()
}
