//! Binary operators: their result types and their arithmetic.

use std::cmp::Ordering;

use model::Duration;

use super::{LKind as K, LValue as V, fast_path};
use crate::ast::BinaryOp as B;
use crate::limit::{Work, check_length};

/// The type of `left op right`; `None` if the operator does not support these types.
pub(super) fn result(op: B, left: K, right: K) -> Option<K> {
    match (op, left, right) {
        (B::And | B::Or | B::Equal | B::NotEqual, K::Bool, K::Bool)
        | (B::Match | B::NotMatch, K::Str, K::Regex) => Some(K::Bool),
        (B::Equal | B::NotEqual | B::Less | B::LessEqual | B::Greater | B::GreaterEqual, ..) => {
            let is_number = |kind| matches!(kind, K::Int | K::Float);
            let is_ordered = left == right && matches!(left, K::Str | K::Duration | K::Time);
            (is_ordered || is_number(left) && is_number(right)).then_some(K::Bool)
        }
        (B::Plus | B::Minus | B::Times | B::Divide | B::Modulo, K::Int, K::Int) => Some(K::Int),
        (B::Plus | B::Minus | B::Times | B::Divide, K::Int | K::Float, K::Int | K::Float) => {
            Some(K::Float)
        }
        (B::Plus, K::Str, K::Str) => Some(K::Str),
        (B::Plus | B::Minus, K::Duration, K::Duration)
        | (B::Times | B::Divide, K::Duration, K::Int | K::Float)
        | (B::Times, K::Int | K::Float, K::Duration)
        | (B::Minus, K::Time, K::Time) => Some(K::Duration),
        (B::Plus | B::Minus, K::Time, K::Duration) | (B::Plus, K::Duration, K::Time) => {
            Some(K::Time)
        }
        (B::Divide, K::Duration, K::Duration) => Some(K::Int),
        _ => None,
    }
}

/// Kapacitor's error for an operator that does not support these types.
#[cold]
pub(super) fn mismatch(op: B, left: K, right: K) -> String {
    let operands = [K::Bool, K::Int, K::Float, K::Str, K::Duration, K::Regex];
    if operands.into_iter().any(|other| result(op, left, other).is_some()) {
        return format!(
            "mismatched type to binary operator. got {left} {op} {right}. see bool(), int(), \
             float(), string(), duration()"
        );
    }
    let family = match op {
        _ if op.is_logical() => "logical",
        _ if op.is_comparison() => "comparison",
        _ => "math",
    };
    format!("invalid {family} operator {op} for type {left}")
}

/// Computes `left op right` for any operator except `AND` and `OR`.
pub(super) fn apply(op: B, left: &V, right: &V, work: &Work) -> Result<V, String> {
    let value = match (left, op, right) {
        (V::Float(a), _, V::Float(b)) => float(op, *a, *b),
        (V::Int(_), B::Divide | B::Modulo, V::Int(0))
        | (V::Duration(_), B::Divide, V::Int(0) | V::Duration(Duration(0))) => {
            return Err("runtime error: integer divide by zero".to_owned());
        }
        (V::Int(a), _, V::Int(b)) => int(op, *a, *b),
        (V::Int(a), _, V::Float(b)) => float(op, *a as f64, *b),
        (V::Float(a), _, V::Int(b)) => float(op, *a, *b as f64),
        (V::Str(a), B::Plus, V::Str(b)) => {
            work.spend(a.len() + b.len())?;
            check_length(a.len() + b.len())?;
            Some(V::Str([&**a, &**b].concat().into()))
        }
        (V::Str(a), _, V::Str(b)) => {
            work.spend(a.len() + b.len())?;
            compare(op, Some(a.cmp(b)))
        }
        (V::Bool(a), B::Equal | B::NotEqual, V::Bool(b)) => compare(op, Some(a.cmp(b))),
        (V::Str(text), B::Match | B::NotMatch, V::Regex(pattern)) => {
            Some(V::Bool(pattern.is_match(text, work)? == (op == B::Match)))
        }
        (V::Time(_), ..) | (.., V::Time(_)) => time(op, left, right),
        _ => duration(op, left, right),
    };
    value.ok_or_else(|| mismatch(op, left.kind(), right.kind()))
}

#[inline]
fn compare(op: B, order: Option<Ordering>) -> Option<V> {
    fast_path::holds(op, order).map(V::Bool)
}

#[inline]
pub(super) fn float(op: B, a: f64, b: f64) -> Option<V> {
    Some(V::Float(match op {
        B::Plus => a + b,
        B::Minus => a - b,
        B::Times => a * b,
        B::Divide => a / b,
        _ => return compare(op, a.partial_cmp(&b)),
    }))
}

fn int(op: B, a: i64, b: i64) -> Option<V> {
    Some(V::Int(match op {
        B::Plus => a.wrapping_add(b),
        B::Minus => a.wrapping_sub(b),
        B::Times => a.wrapping_mul(b),
        B::Divide => a.wrapping_div(b),
        B::Modulo => a.wrapping_rem(b),
        _ => return compare(op, Some(a.cmp(&b))),
    }))
}

fn time(op: B, left: &V, right: &V) -> Option<V> {
    Some(match (left, op, right) {
        (V::Time(a), B::Minus, V::Time(b)) => V::Duration(a.since(*b)),
        (V::Time(a), _, V::Time(b)) => return compare(op, Some(a.cmp(b))),
        (V::Time(a), B::Minus, V::Duration(b)) => V::Time(a.minus(*b)),
        (V::Time(a), B::Plus, V::Duration(b)) | (V::Duration(b), B::Plus, V::Time(a)) => {
            V::Time(a.plus(*b))
        }
        _ => return None,
    })
}

fn duration(op: B, left: &V, right: &V) -> Option<V> {
    Some(V::Duration(Duration(match (left, op, right) {
        (V::Duration(a), B::Plus, V::Duration(b)) => a.0.wrapping_add(b.0),
        (V::Duration(a), B::Minus, V::Duration(b)) => a.0.wrapping_sub(b.0),
        (V::Duration(a), B::Times, V::Int(n)) | (V::Int(n), B::Times, V::Duration(a)) => {
            a.0.wrapping_mul(*n)
        }
        (V::Duration(a), B::Times, V::Float(f)) | (V::Float(f), B::Times, V::Duration(a)) => {
            truncate(a.0 as f64 * f)
        }
        (V::Duration(a), B::Divide, V::Int(n)) => a.0.wrapping_div(*n),
        (V::Duration(a), B::Divide, V::Float(f)) => truncate(a.0 as f64 / f),
        (V::Duration(a), B::Divide, V::Duration(b)) => return int(op, a.0, b.0),
        (V::Duration(a), _, V::Duration(b)) => return compare(op, Some(a.cmp(b))),
        _ => return None,
    })))
}

/// Rounds toward zero. NaN and values out of range become `i64::MIN`, as in Go on amd64.
pub(super) fn truncate(value: f64) -> i64 {
    const LIMIT: f64 = 9_223_372_036_854_775_808.0;
    if (-LIMIT..LIMIT).contains(&value) { value as i64 } else { i64::MIN }
}
