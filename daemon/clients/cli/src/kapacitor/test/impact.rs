//! `kapacitor apply -dry-run -since 7d`: a table in Markdown of what each affected task would have
//! sent, before and after.

use std::fmt::Write as _;

use alert::HandlerSpec;
use backtest::caveats;
use client::Client;
use client::apply::{Comparison, Rule};
use model::Time;

use super::backtest::message_counts;
use super::influxdb_data::InfluxDb;
use super::subject::Subject;
use crate::command::Failure;
use crate::kapacitor::handler_file::with_stand_ins;

pub(in crate::kapacitor) struct Table {
    pub(in crate::kapacitor) text: String,
    /// True if a task wasn't run because InfluxDB failed. Some tasks can never be run, such as
    /// those with `sideload`, and they don't count.
    pub(in crate::kapacitor) lacks_data: bool,
}

pub(in crate::kapacitor) async fn table(
    member: Client,
    comparison: Comparison,
    range: (Time, Time),
) -> Result<Table, Failure> {
    if comparison.tasks.is_empty() {
        let text = "No enabled tasks are affected, so nothing was run against past data.\n";
        return Ok(Table { text: text.to_owned(), lacks_data: false });
    }
    let handlers = [member.all_handlers().await?, comparison.handlers];
    let handlers = handlers.map(|specs| specs.into_iter().map(with_stand_ins).collect());
    let influx = InfluxDb::OfMember(Box::new(member));
    let (from, to) = range;
    let mut text = format!("From {from} to {to}, before → after, including recoveries:\n\n");
    text += "| Task | Alerts | Notifications | Notes |\n|---|---|---|---|\n";
    let mut lacks_data = false;
    for (id, versions) in comparison.tasks {
        let cells = compare(&influx, &id, versions, &handlers, range).await;
        lacks_data |= matches!(cells, Err(backtest::Error::InfluxDb(_)));
        let cells = cells.unwrap_or_else(|why| ["?".into(), "?".into(), format!("Not run: {why}")]);
        let cells = cells.map(|cell| cell.replace('|', "\\|").replace('\n', " "));
        let _ = writeln!(text, "| {id} | {} |", cells.join(" | "));
    }
    Ok(Table { text, lacks_data })
}

/// Returns the cells for the alerts, the messages and the notes of a task.
async fn compare(
    influx: &InfluxDb,
    id: &str,
    versions: [Option<Rule>; 2],
    handlers: &[Vec<HandlerSpec>; 2],
    range: (Time, Time),
) -> Result<[String; 3], backtest::Error> {
    let [before, after] = versions.map(|rule| Some(Subject::from_task(id, rule?).plan()));
    let scripts = [before.transpose()?, after.transpose()?];
    let rules = scripts.iter().zip(handlers);
    let rules: Vec<_> =
        rules.filter_map(|(script, specs)| Some((script.as_ref()?, &specs[..]))).collect();
    let mut tallies = influx.backtest(&rules, range).await?.into_iter();
    let [old, new] = scripts
        .each_ref()
        .map(|script| script.as_ref().and_then(|_| tallies.next()).unwrap_or_default());
    let note = match (&scripts[1], new.errors.keys().next()) {
        (None, _) => "The task will no longer run.".to_owned(),
        (_, Some(error)) => format!("{} errors, for example: {error}", new.failures),
        (Some(script), None) => caveats(&script.plan, script.dbrps(), &new).join(" "),
    };
    Ok([format!("{} → {}", old.alerts(), new.alerts()), message_counts(&old, &new), note])
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::json;

    use crate::KAPACITOR;
    use crate::fake_member::{FakeMember, ReceivedRequest};

    const SCRIPT: &str = "dbrp \"d\".\"r\"\nstream|from('m')|log()";

    fn without_influxdb(request: &ReceivedRequest) -> (u16, &'static str, String) {
        if request.line.contains("/apply") {
            let comparison = json!({"tasks": {"a": [null, {"script": SCRIPT}]}, "handlers": []});
            (200, "", json!({"changes": [], "notes": [], "comparison": comparison}).to_string())
        } else if request.line.contains("/alerts/topics") {
            (200, "", json!({"topics": []}).to_string())
        } else {
            (502, "", json!({"error": "connection refused"}).to_string())
        }
    }

    #[test]
    fn a_dry_run_fails_if_influxdb_is_down_but_prints_its_table() {
        let folder = tempfile::tempdir().expect("a folder");
        fs::create_dir(folder.path().join("tasks")).expect("made");
        fs::write(folder.path().join("tasks/a.tick"), SCRIPT).expect("written");
        let words = ["apply", "-dry-run", "-since", "1h", &folder.path().to_string_lossy()];
        let outcome = FakeMember::start(without_influxdb).run(&KAPACITOR, &words);
        assert_eq!(outcome.code, 1, "{}{}", outcome.out, outcome.err);
        assert!(outcome.out.contains("| a | ? | ? | Not run: "), "{}", outcome.out);
    }
}
