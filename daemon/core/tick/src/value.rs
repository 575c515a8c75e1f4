//! The values of expressions outside lambdas, and the vars that users can set.

use std::sync::Arc;

use model::Duration;
use strum::{EnumString, IntoStaticStr, VariantArray};

use crate::ast::{Expr, ExprKind, Pos};
use crate::{Lambda, Pattern};

/// The builder's number for a node or alert handler under construction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeRef(pub u32);

/// The value of an expression in a script. Also an argument of a node's method.
#[derive(Clone, Debug, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Value {
    Bool(bool),
    Int(i64),
    Float(f64),
    String(Arc<str>),
    Duration(Duration),
    Regex(Pattern),
    Lambda(Lambda),
    List(Vec<Value>),
    Star,
    /// `"x"` outside a lambda, usually a mistake for `'x'`.
    Reference(Arc<str>),
    /// `time(length, offset)`, a dimension of `groupBy`.
    #[strum(serialize = "time()")]
    Time {
        length: Duration,
        offset: Duration,
    },
    /// A node, or a handler of an alert node.
    Node(NodeRef),
    /// The result of reading a property (`node.name`). It cannot be used.
    #[strum(serialize = "value")]
    Opaque,
}

impl Value {
    /// The type of a var with this value; `None` for nodes, references and times.
    pub fn var_type(&self) -> Option<VarType> {
        VarType::parse(self.type_name())
    }

    /// The name of its type in messages.
    pub fn type_name(&self) -> &'static str {
        self.into()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, EnumString, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub enum VarType {
    Bool,
    Int,
    Float,
    String,
    Regex,
    Duration,
    Lambda,
    List,
    Star,
}

impl VarType {
    pub const ALL: &[Self] = Self::VARIANTS;

    /// The keyword in scripts and in the API: `bool`.
    pub fn word(self) -> &'static str {
        self.into()
    }

    /// The name in Kapacitor's error messages: like [`Self::word`], except for `boolean`.
    pub fn name(self) -> &'static str {
        if self == Self::Bool { "boolean" } else { self.word() }
    }

    pub fn parse(word: &str) -> Option<Self> {
        word.parse().ok()
    }

    /// The placeholder for a missing value while a template is checked.
    pub(crate) fn zero(self) -> Value {
        let always = || Expr::new(Pos::default(), ExprKind::Bool(true));
        match self {
            Self::Bool => Value::Bool(false),
            Self::Int => Value::Int(0),
            Self::Float => Value::Float(0.0),
            Self::String => Value::String("".into()),
            Self::Regex => Value::Regex(Pattern::parse("").expect("the empty pattern is valid")),
            Self::Duration => Value::Duration(Duration(0)),
            Self::Lambda => Value::Lambda(Lambda { expr: always().into() }),
            Self::List => Value::List(Vec::new()),
            Self::Star => Value::Star,
        }
    }
}

/// A var as the API returns and accepts it. The daemon converts it to and from JSON.
#[derive(Clone, Debug)]
pub struct Var {
    pub kind: VarType,
    /// `None` if only the type is declared. A list contains strings and stars.
    pub value: Option<Value>,
    /// The comment above the declaration, with lines joined by `\n`.
    pub description: String,
}
