//! `eq ne lt le gt ge`. As in Go, an integer cannot be compared with a float.

use crate::Value;
use crate::datum::{Basic, Datum};

pub(super) fn equals_any(first: &Datum<'_>, others: &[Datum<'_>]) -> Result<bool, String> {
    if others.is_empty() {
        return Err("missing argument for comparison".to_owned());
    }
    others
        .iter()
        .map(|other| eq(first, other))
        .find(|equal| *equal != Ok(false))
        .unwrap_or(Ok(false))
}

pub(super) fn eq(a: &Datum<'_>, b: &Datum<'_>) -> Result<bool, String> {
    match (a, b) {
        // An extension: Go cannot compare a level with its name.
        (Datum::Value(Value::Named { name, .. }), Datum::Value(Value::Str(text)))
        | (Datum::Value(Value::Str(text)), Datum::Value(Value::Named { name, .. })) => {
            return Ok(**name == **text);
        }
        (Datum::Value(Value::Time(a)), Datum::Value(Value::Time(b)))
        | (Datum::Local(a, _), Datum::Local(b, _)) => return Ok(a == b),
        _ => {}
    }
    Ok(match (a.basic(), b.basic()) {
        (Basic::Bool(a), Basic::Bool(b)) => a == b,
        (Basic::Int(a), Basic::Int(b)) => a == b,
        (Basic::Float(a), Basic::Float(b)) => a == b,
        (Basic::Text(a), Basic::Text(b)) => a == b,
        _ if a.is_nil() || b.is_nil() => a.is_nil() && b.is_nil(),
        (Basic::Other, Basic::Other) => match (a.type_name(), b.type_name()) {
            // Times in different zones are never equal.
            ("time.Time", "time.Time") => false,
            (a, b) => return Err(format!("non-comparable types {a}, {b}")),
        },
        _ => return Err(incompatible(a, b)),
    })
}

pub(super) fn lt(a: &Datum<'_>, b: &Datum<'_>) -> Result<bool, String> {
    match (a.basic(), b.basic()) {
        (Basic::Int(a), Basic::Int(b)) => Ok(a < b),
        (Basic::Float(a), Basic::Float(b)) => Ok(a < b),
        (Basic::Text(a), Basic::Text(b)) => Ok(a < b),
        (Basic::Other, _) | (_, Basic::Other) | (Basic::Bool(_), Basic::Bool(_)) => {
            Err("invalid type for comparison".to_owned())
        }
        _ => Err(incompatible(a, b)),
    }
}

pub(super) fn le(a: &Datum<'_>, b: &Datum<'_>) -> Result<bool, String> {
    Ok(lt(a, b)? || eq(a, b)?)
}

fn incompatible(a: &Datum<'_>, b: &Datum<'_>) -> String {
    format!("incompatible types for comparison: {} and {}", a.type_name(), b.type_name())
}
