//! `kapacitor delete KIND PATTERN…`. A pattern that matches nothing gets a note. As in the
//! original, it is not an error.

use serde::Deserialize;

use crate::command::{Call, Command, CommandResult, Failure, Output};

pub(crate) const COMMAND: Command = Command {
    name: "delete",
    arguments: "(tasks|templates|recordings|replays|topics|handlers|topic-handlers|inhibitions|alerts) <ID or pattern>...",
    about: "Deletes tasks, templates, recordings, replays, topics, handlers or inhibition rules.\n\
            For handlers or topic-handlers, pass the topic first: kapacitor delete handlers cpu \
            'slack*'\n\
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
        ["silence" | "silences", ..] => {
            let advice = "cannot delete a silence: end it with `kapacitor silence end ID`";
            return Err(advice.to_owned().into());
        }
        [] | [_] | ["handlers" | "topic-handlers", _] => {
            return Err(Failure::usage("Must pass at least one ID"));
        }
        ["handlers" | "topic-handlers", topic, rest @ ..] => {
            (vec!["alerts", "topics", topic, "handlers"], rest)
        }
        ["topics", rest @ ..] => (vec!["alerts", "topics"], rest),
        [kind @ ("tasks" | "templates" | "recordings" | "replays" | "inhibitions"), rest @ ..] => {
            (vec![*kind], rest)
        }
        [kind, ..] => {
            let kinds =
                "'tasks', 'templates', 'recordings', 'replays', 'topics' or 'topic-handlers'";
            return Err(COMMAND.unknown_choice(kind, kinds));
        }
    };

    call.refuse_empty_arguments()?;
    let client = call.client()?;
    let mut notes = Vec::new();
    for pattern in patterns {
        let items: Vec<Item> = match path[..] {
            [collection] if collection != "inhibitions" => {
                client.list(collection, pattern, &["link"]).await?
            }
            _ => client.get_list(&path, &[("pattern", pattern)]).await?,
        };
        if items.is_empty() {
            notes.push(format!("found no {} to delete for {pattern:?}", arguments[0]));
        }
        for item in items {
            client.delete(&[&path[..], &[&item.id]].concat()).await?;
        }
    }
    Ok(Output::notes(notes))
}
