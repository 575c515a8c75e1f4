//! Conversions: `bool`, `int`, `float`, `string`, `duration`.

use model::{Duration, format_float};

use super::function::{Body, Function, Outcome, Signature, function, invalid_arguments};
use super::operator::truncate;
use super::{LKind as K, LValue};

const TO_BOOL: &[Signature] =
    &[(&[K::Bool], K::Bool), (&[K::Float], K::Bool), (&[K::Int], K::Bool), (&[K::Str], K::Bool)];
const TO_INT: &[Signature] =
    &[(&[K::Bool], K::Int), (&[K::Float], K::Int), (&[K::Int], K::Int), (&[K::Str], K::Int)];
const TO_FLOAT: &[Signature] = &[
    (&[K::Bool], K::Float),
    (&[K::Float], K::Float),
    (&[K::Int], K::Float),
    (&[K::Str], K::Float),
];
const TO_STRING: &[Signature] = &[
    (&[K::Bool], K::Str),
    (&[K::Duration], K::Str),
    (&[K::Float], K::Str),
    (&[K::Int], K::Str),
    (&[K::Str], K::Str),
];
const TO_DURATION: &[Signature] = &[
    (&[K::Duration], K::Duration),
    (&[K::Float, K::Duration], K::Duration),
    (&[K::Int, K::Duration], K::Duration),
    (&[K::Str, K::Duration], K::Duration),
];

pub(super) const ALL: &[Function] = &[
    function("bool", TO_BOOL, Body::Pure(to_bool)),
    function("int", TO_INT, Body::Pure(to_int)),
    function("float", TO_FLOAT, Body::Pure(to_float)),
    function("string", TO_STRING, Body::Pure(to_string)),
    function("duration", TO_DURATION, Body::Pure(to_duration)),
];

fn to_bool(args: &[LValue]) -> Outcome {
    Ok(LValue::Bool(match args {
        [LValue::Bool(value)] => *value,
        [LValue::Int(0) | LValue::Float(0.0)] => false,
        [LValue::Int(1) | LValue::Float(1.0)] => true,
        [LValue::Int(n)] => return Err(format!("cannot convert {n} to boolean")),
        [LValue::Float(f)] => {
            return Err(format!("cannot convert {} to boolean", format_float(*f)));
        }
        [LValue::Str(text)] => match &**text {
            "1" | "t" | "T" | "TRUE" | "true" | "True" => true,
            "0" | "f" | "F" | "FALSE" | "false" | "False" => false,
            _ => return Err(syntax("ParseBool", text)),
        },
        _ => return Err(invalid_arguments()),
    }))
}

fn to_int(args: &[LValue]) -> Outcome {
    Ok(LValue::Int(match args {
        [LValue::Int(value)] => *value,
        [LValue::Bool(value)] => i64::from(*value),
        [LValue::Float(value)] => truncate(*value),
        [LValue::Str(text)] => model::parse_int(text)?,
        _ => return Err(invalid_arguments()),
    }))
}

fn to_float(args: &[LValue]) -> Outcome {
    Ok(LValue::Float(match args {
        [LValue::Float(value)] => *value,
        [LValue::Int(value)] => *value as f64,
        [LValue::Bool(value)] => f64::from(u8::from(*value)),
        [LValue::Str(text)] => parse_float(text)?,
        _ => return Err(invalid_arguments()),
    }))
}

/// Go's `ParseFloat`: accepts decimals, infinities and NaN.
fn parse_float(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(value) if value.is_infinite() && text.contains(|c: char| c.is_ascii_digit()) => {
            Err(format!("strconv.ParseFloat: parsing {text:?}: value out of range"))
        }
        Ok(value) => Ok(value),
        Err(_) => Err(syntax("ParseFloat", text)),
    }
}

fn to_string(args: &[LValue]) -> Outcome {
    let text = match args {
        [LValue::Str(text)] => return Ok(LValue::Str(text.clone())),
        [LValue::Bool(value)] => value.to_string(),
        [LValue::Int(value)] => value.to_string(),
        [LValue::Float(value)] => format_float(*value),
        [LValue::Duration(value)] => value.to_string(),
        _ => return Err(invalid_arguments()),
    };
    Ok(LValue::Str(text.into()))
}

fn to_duration(args: &[LValue]) -> Outcome {
    let value = match args {
        [LValue::Duration(value)] => *value,
        [LValue::Int(n), LValue::Duration(unit)] => Duration(n.wrapping_mul(unit.0)),
        [LValue::Float(f), LValue::Duration(unit)] => Duration(truncate(f * unit.0 as f64)),
        [LValue::Str(text), LValue::Duration(_)] => Duration::parse_influx(text)
            .ok_or_else(|| format!("invalid duration string \"{text}\""))?,
        _ => return Err(invalid_arguments()),
    };
    Ok(LValue::Duration(value))
}

#[cold]
fn syntax(parser: &str, text: &str) -> String {
    format!("strconv.{parser}: parsing {text:?}: invalid syntax")
}
