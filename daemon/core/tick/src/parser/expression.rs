//! Expressions: chains, lambdas, lists, and binary expressions by precedence climbing.

use super::{Parser, append, literal};
use crate::Diagnostic;
use crate::ast::{
    BinaryOp, Call, ChainOp, Comment, Expr, ExprKind, Ident, Link, LinkTarget, MAX_DEPTH, Pos,
    UnaryOp,
};
use crate::lexer::Token;

/// Maximum nesting of parentheses, calls and unary operators. Each level uses the parser's stack.
const MAX_NESTING: u32 = 200;

const EXPECTED_VALUE: &str =
    r#""number","string","duration","identifier","TRUE","FALSE","==","(","-","!""#;

type Parsed = Result<Expr, Diagnostic>;

/// A method that parses one kind of expression.
type Rule<'a> = fn(&mut Parser<'a>) -> Parsed;

impl<'a> Parser<'a> {
    /// Parses a chain, a lambda, a list or a binary expression.
    pub(super) fn expression(&mut self) -> Parsed {
        self.nested(|parser| match parser.peek().token {
            Token::Identifier => {
                let head = parser.name_or_call(Self::expression)?;
                if parser.chain_op().is_some() {
                    parser.chain(head)
                } else {
                    parser.binary(head, 0)
                }
            }
            Token::Lambda => {
                let comment = parser.take_comment();
                let pos = parser.next().pos;
                node(pos, ExprKind::Lambda(parser.binary_expression()?.into()), comment)
            }
            Token::Symbol("[") => {
                let comment = parser.take_comment();
                let pos = parser.next().pos;
                node(pos, ExprKind::List(parser.items(Self::list_item, "]")?), comment)
            }
            _ => parser.binary_expression(),
        })
    }

    fn nested(&mut self, rule: Rule<'a>) -> Parsed {
        self.nesting += 1;
        check_depth(self.nesting, MAX_NESTING, self.peek().pos)?;
        let parsed = rule(self);
        self.nesting -= 1;
        parsed
    }

    fn chain_op(&mut self) -> Option<ChainOp> {
        self.peek().text.parse().ok()
    }

    fn chain(&mut self, head: Expr) -> Parsed {
        let mut links = Vec::new();
        while let Some(op) = self.chain_op() {
            let mut comment = self.take_comment();
            let op_pos = self.next().pos;
            let name = self.identifier(&mut comment)?;
            let target = if op == ChainOp::Chain || self.sees("(") {
                LinkTarget::Call(self.call(&name, Self::expression)?)
            } else {
                LinkTarget::Name(name.name)
            };
            links.push(Link { op, op_pos, pos: name.pos, comment, target });
        }
        node(head.pos, ExprKind::Chain { head: head.into(), links }, None)
    }

    fn name_or_call(&mut self, argument: Rule<'a>) -> Parsed {
        let mut comment = None;
        let name = self.identifier(&mut comment)?;
        if self.sees("(") {
            return node(name.pos, ExprKind::Call(self.call(&name, argument)?), comment);
        }
        node(name.pos, ExprKind::Identifier(name.name), comment)
    }

    fn call(&mut self, name: &Ident, argument: Rule<'a>) -> Result<Call, Diagnostic> {
        self.expect(Token::Symbol("("))?;
        let args = self.items(argument, ")")?;
        let multi_line = args.last().is_some_and(|last| starts_new_line(name.pos.line, last));
        Ok(Call { name: name.name.clone(), args: args.into(), multi_line })
    }

    /// Parses comma-separated items up to and including `close`.
    fn items(&mut self, item: Rule<'a>, close: &'static str) -> Result<Vec<Expr>, Diagnostic> {
        let mut items = Vec::new();
        while !self.sees(close) {
            items.push(item(self)?);
            if !self.sees(",") {
                break;
            }
            self.next();
        }
        self.expect(Token::Symbol(close))?;
        Ok(items)
    }

    fn list_item(&mut self) -> Parsed {
        let lexeme = self.peek();
        match lexeme.token {
            Token::Identifier | Token::String | Token::Symbol("*") => self.literal(),
            _ => Err(self.unexpected(lexeme, r#""identifier","string","*""#)),
        }
    }

    pub(super) fn binary_expression(&mut self) -> Parsed {
        let first = self.primary()?;
        self.binary(first, 0)
    }

    /// Extends `left` with operators of at least precedence `min`. All are left-associative.
    fn binary(&mut self, mut left: Expr, min: u8) -> Parsed {
        while let Token::Operator(op) = self.peek().token
            && op.precedence() >= min
        {
            append(leading_comment(&mut left), self.take_comment());
            let pos = self.next().pos;
            let first = self.primary()?;
            let right = Box::new(self.binary(first, op.precedence() + 1)?);
            let multi_line = starts_new_line(line_of(&left), &right);
            let kind = ExprKind::Binary { op, left: left.into(), right, multi_line };
            left = node(pos, kind, None)?;
        }
        Ok(left)
    }

    fn primary(&mut self) -> Parsed {
        self.nested(|parser| match parser.peek().token {
            Token::Symbol("(") => parser.parenthesized(),
            Token::Identifier => parser.name_or_call(Self::binary_expression),
            Token::Operator(BinaryOp::Minus) => parser.unary(UnaryOp::Minus),
            Token::Symbol("!") => parser.unary(UnaryOp::Not),
            _ => parser.literal(),
        })
    }

    /// The tree keeps one pair of parentheses, and only where the text may read differently without
    /// them: a name could become a call, and `-`, `/` or `*` an operator.
    fn parenthesized(&mut self) -> Parsed {
        let mut comment = self.take_comment();
        self.next();
        let mut expr = self.binary_expression()?;
        self.expect(Token::Symbol(")"))?;
        append(&mut comment, expr.comment.take());
        let parens = matches!(
            expr.kind,
            ExprKind::Binary { .. }
                | ExprKind::Unary { .. }
                | ExprKind::Identifier(_)
                | ExprKind::Regex(_)
                | ExprKind::Star
        );
        Ok(Expr { comment, parens, ..expr })
    }

    fn unary(&mut self, op: UnaryOp) -> Parsed {
        let mut comment = self.take_comment();
        let pos = self.next().pos;
        let mut operand = Box::new(self.primary()?);
        append(&mut comment, operand.comment.take());
        node(pos, ExprKind::Unary { op, operand }, comment)
    }

    fn literal(&mut self) -> Parsed {
        let comment = self.take_comment();
        let lexeme = self.next();
        let text = lexeme.text;
        let pos = lexeme.pos;
        let kind = match lexeme.token {
            Token::Number => literal::number(text),
            Token::Duration => literal::duration(text),
            Token::Regex => literal::regex(text, &mut self.regexes),
            Token::String => Ok(literal::string(text)),
            Token::Symbol("TRUE" | "FALSE") => Ok(ExprKind::Bool(text == "TRUE")),
            Token::Symbol("*") => Ok(ExprKind::Star),
            Token::Reference => Ok(ExprKind::Reference(literal::unquote(text))),
            Token::Identifier => Ok(ExprKind::Identifier(text.into())),
            _ => return Err(self.unexpected(lexeme, EXPECTED_VALUE)),
        };
        node(pos, kind.map_err(|e| Diagnostic::syntax(pos, e))?, comment)
    }
}

fn node(pos: Pos, kind: ExprKind, comment: Option<Box<Comment>>) -> Parsed {
    let expr = Expr { comment, ..Expr::new(pos, kind) };
    check_depth(expr.depth, MAX_DEPTH, pos)?;
    Ok(expr)
}

fn check_depth(depth: u32, limit: u32, pos: Pos) -> Result<(), Diagnostic> {
    if depth <= limit {
        return Ok(());
    }
    let text = format!("expression is nested too deeply at {pos}; the limit is {limit}");
    Err(Diagnostic::syntax(pos, text))
}

/// The comment of the element that is printed first.
fn leading_comment(expr: &mut Expr) -> &mut Option<Box<Comment>> {
    match &mut expr.kind {
        ExprKind::Binary { left, .. } if !expr.parens => leading_comment(left),
        _ => &mut expr.comment,
    }
}

/// The line that Kapacitor's formatter assigns to an expression: that of its last operator, if any.
fn line_of(expr: &Expr) -> u32 {
    match &expr.kind {
        ExprKind::Chain { links, .. } if let Some(last) = links.last() => last.op_pos.line,
        _ => expr.pos.line,
    }
}

/// True if the formatter must break the line before `expr`, which follows something on `line`.
fn starts_new_line(line: u32, expr: &Expr) -> bool {
    let mut first = expr;
    while let ExprKind::Binary { left, .. } = &first.kind
        && !first.parens
    {
        first = left;
    }
    line_of(expr) != line || first.comment.is_some()
}
