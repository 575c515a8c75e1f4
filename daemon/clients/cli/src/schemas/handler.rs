//! The schema of the files that `client::folder::parse_handler` reads, with the options of each
//! kind.

use std::path::Path;

use alert::HandlerSpec;
use notify::Policy;
use receiver::{Form, HandlerKind, KINDS, Parameter};
use serde_json::{Map, Value as Json, json};

use super::{
    DURATION, Key, any_case, compare, definition, duration, list, map, object, string,
    string_or_list, tolerate,
};

/// A pattern for a string that refers to a secret, as in `${KEY}`. Its value is not known yet.
const SECRET: &str = r"\$\{";

const FORWARD_ACKNOWLEDGEMENTS: &str = "Acknowledge the incident in the paging service once all \
                                        of its firing alerts are acknowledged in Kapacitor. This \
                                        stops the service's own escalation. Requires `notify`.";

/// The kind, name and meaning of each option that its name, its type and the section of
/// `kapacitor.conf` do not explain.
const MEANINGS: &[(&str, &str, &str)] = &[
    ("aggregate", "id", "The ID of the summary."),
    ("aggregate", "interval", "The interval between summaries."),
    ("aggregate", "topic", "The topic to publish summaries to."),
    ("aggregate", "message", "A template for the summary. It can use .Count and .Interval."),
    ("alertmanager", "url", "The Alertmanager URL, such as `http://alertmanager:9093`."),
    ("alertmanager", "labels", "Extra labels, in addition to those from the alert's tags."),
    ("alertmanager", "username", "The username for basic authentication."),
    ("alertmanager", "password", "The password for basic authentication."),
    ("alertmanager", "token", "A bearer token to use instead of `username` and `password`."),
    ("exec", "prog", "The program to run."),
    ("exec", "args", "The arguments to pass to the program."),
    ("kafka", "topic", "The Kafka topic."),
    ("kafka", "template", "A template for the record. The default is the alert data."),
    ("kafka", "disablePartitionById", "Do not partition by alert ID."),
    (
        "kafka",
        "partitionAlgorithm",
        "The algorithm used to hash the alert ID: crc32, murmur2, murmur3 or fnv-1a.",
    ),
    ("log", "path", "The absolute path of the file."),
    ("log", "mode", "The permissions of a new file. In JSON, write them as a decimal number."),
    ("mqtt", "topic", "The MQTT topic."),
    ("mqtt", "qos", "The quality of service. By default, delivery is not acknowledged."),
    ("mqtt", "retained", "Ask the broker to retain the message for later subscribers."),
    ("opsgenie2", "teams-list", "The teams to notify."),
    ("opsgenie2", "recipients-list", "The users to notify."),
    ("opsgenie2", "forward-acknowledgements", FORWARD_ACKNOWLEDGEMENTS),
    ("pagerduty", "forward-acknowledgements", FORWARD_ACKNOWLEDGEMENTS),
    ("pagerduty2", "forward-acknowledgements", FORWARD_ACKNOWLEDGEMENTS),
    ("pagerduty2", "links", "Links to show in the incident."),
    ("post", "url", "The URL to post to, instead of `endpoint`."),
    ("post", "headers", "HTTP headers to send."),
    ("post", "capture-response", "Report the response body if the request fails."),
    ("post", "timeout", "The request timeout."),
    ("post", "skip-ssl-verification", "Do not verify the server's certificate."),
    ("publish", "topics", "The topics to publish the event to."),
    ("slack", "url", "The webhook URL. If set, the handler does not use [[slack]]."),
    ("smtp", "to-templates", "Additional recipients."),
    ("smtp", "to-field", "An alias for `to-templates`."),
    ("snmptrap", "trap-oid", "The OID of the trap."),
    ("snmptrap", "data-list", "The variables of the trap. The types are s, i, c, t and n."),
    ("tcp", "address", "The host and port to connect to, such as `logs:5000`."),
    ("telegram", "message-thread-id", "The ID of a topic in a Telegram group."),
];

#[test]
fn generated_schema_of_handler_files_is_fresh() {
    compare("handler.json", "Kapacitor topic handler", handler());
}

#[test]
fn each_meaning_belongs_to_an_option() {
    for &(kind_name, name, _) in MEANINGS {
        let kind = KINDS.iter().find(|kind| kind.name == kind_name).expect(kind_name);
        let exists = kind.options.iter().any(|option| option.name == name);
        assert!(exists, "{kind_name} has no option {name}: remove it from MEANINGS");
    }
}

fn handler() -> Json {
    let names: Vec<&str> = KINDS.iter().map(|kind| kind.name).collect();
    let summaries: Vec<String> = KINDS.iter().copied().map(summary).collect();
    // `enumDescriptions` is no standard keyword, but editors show it beside their suggestions.
    let kinds = json!({"enum": names, "enumDescriptions": summaries});

    let keys = vec![
        Key::new("id", string(), "The ID of the handler within its topic."),
        Key::new("topic", string(), "The topic that the handler receives alerts from."),
        Key::new(
            "kind",
            kinds,
            "Where the handler sends alerts. This determines which `options` are available.",
        ),
        Key::new(
            "match",
            string_or_list(),
            "A list of matchers, such as `[team=db, level=CRITICAL]`, or a lambda. An alert must \
             satisfy every matcher.",
        ),
        Key::nullable(
            "options",
            json!({"type": "object"}),
            "Options for this kind of handler. In strings, `${NAME}` is replaced with a secret.",
        ),
        Key::new(
            "notify",
            notify(),
            "Makes the handler notify only when something changes, and send a recovery for each \
             alert that it has sent. Use `{}` for the defaults.",
        ),
    ];
    let mut schema = definition(&HandlerSpec::KEYS, keys);
    schema["required"] = json!(["id", "topic", "kind"]);
    schema["allOf"] = KINDS.iter().copied().map(options_by_kind).collect();
    schema
}

fn notify() -> Json {
    let keys = vec![
        Key::nullable(
            "group-by",
            string_or_list(),
            "Send one notification for all alerts that have the same values for these tags. `[]` \
             puts all alerts in one group. By default, each alert is sent separately.",
        ),
        Key::nullable(
            "wait",
            duration(),
            "How long a new alert waits for other alerts in its group. The default is 30s with \
             `group-by`, and 0 otherwise.",
        ),
        Key::nullable(
            "interval",
            duration(),
            "The minimum time between notifications for a group, unless its level rises. The \
             default is 5m with `group-by`, and 0 otherwise.",
        ),
        Key::nullable(
            "repeat",
            duration(),
            "The time between reminders, such as 4h, while an alert is firing and not \
             acknowledged. By default, no reminders are sent.",
        ),
        Key::nullable(
            "after",
            duration(),
            "Send only alerts that are still unacknowledged after this long, such as 15m.",
        ),
        Key::nullable(
            "during",
            string_or_list(),
            "Time periods during which the handler sends notifications, such as `Mon-Fri \
             09:00-18:00 Europe/Berlin`.",
        ),
        Key::nullable(
            "except",
            string_or_list(),
            "Time periods during which the handler does not send notifications, such as `Sat,Sun \
             UTC`.",
        ),
        Key::nullable(
            "fallback",
            boolean(),
            "Send only alerts that no other handler on the topic sends to a person.",
        ),
        Key::nullable(
            "message",
            string(),
            "A template for the notification, which can also use the lists .Alerts and .Ended. \
             Its first line is the title.",
        ),
    ];
    object(&Policy::option_names(), keys)
}

/// The first sentence of a kind's source file.
fn summary(kind: &HandlerKind) -> String {
    let file = format!("../../core/receiver/src/kind/{}.rs", kind.name);
    let source = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(&file));
    let source = source.expect(&file);
    let lines: Vec<&str> = source.lines().map_while(|line| line.strip_prefix("//! ")).collect();
    let head = lines.join(" ");
    let sentence = head.split(". ").next().unwrap_or_default();
    format!("{}.", sentence.trim_end_matches('.'))
}

/// Restricts `options` if the handler is of this kind.
fn options_by_kind(kind: &HandlerKind) -> Json {
    // An option with two names in scripts is listed twice.
    let mut options: Vec<&Parameter> = kind.options.iter().collect();
    options.dedup_by_key(|option| option.name);

    let names: Vec<&str> = options.iter().map(|option| option.name).collect();
    let keys = options
        .iter()
        .map(|option| Key::nullable(option.name, value(option), &describe(kind, option)));
    let mut schema = object(&names, keys.collect());
    schema["type"] = json!(["object", "null"]);

    // The parser ignores the case of these names.
    if !names.is_empty() {
        let patterns: Vec<String> = names.iter().copied().map(any_case).collect();
        tolerate(&mut schema, &patterns.join("|"));
    }

    json!({
        "if": {"required": ["kind"], "properties": {"kind": {"const": kind.name}}},
        "then": {"properties": {"options": schema}},
    })
}

/// Editors read YAML 1.2, in which the other booleans of YAML 1.1 are strings.
fn boolean() -> Json {
    let words = "^(y|Y|yes|Yes|YES|on|On|ON|n|N|no|No|NO|off|Off|OFF)$";
    json!({"type": ["boolean", "string"], "pattern": words})
}

/// Includes the forms that `client::handler_values` converts.
fn value(option: &Parameter) -> Json {
    match option.form {
        Form::Text | Form::Template if option.is_destination => {
            json!({"type": ["string", "integer"]})
        }
        Form::Text | Form::Template => string(),
        Form::Texts | Form::Templates => list(string()),
        Form::Int => json!({"type": ["integer", "string"], "pattern": "^0[0-7]+$"}),
        Form::Bool => boolean(),
        Form::Choice(words) => json!({
            "type": ["string", "integer"],
            "pattern": format!("^({})$|{SECRET}", words.join("|")),
            "minimum": 0,
            "exclusiveMaximum": words.len(),
            "examples": words,
        }),
        Form::Duration => {
            json!({"type": ["string", "integer"], "pattern": format!("{DURATION}|{SECRET}")})
        }
        Form::TextMap => map(string()),
        Form::Values | Form::Data => json!({"type": "object"}),
        Form::Records(members) => {
            let members: Map<String, Json> =
                members.iter().map(|member| ((*member).to_owned(), string())).collect();
            list(json!({"type": "object", "properties": members, "additionalProperties": false}))
        }
    }
}

fn describe(kind: &HandlerKind, option: &Parameter) -> String {
    let form = match (option.form, option.is_rendered) {
        (Form::Template, _) | (Form::Text, true) => {
            "Supports templates, such as `{{ .Tags.host }}`."
        }
        (Form::Templates | Form::Values | Form::Records(_), _) | (_, true) => {
            "String values support templates, such as `{{ .Tags.host }}`."
        }
        (Form::Duration, _) => "Use a duration such as 30s, or a number of nanoseconds.",
        _ => "",
    };
    format!("{} {form}", meaning(kind, option.name)).trim_end().to_owned()
}

fn meaning(kind: &HandlerKind, name: &str) -> String {
    for &(kind_name, option_name, text) in MEANINGS {
        if kind_name == kind.name && option_name == name {
            return text.to_owned();
        }
    }

    if let Some(section) = &kind.section {
        if section.selector == name {
            return format!("Selects which {section} section of kapacitor.conf to use.");
        }
        if let Some(key) = section.key(name) {
            let words: Vec<&str> = key.doc.split_whitespace().collect();
            return format!(
                "Overrides the corresponding {section} option in kapacitor.conf: {}",
                words.join(" ")
            );
        }
    }

    format!("The `{name}` that is sent to {}.", kind.name)
}
