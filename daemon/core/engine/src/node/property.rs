//! Property tables, and the arguments of chain and property calls.
//!
//! One table entry declares a property's name, its argument types and the field that it sets.

use std::any::Any;

use model::{Duration, Str};
use tick::{ArgType, Lambda, Signature, Value};

/// The property that every node has: errors are counted but not logged.
pub(crate) const QUIET: Signature = Signature::method("quiet", &[]);

/// A property of definition `T`: its name in scripts, and the field that it sets.
pub(crate) enum Property<T> {
    Text(&'static str, fn(&mut T) -> &mut Str),
    Duration(&'static str, fn(&mut T) -> &mut Duration),
    Int(&'static str, fn(&mut T) -> &mut i64),
    Float(&'static str, fn(&mut T) -> &mut f64),
    Bool(&'static str, fn(&mut T) -> &mut bool),
    Lambda(&'static str, fn(&mut T) -> &mut Option<Lambda>),
    /// One argument of any type.
    Any(&'static str, fn(&mut T) -> &mut Option<Value>),
    /// No arguments; sets the field to true.
    Flag(&'static str, fn(&mut T) -> &mut bool),
    /// Any number of strings.
    Texts(&'static str, fn(&mut T) -> &mut Vec<Str>),
    /// Any number of arguments of any type.
    Values(&'static str, fn(&mut T) -> &mut Vec<Value>),
    /// A key and a value; each call appends one pair.
    Pair(&'static str, fn(&mut T) -> &mut Vec<(Str, Str)>),
    /// Any other signature, with the function that applies it.
    Custom(Signature, fn(&mut T, Args<'_>)),
}

impl<T> Property<T> {
    pub(crate) fn signature(&self) -> Signature {
        match *self {
            Self::Text(name, _) => Signature::field(name, ArgType::String),
            Self::Duration(name, _) => Signature::field(name, ArgType::Duration),
            Self::Int(name, _) => Signature::field(name, ArgType::Int),
            Self::Float(name, _) => Signature::field(name, ArgType::Float),
            Self::Bool(name, _) => Signature::field(name, ArgType::Bool),
            Self::Lambda(name, _) => Signature::field(name, ArgType::Lambda),
            Self::Any(name, _) => Signature::field(name, ArgType::Any),
            Self::Flag(name, _) => Signature::method(name, &[]),
            Self::Texts(name, _) => Signature::variadic(name, &[], ArgType::String),
            Self::Values(name, _) => Signature::variadic(name, &[], ArgType::Any),
            Self::Pair(name, _) => Signature::method(name, &[ArgType::String, ArgType::String]),
            Self::Custom(signature, _) => signature,
        }
    }

    pub(crate) fn set(&self, node: &mut T, args: Args<'_>) {
        match self {
            Self::Text(_, field) => *field(node) = args.str(0),
            Self::Duration(_, field) => *field(node) = args.duration(0),
            Self::Int(_, field) => *field(node) = args.int(0),
            Self::Float(_, field) => *field(node) = args.float(0),
            Self::Bool(_, field) => *field(node) = matches!(args.0, [Value::Bool(true)]),
            Self::Lambda(_, field) => *field(node) = args.lambdas().pop(),
            Self::Any(_, field) => *field(node) = args.0.first().cloned(),
            Self::Flag(_, field) => *field(node) = true,
            Self::Texts(_, field) => *field(node) = args.strs(0),
            Self::Values(_, field) => *field(node) = args.0.to_vec(),
            Self::Pair(_, field) => field(node).push((args.str(0), args.str(1))),
            Self::Custom(_, apply) => apply(node, args),
        }
    }
}

/// A property table with the type of its definition erased.
pub(crate) trait Properties: Sync {
    fn signatures(&self) -> Vec<Signature>;

    fn set(&self, definition: &mut dyn Any, name: &str, args: Args<'_>);
}

impl<T: Any> Properties for &[Property<T>] {
    fn signatures(&self) -> Vec<Signature> {
        self.iter().map(Property::signature).chain([QUIET]).collect()
    }

    fn set(&self, definition: &mut dyn Any, name: &str, args: Args<'_>) {
        if let Some(property) = self.iter().find(|property| property.signature().name == name) {
            property.set(
                definition.downcast_mut().expect("a kind has the table of its definition"),
                args,
            );
        }
    }
}

/// Arguments that match the signature of their call. For an index or type that the signature does
/// not guarantee, the accessors return a zero value.
#[derive(Clone, Copy)]
pub(crate) struct Args<'a>(pub(crate) &'a [Value]);

impl Args<'_> {
    pub(crate) fn str(self, i: usize) -> Str {
        if let Some(Value::String(text)) = self.0.get(i) { text.clone() } else { Str::default() }
    }

    /// All arguments from index `from` on.
    pub(crate) fn strs(self, from: usize) -> Vec<Str> {
        (from..self.0.len()).map(|i| self.str(i)).collect()
    }

    pub(crate) fn int(self, i: usize) -> i64 {
        if let Some(Value::Int(number)) = self.0.get(i) { *number } else { 0 }
    }

    pub(crate) fn float(self, i: usize) -> f64 {
        if let Some(Value::Float(number)) = self.0.get(i) { *number } else { 0.0 }
    }

    pub(crate) fn number(self, i: usize) -> f64 {
        if let Some(Value::Int(number)) = self.0.get(i) { *number as f64 } else { self.float(i) }
    }

    pub(crate) fn duration(self, i: usize) -> Duration {
        if let Some(Value::Duration(duration)) = self.0.get(i) { *duration } else { Duration(0) }
    }

    /// The only argument.
    pub(crate) fn lambda(self) -> Result<Lambda, &'static str> {
        self.lambdas().pop().ok_or("must provide an expression")
    }

    /// The arguments that are lambdas.
    pub(crate) fn lambdas(self) -> Vec<Lambda> {
        let lambda =
            |arg: &Value| if let Value::Lambda(lambda) = arg { Some(lambda.clone()) } else { None };
        self.0.iter().filter_map(lambda).collect()
    }
}
