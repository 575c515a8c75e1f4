//! The JSON Schema of test files. See `schemas.rs` for how it follows the parser.

use alert::Level;
use serde_json::{Value as Json, json};

use super::received::Received;
use super::suite::{Alert, File, PlannedSilence, Suite, Test};
use crate::schemas::{
    Key, any_case, compare, duration, field_names, list, map, object, or_null, overrides, string,
    string_or_list, vars,
};

#[test]
fn generated_schema_of_test_files_is_fresh() {
    compare("test.json", "Kapacitor rule tests", suite());
}

fn suite() -> Json {
    let mut tests = list(test());
    tests["minItems"] = json!(1);

    let keys = vec![
        Key::nullable(
            "script",
            scalar(),
            "The path to a TICKscript, a task file or a file of Kubernetes resources, relative to \
             this file.",
        ),
        Key::nullable(
            "task",
            scalar(),
            "Without `script`, this is the path to a task file or the ID of a task on the member. \
             With `script`, it sets the task's ID or selects which resource in the file to test.",
        ),
        Key::new(
            "dbrp",
            string(),
            "The database and retention policy, such as `telegraf.autogen`, if the script doesn't \
             declare one.",
        ),
        Key::nullable(
            "vars",
            vars(),
            "Values for the script's vars, such as `{crit: 95, window: 5m}`. Write lambdas as \
             strings.",
        ),
        Key::nullable("overrides", overrides(), "Overrides to use instead of the task's own."),
        Key::nullable("sideload", sideload(), "The files that `sideload` reads, by path."),
        Key::nullable(
            "handlers",
            list(scalar()),
            "Files that define topic handlers, or directories of such files, such as \
             `[../handlers]`.",
        ),
        Key::nullable(
            "silences",
            list(scalar()),
            "Silence files, or directories of such files, such as `[../silences]`. They apply to \
             every test.",
        ),
        Key::nullable(
            "inhibitions",
            list(scalar()),
            "Files that define inhibition rules, or directories of such files, such as \
             `[../inhibitions]`.",
        ),
        Key::new(
            "start",
            string(),
            "The time at which each test begins. The default is Monday, 2024-01-01T00:00:00Z.",
        ),
        Key::new("tests", tests, "The test cases."),
    ];
    let mut schema = object(&field_names::<Suite>(), keys);
    schema["required"] = json!(["tests"]);
    schema["anyOf"] =
        json!([{"required": ["script"]}, {"required": ["task"]}, {"required": ["handlers"]}]);
    schema
}

fn test() -> Json {
    let keys = vec![
        Key::new("name", scalar(), "A description of the test."),
        Key::nullable("vars", vars(), "Values that override the file-level vars."),
        Key::nullable("overrides", overrides(), "Overrides to use instead of the file's."),
        Key::nullable("sideload", sideload(), "Additional files that `sideload` reads, by path."),
        Key::new(
            "points",
            list_or_named_lists(source()),
            "The input points, such as `cpu,host=a usage_idle=5 every 10s for 5m`. To use several \
             databases, group the points by `db.rp`.",
        ),
        Key::new(
            "answers",
            list_or_named_lists(source()),
            "The rows returned to a batch task's queries. If two queries read the same \
             measurement, group the rows by a substring of each query.",
        ),
        Key::nullable("received", list(received()), "Alerts that arrive from Prometheus."),
        Key::new(
            "until",
            duration(),
            "The duration of the test, such as 1h, if it should run past its last point or alert.",
        ),
        Key::nullable(
            "acknowledge",
            list(string()),
            "Alerts to acknowledge during the test, such as `[cpu of a at 5m]`.",
        ),
        Key::nullable("silences", list(silence()), "Silences that exist during the test."),
        Key::nullable(
            "alerts",
            list(alert()),
            "All expected alerts, in any order, such as `CRITICAL cpu of a at 5m`. Any other \
             alert fails the test.",
        ),
        Key::nullable(
            "written",
            list_or_named_lists(string()),
            "The points that the script must write, such as `cpu_mean,host=a mean=5 at 5m`. `[]` \
             means that it must write none.",
        ),
        Key::nullable(
            "httpOut",
            map(or_null(list(string()))),
            "The expected points at `httpOut` nodes, by name.",
        ),
    ];
    let mut schema = object(&field_names::<Test>(), keys);
    schema["required"] = json!(["name"]);
    schema
}

fn received() -> Json {
    let keys = vec![
        Key::new(
            "labels",
            map(scalar()),
            "The labels, such as `{alertname: NodeDown, job: node}`.",
        ),
        Key::nullable("annotations", map(scalar()), "The annotations. `summary` is the message."),
        Key::nullable("topic", scalar(), "The topic that it is sent to. Defaults to `alerts`."),
        Key::new("from", duration(), "When the alert fires. Defaults to the start of the test."),
        Key::new("for", duration(), "How long it fires. By default, until the test ends."),
    ];
    let mut schema = object(&field_names::<Received>(), keys);
    schema["required"] = json!(["labels"]);
    schema
}

/// A point, or a file of points.
fn source() -> Json {
    let keys = vec![
        Key::new("file", scalar(), "A line protocol file (*.lp) or a stream recording (*.srpl)."),
        Key::new(
            "at",
            duration(),
            "The time of the file's first point. Defaults to the start of the test.",
        ),
    ];
    let mut schema = object(&field_names::<File>(), keys);
    schema["type"] = json!(["string", "object"]);
    schema["required"] = json!(["file"]);
    schema
}

/// A sentence, or a map that contains one.
fn alert() -> Json {
    let levels = Level::ALL.map(Level::name).join("|");
    let starts_with_level = json!(format!(r"^\s*({levels})(\s|$)"));
    let keys = vec![
        Key::new(
            "alert",
            json!({"type": "string", "pattern": starts_with_level}),
            "The level, the ID and the time, such as `CRITICAL cpu of a at 5m`. The ID is \
             optional. `by 5m` means at or before that time.",
        ),
        Key::new(
            "by",
            duration(),
            "Expect the alert at or before this time, such as 5m. If you set this, omit the time \
             from `alert`.",
        ),
        Key::nullable("message", scalar(), "The expected message."),
        Key::nullable("details", scalar(), "The expected details."),
        Key::nullable(
            "to",
            string_or_list(),
            "All handlers that receive the alert, by name (`slack`), or by name and address \
             (`slack:#ops`).",
        ),
    ];
    let mut schema = object(&field_names::<Alert>(), keys);
    schema["type"] = json!(["string", "object"]);
    schema["pattern"] = starts_with_level;
    schema["required"] = json!(["alert"]);
    schema
}

fn silence() -> Json {
    let levels = Level::ALL.map(Level::name);
    let any_level = format!("^({})$", levels.map(any_case).join("|"));
    let level = json!({"type": "string", "pattern": any_level, "examples": levels});

    let keys = vec![
        Key::nullable("match", list(string()), "Matchers, such as `[host=a, team!=db]`."),
        Key::nullable("topic", scalar(), "A pattern for the topic."),
        Key::nullable("task", scalar(), "A pattern for the task ID."),
        Key::nullable("alert", scalar(), "A pattern for the alert ID."),
        Key::nullable("tags", map(scalar()), "Patterns for tag values, by tag name."),
        Key::nullable("level", level, "Silence only alerts at this level."),
        Key::new("from", duration(), "When the silence starts. Defaults to the start of the test."),
        Key::new("for", duration(), "The duration of the silence, such as 2h."),
        Key::nullable(
            "during",
            list(string()),
            "Time periods during which the silence applies, such as `['22:00-06:00 UTC']`.",
        ),
    ];
    let mut schema = object(&field_names::<PlannedSilence>(), keys);
    schema["required"] = json!(["for"]);
    schema
}

fn sideload() -> Json {
    map(or_null(map(scalar())))
}

fn list_or_named_lists(item: Json) -> Json {
    let named_list = or_null(list(item.clone()));
    json!({"type": ["array", "object"], "items": item, "additionalProperties": named_list})
}

/// Where the parser expects a string, it also takes a number or a boolean, as in `name: 404`.
fn scalar() -> Json {
    json!({"type": ["string", "number", "boolean"]})
}
