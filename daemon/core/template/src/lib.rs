//! The parts of Go's `text/template` and `html/template` that alerts and nodes need.
//!
//! Layer 1. A [`Template`] is parsed once and rendered with an [`Object`] as its data. Rendering is
//! limited in depth, steps and output size; exceeding a limit is an ordinary error. The time zone
//! of `.Local` is passed in with [`Template::in_zone`].
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod datum;
mod exec;
mod float_format;
mod func;
mod html;
mod insertions;
mod json;
mod lex;
mod parse;
mod print;
mod quote;
mod template;
#[cfg(test)]
mod tests;
mod time_format;
mod tree;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use insertions::Insertion;
pub use template::Template;

/// Selects the escaping and the available functions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// `text/template`: nothing is escaped.
    Text,
    /// `text/template` with the functions `json` and `jsonCompact`: inline templates of `httppost`.
    TextWithJson,
    /// `html/template`: escapes by context, and has the functions `json` and `jsonCompact`.
    Html,
}

/// A value that is passed to a template. Each variant behaves like the corresponding Go type.
#[derive(Clone)]
pub enum Value {
    Nil,
    Bool(bool),
    Int(i64),
    Float(f64),
    Str(Arc<str>),
    /// `time.Time` in UTC, in nanoseconds since the Unix epoch.
    Time(i64),
    /// `time.Duration`, in nanoseconds.
    Duration(i64),
    /// A number with a name, such as a level. Prints as the name, and equals both.
    Named {
        number: i64,
        name: &'static str,
        /// The name of the Go type.
        type_name: &'static str,
    },
    List(Arc<[Value]>),
    /// A map with values of any type. `index` of a missing key prints `<no value>`.
    Map(Arc<BTreeMap<String, Value>>),
    /// A map whose values are all [`Value::Str`]. `index` of a missing key is the empty string.
    Tags(Arc<BTreeMap<String, Value>>),
    Object(Arc<dyn Object + Send + Sync>),
}

/// A struct whose fields are computed when a template reads them.
pub trait Object {
    /// Field names in declaration order, which is the order `json` prints them in.
    fn fields(&self) -> &'static [&'static str];

    /// The field's value; `None` for an unknown name.
    fn field(&self, name: &str) -> Option<Value>;

    /// The name of the Go type, for errors: `can't evaluate field X in type alert.AlertData`.
    fn type_name(&self) -> &'static str {
        "struct"
    }

    /// The key that `json` writes for a field.
    fn json_name(&self, name: &'static str) -> &'static str {
        name
    }

    /// True if `json` leaves a field out, as Go does for an empty one with `omitempty`.
    fn json_omits(&self, _name: &str) -> bool {
        false
    }
}
