//! How values are ordered, and which point `min`, `max`, `first` and `last` select. Ties follow the
//! original.

use std::cmp::Ordering::{self, Equal, Greater, Less};

use model::{Time, Value};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Selector {
    /// The earliest point with the smallest value.
    Min,
    /// The earliest point with the greatest value.
    Max,
    /// The earliest point. At equal times the greater value wins, but false wins over true.
    First,
    /// The latest point. At equal times the greater value wins.
    Last,
}

impl Selector {
    /// True if a point replaces the best one so far. Each is given as its value and its time.
    pub(crate) fn prefers(self, point: (&Value, Time), best: (&Value, Time)) -> bool {
        let (value, time) = point;
        let (best_value, best_time) = best;
        let by_value = order(value, best_value);
        let by_time = time.cmp(&best_time);
        match (self, by_time) {
            (Self::Min | Self::Max, Less) if by_value == Some(Equal) => true,
            (Self::Min, _) => by_value == Some(Less),
            (Self::First, Equal) if matches!(value, Value::Bool(_)) => by_value == Some(Less),
            (Self::Max, _) | (_, Equal) => by_value == Some(Greater),
            (Self::First, _) => by_time == Less,
            (Self::Last, _) => by_time == Greater,
        }
    }
}

/// Compares values of the same type. Returns `None` for NaN and for different types.
pub(crate) fn order(a: &Value, b: &Value) -> Option<Ordering> {
    match (a, b) {
        (Value::Float(a), Value::Float(b)) => a.partial_cmp(b),
        (Value::Int(a), Value::Int(b)) => Some(a.cmp(b)),
        (Value::Str(a), Value::Str(b)) => Some(a.cmp(b)),
        (Value::Bool(a), Value::Bool(b)) => Some(a.cmp(b)),
        _ => None,
    }
}

/// Like [`order`], but total, for sorting.
pub(crate) fn total_order(a: &Value, b: &Value) -> Ordering {
    order(a, b).unwrap_or_else(|| match (a, b) {
        (Value::Float(a), Value::Float(b)) => a.total_cmp(b),
        _ => Equal,
    })
}
