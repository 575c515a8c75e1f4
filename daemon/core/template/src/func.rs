//! The functions of templates.

mod compare;
mod element;
pub(crate) mod escape;
mod humanize;
pub(crate) mod printf;

use crate::datum::Datum;
use crate::print::{spaced, sprint};
use crate::{Mode, json};
use Arity::{AtLeast, Exactly};

pub(crate) struct Function {
    pub(crate) name: &'static str,
    arity: Arity,
    /// Requires arguments that passed [`Function::check_count`].
    pub(crate) call: Call,
}

type Call = for<'a> fn(&[Datum<'a>]) -> Result<Datum<'a>, String>;

#[derive(Clone, Copy)]
enum Arity {
    Exactly(usize),
    AtLeast(usize),
}

const fn function(name: &'static str, arity: Arity, call: Call) -> Function {
    Function { name, arity, call }
}

const FUNCTIONS: &[Function] = &[
    // The evaluator short-circuits `and` and `or`. They are called only if the last argument
    // decides.
    function("and", AtLeast(1), |args| Ok(args[args.len() - 1].clone())),
    function("or", AtLeast(1), |args| Ok(args[args.len() - 1].clone())),
    function("not", Exactly(1), |args| Ok(Datum::bool(!args[0].is_true()))),
    function("eq", AtLeast(1), |args| compare::equals_any(&args[0], &args[1..]).map(Datum::bool)),
    function("ne", Exactly(2), |args| Ok(Datum::bool(!compare::eq(&args[0], &args[1])?))),
    function("lt", Exactly(2), |args| Ok(Datum::bool(compare::lt(&args[0], &args[1])?))),
    function("le", Exactly(2), |args| Ok(Datum::bool(compare::le(&args[0], &args[1])?))),
    function("gt", Exactly(2), |args| Ok(Datum::bool(!compare::le(&args[0], &args[1])?))),
    function("ge", Exactly(2), |args| Ok(Datum::bool(!compare::lt(&args[0], &args[1])?))),
    function("index", AtLeast(1), |args| element::index(&args[0], &args[1..])),
    function("slice", AtLeast(1), |args| element::slice(&args[0], &args[1..])),
    function("len", Exactly(1), |args| element::len(&args[0])),
    function("html", AtLeast(0), |args| Ok(Datum::text(escape::html(&sprint(args))))),
    function("js", AtLeast(0), |args| Ok(Datum::text(escape::js(&sprint(args))))),
    function("urlquery", AtLeast(0), |args| Ok(Datum::text(escape::query(&sprint(args))))),
    function("print", AtLeast(0), |args| Ok(Datum::text(sprint(args)))),
    function("println", AtLeast(0), |args| Ok(Datum::text(spaced(args.iter()) + "\n"))),
    function("printf", AtLeast(1), |args| {
        printf::sprintf(args[0].as_str()?, &args[1..]).map(Datum::text)
    }),
    function("humanize", Exactly(1), |args| humanize::number(&args[0]).map(Datum::text)),
    function("humanizeBytes", Exactly(1), |args| humanize::bytes(&args[0]).map(Datum::text)),
    function("humanizeDuration", Exactly(1), |args| humanize::duration(&args[0]).map(Datum::text)),
    function("json", Exactly(1), |args| Ok(Datum::text(json::compact(&args[0])? + "\n"))),
    function("jsonCompact", Exactly(1), |args| json::compact(&args[0]).map(Datum::text)),
];

impl Function {
    pub(crate) fn find(name: &str, mode: Mode) -> Option<&'static Self> {
        let name = match (name, mode) {
            ("json" | "jsonCompact", Mode::Text) => return None,
            // HTML mode escapes every value; do not escape it twice.
            ("html", Mode::Html) => "print",
            _ => name,
        };
        FUNCTIONS.iter().find(|function| function.name == name)
    }

    pub(crate) fn check_count(&self, got: usize) -> Result<(), String> {
        let want = match self.arity {
            Exactly(want) if got != want => want.to_string(),
            AtLeast(want) if got < want => format!("at least {want}"),
            _ => return Ok(()),
        };
        Err(format!("wrong number of args for {}: want {want} got {got}", self.name))
    }
}
