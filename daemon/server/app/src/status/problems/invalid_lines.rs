//! The problem `invalid-lines`: a writer sends line protocol that doesn't parse.

use std::time::Duration;

use super::observer::Observation;
use super::symptom::{Symptom, symptom};

/// An invalid line is a problem for this long. A writer that has a fault repeats it.
const INVALID_LINE_SHOWN: Duration = Duration::from_mins(10);

pub(super) fn find(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy =
        "fix the client that writes them; this clears 10 minutes after the last invalid line";
    let last = seen.app.ingest.invalid_lines.last();
    let found =
        last.filter(|last| seen.now.since(last.at).to_std() < INVALID_LINE_SHOWN).map(|last| {
            let text = format!(
                "invalid lines are being dropped ({} so far); the latest came {}",
                last.total, last.text
            );
            Symptom { count: last.total, ..symptom("invalid lines", text, remedy) }
        });
    found.into_iter().collect()
}
