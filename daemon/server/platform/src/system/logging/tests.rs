//! Lines as a reader of the log sees them.

use super::*;
use crate::DEADLINE;

/// Like [`Log::flush`], but it also waits for a slow disk.
fn flush(log: &Log) {
    let flush = log.shared.sink.lock().flush();
    flush(DEADLINE);
}

fn log_to_file(format: Format, level: Level, what: impl FnOnce(&Log)) -> String {
    let dir = tempfile::tempdir().expect("temp dir");
    let path = dir.path().join("log");
    let config = Logging { target: Target::File(path.clone()), level, format };
    let (subscriber, log) = open(&config).expect("opened");
    tracing::subscriber::with_default(subscriber, || what(&log));
    flush(&log);
    std::fs::read_to_string(path).expect("a log")
}

/// The logged lines, without timestamps.
fn untimed(text: &str) -> Vec<String> {
    text.lines()
        .map(|line| {
            let (ts, rest) = line.split_once(' ').expect("several fields");
            let ts = ts.strip_prefix("ts=").expect("the time first");
            assert_eq!((ts.len(), &ts[ts.len() - 1..]), (24, "Z"), "milliseconds in UTC");
            rest.to_owned()
        })
        .collect()
}

#[test]
fn lists_and_objects_are_nested_in_json_and_flat_in_logfmt() {
    for (format, expect) in [
        (Format::Json, r#""tag":{"a b":"x","n":1},"dimension":["h"]}"#),
        (Format::Logfmt, r#" "tag_a b"=x tag_n=1 dimension_0=h"#),
    ] {
        let text = log_to_file(format, Level::Info, |_| {
            let tags = r#"{"a b": "x", "n": 1}"#;
            let dimensions = r#"["h"]"#;
            tracing::info!(service = "s", json.tag = %tags, json.dimension = %dimensions, "point");
        });
        assert!(text.trim_end().ends_with(expect), "{text}");
    }
}

#[test]
fn lines_are_logfmt_and_quoted_only_where_needed() {
    let text = log_to_file(Format::Logfmt, Level::Info, |_| {
        let secret = Secret::new("hunter2");
        tracing::info!(service = "http", host = "::1", status = 204, "http request");
        tracing::warn!(target: "rules::tasks::commit", task = "a b", path = "", "slow");
        tracing::error!(password = %secret, also = ?secret, text = "two\nlines \"x\"", "fail");
        tracing::debug!("not shown");
        tracing::info!(target: "hyper::proto", "not ours");
        tracing::warn!(target: "hyper::proto", "other crate");
    });
    assert_eq!(
        untimed(&text),
        [
            r#"lvl=info msg="http request" service=http host=::1 status=204"#,
            r#"lvl=warn msg=slow service=tasks task="a b" path="""#,
            r#"lvl=error msg=fail service=system password=[REDACTED] also=[REDACTED] text="two\nlines \"x\"""#,
            r#"lvl=warn msg="other crate" service=hyper"#,
        ]
    );
}

#[test]
fn a_line_has_the_fields_of_its_span_at_every_log_level() {
    let text = log_to_file(Format::Logfmt, Level::Error, |_| {
        let span = tracing::info_span!("delivery", service = "alert", handler = "pager");
        span.in_scope(|| tracing::error!(again = true, "inside"));
        tracing::error!(service = "http", "outside");
    });
    assert_eq!(
        untimed(&text),
        [
            "lvl=error msg=inside service=alert handler=pager again=true",
            "lvl=error msg=outside service=http"
        ]
    );
}

#[test]
fn json_lines_are_valid_json() {
    let text = log_to_file(Format::Json, Level::Debug, |_| {
        tracing::debug!(service = "edge", n = 3, rate = 0.5, ok = true, bell = "\u{7}", "a \"q\"");
        tracing::info!(rate = f64::NAN, "not a number");
    });
    let lines: Vec<serde_json::Value> =
        text.lines().map(|l| serde_json::from_str(l).expect("valid JSON")).collect();
    assert_eq!(lines[0]["msg"], "a \"q\"");
    assert_eq!(lines[0]["n"], 3);
    assert_eq!(lines[0]["bell"], "\u{7}");
    assert_eq!(lines[1]["rate"], "NaN");
}

#[test]
fn the_level_changes_while_running() {
    let text = log_to_file(Format::Logfmt, Level::Error, |log| {
        tracing::info!("one");
        log.set_level(Level::Debug);
        tracing::debug!("two");
        log.set_level(Level::Error);
        tracing::warn!("three");
        tracing::error!("four");
    });
    assert_eq!(untimed(&text).len(), 2, "{text}");
}

#[test]
fn the_directory_of_the_file_is_created() {
    let dir = tempfile::tempdir().expect("temp dir");
    let target = Target::File(dir.path().join("log/kapacitor/kapacitor.log"));
    open(&Logging { target, level: Level::Info, format: Format::Logfmt }).expect("opened");
}

#[test]
fn a_file_that_hangs_loses_lines_and_blocks_nothing() {
    let dir = tempfile::tempdir().expect("temp dir");
    let path = dir.path().join("log");
    assert!(std::process::Command::new("mkfifo").arg(&path).status().expect("it runs").success());
    let _never_read = OpenOptions::new().read(true).write(true).open(&path).expect("opened");
    let config = Logging { target: Target::File(path), level: Level::Info, format: Format::Logfmt };
    let (subscriber, log) = open(&config).expect("opened");
    let text = "x".repeat(12_000);
    tracing::subscriber::with_default(subscriber, || (0..999).for_each(|_| tracing::info!(text)));
    assert!(log.lost() > 0);
}

#[test]
fn a_rotated_file_is_opened_again_under_its_name() {
    let dir = tempfile::tempdir().expect("temp dir");
    let path = dir.path().join("log");
    let config =
        Logging { target: Target::File(path.clone()), level: Level::Info, format: Format::Logfmt };
    let (subscriber, log) = open(&config).expect("opened");
    tracing::subscriber::with_default(subscriber, || {
        tracing::info!("before");
        std::fs::rename(&path, dir.path().join("log.1")).expect("moved");
        log.reopen().expect("opened again");
        tracing::info!("after");
    });
    flush(&log);
    assert!(std::fs::read_to_string(path).expect("a log").contains("msg=after"));
    assert_eq!(log.lost(), 0);
}

#[test]
fn levels_are_read_in_any_case() {
    for (text, level) in [("debug", Level::Debug), ("Warn", Level::Warn), ("ERROR", Level::Error)] {
        assert_eq!(text.parse(), Ok(level));
    }
    assert_eq!("trace".parse::<Level>(), Err(InvalidLevel));
}

#[test]
fn followers_get_the_lines_they_ask_for_whatever_the_level_of_the_log() {
    let text = log_to_file(Format::Logfmt, Level::Error, |log| {
        let filter = |fields: &[(&str, &str)]| {
            Filter::new(fields.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect())
        };
        let mut all = log.follow(Format::Logfmt, filter(&[]));
        let mut task = log.follow(Format::Json, filter(&[("task", "a"), ("lvl", "info+")]));
        let mut exact = log.follow(Format::Logfmt, filter(&[("lvl", "info"), ("msg", "two")]));
        tracing::debug!(service = "s", task = "a", "one");
        tracing::info!(service = "s", task = "a", n = 2, "two");
        tracing::warn!(service = "s", task = "b", "two");
        let lines = |lines: &mut mpsc::Receiver<String>| {
            std::iter::from_fn(|| lines.try_recv().ok()).collect::<Vec<_>>()
        };
        assert_eq!(lines(&mut all).len(), 3);
        let [line] = &lines(&mut task)[..] else { panic!("one line") };
        assert!(
            line.ends_with(
                "\"lvl\":\"info\",\"msg\":\"two\",\"service\":\"s\",\"task\":\"a\",\"n\":2}\n"
            ),
            "{line}"
        );
        assert_eq!(lines(&mut exact).len(), 1);
        drop((all, task, exact));
        tracing::error!("three");
        tracing::info!("nobody sees this");
    });
    assert_eq!(untimed(&text), ["lvl=error msg=three service=system"]);
}

#[test]
fn a_stalled_follower_loses_lines_and_blocks_nothing() {
    log_to_file(Format::Logfmt, Level::Error, |log| {
        let mut lines = log.follow(Format::Logfmt, Filter::new(Vec::new()));
        (0..1_500).for_each(|n| tracing::info!(n, "line"));
        assert_eq!(std::iter::from_fn(|| lines.try_recv().ok()).count(), 1_000);
    });
}
