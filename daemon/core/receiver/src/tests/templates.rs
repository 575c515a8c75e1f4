//! The options that the docs call templates are rendered.

use serde_json::{Value, json};

use super::markup::custom;
use super::sent_event;
use crate::{Form, KINDS, Parameter};

fn sent(kind: &str, options: Value, bay: &str) -> String {
    let section = json!({
        "enabled": true, "default": true, "url": if kind == "mqtt" { "tcp://x" } else { "http://x" },
        "token": "t", "app-key": "k", "api-key": "k",
    });
    let mut event = custom("hot", "");
    let body = std::sync::Arc::make_mut(&mut event.body);
    // Sensu rejects the sample's ID.
    body.id = "kiln".into();
    body.data.fields = [("bay".into(), bay.into())].into_iter().collect();
    sent_event(kind, options, &section, event)
}

fn is_template(option: &Parameter) -> bool {
    option.is_rendered
        || matches!(option.form, Form::Template | Form::Templates | Form::Values | Form::Records(_))
}

#[test]
fn the_docs_list_the_options_that_are_templates() {
    let page = include_str!("../../../../../docs/handlers.md");
    let (_, section) = page.split_once("\n## Templates\n").expect("a section");
    for kind in KINDS {
        let start = format!("| `{}` |", kind.name);
        let row = section.lines().find_map(|line| line.strip_prefix(&start)).unwrap_or_default();
        let listed: Vec<&str> = row.split('`').skip(1).step_by(2).collect();
        let templates = kind.options.iter().filter(|option| is_template(option));
        let names = templates.map(|option| option.name).filter(|name| *name != "to-field");
        assert_eq!(listed, names.collect::<Vec<_>>(), "docs/handlers.md: {}", kind.name);
    }
}

#[test]
fn every_template_is_rendered() {
    const TEMPLATE: &str = "https://x/in{{ .Fields.bay }}";
    // Alertmanager's labels and SNMP's binary values are tested with their kinds.
    for kind in KINDS.iter().filter(|kind| !["alertmanager", "snmptrap"].contains(&kind.name)) {
        for option in kind.options.iter().filter(|option| is_template(option)) {
            let value = match option.form {
                Form::Texts | Form::Templates => json!([TEMPLATE]),
                Form::TextMap | Form::Values => json!({"a": TEMPLATE}),
                Form::Records(_) => json!([{"href": TEMPLATE}]),
                _ => json!(TEMPLATE),
            };
            let mut options = match kind.name {
                "post" => json!({"url": "http://x"}),
                "bigpanda" => json!({"host": "h"}),
                _ => json!({}),
            };
            options[option.name] = value;
            let request = sent(kind.name, options, "north");
            assert!(request.contains("innorth"), "{} {}: {request}", kind.name, option.name);
        }
    }
}

#[test]
fn a_part_that_fails_for_one_event_does_not_cost_the_alert() {
    const FAILING: &str = "{{ if gt .Fields.bay 1 }}high{{ end }}";
    for (kind, options) in [
        ("alerta", json!({"value": FAILING, "service": [FAILING], "attributes": {"a": FAILING}})),
        ("pagerduty2", json!({"links": [{"href": FAILING}]})),
        ("servicenow", json!({"node": FAILING})),
    ] {
        let request = sent(kind, options, "north");
        assert!(request.contains("hot") && !request.contains("high"), "{kind}: {request}");
    }
}

#[test]
fn a_value_cannot_add_a_header() {
    let options = json!({"url": "http://x", "headers": {"X-Bay": "{{ .Fields.bay }}"}});
    let request = sent("post", options, "a\r\nX-Admin: 1\n");
    assert!(request.contains("\nX-Bay: a  X-Admin: 1\n{"), "{request}");
}

#[test]
fn stored_text_that_fails_as_a_template_is_sent_as_it_is() {
    for text in ["{{ oven", "{{ .Hots }}", "{{ gt .Fields.bay 1 }}"] {
        let request = sent("post", json!({"url": "http://x", "headers": {"X": text}}), "a");
        assert!(request.contains(&format!("\nX: {text}\n")), "{request}");
    }
}
