//! Formats test results: one line for each passed test, and a timeline for each failed one.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration as Elapsed;

use model::Duration;
use replay::LogLine;

use super::compare::TimelineRow;
use super::run_one::Verdict;

/// Passed tests are listed only if there are at most this many tests.
const MAX_LISTED: usize = 30;

/// A longer timeline shows only its mismatches, and at most this many of them.
const MAX_ROWS: usize = 30;

/// Maximum number of distinct log lines shown.
const MAX_LOGGED: usize = 10;

/// Maximum width of a timeline column, in characters. Longer text is wrapped.
const WIDTH: usize = 56;

/// The result of one test.
pub(super) struct Outcome {
    pub(super) file: String,
    /// The line of the test in the file.
    pub(super) line: Option<usize>,
    /// Empty if the file itself is invalid.
    pub(super) name: String,
    pub(super) took: Elapsed,
    /// An error means that the test or the script is invalid.
    pub(super) result: Result<Verdict, String>,
}

impl Outcome {
    pub(super) fn has_passed(&self) -> bool {
        self.result.as_ref().is_ok_and(Verdict::is_match)
    }

    fn title(&self) -> String {
        let Self { file, line, name, .. } = self;
        let line = line.map_or_default(|line| format!(":{line}"));
        if name.is_empty() { format!("{file}{line}") } else { format!("{file}{line}: {name}") }
    }

    /// Describes the failure.
    pub(super) fn difference(&self) -> String {
        match &self.result {
            Err(mistake) => format!("  {}\n", mistake.replace('\n', "\n  ")),
            Ok(verdict) => {
                let causes = verdict.causes.iter().map(|cause| format!("  {cause}\n"));
                causes.chain([timeline(&verdict.rows), notes(verdict)]).collect()
            }
        }
    }
}

/// Lists all results, failures last.
pub(super) fn render(outcomes: &[Outcome], took: Elapsed) -> String {
    let mut text = String::new();
    let (passed, failed): (Vec<_>, Vec<_>) =
        outcomes.iter().partition(|outcome| outcome.has_passed());
    if outcomes.len() <= MAX_LISTED {
        for outcome in &passed {
            let _ = writeln!(text, "ok      {}", outcome.title());
        }
    }
    for outcome in &failed {
        let _ = write!(text, "FAILED  {}\n{}", outcome.title(), outcome.difference());
    }
    let took = format!("{:.2} s", took.as_secs_f64());
    let _ = match (passed.len(), failed.len()) {
        (passed, 0) => writeln!(text, "{passed} passed in {took}"),
        (passed, failed) => writeln!(text, "{failed} failed, {passed} passed in {took}"),
    };
    text
}

/// The expected and actual results side by side. Empty if they match.
fn timeline(rows: &[TimelineRow]) -> String {
    if rows.iter().all(|row| row.is_match) {
        return String::new();
    }
    let shows_all = rows.len() <= MAX_ROWS;
    // Repetitions of the same mismatch are shown once.
    let is_same = |a: &TimelineRow, b: &TimelineRow| {
        !a.is_match && a.expected == b.expected && a.got == b.got
    };
    let runs: Vec<&[TimelineRow]> =
        rows.chunk_by(is_same).filter(|run| shows_all || !run[0].is_match).collect();
    let cells: Vec<Cells> = runs.iter().take(MAX_ROWS).map(|run| Cells::from_rows(run)).collect();
    let length = |text: &String| text.chars().count();
    let times = cells.iter().map(|cells| length(&cells.at)).max().unwrap_or(0);
    let width =
        cells.iter().flat_map(|cells| &cells.expected).map(length).max().unwrap_or(0).max(8);
    let mut text = format!("\n    {:times$}  {:width$}  got\n", "", "expected");
    for Cells { mark, at, expected, got } in &cells {
        for line in 0..expected.len().max(got.len()) {
            let part = |lines: &[String]| lines.get(line).cloned().unwrap_or_default();
            let (mark, at) = if line == 0 { (*mark, &**at) } else { (' ', "") };
            let expected = part(expected);
            let got = part(got);
            let line = format!("  {mark} {at:>times$}  {expected:width$}  {got}");
            text.extend([line.trim_end(), "\n"]);
        }
    }
    if !shows_all {
        let right = rows.iter().filter(|row| row.is_match).count();
        let more = runs.len() - cells.len();
        let more = if more > 0 { format!("{more} more differences, ") } else { String::new() };
        let _ = writeln!(text, "    {more}{right} as expected");
    }
    text + "\n"
}

/// Hints and log lines that may explain a failure.
fn notes(verdict: &Verdict) -> String {
    let notes = verdict.hints.iter().map(|hint| format!("  Note: {hint}\n"));
    let text = notes.chain([log(&verdict.log)]).collect::<String>();
    if text.is_empty() { text } else { text + "\n" }
}

/// The text of one timeline entry.
struct Cells {
    mark: char,
    at: String,
    expected: Vec<String>,
    got: Vec<String>,
}

impl Cells {
    /// Combines rows that differ only in their time.
    fn from_rows(run: &[TimelineRow]) -> Self {
        let cell = |lines: &[String]| match lines {
            [] => vec!["-".to_owned()],
            lines => lines.iter().flat_map(|line| wrap(line)).collect(),
        };
        let first = &run[0];
        let last = &run[run.len() - 1];
        let mut expected = cell(&first.expected);
        let mut got = cell(&first.got);
        if run.len() > 1 {
            let side = if first.got.is_empty() { &mut expected } else { &mut got };
            let last = time(last.at);
            side.push(match run.len() - 1 {
                1 => format!("once more at {last}"),
                more => format!("and {more} more times until {last}"),
            });
        }
        let mark = if first.is_match { ' ' } else { '>' };
        Self { mark, at: time(first.at), expected, got }
    }
}

/// The log, with repeated messages shown once.
fn log(all: &[LogLine]) -> String {
    let mut texts: Vec<(&LogLine, usize)> = Vec::new();
    let mut known: BTreeMap<&str, usize> = BTreeMap::new();
    for logged in all {
        let at = *known.entry(&logged.text).or_insert_with(|| {
            texts.push((logged, 0));
            texts.len() - 1
        });
        let (_, times) = &mut texts[at];
        *times += 1;
    }
    let mut text = String::new();
    for (LogLine { at, text: said, .. }, times) in texts.iter().take(MAX_LOGGED) {
        let times = if *times > 1 { format!(" ({times} times)") } else { String::new() };
        let _ = writeln!(text, "  Log, {}: {said}{times}", time(*at));
    }
    if texts.len() > MAX_LOGGED {
        let _ = writeln!(text, "  Log: {} more lines", texts.len() - MAX_LOGGED);
    }
    text
}

/// Formats a time as test files write it: `1h30m`, `5m10s`.
pub(super) fn time(at: Duration) -> String {
    let mut text = at.to_go_string();
    for zero in ["m0s", "h0m"] {
        if text.ends_with(zero)
            && let Some(short) = text.strip_suffix(&zero[1..])
        {
            text = short.to_owned();
        }
    }
    text
}

/// Wraps text to the column width. Only words that are longer than a line are split.
fn wrap(text: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for line in text.split('\n') {
        let mut rest = line.trim_end();
        while let Some((end, next)) = rest.char_indices().nth(WIDTH) {
            let blank = rest[..end + next.len_utf8()].rfind(' ').filter(|at| *at > 0);
            let (part, more) = rest.split_at(blank.unwrap_or(end));
            lines.push(part.to_owned());
            rest = more.trim_start();
        }
        lines.push(rest.to_owned());
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_shown_as_they_are_written() {
        for (secs, expect) in [
            (0, "0s"),
            (300, "5m"),
            (310, "5m10s"),
            (3600, "1h"),
            (5400, "1h30m"),
            (3601, "1h0m1s"),
            (86400, "24h"),
        ] {
            assert_eq!(time(Duration::from_secs(secs)), expect);
        }
    }

    #[test]
    fn texts_fit_into_their_column() {
        let long = "x".repeat(WIDTH + 1);
        assert_eq!(wrap(&long), [&long[1..], "x"]);
        let words = format!("{} message that is long", "x".repeat(WIDTH - 9));
        assert_eq!(wrap(&words), [&words[..WIDTH - 1], "that is long"]);
        assert_eq!(wrap("a\n\nb"), ["a", "", "b"]);
    }
}
