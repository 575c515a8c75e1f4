//! The list of functions, their signatures, and how they are called.

use jiff::civil::DateTime;

use super::stateful::{FunctionState, Memory};
use super::{
    Env, LKind, LValue, Reduction, aggregate, choose, convert, math, rate, stateful, text, time,
};
use crate::ast::Call;
use crate::promql_advice;

#[derive(Debug)]
pub(super) struct Function {
    pub(super) name: &'static str,
    pub(super) signatures: &'static [Signature],
    pub(super) body: Body,
}

/// The types of the arguments and of the result.
pub(super) type Signature = (&'static [LKind], LKind);

pub(super) type Outcome = Result<LValue, String>;

/// The implementation of a function. It only gets arguments that match one of its signatures.
#[derive(Clone, Copy, Debug)]
pub(super) enum Body {
    Pure(fn(&[LValue]) -> Outcome),
    Env(fn(&[LValue], &Env<'_>) -> Outcome),
    Stateful(fn(&[LValue], &mut Memory, &Env<'_>) -> Outcome),
    /// `if`: the argument that it does not select may fail or be missing.
    Choice,
    /// `rate`: its result is computed before the evaluation.
    Rate,
    /// A rolling aggregate: the caller of the lambda computes its result.
    Aggregate(Reduction),
    Float(fn(f64) -> f64),
    Floats(fn(f64, f64) -> f64),
    Bessel(fn(i32, f64) -> f64),
    Text(fn(&str) -> LValue),
    /// Reads each string once.
    Texts(fn(&str, &str) -> LValue),
    /// Reads the second string, a set of characters, for each character of the first.
    CharSet(fn(&str, &str) -> LValue),
    /// A part of a time in the member's zone.
    TimePart(fn(DateTime) -> i64),
}

/// Bessel functions loop once per order, so larger orders are clamped to this.
const MAX_BESSEL_ORDER: i64 = 1_000_000;

pub(super) const fn function(
    name: &'static str,
    signatures: &'static [Signature],
    body: Body,
) -> Function {
    Function { name, signatures, body }
}

pub(super) fn all() -> impl Iterator<Item = &'static Function> {
    let families = [
        convert::ALL,
        math::ALL,
        text::ALL,
        time::ALL,
        stateful::ALL,
        rate::ALL,
        aggregate::ALL,
        choose::ALL,
    ];
    families.into_iter().flatten()
}

/// Finds the function for a call. Rejects an unknown name or a wrong number of arguments, because
/// the call would fail for every point. `extra` lists the functions of [`super::Extra`].
pub(super) fn resolve(call: &Call, extra: &[(&str, LKind)]) -> Result<&'static Function, String> {
    let name = &*call.name;
    let count = call.args.len();
    let extra: Vec<&str> = extra.iter().map(|(name, _)| *name).collect();
    if extra.contains(&name) {
        return Err(format!("function {name:?} takes no arguments"));
    }
    let Some(function) = all().find(|function| function.name == name) else {
        if let Some(advice) = promql_advice::for_promql(name) {
            return Err(format!("undefined function: {name:?} ({advice})"));
        }
        let near = model::nearest(name, extra.into_iter().chain(all().map(|known| known.name)));
        let hint = near.map_or_default(|near| format!(", did you mean {near:?}?"));
        return Err(format!("undefined function: {name:?}{hint}"));
    };
    rate::check_argument(call)?;
    aggregate::check_arguments(call)?;
    if function.signatures.iter().all(|(kinds, _)| kinds.len() != count) {
        return Err(function.cannot_call_with(&format!("{count} arguments")));
    }
    Ok(function)
}

impl Function {
    pub(super) fn accepts(&self, args: &[LValue]) -> bool {
        self.signatures.iter().any(|(kinds, _)| {
            kinds.len() == args.len()
                && kinds.iter().zip(args).all(|(kind, arg)| *kind == arg.kind())
        })
    }

    /// The result type for arguments of these types.
    pub(super) fn result(&self, args: &[LKind]) -> Option<LKind> {
        self.signatures.iter().find(|(kinds, _)| *kinds == args).map(|(_, result)| *result)
    }

    /// Calls the function with arguments that it [accepts](Self::accepts).
    pub(super) fn call(
        &self,
        args: &[LValue],
        state: &mut FunctionState,
        env: &Env<'_>,
    ) -> Outcome {
        use LValue as V;
        Ok(match (self.body, args) {
            (Body::Pure(body), _) => return body(args),
            (Body::Env(body), _) => return body(args, env),
            (Body::Stateful(body), _) => return body(args, state.memory(), env),
            (Body::Choice, [V::Bool(true), value, _] | [V::Bool(false), _, value]) => value.clone(),
            (Body::Float(body), [V::Float(x)]) => V::Float(body(*x)),
            (Body::Floats(body), [V::Float(x), V::Float(y)]) => V::Float(body(*x, *y)),
            (Body::Bessel(body), [V::Int(order), V::Float(x)]) => {
                V::Float(body(*order.clamp(&-MAX_BESSEL_ORDER, &MAX_BESSEL_ORDER) as i32, *x))
            }
            (Body::Text(body), [V::Str(s)]) => body(s),
            (Body::Texts(body), [V::Str(s), V::Str(t)]) => {
                env.work.spend(s.len() + t.len())?;
                body(s, t)
            }
            (Body::CharSet(body), [V::Str(s), V::Str(set)]) => {
                env.work.spend(s.len() * set.len())?;
                body(s, set)
            }
            (Body::TimePart(body), [V::Time(time)]) => {
                V::Int(body(env.zone.to_datetime(time.to_timestamp())))
            }
            _ => return Err(invalid_arguments()),
        })
    }

    /// Kapacitor's error for a call that matches no signature.
    pub(super) fn cannot_call_with(&self, arguments: &str) -> String {
        let signature = |(kinds, _): &Signature| {
            format!("({})", kinds.iter().map(LKind::to_string).collect::<Vec<_>>().join(","))
        };
        let mut all: Vec<String> = self.signatures.iter().map(signature).collect();
        all.sort_unstable();
        let name = self.name;
        let all = all.join(", ");
        format!("Cannot call function {name:?} with {arguments}, available signatures are [{all}].")
    }
}

/// The error for arguments that a signature allows but the body does not handle, which is a bug.
#[cold]
pub(super) fn invalid_arguments() -> String {
    "invalid arguments".to_owned()
}
