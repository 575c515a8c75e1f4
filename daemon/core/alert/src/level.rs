//! Alert levels: OK, INFO, WARNING, CRITICAL.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// The level of an event, a group or a topic. OK is the lowest.
///
/// JSON uses the upper-case name, binary formats the number (0…3).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Level {
    /// An event of this level is a recovery.
    #[default]
    Ok = 0,
    Info = 1,
    Warning = 2,
    Critical = 3,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown alert level '{0}'")]
pub struct InvalidLevel(String);

impl Level {
    /// All levels, lowest first.
    pub const ALL: [Self; 4] = [Self::Ok, Self::Info, Self::Warning, Self::Critical];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Ok => "OK",
            Self::Info => "INFO",
            Self::Warning => "WARNING",
            Self::Critical => "CRITICAL",
        }
    }

    /// The value in lambdas: 0…3.
    pub const fn number(self) -> u8 {
        self as u8
    }

    pub fn from_number(n: u8) -> Option<Self> {
        Self::ALL.get(usize::from(n)).copied()
    }

    /// Parses the `min-level` parameter: a case-insensitive prefix of a name. Empty means OK.
    ///
    /// # Errors
    /// If no level has a name that begins with the text.
    pub fn parse_min(text: &str) -> Result<Self, InvalidLevel> {
        let upper = text.to_uppercase();
        let found = Self::ALL.into_iter().find(|level| level.name().starts_with(&upper));
        found.ok_or(InvalidLevel(upper))
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Accepts the whole name in any case.
impl FromStr for Level {
    type Err = InvalidLevel;

    fn from_str(text: &str) -> Result<Self, InvalidLevel> {
        let found = Self::ALL.into_iter().find(|level| level.name().eq_ignore_ascii_case(text));
        found.ok_or_else(|| InvalidLevel(text.to_owned()))
    }
}

impl Serialize for Level {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        if s.is_human_readable() {
            s.serialize_str(self.name())
        } else {
            s.serialize_u8(self.number())
        }
    }
}

impl<'de> Deserialize<'de> for Level {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        if d.is_human_readable() {
            String::deserialize(d)?.parse().map_err(de::Error::custom)
        } else {
            let n = u8::deserialize(d)?;
            Self::from_number(n).ok_or_else(|| de::Error::custom("level out of range"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_minimum_level_may_be_a_prefix_in_any_case() {
        for (text, level) in [
            ("", Some(Level::Ok)),
            ("w", Some(Level::Warning)),
            ("Crit", Some(Level::Critical)),
            ("INFO", Some(Level::Info)),
            ("ok", Some(Level::Ok)),
            ("x", None),
            ("WARNINGS", None),
        ] {
            assert_eq!(Level::parse_min(text).ok(), level, "{text}");
        }
        let text = Level::parse_min("bad").expect_err("no level").to_string();
        assert_eq!(text, "unknown alert level 'BAD'");
    }

    #[test]
    fn json_has_names_and_compact_wires_have_numbers() {
        assert_eq!(serde_json::to_string(&Level::Warning).expect("json"), "\"WARNING\"");
        assert_eq!(model::wire::encode(&Level::Warning), [2]);
        assert_eq!(model::wire::decode::<Level>(&[3]).expect("wire"), Level::Critical);
        assert!(model::wire::decode::<Level>(&[4]).is_err());
    }
}
