//! The schema of the files that `client::folder::parse_task` reads.

use client::definition::{TASK_KEYS, TaskKind, TaskStatus};
use serde_json::{Value as Json, json};

use super::{Key, compare, definition, list, overrides, string, variant_names, vars};

#[test]
fn generated_schema_of_task_files_is_fresh() {
    compare("task.json", "Kapacitor task", task());
}

fn task() -> Json {
    let statuses = json!({"type": "string", "enum": variant_names::<TaskStatus>()});
    let kinds = json!({"type": "string", "enum": variant_names::<TaskKind>()});
    let keys = vec![
        Key::nullable("id", string(), "The task ID. Defaults to the file name."),
        Key::nullable(
            "template-id",
            string(),
            "The template that provides the script, such as `busy` for templates/busy.tick.",
        ),
        Key::nullable("script", string(), "An inline TICKscript, to use instead of `template-id`."),
        Key::nullable(
            "dbrps",
            list(dbrp()),
            "The databases and retention policies that the task reads, such as \
             `[telegraf.autogen]`.",
        ),
        Key::nullable(
            "vars",
            vars(),
            "Values for the script's vars, such as `{crit: 95, hold: 30m}`. Write lambdas as \
             strings.",
        ),
        Key::nullable(
            "overrides",
            overrides(),
            "Other values of the vars for some groups, such as a threshold for one host. The first \
             match wins.",
        ),
        Key::nullable("status", statuses, "Whether the task runs. The default is `enabled`."),
        Key::nullable("type", kinds, "Ignored, because the script determines the type."),
    ];
    definition(TASK_KEYS, keys)
}

/// `telegraf.autogen`, or `{db: telegraf, rp: autogen}`.
fn dbrp() -> Json {
    json!({
        "type": ["string", "object"],
        "pattern": "\\.",
        "examples": ["telegraf.autogen"],
        "required": ["db"],
        "properties": {
            "db": {"type": "string", "description": "The database."},
            "rp": {"type": "string", "description": "The retention policy."},
        },
    })
}
