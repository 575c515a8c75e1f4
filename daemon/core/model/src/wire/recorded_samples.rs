//! For tests: checks that what earlier releases wrote still means the same.

use std::fmt::{LowerHex, Write as _};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{decode, encode};

const ADVICE: &str = "This change would split a cluster during an upgrade, or lose its data. \
                      docs/formats.md explains how to change a format.";

/// The text of a file with one line per sample: a name and hexadecimal digits.
///
/// A recorded line never changes, and a sample without a line gets one. The test compares
/// [`Recording::text`] with the file, so `UPDATE_EXPECT=1` records new samples but hides no
/// failure.
pub struct Recording(String);

impl Recording {
    pub fn new(text: &str) -> Self {
        Self(text.to_owned())
    }

    pub fn text(&self) -> &str {
        &self.0
    }

    /// # Panics
    /// If the recorded bytes do not decode to `sample`.
    pub fn check<T: Serialize + DeserializeOwned>(&mut self, name: &str, sample: &T) {
        let expected = hex(&encode(sample));
        let recorded = unhex(&self.line(name, &expected));
        // Encoding it again adds the fields that came after the recording, with their defaults.
        let read = decode::<T>(&recorded).map(|value| hex(&encode(&value)));
        assert_eq!(read, Ok(expected), "the recorded {name:?} is no longer understood. {ADVICE}");
    }

    /// # Panics
    /// If `bytes` differ from the recorded ones.
    pub fn check_bytes(&mut self, name: &str, bytes: &[u8]) {
        self.check_digits(name, &hex(bytes));
    }

    /// # Panics
    /// If `hash` differs from the recorded one.
    pub fn check_hash(&mut self, name: &str, hash: impl LowerHex) {
        self.check_digits(name, &format!("{hash:x}"));
    }

    fn check_digits(&mut self, name: &str, digits: &str) {
        assert_eq!(self.line(name, digits), digits, "{name:?} has changed. {ADVICE}");
    }

    /// Returns the digits that are recorded under `name`. If there are none, it records `digits`.
    fn line(&mut self, name: &str, digits: &str) -> String {
        let start = format!("{name}: ");
        if let Some(recorded) = self.0.lines().find_map(|line| line.strip_prefix(&start)) {
            return recorded.to_owned();
        }
        let _ = writeln!(self.0, "{start}{digits}");
        digits.to_owned()
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut digits, byte| {
        let _ = write!(digits, "{byte:02x}");
        digits
    })
}

fn unhex(digits: &str) -> Vec<u8> {
    let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal digits");
    (0..digits.len()).step_by(2).map(byte).collect()
}
