//! Truncates events that are too large.
//!
//! Windows and fields can be arbitrarily large, but an event must fit into the journal and into a
//! call to another member, or it would be lost.

use std::sync::Arc;

use model::{Str, Value};

use super::Event;
use crate::{Series, SeriesRow, join_key};

/// Maximum size of an event, measured by [`Event::weight`].
pub const MAX_EVENT_BYTES: usize = 4 << 20;

/// The size to which each string and list is truncated. Rows get three shares.
const SHARE: usize = MAX_EVENT_BYTES / 10;

impl Event {
    /// Makes the event fit into [`MAX_EVENT_BYTES`] by truncating its strings, tags, fields and
    /// rows. Returns true if that was necessary.
    pub fn cut(&mut self) -> bool {
        if self.weight() <= MAX_EVENT_BYTES {
            return false;
        }
        let body = Arc::make_mut(&mut self.body);
        for text in [&mut body.id, &mut body.message, &mut body.data.group] {
            *text = head(text, SHARE);
        }
        body.key_with_rule = body.key_with_rule.as_ref().map(|_| join_key(&body.id, body.rule()));
        body.details.cut(SHARE);
        let data = &mut body.data;
        let mut room = SHARE;
        data.tags = data
            .tags
            .iter()
            .filter(|(key, value)| fits(&mut room, pair_weight(key, value)))
            .cloned()
            .collect();
        let mut room = SHARE;
        let weight = |(name, value): &(Str, Value)| pair_weight(name, text_of(value));
        data.fields =
            data.fields.iter().filter(|field| fits(&mut room, weight(field))).cloned().collect();
        if let Series::Rows(rows) = &data.series {
            let mut room = 3 * SHARE;
            data.series = Series::Rows(rows.iter().map_while(|row| row.cut(&mut room)).collect());
        }
        true
    }
}

impl SeriesRow {
    /// The row with as many lines as fit into `room`, or `None` if not even its header fits.
    fn cut(&self, room: &mut usize) -> Option<Self> {
        if !fits(room, self.head_weight()) {
            return None;
        }
        let values = self.values.iter().take_while(|line| fits(room, Self::line_weight(line)));
        let name = self.name.clone();
        let tags = self.tags.clone();
        let columns = self.columns.clone();
        Some(Self { name, tags, columns, values: values.cloned().collect() })
    }
}

/// Deducts `weight` from `room` if that much is left. Returns true if it was.
fn fits(room: &mut usize, weight: usize) -> bool {
    let left = room.checked_sub(weight);
    *room = left.unwrap_or(*room);
    left.is_some()
}

/// Truncates a string to `most` bytes, at a character boundary.
pub fn head(text: &Str, most: usize) -> Str {
    if text.len() <= most { text.clone() } else { text[..text.floor_char_boundary(most)].into() }
}

/// Approximate size of a tag or field in memory.
pub(crate) fn pair_weight(name: &str, text: &str) -> usize {
    48 + name.len() + text.len()
}

/// The content of a string value. Other values have a fixed size.
pub fn text_of(value: &Value) -> &str {
    if let Value::Str(text) = value { text } else { "" }
}

#[cfg(test)]
mod tests {
    use model::{Fields, Tags, Time};

    use super::*;
    use crate::sample::event;
    use crate::{Body, Details, Level, RowValues};

    fn long(n: usize) -> Str {
        "ü".repeat(n).into()
    }

    fn row(name: &str, lines: i64, text: &Str) -> SeriesRow {
        let line = |at| RowValues { time: Time(at), cells: vec![Value::Str(text.clone())] };
        let columns = Arc::new(["v".into()]);
        let values = (0..lines).map(line).collect();
        SeriesRow { name: name.into(), tags: Tags::empty(), columns, values }
    }

    fn grow(body: &mut Body, what: &str) {
        let large = || long(MAX_EVENT_BYTES);
        let data = &mut body.data;
        match what {
            "id" => body.id = large(),
            "message" => body.message = large(),
            "details" => body.details = Details::from_html(large()),
            "group" => data.group = large(),
            "tags" => data.tags = (0..9000).map(|n| (format!("k{n}").into(), long(400))).collect(),
            "a field" => {
                let fields =
                    vec![("long".into(), Value::Str(large())), ("v".into(), Value::Int(1))];
                data.fields = Fields::from_unsorted(fields);
            }
            "lines" => data.series = Series::Rows([row("a", 200_000, &"x".into())].into()),
            _ => {
                let rows = (0..10_000).map(|n| row(&format!("r{n}"), 1, &long(400)));
                data.series = Series::Rows(rows.collect());
            }
        }
    }

    #[test]
    fn whatever_makes_an_event_too_large_is_cut_and_the_rest_stays() {
        for what in ["id", "message", "details", "group", "tags", "a field", "lines", "rows"] {
            let mut one = event("t", "a", Level::Critical, 7);
            assert!(!one.cut(), "a usual one stays as it is");
            let usual = one.clone();
            grow(Arc::make_mut(&mut one.body), what);
            assert!(one.cut(), "{what}");
            assert!(!one.cut(), "{what}: once is enough");
            let wire = model::wire::encode(&one);
            assert!(wire.len() <= MAX_EVENT_BYTES, "{what}: {}", wire.len());
            let body = &one.body;
            let before = &usual.body;
            assert_eq!((body.level, body.time), (before.level, before.time), "{what}");
            match what {
                "a field" => assert_eq!(body.data.fields.get("v"), Some(&Value::Int(1))),
                "lines" => assert!(body.rows()[0].values.len() > 10_000),
                "rows" => assert!(body.rows().len() > 1000),
                "id" => assert!(body.id.len() > SHARE - 2 && body.message == before.message),
                _ => assert_eq!(body.id, before.id),
            }
        }
    }
}
