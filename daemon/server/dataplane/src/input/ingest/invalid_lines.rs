//! Remembers invalid lines for the list of problems, because the error in a response often reaches
//! nobody.

use model::Time;
use model::line_protocol::LineErrors;
use parking_lot::Mutex;
use platform::system::clock;

/// Characters of a line that are kept.
const SHOWN: usize = 200;

#[derive(Default)]
pub struct InvalidLines(Mutex<Option<LastInvalidLine>>);

#[derive(Clone)]
pub struct LastInvalidLine {
    pub at: Time,
    /// Its sender and database, its beginning, and the reason.
    pub text: String,
    /// The number of invalid lines since the member started.
    pub total: u64,
}

impl InvalidLines {
    /// Does nothing if there are no errors.
    pub fn note(&self, sender: &str, database: &str, errors: &LineErrors) {
        let Some(error) = errors.lines.last() else { return };
        let [line, reason] =
            [&error.line, &error.reason].map(|text| text.chars().take(SHOWN).collect::<String>());
        let text = format!("from {sender} for database {database:?}: {reason} in {line:?}");
        let mut last = self.0.lock();
        let total = last.as_ref().map_or(0, |last| last.total) + errors.count() as u64;
        *last = Some(LastInvalidLine { at: clock::now(), text, total });
    }

    pub fn last(&self) -> Option<LastInvalidLine> {
        self.0.lock().clone()
    }
}
