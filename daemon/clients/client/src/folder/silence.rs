//! The files of [`SILENCES`](super::SILENCES).

use std::path::Path;

use model::Time;
use notify::{Selector, Silence};
use serde::Deserialize as _;
use serde_json::{Map, Value as Json, json};

use super::{object, stem};
use crate::definition::InvalidDefinition;
use crate::lost_value;

pub const SILENCE_KEYS: &[&str] =
    &["match", "topic", "task", "alert", "tags", "level", "during", "begin", "end", "comment"];

/// The error for a silence in a folder without a name.
pub const NEEDS_SET: &str = "a silence must belong to a named set, so that it ends when its file is \
                             deleted: put a name, such as db-team, in a file called set-name next to \
                             the silences directory";

/// Maximum length of the name of a silence, in bytes.
const MAX_NAME_BYTES: usize = 200;

/// A valid silence file.
#[derive(Clone, Debug)]
pub struct SilenceFile {
    /// The name of the file, without its extension.
    pub name: String,
    /// Has no id and no author. Without a `begin` it has always applied, and without an `end` it
    /// ends [never](Silence::NEVER).
    pub silence: Silence,
}

/// Parses and validates a silence file. It may have ended already.
///
/// # Errors
/// If the file has an invalid name, an unknown key or an invalid value, selects no alerts, or has
/// neither a schedule nor an end.
pub fn parse_silence(file: &Path, text: &str) -> Result<SilenceFile, InvalidDefinition> {
    let name = stem(file);
    model::check_name("the name of a silence", &name, "-._").map_err(InvalidDefinition::whole)?;
    if name.len() > MAX_NAME_BYTES {
        let text = format!("the name of the file is longer than {MAX_NAME_BYTES} bytes");
        return Err(InvalidDefinition::whole(text));
    }
    let mut fields = object(file, text)?;
    check_keys(&fields)?;
    lost_value::check_map(text, &fields)?;
    fields.retain(|_, value| !value.is_null());

    let during = fields.shift_remove("during").map_or(Ok(Vec::new()), periods)?;
    let begin = take_time(&mut fields, "begin")?.unwrap_or_default();
    let end = take_time(&mut fields, "end")?;
    if during.is_empty() && end.is_none() {
        return Err(InvalidDefinition::whole(
            "a silence needs a schedule or an end: add `during: Sun 02:00-04:00 UTC` or \
             `end: 2030-01-31T22:00:00Z`",
        ));
    }
    let comment = match fields.shift_remove("comment") {
        Some(Json::String(text)) => text.trim_end().to_owned(),
        other => other.map_or_default(|value| value.to_string()),
    };

    let selector = selector(&fields)?;
    let end = end.unwrap_or(Silence::NEVER);
    let silence = Silence { selector, begin, end, during, comment, ..Silence::default() };
    silence.validate().map_err(|error| {
        let key = match error {
            notify::InvalidSilence::Period(_) => "during",
            notify::InvalidSilence::Times => "end",
            notify::InvalidSilence::TooLong(key) => key,
            _ => "match",
        };
        InvalidDefinition::key(key, error.to_string())
    })?;
    if json!(silence).to_string().len() > Silence::MAX_BYTES {
        return Err(InvalidDefinition::whole(format!(
            "the silence is larger than {} bytes: use fewer matchers",
            Silence::MAX_BYTES
        )));
    }
    Ok(SilenceFile { name, silence })
}

fn check_keys(fields: &Map<String, Json>) -> Result<(), InvalidDefinition> {
    for key in fields.keys().map(String::as_str) {
        // These are the names of the flags of `kapacitor silence add`.
        let error = if matches!(key, "for" | "from") {
            Some(format!(
                "a file can't use `{key}`, because it may be applied at any time: set `begin` and \
                 `end`, or `during`"
            ))
        } else {
            model::unknown_key([key], SILENCE_KEYS)
        };
        if let Some(error) = error {
            return Err(InvalidDefinition::key(key, error));
        }
    }
    Ok(())
}

fn periods(value: Json) -> Result<Vec<String>, InvalidDefinition> {
    if let Json::String(period) = value {
        return Ok(vec![period]);
    }
    serde_json::from_value(value).map_err(|_| {
        let text = "`during` must be a period such as Sun 02:00-04:00 UTC, or a list of periods";
        InvalidDefinition::key("during", text)
    })
}

fn take_time(fields: &mut Map<String, Json>, key: &str) -> Result<Option<Time>, InvalidDefinition> {
    let Some(value) = fields.shift_remove(key) else { return Ok(None) };
    let time = value.as_str().and_then(|text| text.parse().ok());
    time.map(Some).ok_or_else(|| {
        let text = format!(
            "`{key}` must be a time with its offset, such as 2030-01-31T22:00:00Z or \
             2030-01-31T23:00:00+01:00"
        );
        InvalidDefinition::key(key, text)
    })
}

fn selector(fields: &Map<String, Json>) -> Result<Selector, InvalidDefinition> {
    Selector::deserialize(fields).map_err(|error| {
        // serde does not name the key, so look for the first one that fails alone.
        let fails = |key: &&String| Selector::deserialize(json!({*key: fields[*key]})).is_err();
        match fields.keys().find(fails).map_or("match", String::as_str) {
            "match" if fields.get("match").is_some_and(|value| !value.is_array()) => {
                InvalidDefinition::key("match", "`match` must be a list, such as [host=db*]")
            }
            key => InvalidDefinition::key(key, format!("{key}: {error}")),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Silence, String> {
        let parsed = parse_silence(Path::new("silences/backup.yaml"), text);
        parsed.map(|file| file.silence).map_err(|error| error.message)
    }

    #[test]
    fn a_schedule_recurs_until_its_file_is_deleted() {
        let silence = parse("match: [host=db*]\nduring: Sun 02:00-04:00 UTC").expect("valid");
        assert_eq!(silence.to_string(), "host=db* during 'Sun 02:00-04:00 UTC'");
        let at = |text: &str| silence.is_active(text.parse().expect("a time"));
        assert!(at("2024-01-07T03:00:00Z") && at("2124-01-02T03:00:00Z"));
        assert!(!at("2024-01-08T03:00:00Z"));
    }

    #[test]
    fn a_mistake_is_refused_with_advice() {
        for (text, expect) in [
            ("match: [a=b]", "needs a schedule or an end"),
            ("match: [a=b]\nduring: []", "needs a schedule or an end"),
            ("match: [a=b]\nfor: 2h", "set `begin` and `end`"),
            ("during: Sun UTC", "specify a topic, task, alert, tag or level"),
            ("match: a=b\nduring: Sun UTC", "must be a list"),
            ("match: [a=b, a=c]\nduring: Sun UTC", "a=~"),
            ("match: [a=b]\nduring: Sun", "has no time zone"),
            ("match: [a=b]\nduirng: Sun UTC", "during"),
            ("match: [a=b]\nend: 2030-01-31 22:00", "must be a time with its offset"),
            ("task: a\nbegin: 2030-01-02T00:00:00Z\nend: 2030-01-01T00:00:00Z", "must end after"),
        ] {
            let error = parse(text).expect_err(text);
            assert!(error.contains(expect), "{text}: {error}");
        }
    }
}
