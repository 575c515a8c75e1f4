//! `kapacitor explain`: says why a task has or has not sent an alert for a series.

use std::fmt::Write as _;

use anstyle::Style;
use client::explain::{Cause, Explanation, Step, split_times};
use jiff::tz::TimeZone;
use model::Time;
use notify::Matchers;

use crate::command::{Call, Command, CommandResult, FORMAT, Failure};
use crate::dates;
use crate::flags::Flag;
use crate::terminal::{self, CYAN, PLAIN, YELLOW};

pub(crate) const COMMAND: Command = Command {
    name: "explain",
    arguments: "<task ID or alert ID> [matcher]...",
    about: "Explains why a task did or didn't send an alert.\n\
            Traces a series through the rule and its handlers, without changing anything:\n  \
            kapacitor explain cpu-high host=db1\n\
            Pass an alert ID to find out why you were paged, even after the alert has \
            recovered, or why it has never fired:\n  kapacitor explain cpu-high/db1",
    flags: &[
        Flag::value("tag", "NAME=VALUE", "a matcher for a tag; may be repeated"),
        Flag::value(
            "alert",
            "ID",
            "select one of the task's alerts, if other tasks use the same alert ID",
        ),
        Flag::value("at", "TIME", "replay an earlier time: 3h (ago), 03:10 or '2026-01-31 03:10'"),
        Flag::value(
            "wait",
            "DURATION",
            "how long to wait for missing data (default: 20s; 0s for JSON)",
        ),
        FORMAT,
    ],
    run: |call| Box::pin(run(call)),
};

/// Twice the interval at which Telegraf writes by default.
const DEFAULT_WAIT: &str = "20s";

/// The result of a step with a longer subject is on a line of its own.
const SUBJECT_CHARS: usize = 44;

async fn run(call: Call) -> CommandResult {
    let (id, matchers) = split_arguments(call.arguments())?;
    let wait = call.value("wait").or((!call.is_json()).then_some(DEFAULT_WAIT));
    let wait = wait.filter(|wait| !["0", "0s"].contains(wait));
    wait.map(dates::duration).transpose()?;
    let tags = call.line.flags.iter().filter(|(name, _)| *name == "tag");
    let mut query: Vec<_> = tags.map(|(name, value)| (*name, value.as_str())).collect();
    query.push(("task", id));
    query.extend(matchers.into_iter().map(|matcher| ("match", matcher)));
    query.extend(call.value("alert").map(|alert| ("alert", alert)));
    let at = call.value("at").map(|at| dates::earlier(at, dates::now(), &call.environment.zone));
    let at = at.transpose()?.map(|at| at.to_string());
    if let Some(at) = &at {
        query.push(("at", at));
        query.extend(wait.map(|wait| ("wait", wait)));
    }
    let as_text = |explanation: &Explanation| {
        localize(&render(explanation), dates::now(), &call.environment.zone)
    };
    let client = call.client()?;
    let mut explanation: Explanation = client.get(&["explain"], &query).await?;
    // The next point would only add its values to this answer.
    let is_answered = explanation.verdict.cause == Cause::Filtered;
    let should_wait = !is_answered || call.value("wait").is_some();
    if should_wait && let (Some(missing), Some(wait)) = (&explanation.waits_for, wait) {
        if !call.is_json() {
            terminal::stop_progress();
            let known = as_text(&explanation);
            terminal::print_error(&format!("{known}\nWaiting up to {wait} for {missing}…\n\n"));
        }
        query.push(("wait", wait));
        explanation = client.get(&["explain"], &query).await?;
    }
    let output = call.show(&explanation, || as_text(&explanation));
    Ok(if call.is_json() { output } else { output.styled(line_style) })
}

/// Returns the ID and the matchers. If all arguments look like matchers, the first takes the place of
/// the ID, because only the server knows whether an alert is called `host=db1`.
fn split_arguments(arguments: Vec<&str>) -> Result<(&str, Vec<&str>), Failure> {
    let (mut matchers, ids): (Vec<_>, Vec<_>) =
        arguments.into_iter().partition(|argument| Matchers::are_in(argument));
    match ids[..] {
        [id] if !id.is_empty() => Ok((id, matchers)),
        [] if !matchers.is_empty() => Ok((matchers.remove(0), matchers)),
        _ => Err(Failure::usage(
            "Must specify one alert ID, or one task ID and matchers such as host=db1",
        )),
    }
}

/// Sets the answer and the names of series apart from the indented lines below them.
fn line_style(line: &str) -> Style {
    if line.starts_with("Note: ") {
        YELLOW
    } else if line.starts_with(' ') {
        PLAIN
    } else {
        CYAN.bold()
    }
}

/// The answer, then the evidence for each series, then the notes.
fn render(Explanation { task, verdict, series, notes, .. }: &Explanation) -> String {
    let mut text = format!("{}\n", verdict.answer);
    for detail in &verdict.details {
        let _ = writeln!(text, "  {detail}");
    }
    for (index, series) in series.iter().enumerate() {
        let subject = if task.is_empty() { "Alert" } else { task };
        let _ = writeln!(text, "\n{subject} for {}", series.tags);
        if index > 0 {
            for line in [&series.verdict.answer].into_iter().chain(&series.verdict.details) {
                let _ = writeln!(text, "  {line}");
            }
        }
        let lengths = series.steps.iter().map(|step| step.subject.chars().count());
        let width = lengths.filter(|length| *length <= SUBJECT_CHARS).max().unwrap_or(0);
        for Step { place, subject, result } in &series.steps {
            let _ = write!(text, "  {place:8} {subject:width$}");
            if subject.chars().count() > width {
                let _ = write!(text, "\n  {0:8} {0:width$}", "");
            }
            let _ = writeln!(text, "  {result}");
        }
    }
    if !notes.is_empty() {
        text.push('\n');
    }
    text.extend(notes.iter().map(|note| format!("Note: {note}\n")));
    text
}

/// Shows times in the user's zone, with a date unless they are today.
fn localize(text: &str, now: Time, zone: &TimeZone) -> String {
    let local = |time: Time| time.to_timestamp().to_zoned_datetime(zone.clone());
    let mut localized = String::new();
    for line in text.lines() {
        for (piece, time) in split_times(line) {
            localized.push_str(piece);
            if let Some(time) = time.map(local) {
                let format = if time.date() == local(now).date() { "%T" } else { "%F %T" };
                let _ = write!(localized, "{}", time.strftime(format));
            }
        }
        localized.push('\n');
    }
    localized
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_local_except_in_queries() {
        let zone = TimeZone::fixed(jiff::tz::offset(2));
        for (text, expected) in [
            ("sent at 1970-01-01T09:00:00.5Z.", "sent at 11:00:00.\n"),
            ("é 1970-01-01T23:00:00Z\nZ ", "é 1970-01-02 01:00:00\nZ \n"),
            ("time >= '1970-01-01T09:00:00Z'", "time >= '1970-01-01T09:00:00Z'\n"),
        ] {
            assert_eq!(localize(text, Time(0), &zone), expected);
        }
    }
}
