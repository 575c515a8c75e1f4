//! Builds the tree of a template: text, control structures and definitions. Errors match Go's.

mod pipeline;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::mem;

use crate::lex::{self, Token, TokenKind};
use crate::tree::{Branch, Node, TemplateCall, Tree};
use crate::{Mode, quote};

/// Maximum nesting of control structures and parentheses, counted together.
const MAX_NESTING: usize = 100;

const MAX_SOURCE_BYTES: usize = 1 << 20;

const KEYWORDS: &str = "block break continue define else end if nil range template with";

pub(crate) fn parse(name: &str, source: &str, mode: Mode) -> Result<Tree, String> {
    if source.len() > MAX_SOURCE_BYTES {
        return Err(format!("template: {name}:1: the template is longer than 1 MiB"));
    }
    let (tokens, lex_error) = lex::tokens(source);
    let mut parser = Parser {
        name,
        source,
        mode,
        tokens,
        lex_error,
        next: 0,
        nesting: 0,
        scope: Scope::default(),
        defined: BTreeMap::new(),
    };
    match parser.list()? {
        (main, Stop::Eof) => Ok(Tree { main, defined: parser.defined }),
        (_, Stop::End) => parser.fail("unexpected {{end}}"),
        (_, Stop::Else) => parser.fail("unexpected {{else}}"),
    }
}

struct Parser<'s> {
    name: &'s str,
    source: &'s str,
    mode: Mode,
    tokens: Vec<Token<'s>>,
    /// Reported when the parser reaches the last token, so that earlier errors come first.
    lex_error: Option<String>,
    /// Index of the next token.
    next: usize,
    nesting: usize,
    scope: Scope<'s>,
    defined: BTreeMap<Box<str>, Vec<Node>>,
}

/// The state that a `define` or `block` does not inherit.
#[derive(Default)]
struct Scope<'s> {
    variables: Vec<&'s str>,
    open_ranges: usize,
}

/// The end of a list of nodes.
enum Stop {
    End,
    Else,
    Eof,
}

impl<'s> Parser<'s> {
    fn token(&self, index: usize) -> Token<'s> {
        self.tokens[index.min(self.tokens.len() - 1)]
    }

    fn peek(&self) -> Token<'s> {
        self.token(self.next)
    }

    fn previous(&self) -> Token<'s> {
        self.token(self.next.saturating_sub(1))
    }

    fn take(&mut self) -> Token<'s> {
        self.next += 1;
        self.previous()
    }

    /// True if the next token is this word or symbol.
    fn sees(&self, text: &str) -> bool {
        self.peek().kind != TokenKind::Text && self.peek().text == text
    }

    /// Consumes the next token if it is this word or symbol.
    fn eat(&mut self, text: &str) -> bool {
        let found = self.sees(text);
        self.next += usize::from(found);
        found
    }

    /// Consumes the closing delimiter.
    fn close(&mut self, context: &str) -> Result<(), String> {
        if self.eat("}}") { Ok(()) } else { self.unexpected(context) }
    }

    /// Fails at the line of the previous token.
    fn fail<T>(&self, message: impl Display) -> Result<T, String> {
        let line = self.source[..self.previous().at].matches('\n').count() + 1;
        Err(format!("template: {}:{line}: {message}", self.name))
    }

    /// Rejects the next token.
    fn unexpected<T>(&mut self, context: &str) -> Result<T, String> {
        let Token { kind, text, .. } = self.take();
        let shown = match text.char_indices().nth(10) {
            _ if kind == TokenKind::End => {
                return self.fail(self.lex_error.as_deref().unwrap_or("unexpected EOF"));
            }
            _ if text == "." || is_keyword(text) => format!("<{text}>"),
            Some((cut, _)) => format!("{:?}...", &text[..cut]),
            None => format!("{text:?}"),
        };
        self.fail(format_args!("unexpected {shown} in {context}"))
    }

    /// Runs `parse` one nesting level deeper.
    fn nested<T>(
        &mut self,
        parse: impl FnOnce(&mut Self) -> Result<T, String>,
    ) -> Result<T, String> {
        if self.nesting == MAX_NESTING {
            return self.fail(format_args!("nested deeper than {MAX_NESTING} levels"));
        }
        self.nesting += 1;
        let parsed = parse(self);
        self.nesting -= 1;
        parsed
    }

    /// Parses nodes up to an `end`, an `else` or, at the top level, the end of the source.
    fn list(&mut self) -> Result<(Vec<Node>, Stop), String> {
        let mut nodes = Vec::new();
        loop {
            match self.peek().kind {
                TokenKind::Text => nodes.push(Node::Text(self.take().text.into())),
                TokenKind::End if self.nesting == 0 && self.lex_error.is_none() => {
                    return Ok((nodes, Stop::Eof));
                }
                _ if !self.eat("{{") => return self.unexpected("input"),
                _ if self.eat("end") => return self.close("end").map(|()| (nodes, Stop::End)),
                _ if self.eat("else") => {
                    if !self.sees("if") && !self.sees("with") {
                        self.close("else")?;
                    }
                    return Ok((nodes, Stop::Else));
                }
                _ if self.nesting == 0 && self.eat("define") => {
                    let name = self.string("define clause")?;
                    self.close("define clause")?;
                    self.definition(&name, "define clause")?;
                }
                _ => nodes.push(self.action()?),
            }
        }
    }

    /// Parses an action after its opening delimiter.
    fn action(&mut self) -> Result<Node, String> {
        Ok(match self.take().text {
            "if" => Node::If(self.branch("if")?),
            "with" => Node::With(self.branch("with")?),
            "range" => Node::Range(self.branch("range")?),
            "break" => self.loop_exit("{{break}}", Node::Break)?,
            "continue" => self.loop_exit("{{continue}}", Node::Continue)?,
            "template" => Node::Call(self.call("template clause", false)?),
            "block" => {
                let call = self.call("block clause", true)?;
                self.definition(&call.name, "block clause")?;
                Node::Call(call)
            }
            _ => {
                self.next -= 1;
                Node::Action(self.pipeline("command", "}}")?)
            }
        })
    }

    fn branch(&mut self, keyword: &str) -> Result<Branch, String> {
        self.nested(|parser| {
            let outer_variables = parser.scope.variables.len();
            let pipeline = parser.pipeline(keyword, "}}")?;
            parser.scope.open_ranges += usize::from(keyword == "range");
            let (body, stop) = parser.list()?;
            parser.scope.open_ranges -= usize::from(keyword == "range");
            let otherwise = match stop {
                // `else if` and `else with` share the `end` of their first branch.
                Stop::Else if keyword != "range" && parser.sees(keyword) => vec![parser.action()?],
                Stop::Else => parser.list_to_end("expected end; found {{else}}")?,
                Stop::End | Stop::Eof => Vec::new(),
            };
            parser.scope.variables.truncate(outer_variables);
            Ok(Branch { pipeline, body, otherwise })
        })
    }

    fn list_to_end(&mut self, error_at_else: &str) -> Result<Vec<Node>, String> {
        match self.list()? {
            (_, Stop::Else) => self.fail(error_at_else),
            (nodes, _) => Ok(nodes),
        }
    }

    fn loop_exit(&mut self, context: &str, node: Node) -> Result<Node, String> {
        self.close(context)?;
        if self.scope.open_ranges == 0 {
            return self.fail(format_args!("{context} outside {{{{range}}}}"));
        }
        Ok(node)
    }

    fn call(&mut self, context: &str, needs_argument: bool) -> Result<TemplateCall, String> {
        let at = self.peek().at;
        let name = self.string(context)?.into();
        let has_argument = needs_argument || !self.eat("}}");
        let argument = has_argument.then(|| self.pipeline(context, "}}")).transpose()?;
        let end = self.token(self.next - 2).end();
        let label = format!("{{{{template {}}}}}", &self.source[at..end]).into();
        Ok(TemplateCall { at, label, name, argument })
    }

    /// Parses and stores the body of a `define` or `block`. Only a blank body can be replaced.
    fn definition(&mut self, name: &str, context: &str) -> Result<(), String> {
        let outer = mem::take(&mut self.scope);
        let error_at_else = format!("unexpected {{{{else}}}} in {context}");
        let nodes = self.nested(|parser| parser.list_to_end(&error_at_else))?;
        self.scope = outer;
        let known = self.defined.entry(name.into()).or_default();
        if is_blank(known) {
            *known = nodes;
        } else if !is_blank(&nodes) {
            return self.fail(format_args!("multiple definition of template {name:?}"));
        }
        Ok(())
    }

    /// Parses a string literal.
    fn string(&mut self, context: &str) -> Result<String, String> {
        if self.peek().kind != TokenKind::String {
            return self.unexpected(context);
        }
        quote::unquote(self.take().text).map_or_else(|| self.fail("invalid syntax"), Ok)
    }
}

fn is_keyword(word: &str) -> bool {
    KEYWORDS.split(' ').any(|keyword| keyword == word)
}

fn is_blank(nodes: &[Node]) -> bool {
    nodes.iter().all(|node| matches!(node, Node::Text(text) if text.trim().is_empty()))
}
