//! `kapacitor incident`: prints the timeline of one incident.

use client::incident::{IncidentReport, TimelineEntry};
use jiff::tz::TimeZone;

use crate::command::{Call, Command, CommandResult, FORMAT, Failure, Output};
use crate::dates;
use crate::flags::Flag;
use crate::table::{self, left};

pub(crate) const COMMAND: Command = Command {
    name: "incident",
    arguments: "<alert ID>",
    about: "Shows the timeline of an alert's latest incident.\n\
            It has the levels, notifications, acknowledgements, silences and rule edits.\n\
            Example: kapacitor incident disk-full/db1 -o markdown > postmortem.md",
    flags: &[
        Flag::value(
            "at",
            "TIME",
            "show the last incident that had begun by this time, such as 3h (ago) or 22:00",
        ),
        Flag::value("task", "ID", "the alert's task, if several tasks use the same alert ID"),
        Flag::value("topic", "TOPIC", "the alert's topic"),
        Flag::value(FORMAT.name, "OUTPUT", "output format: text (default), json or markdown"),
    ],
    run: |call| Box::pin(run(call)),
};

async fn run(call: Call) -> CommandResult {
    let [id] = call.exactly("Must provide the ID of an alert")?;
    let format = call.line.flag(FORMAT.name).unwrap_or("text");
    if !matches!(format, "text" | "json" | "markdown") {
        return Err(Failure::usage(format!(
            "invalid value {format:?} for flag -o: expected text, json or markdown"
        )));
    }
    let zone = &call.environment.zone;
    let at = call.value("at").map(|text| dates::earlier(text, dates::now(), zone)).transpose()?;
    let at = at.map(|at| at.to_string());

    let mut query = vec![("alert", id)];
    query.extend(at.as_deref().map(|at| ("at", at)));
    query.extend(["task", "topic"].into_iter().filter_map(|name| Some((name, call.value(name)?))));
    let report = call.client()?.incident(&query).await?;
    if format == "markdown" {
        return Ok(Output::data(report.to_markdown()));
    }
    let note = Output::notes(Vec::from_iter(report.warning())).note;
    Ok(Output { note, ..call.show(&report, || render(&report, zone)) })
}

fn render(report: &IncidentReport, zone: &TimeZone) -> String {
    let row = |entry: &TimelineEntry| {
        [dates::reformat(&entry.time, "%Y-%m-%d %H:%M:%S", zone), entry.line()]
    };
    let columns = ["Time", "Event"].map(|title| left(title, 0));
    let timeline = table::render(columns, report.timeline.iter().map(row));
    let task =
        if report.task.is_empty() { String::new() } else { format!("Task: {}\n", report.task) };
    format!("Alert: {}\n{task}\n{timeline}", report.id)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::fake_member::FakeMember;
    use crate::kapacitor::KAPACITOR;

    #[test]
    fn the_timeline_is_printed_in_each_format() {
        let fake = FakeMember::start(|_| {
            let time = "2026-01-31T03:00:00Z";
            let entry = json!({"time": time, "kind": "level", "text": "a|b", "notes": ["n"]});
            let report = json!({
                "id": "db1", "task": "disk", "topic": "t", "level": "CRITICAL", "message": "full",
                "start": time, "timeline": [entry], "unanswered": [],
            });
            (200, "X-Kapacitor-Version: 0\r\n", report.to_string())
        });
        for (format, code, expect) in [
            ("text", 0, "2026-01-31 03:00:00 a|b (n)"),
            ("text", 0, "Alert: db1\nTask: disk\n"),
            ("json", 0, r#""kind": "level""#),
            ("markdown", 0, r"| 2026-01-31T03:00:00Z | a\|b (n) |"),
            ("yaml", 2, ""),
        ] {
            let outcome = fake.run(&KAPACITOR, &["incident", "db1", "-task", "disk", "-o", format]);
            assert_eq!(outcome.code, code, "{format}: {}", outcome.err);
            assert!(outcome.out.contains(expect), "{format}: {}", outcome.out);
        }
        assert!(fake.transcript().starts_with("GET /kapacitor/v1/incident?alert=db1&task=disk\n"));
    }
}
