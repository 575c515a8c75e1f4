//! The schema of the files that `client::folder::parse_inhibition` reads.

use client::folder::INHIBITION_KEYS;
use serde_json::{Value as Json, json};

use super::{Key, compare, list, object, string};

#[test]
fn generated_schema_of_inhibition_files_is_fresh() {
    compare("inhibition.json", "Kapacitor inhibition rule", inhibition());
}

fn inhibition() -> Json {
    let mut matchers = list(string());
    matchers["minItems"] = json!(1);
    let keys = vec![
        Key::nullable("id", string(), "The ID of the rule. Defaults to the name of the file."),
        Key::new(
            "source",
            matchers.clone(),
            "Matchers for the alerts that inhibit others, such as `[alertname=NodeDown]`.",
        ),
        Key::new(
            "target",
            matchers,
            "Matchers for the alerts that are inhibited, such as `[severity=~warning|info]`.",
        ),
        Key::nullable(
            "equal",
            list(string()),
            "Tags that must have the same value in both alerts, such as `[instance]`.",
        ),
        Key::nullable("comment", string(), "The reason for the rule."),
    ];
    let mut schema = object(INHIBITION_KEYS, keys);
    schema["required"] = json!(["source", "target"]);
    schema
}
