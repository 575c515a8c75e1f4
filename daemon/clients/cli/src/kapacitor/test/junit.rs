//! Writes test results in the JUnit XML format, for CI systems.

use std::fmt::Write as _;

use super::results::Outcome;

/// One suite for each file.
pub(super) fn render(outcomes: &[Outcome]) -> String {
    let failures = |all: &[Outcome]| all.iter().filter(|outcome| !outcome.has_passed()).count();
    let mut xml = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n".to_owned();
    let _ = writeln!(
        xml,
        "<testsuites name=\"kapacitor test\" tests=\"{}\" failures=\"{}\">",
        outcomes.len(),
        failures(outcomes)
    );
    for suite in outcomes.chunk_by(|a, b| a.file == b.file) {
        let file = escape(&suite[0].file);
        let tests = suite.len();
        let failures = failures(suite);
        let _ = writeln!(
            xml,
            "  <testsuite name=\"{file}\" tests=\"{tests}\" failures=\"{failures}\">"
        );
        for outcome in suite {
            let name = if outcome.name.is_empty() { "the file" } else { &outcome.name };
            let line = outcome.line.map_or_default(|line| format!(" line=\"{line}\""));
            let _ = write!(
                xml,
                "    <testcase classname=\"{file}\" name=\"{}\" file=\"{file}\"{line} time=\"{:.3}\"",
                escape(name),
                outcome.took.as_secs_f64()
            );
            let _ = if outcome.has_passed() {
                writeln!(xml, "/>")
            } else {
                let text = escape(&outcome.difference());
                writeln!(xml, "><failure message=\"not as expected\">{text}</failure></testcase>")
            };
        }
        xml.push_str("  </testsuite>\n");
    }
    xml + "</testsuites>\n"
}

/// Escapes text for XML, and replaces the characters that XML does not allow.
fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\n' | '\t' => out.push(c),
            '\0'..' ' | '\u{fffe}' | '\u{ffff}' => out.push('\u{fffd}'),
            c => out.push(c),
        }
    }
    out
}
