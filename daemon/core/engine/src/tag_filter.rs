//! The tag values that a condition requires, so that the index can find the tasks that want a
//! point.
//!
//! A match is necessary but not sufficient: the task still evaluates the condition.

use std::collections::{BTreeMap, BTreeSet};

use model::Str;
use tick::Lambda;
use tick::ast::{BinaryOp, Expr, ExprKind};
use tick::lambda::{Compiled, Expected};

/// The accepted values for each tag. An empty filter accepts everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TagFilter(BTreeMap<Str, BTreeSet<Str>>);

impl TagFilter {
    /// Returns a filter that every point satisfying the condition passes. Returns `None` for a
    /// stateful condition, which must see all points.
    pub(crate) fn from_condition(condition: &Lambda) -> Option<Self> {
        let code = Compiled::new(condition, Expected::Bool).ok()?;
        (!code.is_stateful()).then(|| Self::from_expression(&condition.expr))
    }

    fn from_expression(expr: &Expr) -> Self {
        match &expr.kind {
            ExprKind::Lambda(inner) => Self::from_expression(inner),
            ExprKind::Binary { op, left, right, .. } => match (op, &left.kind, &right.kind) {
                (BinaryOp::And, ..) => {
                    Self::from_expression(left).and(Self::from_expression(right))
                }
                (BinaryOp::Or, ..) => Self::from_expression(left).or(Self::from_expression(right)),
                (BinaryOp::Equal, ExprKind::Reference(tag), ExprKind::String { value, .. })
                | (BinaryOp::Equal, ExprKind::String { value, .. }, ExprKind::Reference(tag))
                    if &**tag != "time" =>
                {
                    Self([(tag.clone(), [value.clone()].into())].into())
                }
                _ => Self::default(),
            },
            _ => Self::default(),
        }
    }

    /// The filter for `self AND other`.
    pub fn and(mut self, other: Self) -> Self {
        for (tag, values) in other.0 {
            match self.0.get_mut(&tag) {
                Some(known) => known.retain(|value| values.contains(value)),
                None => {
                    self.0.insert(tag, values);
                }
            }
        }
        self
    }

    /// The filter for `self OR other`.
    pub(crate) fn or(self, mut other: Self) -> Self {
        let both = |(tag, values): (Str, BTreeSet<Str>)| {
            let mut less = other.0.remove(&tag)?;
            let mut more = values;
            if less.len() > more.len() {
                std::mem::swap(&mut less, &mut more);
            }
            more.extend(less);
            Some((tag, more))
        };
        Self(self.0.into_iter().filter_map(both).collect())
    }

    /// Drops the conditions on all other tags.
    pub(crate) fn only(mut self, keeps: impl Fn(&Str) -> bool) -> Self {
        self.0.retain(|tag, _| keeps(tag));
        self
    }

    /// The accepted values by tag. The index can use any one of the tags.
    pub fn tags(self) -> impl Iterator<Item = (Str, BTreeSet<Str>)> {
        self.0.into_iter()
    }
}

impl FromIterator<(Str, BTreeSet<Str>)> for TagFilter {
    fn from_iter<Tags: IntoIterator<Item = (Str, BTreeSet<Str>)>>(tags: Tags) -> Self {
        Self(tags.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_condition_asks_for_values_of_tags() {
        for (condition, asks) in [
            (r#""host" == 'a'"#, Some("host=a")),
            (r#"'a' == "host""#, Some("host=a")),
            (r#""host" == 'a' OR ("host" == 'b' OR "host" == 'c')"#, Some("host=a,b,c")),
            (r#""host" == 'a' OR "dc" == 'x'"#, Some("")),
            (r#""host" == 'a' OR "v" > 1.0"#, Some("")),
            (r#""host" == 'a' AND "v" > 1.0 AND "dc" == 'x'"#, Some("dc=x host=a")),
            (r#"("host" == 'a' OR "host" == 'b') AND "host" == 'b'"#, Some("host=b")),
            (r#""host" == 'a' AND "host" == 'b'"#, Some("host=")),
            (
                r#"("host" == 'a' AND "dc" == 'x') OR ("dc" == 'y' AND "host" == 'a')"#,
                Some("dc=x,y host=a"),
            ),
            (r#"!("host" == 'a')"#, Some("")),
            (r#""host" != 'a'"#, Some("")),
            (r#""host" =~ /a/"#, Some("")),
            (r#""cores" == 4"#, Some("")),
            (r#""time" == 'a'"#, Some("")),
            (r#"if("host" == 'a', TRUE, FALSE)"#, Some("")),
            ("TRUE", Some("")),
            (r#""host" == 'a' AND count() > 5"#, None),
            (r#""host" == 'a' AND sigma("v") > 2.0"#, None),
        ] {
            let lambda = tick::parse_lambda(condition).expect("a lambda");
            let text = TagFilter::from_condition(&lambda).map(|filter| {
                let one = |(tag, values): (Str, BTreeSet<Str>)| {
                    let values: Vec<&str> = values.iter().map(|value| &**value).collect();
                    format!("{tag}={}", values.join(","))
                };
                filter.tags().map(one).collect::<Vec<_>>().join(" ")
            });
            assert_eq!(text.as_deref(), asks, "{condition}");
        }
    }
}
