//! Evaluates pipelines: operands, fields, and calls of functions and methods.

use super::{RenderError, Renderer, time};
use crate::Value;
use crate::datum::Datum;
use crate::func::Function;
use crate::tree::{Operand, Pipeline, Span, Term};

/// The arguments of a command: its remaining terms, then the value of the previous command.
#[derive(Default)]
struct Arguments<'a> {
    terms: &'a [Term],
    piped: Option<Datum<'a>>,
}

impl Arguments<'_> {
    fn count(&self) -> usize {
        self.terms.len() + usize::from(self.piped.is_some())
    }
}

type Evaluated<'a> = Result<Datum<'a>, RenderError>;

impl<'a> Renderer<'a> {
    /// Evaluates a pipeline and sets its variable.
    pub(super) fn pipeline(&mut self, pipeline: &'a Pipeline, dot: &Datum<'a>) -> Evaluated<'a> {
        let mut piped = None;
        for command in &pipeline.commands {
            let (first, terms) = command.split_first().expect("a command has a term");
            let value = self.term(first, dot, Arguments { terms, piped })?;
            if matches!(first.operand, Operand::Literal(Value::Nil)) {
                return Err(self.error("nil is not a command"));
            }
            piped = Some(if value.is_nil() { Datum::Missing } else { value });
        }
        let value = piped.unwrap_or(Datum::Missing);
        // Only a range has two variables, and it sets them in each iteration.
        if let [name] = &pipeline.variables[..] {
            self.set(name, &value, pipeline.assigns)?;
        }
        Ok(value)
    }

    /// Evaluates a term. The arguments go to its last field, or to its operand if it has none.
    fn term(&mut self, term: &'a Term, dot: &Datum<'a>, args: Arguments<'a>) -> Evaluated<'a> {
        let Some((last, fields)) = term.fields.split_last() else {
            return self.operand(term, dot, args);
        };
        let mut value = self.operand(term, dot, Arguments::default())?;
        self.locate(term.span);
        for (index, name) in fields.iter().enumerate() {
            if args.count() == 0
                && let Some(entry) = dotted_entry(&value, &term.fields[index..])
            {
                return Ok(entry);
            }
            value = self.field(&value, name, dot, Arguments::default())?;
        }
        self.field(&value, last, dot, args)
    }

    fn operand(&mut self, term: &'a Term, dot: &Datum<'a>, args: Arguments<'a>) -> Evaluated<'a> {
        self.locate(term.span);
        match &term.operand {
            Operand::Function(function) => self.function(function, term.span, dot, args),
            _ if args.count() > 0 => {
                Err(self
                    .error(format_args!("can't give argument to non-function {}", self.at.text)))
            }
            Operand::Dot => Ok(dot.clone()),
            Operand::Int(value) => Ok(Datum::Int(*value)),
            Operand::Literal(value) => {
                if let Some(tracker) = &mut self.tracker {
                    tracker.handle_literal(value);
                }
                Ok(value.into())
            }
            Operand::Variable(name) => self.variable(name).cloned(),
            Operand::Pipeline(pipeline) => self.pipeline(pipeline, dot),
        }
    }

    /// Reads a map entry or a struct field, or calls a method.
    fn field(
        &mut self,
        value: &Datum<'a>,
        name: &str,
        dot: &Datum<'a>,
        args: Arguments<'a>,
    ) -> Evaluated<'a> {
        let unknown = || format!("can't evaluate field {name} in type {}", value.type_name());
        let message = match value {
            Datum::Missing => return Ok(Datum::Missing),
            Datum::Value(Value::Nil) => format!("nil pointer evaluating interface {{}}.{name}"),
            Datum::Value(Value::Map(map) | Value::Tags(map)) => match args.count() {
                0 => return Ok(map.get(name).map_or(Datum::Missing, Datum::from)),
                _ => format!("{name} is not a method but has arguments"),
            },
            _ if let Some(object) = value.object() => match object.field(name).map(Datum::Value) {
                None => {
                    return Err(RenderError { is_unknown_field: true, ..self.error(unknown()) });
                }
                Some(_) if args.count() > 0 => {
                    format!("{name} has arguments but cannot be invoked as function")
                }
                Some(field) if field.object().is_some() => return Ok(field),
                Some(field) => return self.spend(field.weight()).map(|()| field),
            },
            _ => {
                let at = self.at;
                let terms =
                    args.terms.iter().map(|term| self.term(term, dot, Arguments::default()));
                let values: Vec<_> = terms.chain(args.piped.map(Ok)).collect::<Result<_, _>>()?;
                self.at = at;
                self.spend(values.iter().map(Datum::weight).sum())?;
                match time::call(value, name, &values, &self.template.zone) {
                    Ok(Some(result)) => return Ok(result),
                    Ok(None) => unknown(),
                    Err(message) => message,
                }
            }
        };
        Err(self.error(message))
    }

    fn function(
        &mut self,
        function: &Function,
        span: Span,
        dot: &Datum<'a>,
        args: Arguments<'a>,
    ) -> Evaluated<'a> {
        self.spend(0)?;
        function.check_count(args.count()).map_err(|message| self.error(message))?;
        let mut values = Vec::with_capacity(args.count());
        for term in args.terms {
            let value = self.term(term, dot, Arguments::default())?;
            match function.name {
                "and" if !value.is_true() => return Ok(value),
                "or" if value.is_true() => return Ok(value),
                "printf" if values.is_empty() => self.check_format(&value, term)?,
                _ => {}
            }
            values.push(value);
        }
        values.extend(args.piped);
        self.spend(values.iter().map(Datum::weight).sum())?;
        let result = (function.call)(&values).map_err(|message| {
            self.locate(Span {
                end: args.terms.last().map_or(span.end, |last| last.span.end),
                ..span
            });
            self.error(format_args!("error calling {}: {message}", function.name))
        })?;
        let tracker = self.tracker.as_mut();
        let tracked =
            tracker.map_or(0, |tracker| tracker.handle_call(function.name, &values, &result));
        self.spend(result.weight() + tracked)?;
        Ok(result)
    }

    /// Checks that the format of `printf` is a string.
    fn check_format(&self, value: &Datum<'a>, term: &Term) -> Result<(), RenderError> {
        let Err(wrong_type) = value.as_str() else { return Ok(()) };
        Err(self.error(match term.operand {
            Operand::Literal(Value::Nil) => "cannot assign nil to string".to_owned(),
            Operand::Literal(_) | Operand::Int(_) => {
                format!("expected string; found {}", self.at.text)
            }
            _ => wrong_type,
        }))
    }
}

/// Reads `.a.b` as the key `a.b` of a map that has no key `a`. That is how `join` names its fields.
/// Tags are left out, because the IDs of existing alerts would change.
fn dotted_entry<'a>(value: &Datum<'a>, names: &[Box<str>]) -> Option<Datum<'a>> {
    let Datum::Value(Value::Map(map)) = value else { return None };
    if map.contains_key(&**names.first()?) {
        return None;
    }
    map.get(&names.join(".")).map(Datum::from)
}
