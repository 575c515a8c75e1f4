//! The schema of the files that `client::folder::parse_silence` reads.

use alert::Level;
use client::folder::SILENCE_KEYS;
use serde_json::{Value as Json, json};

use super::{Key, any_case, compare, list, map, object, string, string_or_list};

#[test]
fn generated_schema_of_silence_files_is_fresh() {
    compare("silence.json", "Kapacitor silence", silence());
}

fn silence() -> Json {
    let levels = Level::ALL.map(Level::name);
    let any_level = format!("^({})$", levels.map(any_case).join("|"));
    let level = json!({"type": "string", "pattern": any_level, "examples": levels});

    let keys = vec![
        Key::nullable("match", list(string()), "Matchers, such as `[host=db*, team!=web]`."),
        Key::nullable("topic", string(), "A pattern for the topic."),
        Key::nullable("task", string(), "A pattern for the task ID."),
        Key::nullable("alert", string(), "A pattern for the alert ID."),
        Key::nullable("tags", map(string()), "Patterns for tag values, by tag name."),
        Key::nullable("level", level, "Silence only alerts at this level."),
        Key::nullable(
            "during",
            string_or_list(),
            "The periods in which the silence applies, such as `Sun 02:00-04:00 Europe/Berlin`.",
        ),
        Key::nullable(
            "begin",
            string(),
            "When the silence starts, such as `2030-01-31T22:00:00Z`. By default, it starts when \
             the file is applied.",
        ),
        Key::nullable(
            "end",
            string(),
            "When the silence ends, such as `2030-02-01T02:00:00Z`. Required without `during`.",
        ),
        Key::nullable("comment", string(), "The reason for the silence."),
    ];
    let mut schema = object(SILENCE_KEYS, keys);
    schema["anyOf"] = json!([{"required": ["during"]}, {"required": ["end"]}]);
    schema
}
