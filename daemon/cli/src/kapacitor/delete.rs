//! `kapacitor delete KIND PATTERN…`. A pattern that matches nothing is not an error, except for alerts.

use serde::Deserialize;

use crate::command::{Call, Command, CommandResult, Failure, Output};
use crate::flags::Flag;

pub(crate) const COMMAND: Command = Command {
    name: "delete",
    arguments: "(tasks|templates|recordings|replays|topics|topic-handlers|alerts) <ID or pattern>...",
    about: "Deletes tasks, templates, recordings, replays, topics or handlers, or ends alerts.\n\
            For topic-handlers, give the topic first: kapacitor delete topic-handlers cpu 'slack*'\n\
            An alert ends with a recovery, and a deadman forgets its host: kapacitor delete alerts web7",
    flags: &[Flag::value("topic", "PATTERN", "end only the alerts of these topics")],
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
        ["alerts", patterns @ ..] => return end_alerts(&call, patterns).await,
        _ if call.value("topic").is_some() => {
            return Err(Failure::usage("-topic applies only to alerts"));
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

/// Prints the ids of the alerts that have ended.
async fn end_alerts(call: &Call, patterns: &[&str]) -> CommandResult {
    let client = call.client()?;
    let topic = call.value("topic").unwrap_or_default();
    let mut ended = String::new();
    let mut unmatched = Vec::new();
    for pattern in patterns {
        let ids = client.end_alerts(pattern, topic).await?;
        unmatched.extend(ids.is_empty().then(|| format!("{pattern:?}")));
        ended.extend(ids.iter().map(|id| format!("Ended {id}\n")));
    }
    if unmatched.is_empty() {
        return Ok(ended.into());
    }
    let error = format!("no alert that is on matches {}", unmatched.join(", "));
    Err(format!("{error}\n{ended}").trim_end().to_owned().into())
}
