//! Where a template has inserted values into a message.
//!
//! One message goes to receivers with different markup, so it's kept unescaped. Each receiver
//! escapes the values in its own way, and leaves the rest as the template's author wrote it.

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::Body;

/// The values in a message, in order. Without any, the whole message is its author's markup. That
/// is also how an event from a release without this type is sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Insertions(Arc<[InsertedValue]>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct InsertedValue {
    /// In bytes. The message may have been truncated since.
    start: u32,
    end: u32,
    /// True if the template has escaped it for HTML.
    is_html: bool,
}

/// A part of a message.
#[derive(Debug, PartialEq, Eq)]
pub enum Piece<'a> {
    /// Text that is sent as it is.
    Markup(&'a str),
    /// An inserted value, without the escapes of the template function `html`.
    Value(Cow<'a, str>),
}

impl Insertions {
    /// Leaves out the values that have only letters and digits, because no markup escapes those.
    pub fn new(message: &str, all: &[template::Insertion]) -> Self {
        if all.is_empty() {
            return Self::default();
        }
        let offset = |at: usize| u32::try_from(at).unwrap_or(u32::MAX);
        let is_word = |text: &str| text.chars().all(char::is_alphanumeric);
        let kept =
            all.iter().filter(|value| !message.get(value.range.clone()).is_some_and(is_word));
        let convert = |value: &template::Insertion| InsertedValue {
            start: offset(value.range.start),
            end: offset(value.range.end),
            is_html: value.is_html,
        };
        Self(kept.map(convert).collect())
    }

    /// For a message without any markup.
    pub fn whole() -> Self {
        Self(Arc::new([InsertedValue { start: 0, end: u32::MAX, is_html: false }]))
    }

    /// Size in bytes.
    pub(crate) fn weight(&self) -> usize {
        size_of_val(&*self.0)
    }
}

impl Body {
    /// Splits the message into its author's markup and the inserted values.
    pub fn message_pieces(&self) -> Vec<Piece<'_>> {
        let message = &*self.message;
        let mut pieces = Vec::new();
        let mut done = 0;
        for value in &*self.insertions.0 {
            // The offsets may come from another member, so they are not trusted.
            let start = message.floor_char_boundary(value.start as usize).max(done);
            let end = message.floor_char_boundary(value.end as usize).max(start);
            let text = &message[start..end];
            pieces.push(Piece::Markup(&message[done..start]));
            pieces.push(Piece::Value(if value.is_html {
                unescape(text).into()
            } else {
                text.into()
            }));
            done = end;
        }
        pieces.push(Piece::Markup(&message[done..]));
        pieces
    }
}

/// Undoes the template function `html`.
fn unescape(html: &str) -> String {
    let entities = [("&#34;", "\""), ("&#39;", "'"), ("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
    entities.iter().fold(html.to_owned(), |text, (entity, plain)| text.replace(entity, plain))
}

#[cfg(test)]
mod tests {
    use template::Insertion;

    use super::*;
    use crate::{Event, Reading, sample};

    fn body() -> Body {
        let message = "*é&amp;lt;* web1";
        let values = [(1..11, true), (13..17, false)];
        let values = values.map(|(range, is_html)| Insertion { range, is_html });
        Body {
            message: message.into(),
            insertions: Insertions::new(message, &values),
            ..sample::body()
        }
    }

    #[test]
    fn values_stay_marked_on_the_wire_in_a_state_and_in_a_reading() {
        let event = Event::new("t".into(), Arc::new(body()));
        let sent = Event::from_wire(&model::wire::encode(&event)).expect("wire");
        let restored =
            Event::from_state("t".into(), "a".into(), event.body.position, event.state());
        let earlier = Event::new("t".into(), Arc::new(sample::body()));
        let read = Arc::new(earlier.with_reading(Reading::from_body(&body()).into()));
        for event in [&sent, &restored, &*read.with_current_text()] {
            let expect =
                [Piece::Markup("*"), Piece::Value("é&lt;".into()), Piece::Markup("* web1")];
            assert_eq!(event.body.message_pieces(), expect);
        }
    }

    #[test]
    fn a_truncated_value_is_still_a_value() {
        let cut = Body { message: "*é".into(), ..body() };
        let expect = [Piece::Markup("*"), Piece::Value("é".into()), Piece::Markup("")];
        assert_eq!(cut.message_pieces(), expect);
    }
}
