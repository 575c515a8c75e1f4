//! `kapacitor silence (add|list|extend|edit|end)`, which `kapacitorctl` has, too.

use client::alerts::SavedSilence;
use model::{Duration, Time};
use notify::{Selector, Silence, SilenceEdit};

use crate::command::{Call, Command, CommandResult, FORMAT, Failure, Output};
use crate::dates;
use crate::flags::Flag;
use crate::selector::{ALERT, LEVEL, TAG, TASK, TOPIC};
use crate::table::left;

/// The length of a UUID.
const ID_LENGTH: usize = 36;

const DEFAULT_LENGTH: Duration = Duration::from_secs(3600);

const FROM: Flag = Flag::value(
    "from",
    "TIME",
    "start after a delay such as 2h, or at a time such as '2026-01-31 22:00'",
);
const DURING: Flag = Flag::value(
    "during",
    "PERIOD",
    "apply only during a weekly period such as 'Sun 02:00-04:00 UTC'; may be repeated",
);
const COMMENT: Flag = Flag::value("comment", "TEXT", "reason for the silence");

pub(crate) const ADD: Command = Command {
    name: "silence add",
    arguments: "[matcher]...",
    about: "Temporarily mutes notifications for matching alerts.\n\
            An alert must satisfy every matcher and option. In patterns, * matches any text and ? \
            matches\n\
            any single character.\n\
            Example: kapacitor silence add team=db 'host=~db[0-9]+'",
    flags: &[
        TOPIC,
        TASK,
        ALERT,
        TAG,
        LEVEL,
        FROM,
        Flag::value(
            "for",
            "DURATION",
            "duration of the silence, such as 2h (default: 1h, or 52w with -during)",
        ),
        DURING,
        COMMENT,
    ],
    run: |call| Box::pin(add(call)),
};

pub(crate) const LIST: Command = Command {
    name: "silence list",
    arguments: "",
    about: "Lists the active silences.",
    flags: &[
        Flag::switch("all", "include scheduled silences, and silences that ended in the last day"),
        FORMAT,
    ],
    run: |call| Box::pin(list(call)),
};

pub(crate) const EXTEND: Command = Command {
    name: "silence extend",
    arguments: "<silence ID> <duration>",
    about: "Extends a silence by a duration such as 2h.",
    flags: &[],
    run: |call| Box::pin(extend(call)),
};

pub(crate) const EDIT: Command = Command {
    name: "silence edit",
    arguments: "<silence ID> [matcher]...",
    about: "Edits a silence and prints its ID.\n\
            If you pass matchers or options that select alerts, they replace the silence's whole \
            selection.\n\
            Use -during '' to remove its weekly periods. If the silence has already started, \
            changing its\n\
            selection, start time or periods ends it and creates a new silence with a new ID.",
    flags: &[
        TOPIC,
        TASK,
        ALERT,
        TAG,
        LEVEL,
        FROM,
        Flag::value(
            "for",
            "DURATION",
            "end the silence this long from now, or from its start time if that is later",
        ),
        DURING,
        COMMENT,
    ],
    run: |call| Box::pin(edit(call)),
};

pub(crate) const END: Command = Command {
    name: "silence end",
    arguments: "<silence ID>",
    about: "Ends a silence now. A unique prefix of its ID is enough.\n\
            Alerts that it muted are sent if they are still active.",
    flags: &[],
    run: |call| Box::pin(end(call)),
};

async fn add(call: Call) -> CommandResult {
    let from = call.line.flag("from");
    let begin = from.map_or(Ok(dates::now()), |text| dates::later(text, &call.environment.zone))?;
    let during: Vec<String> = call.line.all("during").map(str::to_owned).collect();
    let default_length = if during.is_empty() { DEFAULT_LENGTH } else { Silence::RECURRING_LENGTH };
    let length = call.line.flag("for").map_or(Ok(default_length), dates::duration)?;
    let silence = Silence {
        selector: call.selector(&call.arguments())?,
        begin,
        end: begin.plus(length),
        during,
        author: author(&call),
        comment: call.line.flag("comment").unwrap_or_default().to_owned(),
        ..Silence::default()
    };
    silence.validate().map_err(|why| Failure::Usage(why.to_string()))?;
    if silence.end <= dates::now() {
        return Err(Failure::Usage("the silence would end in the past: check -from".to_owned()));
    }
    let added = call.client()?.add_silence(&silence).await?;
    Ok(render_saved(&call, added, &silence.selector).await)
}

async fn extend(call: Call) -> CommandResult {
    let [id, length] = call.exactly("Must provide a silence ID and a duration")?;
    let length = dates::duration(length)?;
    let end = find(&call, id).await?.end.plus(length);
    if end == Silence::NEVER {
        return Ok("The silence has no end.\n".to_owned().into());
    }
    let edit = SilenceEdit { end: Some(end), author: author(&call), ..SilenceEdit::default() };
    call.client()?.edit_silence(id, &edit).await?;
    Ok(format!("The silence now ends at {}.\n", local_time(&call, end)).into())
}

async fn edit(call: Call) -> CommandResult {
    let arguments = call.arguments();
    let Some((id, matchers)) = arguments.split_first() else {
        return Err(Failure::usage("Must provide the ID of the silence to edit"));
    };
    let selector = call.selector(matchers)?;
    let from = call.line.flag("from");
    let begin = from.map(|text| dates::later(text, &call.environment.zone)).transpose()?;
    let length = call.line.flag("for").map(dates::duration).transpose()?;
    let periods = call.line.all("during").filter(|period| !period.is_empty());
    let during = call.line.flag("during").is_some().then(|| periods.map(str::to_owned).collect());
    let comment = call.line.flag("comment").map(str::to_owned);
    let keeps_times = begin.is_none() && length.is_none() && during.is_none();
    if selector.is_empty() && keeps_times && comment.is_none() {
        return Err(Failure::usage("Must provide matchers or options that change the silence"));
    }

    let old = find(&call, id).await?;
    let end = length.map(|length| begin.unwrap_or(old.begin).max(dates::now()).plus(length));
    let edit = SilenceEdit { selector, begin, end, during, author: author(&call), comment };
    let saved = call.client()?.edit_silence(id, &edit).await?;
    let selector = if edit.selector.is_empty() { &old.selector } else { &edit.selector };
    Ok(render_saved(&call, saved, selector).await)
}

async fn find(call: &Call, id: &str) -> Result<Silence, Failure> {
    let silences: Vec<Silence> = call.client()?.get_list(&["silences"], &[]).await?;
    let found = silences.into_iter().find(|silence| silence.id == id);
    found.ok_or_else(|| format!("unknown silence: {id:?}").into())
}

/// The id, and a note on what the silence matches.
async fn render_saved(call: &Call, saved: SavedSilence, selector: &Selector) -> Output {
    let SavedSilence { id, alerts } = saved;
    let plural = if alerts == 1 { "" } else { "s" };
    let mut note = format!("The silence currently matches {alerts} alert{plural}.\n");
    if alerts == 0 {
        note += &call.advice_on_tags(selector).await;
    }
    if selector.matches_all() {
        note += "The silence mutes all rules, so the heartbeat stops while it is active.\n";
    }
    let advice = selector.matchers.iter().filter_map(notify::Matcher::advice);
    note += &Output::notes(advice.collect()).note;
    Output::new(id + "\n", note)
}

fn author(call: &Call) -> String {
    call.environment.var("USER").unwrap_or_default().to_owned()
}

fn local_time(call: &Call, time: Time) -> String {
    if time == Silence::NEVER {
        return "never".to_owned();
    }
    dates::reformat(&time.to_string(), "%Y-%m-%d %H:%M %Z", &call.environment.zone)
}

async fn list(call: Call) -> CommandResult {
    let mut silences: Vec<Silence> = call.client()?.get_list(&["silences"], &[]).await?;
    let now = dates::now();

    let mut notes = Vec::new();
    if !call.line.is_on("all") {
        // Without the note, someone who has just scheduled a silence would think that it is lost.
        if silences.iter().any(|silence| is_scheduled(silence, now)) {
            notes.push("some silences are scheduled for later: add -all to see them".to_owned());
        }
        silences.retain(|silence| silence.is_active(now));
    }

    let titles = ["ID", "State", "Begin", "End", "Author", "Alerts", "Comment"];
    let row = |silence: Silence| {
        let state = state(&silence, now).to_owned();
        let alerts = silence.to_string();
        let [begin, end] = [silence.begin, silence.end].map(|time| local_time(&call, time));
        [silence.id, state, begin, end, silence.author, alerts, silence.comment]
    };
    let table = call.show_list("silences", silences, titles.map(|title| left(title, 0)), row);
    Ok(Output { note: Output::notes(notes).note, ..table })
}

/// True before a silence begins, and between its weekly periods.
fn is_scheduled(silence: &Silence, now: Time) -> bool {
    now < silence.end && !silence.is_active(now)
}

fn state(silence: &Silence, now: Time) -> &'static str {
    if silence.is_active(now) {
        "active"
    } else if is_scheduled(silence, now) {
        "scheduled"
    } else {
        "ended"
    }
}

async fn end(call: Call) -> CommandResult {
    let [given] = call.exactly("Must provide the ID of the silence to end")?;
    let client = call.client()?;
    // A whole ID also works for someone who may end silences, but not list them. That of a set's
    // silence has two colons.
    let is_whole = given.len() >= ID_LENGTH && given.matches(':').count() != 1;
    let silences = if is_whole { Vec::new() } else { client.get_list(&["silences"], &[]).await? };
    client.delete(&["silences", complete_id(given, &silences)?]).await?;
    Ok(Output::default())
}

/// Completes a prefix to the ID of a silence that hasn't ended. Any other text is returned
/// unchanged, for the member to look up.
fn complete_id<'a>(given: &'a str, silences: &'a [Silence]) -> Result<&'a str, Failure> {
    if given.is_empty() || silences.iter().any(|silence| silence.id == given) {
        return Ok(given);
    }
    let now = dates::now();
    let current = silences.iter().filter(|silence| now < silence.end);
    let ids: Vec<&str> =
        current.map(|silence| &*silence.id).filter(|id| id.starts_with(given)).collect();
    match ids[..] {
        [] => Ok(given),
        [id] => Ok(id),
        _ => Err(format!(
            "{given:?} matches {} silences: use a longer prefix from `kapacitor silence list -all`",
            ids.len()
        )
        .into()),
    }
}
