//! Converts vars to and from JSON: `{"NAME": {"type": T, "value": V, "description": D}}`.
//! People may also write plain values, `{"NAME": V}`, whose types come from the script.

use std::collections::BTreeMap;

use model::Duration;
use serde_json::{Map, Value as Json, json};
use tick::limit::MAX_REGEXES;
use tick::{Pattern, Value, Var, VarType};

use crate::definition::InvalidDefinition;

type Vars = BTreeMap<String, Var>;

/// Validates the vars of a request, whatever their names, and converts them to the stored format.
///
/// # Errors
/// Names the first var whose type is unknown, or whose value does not fit its type.
pub fn normalize(vars: &Map<String, Json>) -> Result<Map<String, Json>, InvalidDefinition> {
    Ok(to_json(&from_json(vars)?, false))
}

/// Gives plain values the types that the script has `declared`. Vars with a type stay as they are.
///
/// # Errors
/// Names the first plain value that the script does not declare, or that does not fit the declared
/// type.
pub fn with_types(
    given: &Map<String, Json>,
    declared: &Vars,
) -> Result<Map<String, Json>, InvalidDefinition> {
    let convert = |name: &str, value: &Json| {
        if value.is_object() {
            return Ok(value.clone());
        }
        let unknown = || tick::unknown_var(name, declared.keys().map(String::as_str));
        let kind = declared.get(name).ok_or_else(unknown)?.kind;
        with_type(kind, value).map_err(|why| format!("invalid var {name}: {why}"))
    };
    let entry = |(name, value): (&String, &Json)| match convert(name, value) {
        Ok(var) => Ok((name.clone(), var)),
        Err(error) => Err(InvalidDefinition::var(name, error)),
    };
    given.iter().map(entry).collect()
}

fn with_type(kind: VarType, value: &Json) -> Result<Json, String> {
    let item =
        |item: &Json| with_type(if item == "*" { VarType::Star } else { VarType::String }, item);
    let value = match (kind, value) {
        (_, Json::Null) => return Err("it has no value: set one, or remove it".to_owned()),
        (VarType::Duration, Json::Number(_)) if value != 0 => {
            return Err(format!("{value} needs a unit, as in 30s or 5m"));
        }
        (VarType::String | VarType::Regex, Json::Number(_) | Json::Bool(_)) => {
            return Err(format!("expected type {}: put {value} in quotes", kind.word()));
        }
        (VarType::Lambda, Json::Number(_) | Json::Bool(_)) => {
            value.to_string().to_uppercase().into()
        }
        (VarType::Lambda, Json::String(text)) => text.trim().trim_start_matches("lambda:").into(),
        (VarType::List, Json::Array(items)) => items.iter().map(item).collect::<Result<_, _>>()?,
        _ => value.clone(),
    };
    Ok(json!({"type": kind.word(), "value": value}))
}

/// Parses the vars of a request, or stored ones.
///
/// # Errors
/// Names the first var whose type is unknown, or whose value does not fit its type.
pub fn from_json(vars: &Map<String, Json>) -> Result<Vars, InvalidDefinition> {
    from_json_within(vars, &mut { MAX_REGEXES })
}

/// Like [`from_json`], with the memory that is left for regular expressions.
pub(crate) fn from_json_within(
    vars: &Map<String, Json>,
    budget: &mut usize,
) -> Result<Vars, InvalidDefinition> {
    vars.iter().map(|(name, var)| Ok((name.clone(), read_var(name, var, budget)?))).collect()
}

/// The value of a stored var, as a task file has it.
pub fn plain(stored: &Json) -> Json {
    match (stored["type"].as_str(), &stored["value"]) {
        (Some("duration"), Json::Number(nanos)) => {
            Duration(nanos.as_i64().unwrap_or(0)).to_string().into()
        }
        (Some("star"), _) => "*".into(),
        (_, Json::Array(items)) => items.iter().map(plain).collect(),
        (_, other) => other.clone(),
    }
}

/// `budget` is the memory that is left for regular expressions, in bytes.
fn read_var(name: &str, var: &Json, budget: &mut usize) -> Result<Var, InvalidDefinition> {
    let invalid = |why: String| InvalidDefinition::var(name, format!("invalid var {name}: {why}"));
    if !var.is_object() {
        return Err(invalid(format!(r#"expected {{"type": …, "value": …}}, got {var}"#)));
    }
    let kind = var["type"].as_str().and_then(VarType::parse).ok_or_else(|| {
        let known: Vec<_> = VarType::ALL.iter().map(|kind| kind.word()).collect();
        invalid(format!("its type must be one of {}, got {}", known.join(", "), var["type"]))
    })?;
    let description = match &var["description"] {
        Json::Null => String::new(),
        Json::String(text) => text.clone(),
        other => return Err(invalid(format!("its description must be a string, got {other}"))),
    };

    let unparsable = |noun, e: String| {
        InvalidDefinition::var(
            name,
            format!("invalid TICKscript: invalid var {name}: invalid {noun}: {e}"),
        )
    };
    let value = match (kind, &var["value"]) {
        (VarType::Star, _) => Some(Value::Star),
        // These two errors have the wording of the original.
        (_, Json::Null) => return Err(invalid("unsupported Var type <nil>.".into())),
        (VarType::String | VarType::Regex | VarType::Lambda, Json::Number(_)) => {
            return Err(invalid("unsupported Var type json.Number.".into()));
        }
        (VarType::Bool, Json::String(word)) => model::yaml_boolean(word).map(Value::Bool),
        (VarType::Bool, value) => value.as_bool().map(Value::Bool),
        (VarType::Int, value) => integer(value).map(Value::Int),
        (VarType::Float, value) => value.as_f64().map(Value::Float),
        (VarType::Duration, Json::String(text)) => {
            Duration::parse_influx(text).map(Value::Duration)
        }
        (VarType::Duration, value) => integer(value).map(|ns| Value::Duration(Duration(ns))),
        (VarType::String, Json::String(text)) => Some(Value::String(text.as_str().into())),
        (VarType::Regex, Json::String(text)) => {
            let pattern = Pattern::parse_within(text, budget);
            Some(Value::Regex(pattern.map_err(|e| unparsable("regex pattern", e))?))
        }
        (VarType::Lambda, Json::String(text)) => {
            let lambda = tick::parse_lambda_within(text, budget);
            Some(Value::Lambda(lambda.map_err(|e| unparsable("lambda expression", e.to_string()))?))
        }
        (VarType::List, Json::Array(items)) => {
            let item = |item| match read_var(name, item, budget)? {
                Var { kind: VarType::String | VarType::Star, value: Some(value), .. } => Ok(value),
                other => {
                    Err(invalid(format!("expected strings or stars, got {}", other.kind.word())))
                }
            };
            Some(Value::List(items.iter().map(item).collect::<Result<_, _>>()?))
        }
        _ => None,
    };

    let mismatch = || invalid(format!("expected type {}, got {}", kind.word(), var["value"]));
    Ok(Var { kind, value: Some(value.ok_or_else(mismatch)?), description })
}

/// Accepts an integer, or a float without a fraction.
fn integer(value: &Json) -> Option<i64> {
    let float = value.as_f64().filter(|f| f.fract() == 0.0 && f.abs() < 9.2e18);
    value.as_i64().or(float.map(|f| f as i64))
}

/// Converts vars for a response. A template's var without a default has the value `null`.
pub fn to_json(vars: &Vars, is_template: bool) -> Map<String, Json> {
    let convert = |Var { kind, value, description }: &Var| {
        let value = value.as_ref().map(|value| value_to_json(value, is_template));
        json!({"type": kind.word(), "value": value, "description": description})
    };
    vars.iter().map(|(name, var)| (name.clone(), convert(var))).collect()
}

fn value_to_json(value: &Value, is_template: bool) -> Json {
    let item = |item: &Value| {
        let kind = item.var_type().map_or("string", VarType::word);
        json!({"type": kind, "value": value_to_json(item, is_template), "description": ""})
    };
    match value {
        Value::Bool(b) => json!(b),
        Value::Int(n) => json!(n),
        Value::Float(f) => json!(f),
        Value::String(text) => json!(&**text),
        Value::Duration(d) => json!(d.0),
        Value::Regex(pattern) => json!(&**pattern.source()),
        Value::Lambda(lambda) => json!(lambda.to_string()),
        Value::List(items) => items.iter().map(item).collect(),
        Value::Star if is_template => json!({"typeOf": "star"}),
        _ => Json::Null,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(var: &Json) -> Result<Json, InvalidDefinition> {
        let vars = from_json(json!({"x": var}).as_object().expect("an object"))?;
        Ok(to_json(&vars, false)["x"]["value"].clone())
    }

    #[test]
    fn values_come_back_in_the_form_of_answers() {
        for (kind, value, back) in [
            ("bool", json!(true), json!(true)),
            ("bool", json!("off"), json!(false)),
            ("int", json!(5), json!(5)),
            ("int", json!(5.0), json!(5)),
            ("float", json!(5), json!(5.0)),
            ("duration", json!("90s"), json!(90_000_000_000i64)),
            ("duration", json!(7), json!(7)),
            ("string", json!("a"), json!("a")),
            ("regex", json!("^a"), json!("^a")),
            ("lambda", json!("\"v\" > 1.0"), json!("\"v\" > 1.0")),
            ("star", json!(null), json!(null)),
        ] {
            assert_eq!(read(&json!({"type": kind, "value": value})), Ok(back), "{kind}");
        }
    }

    #[test]
    fn plain_values_get_the_declared_type() {
        for (kind, value, expected) in [
            (VarType::Bool, json!("yes"), Ok(json!(true))),
            (VarType::String, json!("yes"), Ok(json!("yes"))),
            (VarType::Float, json!(80), Ok(json!(80.0))),
            (VarType::Duration, json!("1s"), Ok(json!(1_000_000_000))),
            (VarType::Duration, json!(0), Ok(json!(0))),
            (VarType::Duration, json!(30), Err("30 needs a unit, as in 30s or 5m")),
            (VarType::Lambda, json!(true), Ok(json!("TRUE"))),
            (VarType::Lambda, json!(90.0), Ok(json!("90.0"))),
            (VarType::Lambda, json!("lambda: \"v\" > 1"), Ok(json!("\"v\" > 1"))),
            (VarType::String, json!(5), Err("expected type string: put 5 in quotes")),
            (VarType::String, json!(null), Err("it has no value: set one, or remove it")),
        ] {
            let declared =
                [("x".to_owned(), Var { kind, value: None, description: String::new() })];
            let typed = with_types(&Map::from_iter([("x".to_owned(), value)]), &declared.into());
            let got = typed.and_then(|vars| read(&vars["x"])).map_err(|error| error.message);
            assert_eq!(got, expected.map_err(|why| format!("invalid var x: {why}")));
        }
    }

    #[test]
    fn wrong_kinds_are_refused_with_what_is_wrong() {
        let shape = |text: &str| Err(InvalidDefinition::var("x", format!("invalid var x: {text}")));
        let unsupported = |go_type: &str| shape(&format!("unsupported Var type {go_type}."));
        let types = "bool, int, float, string, regex, duration, lambda, list, star";
        for (kind, value, error) in [
            ("text", json!("a"), shape(&format!("its type must be one of {types}, got \"text\""))),
            ("int", json!("5"), shape("expected type int, got \"5\"")),
            ("int", json!(5.5), shape("expected type int, got 5.5")),
            ("int", json!(null), unsupported("<nil>")),
            ("string", json!(5), unsupported("json.Number")),
            ("duration", json!("xyz"), shape("expected type duration, got \"xyz\"")),
            ("list", json!("x"), shape("expected type list, got \"x\"")),
            (
                "list",
                json!([{"type": "int", "value": 5}]),
                shape("expected strings or stars, got int"),
            ),
        ] {
            assert_eq!(read(&json!({"type": kind, "value": value})), error, "{kind}");
        }
    }
}
