//! `completion SHELL`: completes commands, options, and ids that the member knows.
//!
//! The scripts for the shells ask this program at each press of the key: `completion words LINE`, up to the cursor.

use std::time::Duration;

use tokio::time::timeout;

use crate::environment::Environment;
use crate::flags::Given;
use crate::tool::{Call, Command, Failure, Running, Text, Tool};

/// How long the member may take to list ids.
const PATIENCE: Duration = Duration::from_secs(2);

pub(crate) const OF_KAPACITOR: Command = command(|call| Box::pin(run(call, &crate::KAPACITOR)));
pub(crate) const OF_KAPACITORCTL: Command =
    command(|call| Box::pin(run(call, &crate::KAPACITORCTL)));

const fn command(run: fn(Call) -> Running) -> Command {
    Command {
        name: "completion",
        arguments: "(bash|zsh|fish)",
        about: "Prints a script with which the shell completes commands, options and IDs.",
        flags: &[],
        run,
    }
}

async fn run(call: Call, tool: &'static Tool) -> Result<Text, Failure> {
    let arguments: Vec<&str> = call.given.arguments.iter().map(String::as_str).collect();
    let script = match arguments[..] {
        ["bash"] => include_str!("completion/bash"),
        ["zsh"] => include_str!("completion/zsh"),
        ["fish"] => include_str!("completion/fish"),
        ["words", line] => {
            let words = words(tool, line, call.environment).await;
            // Without any, the shell completes the names of files.
            let text = words.iter().map(|word| format!("{word}\n")).collect::<String>();
            return if words.is_empty() { Err(Failure::Found(text)) } else { Ok(text.into()) };
        }
        _ => return Err(Failure::Usage("Must specify 'bash', 'zsh' or 'fish'".to_owned())),
    };
    Ok(script.replace("NAME", tool.name).into())
}

/// What the last word of a line may become.
async fn words(tool: &Tool, line: &str, environment: Environment) -> Vec<String> {
    let (before, last) = line.rsplit_once(char::is_whitespace).unwrap_or_default();
    let before: Vec<String> = before.split_whitespace().skip(1).map(str::to_owned).collect();
    let flag = before.last().and_then(|word| word.strip_prefix('-')).unwrap_or_default().to_owned();
    let mut given = Given::default();
    let is_complete = given.read(before, tool.all_flags()).is_ok();
    let command = tool.find(&given.arguments);
    let mut found: Vec<String> = match command {
        // The value of an option such as `-task`.
        _ if !is_complete => ids(tool, given, environment, flag + "s").await,
        _ if last.starts_with('-') => {
            let flags = command.map_or(&[][..], |(command, _)| command.flags).iter();
            flags.chain(tool.flags).map(|flag| format!("-{}", flag.name)).collect()
        }
        None => {
            let next = |command: &&Command| {
                let mut words = command.name.split(' ');
                let begins = given.arguments.iter().all(|word| words.next() == Some(word));
                words.next().filter(|_| begins).map(str::to_owned)
            };
            tool.commands.iter().filter_map(next).collect()
        }
        Some((command, words)) => {
            given.arguments.drain(..words);
            let choices = command.arguments.strip_prefix('(').and_then(|rest| rest.split_once(')'));
            match (choices, given.arguments.first()) {
                (Some((choices, _)), None) => choices.split('|').map(str::to_owned).collect(),
                (Some(_), Some(kind)) => {
                    let kind = kind.clone();
                    ids(tool, given, environment, kind).await
                }
                // `<task ID>`
                (None, first) if first.is_none() || command.arguments.ends_with("...") => {
                    let named = command.arguments.split_once('<');
                    let kind = named.and_then(|(_, rest)| rest.split_once(" ID"));
                    let kind = kind.map_or("", |(kind, _)| kind).to_owned();
                    ids(tool, given, environment, kind + "s").await
                }
                _ => Vec::new(),
            }
        }
    };
    // Nothing that a shell would take for more than a word.
    let is_word = |word: &str| word.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c));
    found.retain(|word| word.starts_with(last) && is_word(word));
    found.sort();
    found.dedup();
    found
}

/// The first column of `kapacitor list KIND`; nothing if there is no such list.
async fn ids(tool: &Tool, mut given: Given, environment: Environment, kind: String) -> Vec<String> {
    given.arguments = vec!["list".to_owned(), kind];
    let Some((list, _)) = tool.find(&given.arguments) else { return Vec::new() };
    given.arguments.remove(0);
    let listed = timeout(PATIENCE, (list.run)(Call { given, environment })).await;
    let table = listed.ok().and_then(Result::ok).unwrap_or_default().out;
    let first = |line: &str| line.split(' ').next().unwrap_or_default().to_owned();
    table.lines().skip(1).map(first).collect()
}

#[cfg(test)]
mod tests {
    use crate::fake_member::{self, FakeMember};
    use crate::{KAPACITOR, KAPACITORCTL};

    #[test]
    fn a_line_is_completed_with_what_may_come_next() {
        let fake = FakeMember::start(|request| {
            let is_tasks = request.line.contains("/tasks?");
            let tasks = r#"{"tasks":[{"id":"cpu"},{"id":"$(reboot)"},{"id":"mem"}]}"#;
            let topics = r#"{"topics":[{"id":"page","level":"OK"}]}"#;
            (200, "", if is_tasks { tasks } else { topics }.to_owned())
        });
        for (tool, line, expect) in [
            (&KAPACITOR, "kapacitor ena", "enable\n"),
            (&KAPACITOR, "kapacitor enable ", "cpu\nmem\n"),
            (&KAPACITOR, "kapacitor -skipVerify enable mem c", "cpu\n"),
            (&KAPACITOR, "kapacitor show cpu ", ""),
            (&KAPACITOR, "kapacitor record stream -task m", "mem\n"),
            (&KAPACITOR, "kapacitor define x -tick ", ""),
            (&KAPACITOR, "kapacitor define x -t", "-template\n-tick\n-type\n"),
            (&KAPACITOR, "kapacitor record ", "batch\nquery\nstream\n"),
            (&KAPACITOR, "kapacitor list top", "topic-handlers\ntopics\n"),
            (&KAPACITOR, "kapacitor delete topics ", "page\n"),
            (&KAPACITOR, "kapacitor show-topic ", "page\n"),
            (&KAPACITORCTL, "kapacitorctl member ", "add\ninvite\nlist\nremove\n"),
            (&KAPACITORCTL, "kapacitorctl member remove ", ""),
        ] {
            let outcome = fake.run(tool, &["completion", "words", line]);
            assert_eq!(outcome.out, expect, "{line}");
            assert_eq!(outcome.code == 0, !expect.is_empty(), "{line}");
        }
    }

    #[test]
    fn each_shell_has_a_script_for_each_tool() {
        for tool in [&KAPACITOR, &KAPACITORCTL] {
            for shell in ["bash", "zsh", "fish"] {
                let script = fake_member::run(tool, &["completion", shell], &[]).out;
                assert!(script.contains(&format!("{} completion words", tool.name)), "{script}");
            }
        }
    }
}
