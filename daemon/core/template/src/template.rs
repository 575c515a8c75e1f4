//! A parsed template.

use std::fmt;

use jiff::tz::TimeZone;

use crate::insertions::Tracker;
use crate::lex::{self, TokenKind};
use crate::tree::Tree;
use crate::{Insertion, Mode, Object, exec, parse};

/// A template, parsed once and rendered many times.
#[derive(Clone)]
pub struct Template {
    pub(crate) name: Box<str>,
    pub(crate) source: Box<str>,
    pub(crate) tree: Tree,
    pub(crate) zone: TimeZone,
    pub(crate) mode: Mode,
}

impl Template {
    /// Parses `text`.
    ///
    /// # Errors
    /// If the text has a syntax error. Errors match Go's and include `name`:
    /// `template: id:1: unclosed action`.
    pub fn parse(name: &str, text: &str, mode: Mode) -> Result<Self, String> {
        let tree = parse::parse(name, text, mode)?;
        Ok(Self { name: name.into(), source: text.into(), tree, zone: TimeZone::UTC, mode })
    }

    /// Sets the time zone of `.Local`. The default is UTC.
    pub fn in_zone(self, zone: TimeZone) -> Self {
        Self { zone, ..self }
    }

    /// Returns the fields that the template reads, each with the constant key that follows it, or
    /// an empty key. `.Tags.host` and `index .Tags "host"` both give `("Tags", "host")`.
    pub fn reads(&self) -> Vec<(String, String)> {
        let (tokens, _) = lex::tokens(&self.source);
        let chains = tokens.chunk_by(|token, next| match (token.kind, next.kind) {
            (TokenKind::Field, TokenKind::Field) => token.end() == next.at,
            (token, next) => token == TokenKind::Field && next == TokenKind::String,
        });
        let read = |chain: &[lex::Token<'_>]| {
            let key = chain.get(1).map_or("", |key| key.text[1..].trim_end_matches(['"', '`']));
            (chain[0].text[1..].to_owned(), key.to_owned())
        };
        chains.filter(|chain| chain[0].kind == TokenKind::Field).map(read).collect()
    }

    /// Returns the first key with dots that follows a field. `.Tags.k8s.pod` gives `k8s.pod` for
    /// `Tags`.
    pub fn dotted_key(&self, field: &str) -> Option<String> {
        let (tokens, _) = lex::tokens(&self.source);
        let is_chained = |token: &lex::Token<'_>, next: &lex::Token<'_>| {
            token.kind == TokenKind::Field
                && next.kind == TokenKind::Field
                && token.end() == next.at
        };
        let mut chains = tokens.chunk_by(is_chained);
        let chain = chains.find(|chain| chain.len() > 2 && chain[0].text[1..] == *field)?;
        let names: Vec<&str> = chain[1..].iter().map(|token| &token.text[1..]).collect();
        Some(names.join("."))
    }

    /// Renders the template.
    ///
    /// # Errors
    /// If an action fails on this data. Errors match Go's:
    /// `template: message:1:9: executing "message" at <.Time.Nothing>: can't evaluate field …`.
    pub fn render(&self, data: &dyn Object) -> Result<String, String> {
        exec::render(self, data, None).map_err(|error| error.message)
    }

    /// Renders a text template, and also returns where it has inserted values, in order. A caller
    /// can then escape those, and leave the author's markup alone.
    ///
    /// # Errors
    /// As [`Template::render`].
    pub fn render_with_insertions(
        &self,
        data: &dyn Object,
    ) -> Result<(String, Vec<Insertion>), String> {
        let mut tracker = Tracker::default();
        let text = exec::render(self, data, Some(&mut tracker)).map_err(|error| error.message)?;
        Ok((text, tracker.output))
    }

    /// Renders sample data to find unknown fields.
    ///
    /// # Errors
    /// Only for an unknown field. Other errors are ignored, because the sample may cause them.
    pub fn check(&self, sample: &dyn Object) -> Result<(), String> {
        match exec::render(self, sample, None) {
            Err(error) if error.is_unknown_field => Err(error.message),
            _ => Ok(()),
        }
    }
}

impl fmt::Debug for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Template").field("source", &self.source).finish_non_exhaustive()
    }
}
