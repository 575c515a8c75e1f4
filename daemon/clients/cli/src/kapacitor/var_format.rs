//! Formats the values of variables as the original does.

use client::task::Var;
use model::Duration;
use serde_json::Value as Json;

/// Returns `None` for a variable without a value.
pub(crate) fn show(var: &Var) -> Option<String> {
    Some(match (&var.value, var.kind.as_str()) {
        (Json::Null, "star") => "*".to_owned(),
        (Json::Null, _) => return None,
        (value, "duration") if let Some(nanos) = value.as_i64() => Duration(nanos).to_go_string(),
        (Json::Array(list), _) => {
            let items: Vec<String> = list.iter().map(|item| scalar(&item["value"])).collect();
            format!("[{}]", items.join(", "))
        }
        (value, _) => scalar(value),
    })
}

fn scalar(value: &Json) -> String {
    match value {
        Json::Null => "*".to_owned(),
        Json::String(text) => text.clone(),
        // Go prints 2.0 as `2`.
        Json::Number(n) if n.is_f64() => n.as_f64().unwrap_or_default().to_string(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn values_are_shown_as_go_prints_them() {
        for (kind, value, expect) in [
            ("string", json!("kiln"), "kiln"),
            ("int", json!(-5), "-5"),
            ("float", json!(2), "2"),
            ("float", json!(2.0), "2"),
            ("float", json!(0.25), "0.25"),
            ("bool", json!(true), "true"),
            ("lambda", json!("\"t\" > 5"), "\"t\" > 5"),
            ("duration", json!(0), "0s"),
            ("duration", json!(10_000_000_000_i64), "10s"),
            ("duration", json!(-3_723_500_000_000_i64), "-1h2m3.5s"),
            ("duration", json!(1_500_000), "1.5ms"),
            ("duration", json!(60_000_000_000_i64), "1m0s"),
            ("duration", json!("10s"), "10s"),
            ("star", json!(null), "*"),
            (
                "list",
                json!([{"type": "string", "value": "a"}, {"type": "star", "value": null}]),
                "[a, *]",
            ),
        ] {
            let var = Var { kind: kind.to_owned(), value, description: String::new() };
            assert_eq!(show(&var).as_deref(), Some(expect), "{var:?}");
        }
        let required =
            Var { kind: "int".to_owned(), value: json!(null), description: String::new() };
        assert_eq!(show(&required), None);
    }
}
