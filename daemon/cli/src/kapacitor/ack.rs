//! `kapacitor ack`: takes alerts, so that they cause no reminder and no escalation.

use notify::Acknowledgement;

use crate::command::{Call, Command, CommandResult, FORMAT, Output};
use crate::dates::rfc822;
use crate::flags::Flag;
use crate::table::left;

pub(crate) const COMMAND: Command = Command {
    name: "ack",
    arguments: "[alert ID...]",
    about: "Acknowledges alerts: they get no reminder and do not escalate until they end or get worse.\n\
            Without IDs, it lists the acknowledged alerts.",
    flags: &[
        Flag::value("comment", "TEXT", "a note for the others"),
        Flag::switch("undo", "withdraw the acknowledgements"),
        FORMAT,
    ],
    run: |call| Box::pin(run(call)),
};

async fn run(call: Call) -> CommandResult {
    let client = call.client()?;
    if call.line.arguments.is_empty() {
        let all = client.get_list(&["acknowledgements"], &[]).await?;
        let columns = ["Alert", "Level", "Time", "Author", "Comment"].map(|title| left(title, 0));
        return Ok(call.show_list("acknowledgements", all, columns, |it: Acknowledgement| {
            let time = rfc822(&it.at.to_string(), &call.environment.zone);
            [
                it.alert.to_string(),
                it.level.to_string(),
                time,
                it.author.to_string(),
                it.comment.to_string(),
            ]
        }));
    }
    let author = call.environment.var("USER").unwrap_or_default();
    let comment = call.line.flag("comment").unwrap_or_default();
    for id in &call.line.arguments {
        if call.line.is_on("undo") {
            client.delete(&["acknowledgements", id]).await?;
        } else {
            client.acknowledge(id, author, comment).await?;
        }
    }
    Ok(Output::default())
}
