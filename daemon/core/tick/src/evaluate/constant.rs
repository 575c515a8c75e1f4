//! Computes arithmetic outside lambdas with the lambda engine.

use jiff::tz::TimeZone;
use model::{Fields, Tags, Time};

use crate::Diagnostic;
use crate::ast::Lambda;
use crate::lambda::{Compiled, Env, Expected, FunctionState, LValue, PointScope};
use crate::limit::Work;
use crate::value::Value;

/// Returns the value of a resolved expression. A reference is an error, usually a missing
/// `lambda:`. `now()` is 1970 here, so that the result depends only on the script.
pub(crate) fn evaluate(lambda: &Lambda) -> Result<Value, Diagnostic> {
    if let Some((name, pos)) = lambda.expr.references().next() {
        let hint = "fields can only be used in a lambda: write lambda: …";
        return Err(super::undefined(name, &[], pos).with_hint(hint));
    }
    let pos = lambda.expr.pos;
    let compiled = Compiled::new(lambda, Expected::Raw).map_err(|e| Diagnostic::new(pos, e))?;
    let scope = PointScope { fields: &Fields::empty(), tags: &Tags::empty(), time: Time(0) };
    let env = Env { now: Time(0), zone: &TimeZone::UTC, seed: 0, work: &Work::default() };
    let value = compiled.eval(&mut FunctionState::default(), &scope, &env);
    Ok(match value.map_err(|e| Diagnostic::new(pos, e))? {
        LValue::Bool(value) => Value::Bool(value),
        LValue::Int(value) => Value::Int(value),
        LValue::Float(value) => Value::Float(value),
        LValue::Str(value) => Value::String(value),
        LValue::Duration(value) => Value::Duration(value),
        other => {
            let text = format!("expression returned unexpected type {}", other.kind());
            return Err(Diagnostic::new(pos, text));
        }
    })
}
