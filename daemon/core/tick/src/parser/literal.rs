//! Converts the text of a literal to its value.

use std::sync::Arc;

use model::Duration;

use crate::Pattern;
use crate::ast::ExprKind;

/// Parses digits with at most one dot. An integer with a leading zero is octal.
pub(super) fn number(text: &str) -> Result<ExprKind, String> {
    let illegal = || format!("illegal number syntax: {text:?}");
    if text.contains('.') {
        let value: f64 = text.parse().map_err(|_| illegal())?;
        return if value.is_finite() { Ok(ExprKind::Float(value)) } else { Err(illegal()) };
    }
    let octal = text.len() > 1 && text.starts_with('0');
    let value = i64::from_str_radix(text, if octal { 8 } else { 10 }).map_err(|_| illegal())?;
    Ok(ExprKind::Int { value, octal })
}

pub(super) fn duration(text: &str) -> Result<ExprKind, String> {
    let value = Duration::parse_influx(text);
    let value = value
        .ok_or_else(|| format!("overflowed duration {text}: choose a smaller duration or INF"))?;
    Ok(ExprKind::Duration { value, literal: text.into() })
}

pub(super) fn regex(text: &str, budget: &mut usize) -> Result<ExprKind, String> {
    Pattern::parse_within(&unquote(text), budget).map(ExprKind::Regex)
}

pub(super) fn string(text: &str) -> ExprKind {
    match text.strip_prefix("'''").and_then(|rest| rest.strip_suffix("'''")) {
        Some(body) => ExprKind::String { value: body.into(), raw: true },
        None => ExprKind::String { value: unquote(text), raw: false },
    }
}

/// Removes the quotes, and each backslash before an inner quote. Other backslashes stay.
pub(super) fn unquote(text: &str) -> Arc<str> {
    let quote = &text[..1];
    text[1..text.len() - 1].replace(&format!("\\{quote}"), quote).into()
}
