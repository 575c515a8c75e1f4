//! `kapacitor delete KIND PATTERN…`. A pattern that matches nothing is not an error.

use serde::Deserialize;

use crate::command::{Call, Command, CommandResult, Failure, Output};

pub(crate) const COMMAND: Command = Command {
    name: "delete",
    arguments: "(tasks|templates|recordings|replays|topics|topic-handlers|alerts) <ID or pattern>...",
    about: "Deletes tasks, templates, recordings, replays, topics or handlers.\n\
            For topic-handlers, give the topic first: kapacitor delete topic-handlers cpu 'slack*'\n\
            For alerts, see: kapacitor help delete alerts",
    flags: &[],
    run: |call| Box::pin(run(call)),
};

#[derive(Deserialize)]
struct Item {
    id: String,
}

async fn run(call: Call) -> CommandResult {
    let arguments = call.arguments();
    let (path, patterns) = match &arguments[..] {
        [] | [_] | ["topic-handlers", _] => {
            return Err(Failure::usage("Must pass at least one ID"));
        }
        ["topic-handlers", topic, rest @ ..] => (vec!["alerts", "topics", topic, "handlers"], rest),
        ["topics", rest @ ..] => (vec!["alerts", "topics"], rest),
        [kind @ ("tasks" | "templates" | "recordings" | "replays"), rest @ ..] => {
            (vec![*kind], rest)
        }
        [kind, ..] => {
            let kinds =
                "'tasks', 'templates', 'recordings', 'replays', 'topics' or 'topic-handlers'";
            return Err(format!("cannot delete '{kind}' did you mean {kinds}?").into());
        }
    };
    let client = call.client()?;
    for pattern in patterns {
        let items: Vec<Item> = match path[..] {
            [collection] => client.list(collection, pattern, &["link"]).await?,
            _ => client.get_list(&path, &[("pattern", pattern)]).await?,
        };
        for item in items {
            client.delete(&[&path[..], &[&item.id]].concat()).await?;
        }
    }
    Ok(Output::default())
}
