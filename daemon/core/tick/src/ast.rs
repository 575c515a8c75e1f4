//! The syntax tree of a script, with positions and comments.
//!
//! The formatter prints the tree, the evaluator walks it, and the lambda engine compiles it. It is
//! immutable after parsing and shared by `Arc`, so nodes can keep their lambdas. No tree is deeper
//! than [`MAX_DEPTH`], so it is safe to recurse over it.

use std::fmt;
use std::sync::Arc;

use model::Duration;

use crate::pattern::Pattern;

/// Maximum depth of an expression. Each term of a sum adds a level. Bounds the stack.
pub const MAX_DEPTH: u32 = 1_000;

/// A position in a script, counted from 1. Columns count bytes, as in Kapacitor's messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pos {
    pub line: u32,
    pub column: u32,
}

impl fmt::Display for Pos {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} char {}", self.line, self.column)
    }
}

/// The comment before an element: blocks of `//` lines, separated by blank lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comment {
    /// The lines of each block, without the slashes.
    pub blocks: Vec<Vec<Arc<str>>>,
}

/// A whole script.
#[derive(Clone, Debug, Default)]
pub struct Program {
    pub statements: Vec<Statement>,
}

#[derive(Clone, Debug)]
pub struct Statement {
    pub kind: StatementKind,
    pub comment: Option<Box<Comment>>,
}

#[derive(Clone, Debug)]
pub enum StatementKind {
    /// `var name = value`
    Declaration { name: Ident, value: Expr },
    /// `var name kind`: a var that the user must supply. The parser does not check `kind`.
    TypeDeclaration { name: Ident, kind: Ident },
    /// `dbrp "database"."retention policy"`
    Dbrp { database: Arc<str>, retention_policy: Arc<str> },
    /// A chain, or any other expression by itself.
    Expression(Expr),
    /// Comments at the end of the script.
    Trailing,
}

#[derive(Clone, Debug)]
pub struct Ident {
    pub name: Arc<str>,
    pub pos: Pos,
}

#[derive(Clone, Debug)]
pub struct Expr {
    /// The position that errors report: the operator of a binary expression, else the first token.
    pub pos: Pos,
    pub kind: ExprKind,
    /// Boxed, because each running task keeps its lambdas, which have no comments.
    pub comment: Option<Box<Comment>>,
    /// True if the formatter puts the expression in parentheses.
    pub parens: bool,
    /// Height of the tree, including this node; at most [`MAX_DEPTH`].
    pub depth: u32,
}

/// A resolved [`Lambda`] contains no `Identifier`, `List` or `Chain`, and no comments.
#[derive(Clone, Debug)]
pub enum ExprKind {
    /// `42`, or `052` if `octal`.
    Int { value: i64, octal: bool },
    /// `4.2`
    Float(f64),
    /// `'text'`, or `'''text'''` if `raw`. Escapes are already resolved.
    String { value: Arc<str>, raw: bool },
    /// `TRUE` or `FALSE`
    Bool(bool),
    /// `5m`; `literal` is the spelling in the script.
    Duration { value: Duration, literal: Arc<str> },
    /// `/text/`
    Regex(Pattern),
    /// `*`
    Star,
    /// `"name"`: a field, a tag, an earlier eval result or the time of a point.
    Reference(Arc<str>),
    /// A var, `stream` or `batch`.
    Identifier(Arc<str>),
    /// `-x` or `!x`
    Unary { op: UnaryOp, operand: Box<Expr> },
    /// `left op right`; `multi_line` if the operands start on different lines.
    Binary { op: BinaryOp, left: Box<Expr>, right: Box<Expr>, multi_line: bool },
    /// `name(args)`: a function inside a lambda, or a global function outside.
    Call(Call),
    /// `['a', b, *]`
    List(Vec<Expr>),
    /// `lambda: expression`. Inside a lambda, it is an inlined lambda var with separate state.
    Lambda(Arc<Expr>),
    /// `head|link().link()@link()`, with at least one link.
    Chain { head: Box<Expr>, links: Vec<Link> },
}

impl Expr {
    /// The caller must check the depth against [`MAX_DEPTH`].
    pub(crate) fn new(pos: Pos, kind: ExprKind) -> Self {
        let depth = kind.children().iter().map(|child| child.depth).max().unwrap_or(0) + 1;
        Self { pos, kind, comment: None, parens: false, depth }
    }

    /// Visits this expression and all its subexpressions, parents first, from left to right.
    pub fn walk(&self) -> impl Iterator<Item = &Self> {
        self.walk_into(|_| true)
    }

    /// Like [`Self::walk`], but visits the children only of the expressions that it `enters`.
    pub(crate) fn walk_into(&self, enters: impl Fn(&Self) -> bool) -> impl Iterator<Item = &Self> {
        let mut stack = vec![self];
        std::iter::from_fn(move || {
            let expr = stack.pop()?;
            if enters(expr) {
                stack.extend(expr.kind.children().into_iter().rev());
            }
            Some(expr)
        })
    }

    /// The names of all references, with their positions.
    pub(crate) fn references(&self) -> impl Iterator<Item = (&Arc<str>, Pos)> {
        self.walk().filter_map(|expr| match &expr.kind {
            ExprKind::Reference(name) => Some((name, expr.pos)),
            _ => None,
        })
    }
}

impl ExprKind {
    fn children(&self) -> Vec<&Expr> {
        match self {
            Self::Unary { operand, .. } => vec![operand],
            Self::Binary { left, right, .. } => vec![left, right],
            Self::Lambda(inner) => vec![inner],
            Self::Call(call) => call.args.iter().collect(),
            Self::List(items) => items.iter().collect(),
            Self::Chain { head, links } => {
                let args = links.iter().filter_map(Link::call).flat_map(|call| &call.args);
                std::iter::once(&**head).chain(args).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// A call of a function, method or property.
#[derive(Clone, Debug)]
pub struct Call {
    pub name: Arc<str>,
    pub args: Box<[Expr]>,
    /// True if a line break precedes the last argument. Each argument is then formatted on its own
    /// line.
    pub multi_line: bool,
}

/// One step of a chain.
#[derive(Clone, Debug)]
pub struct Link {
    pub op: ChainOp,
    pub op_pos: Pos,
    /// The position of the name.
    pub pos: Pos,
    /// The comment before the operator or the name.
    pub comment: Option<Box<Comment>>,
    pub target: LinkTarget,
}

impl Link {
    pub(crate) fn call(&self) -> Option<&Call> {
        if let LinkTarget::Call(call) = &self.target { Some(call) } else { None }
    }
}

/// The right side of a chain operator.
#[derive(Clone, Debug)]
pub enum LinkTarget {
    /// `f(x)`
    Call(Call),
    /// `f` without parentheses. It is valid syntax after `.` and `@`, but has no usable value.
    Name(Arc<str>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::AsRefStr, strum::EnumString)]
pub enum ChainOp {
    /// Adds a child node.
    #[strum(serialize = "|")]
    Chain,
    /// Sets a property of the same node.
    #[strum(serialize = ".")]
    Property,
    /// Adds a user-defined function as a child node.
    #[strum(serialize = "@")]
    Dynamic,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::AsRefStr)]
pub enum UnaryOp {
    #[strum(serialize = "-")]
    Minus,
    #[strum(serialize = "!")]
    Not,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BinaryOp {
    Or,
    And,
    Equal,
    NotEqual,
    Match,
    NotMatch,
    LessEqual,
    Less,
    GreaterEqual,
    Greater,
    Plus,
    Minus,
    Times,
    Divide,
    Modulo,
}

/// Each operator with its symbol and precedence, in declaration order. `<=` precedes its prefix
/// `<`.
pub(crate) const OPERATORS: [(BinaryOp, &str, u8); 15] = [
    (BinaryOp::Or, "OR", 0),
    (BinaryOp::And, "AND", 1),
    (BinaryOp::Equal, "==", 2),
    (BinaryOp::NotEqual, "!=", 2),
    (BinaryOp::Match, "=~", 2),
    (BinaryOp::NotMatch, "!~", 2),
    (BinaryOp::LessEqual, "<=", 3),
    (BinaryOp::Less, "<", 3),
    (BinaryOp::GreaterEqual, ">=", 3),
    (BinaryOp::Greater, ">", 3),
    (BinaryOp::Plus, "+", 4),
    (BinaryOp::Minus, "-", 4),
    (BinaryOp::Times, "*", 5),
    (BinaryOp::Divide, "/", 5),
    (BinaryOp::Modulo, "%", 5),
];

impl BinaryOp {
    pub fn symbol(self) -> &'static str {
        let (_, symbol, _) = OPERATORS[self as usize];
        symbol
    }

    /// From 0 (`OR`) to 5 (`*`), which binds tightest.
    pub(crate) fn precedence(self) -> u8 {
        let (_, _, precedence) = OPERATORS[self as usize];
        precedence
    }

    pub(crate) fn is_comparison(self) -> bool {
        matches!(self.precedence(), 2 | 3)
    }

    pub(crate) fn is_logical(self) -> bool {
        matches!(self, Self::And | Self::Or)
    }
}

impl fmt::Display for BinaryOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.symbol())
    }
}

/// A lambda that is ready to be compiled. The evaluator has replaced each var by its value; a
/// lambda var becomes a nested [`ExprKind::Lambda`].
#[derive(Clone, Debug)]
pub struct Lambda {
    /// The expression after `lambda:`.
    pub expr: Arc<Expr>,
}

impl Lambda {
    /// True if the lambda calls any of these functions.
    pub fn calls(&self, names: &[&str]) -> bool {
        let mut all = self.expr.walk();
        all.any(|expr| matches!(&expr.kind, ExprKind::Call(call) if names.contains(&&*call.name)))
    }
}
