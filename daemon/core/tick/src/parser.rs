//! Builds the tree from tokens. Errors match Kapacitor's.
//!
//! Comments are never lost. A comment before a token that cannot start an element (`)`, `,`, `=` or
//! a binary operator) moves to the next element, or in front of the whole binary expression.

mod expression;
mod literal;

use crate::Diagnostic;
use crate::ast::{Comment, Ident, Lambda, Pos, Program, Statement, StatementKind};
use crate::lexer::{Lexeme, Lexer, Token};
use crate::limit::MAX_REGEXES;

/// Maximum length of a script, in bytes.
const MAX_SCRIPT: usize = 2 << 20;

/// Parses a whole script.
///
/// # Errors
/// The first syntax error or exceeded limit, with its position.
pub fn parse(text: &str) -> Result<Program, Diagnostic> {
    let mut parser = Parser::new(text, MAX_REGEXES)?;
    let mut statements = Vec::new();
    while parser.peek().token != Token::Eof {
        statements.push(parser.statement()?);
    }
    if let comment @ Some(_) = parser.take_comment() {
        statements.push(Statement { kind: StatementKind::Trailing, comment });
    }
    Ok(Program { statements })
}

/// Parses a lambda without the keyword `lambda:`, as the API sends lambda vars and the `match` of
/// handlers. Does not resolve identifiers.
///
/// # Errors
/// Unless the text is exactly one expression within the limits.
pub fn parse_lambda(text: &str) -> Result<Lambda, Diagnostic> {
    let mut regexes = MAX_REGEXES;
    parse_lambda_within(text, &mut regexes)
}

/// Like [`parse_lambda`], for lambdas that share a budget of `regexes` bytes for compiled regexes.
///
/// # Errors
/// As [`parse_lambda`], or if the budget is too small. `regexes` is then unchanged.
pub fn parse_lambda_within(text: &str, regexes: &mut usize) -> Result<Lambda, Diagnostic> {
    let mut parser = Parser::new(text, *regexes)?;
    let expr = parser.binary_expression()?;
    parser.expect(Token::Eof)?;
    *regexes = parser.regexes;
    Ok(Lambda { expr: expr.into() })
}

struct Parser<'a> {
    text: &'a str,
    lexer: Lexer<'a>,
    peeked: Option<Lexeme<'a>>,
    /// The number of expressions that enclose the current token.
    nesting: u32,
    /// The remaining budget for compiled regexes, in bytes.
    regexes: usize,
}

impl<'a> Parser<'a> {
    fn new(text: &'a str, regexes: usize) -> Result<Self, Diagnostic> {
        if text.len() > MAX_SCRIPT {
            let message = format!("script is longer than {MAX_SCRIPT} bytes");
            return Err(Diagnostic::syntax(Pos::default(), message));
        }
        Ok(Self { text, lexer: Lexer::new(text), peeked: None, nesting: 0, regexes })
    }

    fn peek(&mut self) -> Lexeme<'a> {
        *self.peeked.get_or_insert_with(|| self.lexer.next())
    }

    fn next(&mut self) -> Lexeme<'a> {
        self.peeked.take().unwrap_or_else(|| self.lexer.next())
    }

    /// True if the next token is this keyword or punctuation.
    fn sees(&mut self, symbol: &'static str) -> bool {
        self.peek().token == Token::Symbol(symbol)
    }

    fn expect(&mut self, token: Token) -> Result<Lexeme<'a>, Diagnostic> {
        let lexeme = self.next();
        if lexeme.token != token {
            return Err(self.unexpected(lexeme, &format!("\"{token}\"")));
        }
        Ok(lexeme)
    }

    /// Takes all unattached comments before the next token.
    fn take_comment(&mut self) -> Option<Box<Comment>> {
        self.peek();
        self.lexer.comment.take()
    }

    /// The message quotes up to ten bytes on each side of the token's start, within its line.
    fn unexpected(&self, lexeme: Lexeme<'_>, expected: &str) -> Diagnostic {
        const AROUND: usize = 10;
        let Lexeme { token, pos, .. } = lexeme;
        let line = self.text.split('\n').nth(pos.line as usize - 1).unwrap_or_default().as_bytes();
        let at = pos.column as usize - 1;
        let near =
            String::from_utf8_lossy(&line[at.saturating_sub(AROUND)..line.len().min(at + AROUND)]);
        let message =
            format!("parser: unexpected {token} {pos} in \"{near}\". expected: {expected}");
        let syntax_error = Some(format!("unexpected {token}, expected {expected}").into());
        Diagnostic { syntax_error, ..Diagnostic::new(pos, message) }
    }

    fn statement(&mut self) -> Result<Statement, Diagnostic> {
        let mut comment = self.take_comment();
        let kind = if self.sees("var") {
            self.declaration(&mut comment)?
        } else if self.sees("dbrp") {
            self.next();
            let database = literal::unquote(self.expect(Token::Reference)?.text);
            self.expect(Token::Symbol("."))?;
            let retention_policy = literal::unquote(self.expect(Token::Reference)?.text);
            append(&mut comment, self.lexer.comment.take());
            StatementKind::Dbrp { database, retention_policy }
        } else {
            StatementKind::Expression(self.expression()?)
        };
        Ok(Statement { kind, comment })
    }

    fn declaration(
        &mut self,
        comment: &mut Option<Box<Comment>>,
    ) -> Result<StatementKind, Diagnostic> {
        self.next();
        let name = self.identifier(comment)?;
        if !self.sees("=") {
            return Ok(StatementKind::TypeDeclaration { name, kind: self.identifier(comment)? });
        }
        append(comment, self.take_comment());
        self.next();
        Ok(StatementKind::Declaration { name, value: self.expression()? })
    }

    /// Parses an identifier, and adds the comments before it to `comment`.
    fn identifier(&mut self, comment: &mut Option<Box<Comment>>) -> Result<Ident, Diagnostic> {
        append(comment, self.take_comment());
        let Lexeme { text, pos, .. } = self.expect(Token::Identifier)?;
        Ok(Ident { name: text.into(), pos })
    }
}

fn append(to: &mut Option<Box<Comment>>, more: Option<Box<Comment>>) {
    if let Some(more) = more {
        to.get_or_insert_default().blocks.extend(more.blocks);
    }
}
