//! `isPresent` and `if`.

use super::function::{Body, Function, Signature, function};
use super::{LKind as K, LValue};

pub(super) const IS_PRESENT: &str = "isPresent";

const PRESENT: &[Signature] = &[
    (&[K::Bool], K::Bool),
    (&[K::Int], K::Bool),
    (&[K::Float], K::Bool),
    (&[K::Str], K::Bool),
    (&[K::Missing], K::Bool),
];

const CHOICE: &[Signature] = &[
    (&[K::Bool, K::Bool, K::Bool], K::Bool),
    (&[K::Bool, K::Int, K::Int], K::Int),
    (&[K::Bool, K::Float, K::Float], K::Float),
    (&[K::Bool, K::Str, K::Str], K::Str),
    (&[K::Bool, K::Duration, K::Duration], K::Duration),
    (&[K::Bool, K::Time, K::Time], K::Time),
    (&[K::Bool, K::Regex, K::Regex], K::Regex),
];

pub(super) const ALL: &[Function] = &[
    function(
        IS_PRESENT,
        PRESENT,
        Body::Pure(|args| Ok((!matches!(args, [LValue::Missing])).into())),
    ),
    // As in Kapacitor, `if` evaluates both values, so stateful functions see every point.
    function("if", CHOICE, Body::Choice),
];

/// The index of the argument that `if` does not select. Errors in that argument are ignored.
pub(super) fn unselected(args: &[LValue]) -> Option<usize> {
    match args.first()? {
        LValue::Bool(true) => Some(2),
        LValue::Bool(false) => Some(1),
        _ => None,
    }
}

/// Replaces a missing unselected argument with the selected one, so that a signature matches.
pub(super) fn fill_unselected(args: &mut [LValue]) {
    if let [LValue::Bool(true), selected, other @ LValue::Missing]
    | [LValue::Bool(false), other @ LValue::Missing, selected] = args
    {
        *other = selected.clone();
    }
}

#[cfg(test)]
mod tests {
    use crate::lambda::Expected;
    use crate::lambda::tests::{run, shown};

    #[test]
    fn the_unselected_argument_of_if_may_be_missing_or_fail() {
        let gone = "! Cannot call function \"if\" arguments \"gone\", \"gone\" are missing, values";
        for (text, expect) in [
            ("if(isPresent(\"gone\"), \"gone\", 0.0)", "f0"),
            ("if(isPresent(\"i\"), 1, \"gone\")", "i1"),
            ("if(isPresent(\"gone\"), \"gone\" * 2.0, 0.5) + 1.0", "f1.5"),
            ("if(isPresent(\"gone\"), \"gone\", 0.0) > 1.0 OR spread(1.0) > 0.0", "false"),
            ("if(FALSE, 1 / 0, 7)", "i7"),
            ("if(isPresent(\"gone\"), \"gone\", \"gone\")", gone),
            (
                "if(TRUE, \"gone\", 0.0)",
                "! Cannot call function \"if\" argument \"gone\" is missing",
            ),
            ("if(TRUE, 1 / 0, 7)", "! Failed to handle 2 argument"),
        ] {
            let got = run(text, Expected::Any).map_or_else(|e| format!("! {e}"), |v| shown(&v));
            assert!(got.starts_with(expect), "{text}: {got}");
        }
    }
}
