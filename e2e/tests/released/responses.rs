//! The API repeats what the released server said about its definitions, users, settings, silences,
//! acknowledgements, alerts, history, recordings and replays.

use e2e::until;
use serde_json::Value as Json;

use crate::sample::{self, Sample};

/// Fields that don't come from stored data: addresses of this run, and the drawing of a graph.
const NOT_STORED: [&str; 3] = ["member", "urls", "dot"];

#[test]
fn the_api_returns_what_was_stored_after_each_of_two_starts() {
    sample::for_each(|mut sample| {
        sample.run();
        repeats_all(&sample, "responses");
        sample.restart();
        repeats_all(&sample, "responses");
    });
}

/// Waits until the member repeats the responses in this part of the manifest.
pub(crate) fn repeats_all(sample: &Sample, part: &str) {
    for (path, recorded) in sample.manifest[part].as_object().expect("responses by path") {
        until(&format!("{path} is as recorded"), || contains(&sample.member.json(path)?, recorded));
    }
}

/// Compares two values, of which `actual` may have gained fields. An error names the difference.
pub(crate) fn contains(actual: &Json, recorded: &Json) -> Result<(), String> {
    match (actual, recorded) {
        (Json::Object(_), Json::Object(fields)) => {
            let mut stored = fields.iter().filter(|(name, _)| !NOT_STORED.contains(&name.as_str()));
            stored.try_for_each(|(name, value)| {
                contains(&actual[name], value).map_err(|difference| format!(".{name}{difference}"))
            })
        }
        (Json::Array(actual), Json::Array(recorded)) if actual.len() == recorded.len() => {
            actual.iter().zip(recorded).enumerate().try_for_each(|(index, (actual, recorded))| {
                contains(actual, recorded).map_err(|difference| format!("[{index}]{difference}"))
            })
        }
        _ if actual == recorded => Ok(()),
        _ => Err(format!(" is {actual}, but was {recorded}")),
    }
}
