//! String functions. Lengths and indexes count bytes; character sets consist of code points.

use super::function::{Body, Function, Outcome, Signature, function, invalid_arguments};
use super::operator::truncate;
use super::{Env, LKind as K, LValue};
use crate::limit::check_length;
use Body::{CharSet, Text, Texts};

const TEST: &[Signature] = &[(&[K::Str, K::Str], K::Bool)];
const INDEX: &[Signature] = &[(&[K::Str, K::Str], K::Int)];
const MAP: &[Signature] = &[(&[K::Str], K::Str)];
const TRIM: &[Signature] = &[(&[K::Str, K::Str], K::Str)];
const BYTES: &[Signature] = &[(&[K::Float], K::Str), (&[K::Int], K::Str)];

pub(super) const ALL: &[Function] = &[
    function("strContains", TEST, Texts(|s, t| s.contains(t).into())),
    function("strContainsAny", TEST, CharSet(|s, t| s.contains(|c| t.contains(c)).into())),
    function("strCount", INDEX, Texts(|s, t| s.matches(t).count().into())),
    function("strHasPrefix", TEST, Texts(|s, t| s.starts_with(t).into())),
    function("strHasSuffix", TEST, Texts(|s, t| s.ends_with(t).into())),
    function("strIndex", INDEX, Texts(|s, t| s.find(t).into())),
    function("strIndexAny", INDEX, CharSet(|s, t| s.find(|c| t.contains(c)).into())),
    function("strLastIndex", INDEX, Texts(|s, t| s.rfind(t).into())),
    function("strLastIndexAny", INDEX, CharSet(|s, t| s.rfind(|c| t.contains(c)).into())),
    function("strLength", &[(&[K::Str], K::Int)], Text(|s| s.len().into())),
    function("strReplace", &[(&[K::Str, K::Str, K::Str, K::Int], K::Str)], Body::Pure(replace)),
    function("strSubstring", &[(&[K::Str, K::Int, K::Int], K::Str)], Body::Pure(substring)),
    function("strToLower", MAP, Text(|s| LValue::Str(lower(s).into()))),
    function("strToUpper", MAP, Text(|s| LValue::Str(upper(s).into()))),
    function("strTrim", TRIM, CharSet(|s, t| s.trim_matches(|c| t.contains(c)).into())),
    function("strTrimLeft", TRIM, CharSet(|s, t| s.trim_start_matches(|c| t.contains(c)).into())),
    function("strTrimPrefix", TRIM, Texts(|s, t| s.strip_prefix(t).unwrap_or(s).into())),
    function("strTrimRight", TRIM, CharSet(|s, t| s.trim_end_matches(|c| t.contains(c)).into())),
    function("strTrimSpace", MAP, Text(|s| s.trim().into())),
    function("strTrimSuffix", TRIM, Texts(|s, t| s.strip_suffix(t).unwrap_or(s).into())),
    function("regexReplace", &[(&[K::Regex, K::Str, K::Str], K::Str)], Body::Env(regex_replace)),
    function("humanBytes", BYTES, Body::Pure(human_bytes)),
];

impl From<bool> for LValue {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<usize> for LValue {
    fn from(value: usize) -> Self {
        Self::Int(value as i64)
    }
}

/// An index, or -1.
impl From<Option<usize>> for LValue {
    fn from(value: Option<usize>) -> Self {
        Self::Int(value.map_or(-1, |at| at as i64))
    }
}

impl From<&str> for LValue {
    fn from(value: &str) -> Self {
        Self::Str(value.into())
    }
}

/// Replaces the first `n` occurrences, or all if `n` is negative. An empty `old` matches before
/// every code point and at the end.
fn replace(args: &[LValue]) -> Outcome {
    let [LValue::Str(s), LValue::Str(old), LValue::Str(new), LValue::Int(n)] = args else {
        return Err(invalid_arguments());
    };
    let mut text = String::new();
    let mut end = 0;
    for (at, found) in s.match_indices(&**old).take(usize::try_from(*n).unwrap_or(usize::MAX)) {
        text.extend([&s[end..at], new]);
        check_length(text.len())?;
        end = at + found.len();
    }
    Ok(LValue::Str((text + &s[end..]).into()))
}

/// Replaces every match with `by`, in which `$1`, `$name` and `${name}` refer to capture groups.
fn regex_replace(args: &[LValue], env: &Env<'_>) -> Outcome {
    let [LValue::Regex(pattern), LValue::Str(s), LValue::Str(by)] = args else {
        return Err(invalid_arguments());
    };
    let mut text = String::new();
    let mut end = None;
    for found in pattern.matches(s, env.work)? {
        let Some(whole) = found.get(0) else { continue };
        env.work.spend(by.len())?;
        text.push_str(&s[end.unwrap_or(0)..whole.start()]);
        for piece in pieces(by) {
            found.expand(piece, &mut text);
            check_length(text.len())?;
        }
        end = Some(whole.end());
    }
    let Some(end) = end else { return Ok(args[1].clone()) };
    Ok(LValue::Str((text + &s[end..]).into()))
}

/// Splits a replacement into pieces with at most one group each, so that the length of the result
/// can be checked after each group.
fn pieces(mut by: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let begin = if by.starts_with("$$") { 2 } else { by.chars().next()?.len_utf8() };
        let end = by[begin..].find('$').map_or(by.len(), |at| begin + at);
        let (piece, rest) = by.split_at(end);
        by = rest;
        Some(piece)
    })
}

/// Returns the bytes from `start` up to `stop`. A code point that is cut in half becomes a
/// replacement character, because all strings must be UTF-8.
fn substring(args: &[LValue]) -> Outcome {
    let [LValue::Str(s), LValue::Int(start), LValue::Int(stop)] = args else {
        return Err(invalid_arguments());
    };
    for index in [start, stop] {
        if *index < 0 {
            return Err(format!("found negative index for strSubstring: {index}"));
        }
    }
    let from = *start as usize;
    let to = *stop as usize;
    if to >= s.len() {
        return Err(format!("stop index too large for string in strSubstring: {stop}"));
    }
    if from > to {
        return Err(format!("start index too large for strSubstring: {start} > {stop}"));
    }
    Ok(LValue::Str(String::from_utf8_lossy(&s.as_bytes()[from..to]).into()))
}

/// Maps each code point, like Go. A code point that would map to several stays unchanged.
fn lower(text: &str) -> String {
    text.chars().map(|c| if c == 'İ' { 'i' } else { only(c, c.to_lowercase()) }).collect()
}

fn upper(text: &str) -> String {
    text.chars().map(|c| only(c, c.to_uppercase())).collect()
}

fn only(c: char, mut mapped: impl Iterator<Item = char>) -> char {
    match (mapped.next(), mapped.next()) {
        (Some(one), None) => one,
        _ => c,
    }
}

fn human_bytes(args: &[LValue]) -> Outcome {
    const UNITS: [&str; 7] = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
    let bytes = match args {
        [LValue::Int(n)] => *n as u64,
        [LValue::Float(f)] => truncate(*f) as u64,
        _ => return Err(invalid_arguments()),
    };
    let exponent = (libm::log(bytes.max(1) as f64) / libm::log(1000.0)).floor();
    let value = (bytes as f64 / libm::pow(1000.0, exponent) * 10.0 + 0.5).floor() / 10.0;
    let unit = UNITS[(exponent as usize).min(UNITS.len() - 1)];
    let places = usize::from(bytes >= 10 && value < 10.0);
    Ok(LValue::Str(format!("{value:.places$} {unit}").into()))
}

#[cfg(test)]
mod tests {
    use crate::lambda::tests::run;
    use crate::lambda::{Expected, LValue};

    /// A megabyte against a megabyte, or a regex that rereads the rest of the string for each
    /// match.
    #[test]
    fn work_on_texts_ends_soon() {
        let long = |text: &str, n: usize| text.repeat(n);
        let million = |c: &str| {
            let thousand = long("a", 1_000);
            let by = long(c, 1_000);
            format!("strReplace('{thousand}', 'a', '{by}', -1)")
        };
        let x = million("x");
        let y = million("y");
        for text in [
            format!("strIndexAny({x}, {y}) >= 0"),
            format!("strTrim({x}, {y}) == ''"),
            format!("strLength(regexReplace(/x.*[zw]|x/, {x}, '')) > 0"),
            format!("strLength(regexReplace(/x/, {x}, '{}')) > 0", long("$2", 10_000)),
            format!("{x} =~ /(?:[xy]?){{1000}}[zw]/"),
            format!("'{}' =~ /(?:.?){{1000}}[zw]/", long("x", 10_000)),
            format!("{x} == {x}{}", long(&format!(" AND {x} < {y}"), 10)),
        ] {
            let error = run(&text, Expected::Bool).expect_err("it takes too long");
            assert!(error.ends_with("processes too much text"), "{error:.300}");
        }
        let words = long("some words ", 3_000);
        let text = format!("strLength(regexReplace(/\\s+/, '{words}', '_'))");
        assert_eq!(
            run(&text, Expected::Int),
            Ok(LValue::Int(words.len() as i64)),
            "{}",
            words.len()
        );
    }
}
