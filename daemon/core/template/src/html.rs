//! HTML mode: escapes the output of actions according to its context in the document.
//!
//! A [`Document`] parses the output as it is written, so it knows the context in every branch.
//! Values are rejected in scripts and styles: mail clients do not run scripts, and wrong escaping
//! there is dangerous.

use std::fmt::Write as _;

use crate::func::escape;

/// End tags of the elements that contain code.
const CODE: [&str; 2] = ["/script", "/style"];

/// Name suffixes of the attributes that contain a URL.
const LINKS: [&str; 3] = ["href", "src", "action"];

/// URL schemes that a value is allowed to set.
const SCHEMES: [&str; 3] = ["http", "https", "mailto"];

/// Go's replacement for a URL that might run a script.
const UNSAFE_LINK: &str = "#ZgotmplZ";

/// The context at the end of the output.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Context {
    #[default]
    Text,
    /// In an element that contains code, up to this end tag.
    Code(&'static str),
    /// In a tag, outside of values.
    Tag,
    /// Between the `=` of an attribute and its value.
    BeforeValue,
    /// In an attribute value, with its offset in the output and its quote.
    Value(usize, Option<char>),
}

/// The content type of an attribute.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Attribute {
    #[default]
    Text,
    Link,
    Script,
}

/// The parser state of the output so far.
#[derive(Default)]
pub(crate) struct Document {
    context: Context,
    /// The matching end tag, if the current tag starts a code element.
    code: Option<&'static str>,
    attribute: Attribute,
}

impl Document {
    /// Writes literal text of the template. Escapes a `<` that does not open a tag.
    pub(crate) fn write(&mut self, out: &mut String, text: &str) {
        for (at, c) in text.char_indices() {
            let rest = &text[at + c.len_utf8()..];
            self.context = match (self.context, c) {
                (Context::Text, '<') if opens_tag(rest) => {
                    self.code = CODE.into_iter().find(|end| begins_with(rest, &end[1..]));
                    Context::Tag
                }
                (Context::Text, '<') if !rest.starts_with('!') => {
                    out.push_str("&lt;");
                    continue;
                }
                (Context::Code(end), '<') if begins_with(rest, end) => {
                    self.code = None;
                    Context::Tag
                }
                (Context::Tag | Context::BeforeValue | Context::Value(_, None), '>') => {
                    self.code.map_or(Context::Text, Context::Code)
                }
                (Context::Tag, '=') => {
                    self.attribute = attribute(out);
                    Context::BeforeValue
                }
                (Context::BeforeValue, '"' | '\'') => Context::Value(out.len() + 1, Some(c)),
                (Context::BeforeValue, c) if !c.is_ascii_whitespace() => {
                    Context::Value(out.len(), None)
                }
                (Context::Value(_, Some(quote)), c) if c == quote => Context::Tag,
                (Context::Value(_, None), c) if c.is_ascii_whitespace() => Context::Tag,
                (context, _) => context,
            };
            out.push(c);
        }
    }

    /// Writes the value of an action, and returns the number of bytes read. `is_encoded` is true
    /// for the result of `urlquery`.
    pub(crate) fn write_value(
        &mut self,
        out: &mut String,
        value: &str,
        is_encoded: bool,
    ) -> Result<usize, &'static str> {
        if self.context == Context::BeforeValue {
            self.context = Context::Value(out.len(), None);
        }
        let before = match self.context {
            Context::Code(_) => return Err("values are not allowed in <script> or <style>"),
            Context::Value(..) if self.attribute == Attribute::Script => {
                return Err("values are not allowed in event handler attributes");
            }
            Context::Value(start, _) => &out[start..],
            Context::Text | Context::Tag | Context::BeforeValue => "",
        };
        let seen = before.len() + value.len();
        let is_link =
            matches!(self.context, Context::Value(..)) && self.attribute == Attribute::Link;
        let link = (is_link && !is_encoded).then(|| link(before, value));
        let mut text = escape::html(link.as_deref().unwrap_or(value)).replace('+', "&#43;");
        if matches!(self.context, Context::Tag | Context::Value(_, None)) {
            text = text.replace('=', "&#61;").replace(char::is_whitespace, "&#32;");
        }
        out.push_str(&text);
        Ok(seen)
    }
}

/// True if a `<` before this text opens a tag.
fn opens_tag(rest: &str) -> bool {
    rest.strip_prefix('/').unwrap_or(rest).starts_with(|c: char| c.is_ascii_alphabetic())
}

/// Ignores ASCII case.
fn begins_with(text: &str, start: &str) -> bool {
    text.get(..start.len()).is_some_and(|text| text.eq_ignore_ascii_case(start))
}

/// Classifies the attribute whose name is at the end of `out`.
fn attribute(out: &str) -> Attribute {
    let is_end = |c: char| !c.is_ascii_alphanumeric() && c != '-';
    let name = out.trim_end().rsplit(is_end).next().unwrap_or_default().to_ascii_lowercase();
    if name.starts_with("on") {
        Attribute::Script
    } else if LINKS.iter().any(|end| name.ends_with(end)) {
        Attribute::Link
    } else {
        Attribute::Text
    }
}

/// Percent-encodes a value that follows `before` in a URL. In the query, also encodes delimiters.
fn link(before: &str, value: &str) -> String {
    let bytes = value.as_bytes();
    let is_query = before.contains('?');
    let is_hex = |at: usize| bytes.get(at).is_some_and(u8::is_ascii_hexdigit);
    let mut out = String::with_capacity(value.len() + 16);
    for (at, byte) in bytes.iter().enumerate() {
        let keeps = match byte {
            b'-' | b'.' | b'_' | b'~' => true,
            b'%' => !is_query && is_hex(at + 1) && is_hex(at + 2),
            byte if b"!#$&*+,/:;=?@[]".contains(byte) => !is_query,
            byte => byte.is_ascii_alphanumeric(),
        };
        if keeps {
            out.push(*byte as char);
        } else {
            write!(out, "%{byte:02x}").expect("writing to a string cannot fail");
        }
    }
    let start = if before.contains(':') { None } else { out.split_once(':') };
    let scheme = start.map(|(end, _)| format!("{before}{end}"));
    let is_safe = |scheme: String| {
        scheme.contains('/') || SCHEMES.iter().any(|safe| safe.eq_ignore_ascii_case(scheme.trim()))
    };
    if scheme.is_none_or(is_safe) { out } else { UNSAFE_LINK.to_owned() }
}
