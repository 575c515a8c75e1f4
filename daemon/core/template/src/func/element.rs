//! `index`, `slice` and `len`.

use crate::Value;
use crate::datum::{Basic, Datum};

pub(super) fn index<'a>(item: &Datum<'a>, keys: &[Datum<'a>]) -> Result<Datum<'a>, String> {
    if item.is_nil() {
        return Err("index of untyped nil".to_owned());
    }
    keys.iter().try_fold(item.clone(), |item, key| match &item {
        Datum::Value(Value::Map(map)) => Ok(map.get(map_key(key)?).unwrap_or(&Value::Nil).into()),
        Datum::Value(Value::Tags(map)) => {
            Ok(map.get(map_key(key)?).map_or_else(|| Datum::text(""), Datum::from))
        }
        Datum::Value(Value::List(items)) => Ok(Datum::from(&items[position(key, items.len())?])),
        Datum::Value(Value::Str(text)) => {
            Ok(Datum::Int(text.as_bytes()[position(key, text.len())?].into()))
        }
        _ if item.is_nil() => Err("index of nil pointer".to_owned()),
        _ => Err(format!("can't index item of type {}", item.type_name())),
    })
}

fn map_key<'d>(key: &'d Datum<'_>) -> Result<&'d str, String> {
    match key.basic() {
        Basic::Text(text) => Ok(text),
        _ if key.is_nil() => Err("value is nil; should be of type string".to_owned()),
        _ => Err(format!("value has type {}; should be string", key.type_name())),
    }
}

/// Converts `key` to an index below `limit`.
fn position(key: &Datum<'_>, limit: usize) -> Result<usize, String> {
    match key.basic() {
        Basic::Int(index) if (0..limit as i64).contains(&index) => Ok(index as usize),
        Basic::Int(index) => Err(format!("index out of range: {index}")),
        _ if key.is_nil() => Err("cannot index slice/array with nil".to_owned()),
        _ => Err(format!("cannot index slice/array with type {}", key.type_name())),
    }
}

/// `slice x from to`. A character that is cut in half becomes the replacement character.
pub(super) fn slice<'a>(item: &Datum<'a>, bounds: &[Datum<'a>]) -> Result<Datum<'a>, String> {
    let range = |length: usize| {
        let mut range = [0, length, length];
        for (slot, bound) in range.iter_mut().zip(bounds) {
            *slot = position(bound, length + 1)?;
        }
        match range.windows(2).find(|pair| pair[0] > pair[1]) {
            Some(pair) => Err(format!("invalid slice index: {} > {}", pair[0], pair[1])),
            None => Ok(range[0]..range[1]),
        }
    };
    match item {
        _ if item.is_nil() => Err("slice of untyped nil".to_owned()),
        _ if bounds.len() > 3 => Err(format!("too many slice indexes: {}", bounds.len())),
        Datum::Value(Value::Str(_)) if bounds.len() == 3 => {
            Err("cannot 3-index slice a string".to_owned())
        }
        Datum::Value(Value::Str(text)) => {
            Ok(Datum::text(String::from_utf8_lossy(&text.as_bytes()[range(text.len())?])))
        }
        Datum::Value(Value::List(items)) => {
            Ok(Datum::Value(Value::List(items[range(items.len())?].into())))
        }
        _ => Err(format!("can't slice item of type {}", item.type_name())),
    }
}

pub(super) fn len<'a>(value: &Datum<'a>) -> Result<Datum<'a>, String> {
    match value.length() {
        Some(length) => Ok(Datum::Int(length as i64)),
        None if value.is_nil() => Err("len of nil pointer".to_owned()),
        None => Err(format!("len of type {}", value.type_name())),
    }
}
