//! The interface through which the engine describes its nodes and builds them for a script.
//!
//! The evaluator checks names, operators and arguments against the engine's tables, so a
//! [`Builder`] only gets arguments that match its [`Signature`]s.

use crate::ast::Pos;
use crate::script_facts::TaskType;
use crate::value::{NodeRef, Value};

/// The type of an argument, or of the field that a property sets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, strum::AsRefStr)]
#[strum(serialize_all = "lowercase")]
pub enum ArgType {
    String,
    Int,
    Float,
    /// An int or a float.
    Number,
    Bool,
    Duration,
    Regex,
    Lambda,
    Node,
    /// Any value; the builder checks it.
    Any,
}

impl ArgType {
    /// True if the value has this type. Values are never converted, not even an int to a float.
    pub(crate) fn accepts(self, value: &Value) -> bool {
        match self {
            Self::Any => true,
            Self::Number => matches!(value, Value::Int(_) | Value::Float(_)),
            _ => self.as_ref() == value.type_name(),
        }
    }
}

/// The name and arguments of a chain method or property.
#[derive(Clone, Copy, Debug)]
pub struct Signature {
    /// The name in scripts: `groupBy`.
    pub name: &'static str,
    pub shape: Shape,
}

/// The arguments of a [`Signature`].
#[derive(Clone, Copy, Debug)]
pub enum Shape {
    /// A property that sets a field: exactly one argument.
    Field(ArgType),
    /// A method: the `fixed` arguments, then any number of type `rest`, if it is set.
    Method { fixed: &'static [ArgType], rest: Option<ArgType> },
}

impl Signature {
    /// A property that sets a field.
    pub const fn field(name: &'static str, kind: ArgType) -> Self {
        Self { name, shape: Shape::Field(kind) }
    }

    /// A chain method or property method with exactly these arguments.
    pub const fn method(name: &'static str, fixed: &'static [ArgType]) -> Self {
        Self { name, shape: Shape::Method { fixed, rest: None } }
    }

    /// A chain method or property method with these arguments and any number of `rest`.
    pub const fn variadic(name: &'static str, fixed: &'static [ArgType], rest: ArgType) -> Self {
        Self { name, shape: Shape::Method { fixed, rest: Some(rest) } }
    }
}

/// The methods of a type of node or handler. They are lists of tables, so that types can share
/// tables, such as the chain methods of all nodes. The first match wins.
#[derive(Clone, Copy, Debug)]
pub struct Description {
    /// The name in messages and in the manual: `FromNode`.
    pub go_type: &'static str,
    /// Chain methods, called with `|`.
    pub chains: &'static [&'static [Signature]],
    /// Properties, called with `.`.
    pub properties: &'static [&'static [Signature]],
}

/// The reason a builder rejected a call whose arguments had the right types.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallError {
    /// Shown as `line L char C: f of FromNode: TEXT`.
    Calling(String),
    /// Shown as `line L char C: TEXT`.
    Plain(String),
}

/// Builds nodes while a script is evaluated. Implemented by the engine.
///
/// Calls arrive in evaluation order: a node that is passed as an argument is created before the
/// node of the call. Numbering the nodes in that order gives their ids.
pub trait Builder {
    /// Creates the root, node 0.
    fn root(&mut self, kind: TaskType) -> NodeRef;

    /// Returns the methods of a node or handler.
    fn describe(&self, node: NodeRef) -> Description;

    /// True if there is a user-defined function with this name.
    fn has_dynamic(&self, name: &str) -> bool;

    /// `parent|name(args)`: creates and returns a child. `name` is spelled as in the signature.
    ///
    /// # Errors
    /// [`CallError`] if the arguments have the right types, but the builder rejects the call.
    fn chain(
        &mut self,
        parent: NodeRef,
        name: &'static str,
        args: Vec<Value>,
        pos: Pos,
    ) -> Result<NodeRef, CallError>;

    /// `node.name(args)`: sets a property. Returns the target of the next link: the node itself,
    /// or a handler that the call added. `name` is spelled as in the signature.
    ///
    /// # Errors
    /// [`CallError`] if the arguments have the right types, but the builder rejects the call.
    fn property(
        &mut self,
        node: NodeRef,
        name: &'static str,
        args: Vec<Value>,
    ) -> Result<NodeRef, CallError>;

    /// `parent@name(args)`: creates the node of a user-defined function.
    ///
    /// # Errors
    /// [`CallError`] if the function does not accept this parent or these arguments.
    fn dynamic(
        &mut self,
        parent: NodeRef,
        name: &str,
        args: Vec<Value>,
        pos: Pos,
    ) -> Result<NodeRef, CallError>;

    /// True if the node is a user-defined function that declares an option with this name.
    fn has_option(&self, node: NodeRef, name: &str) -> bool;

    /// `node.name(args)`: sets such an option. The builder must check the arguments.
    ///
    /// # Errors
    /// [`CallError`] if the option does not accept these arguments.
    fn option(&mut self, node: NodeRef, name: &str, args: Vec<Value>) -> Result<(), CallError>;
}
