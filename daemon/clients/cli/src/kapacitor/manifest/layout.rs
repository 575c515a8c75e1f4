//! Where the values of a YAML file are in its text. serde_yaml keeps no positions, so a second
//! parser finds them. All offsets are in bytes.

use std::collections::BTreeMap;
use std::ops::Range;

use granit_parser::{Event, Marker, Parser, ScalarStyle, Span};
use serde_json::Value as Json;
use tick::Diagnostic;

/// Values with a longer pointer get no entry. Each entry repeats the keys above it.
const MAX_POINTER_BYTES: usize = 1024;

/// Stands for the pointer of a list or map that has no entry. No real pointer starts with it.
const NO_POINTER: &str = "?";

/// Has no entries for what is inside an alias.
#[derive(Default)]
pub(super) struct Layout {
    /// The offset of each value by its pointer. In a map, it is the offset of the key.
    starts: BTreeMap<String, usize>,
    scalars: BTreeMap<String, Scalar>,
}

struct Scalar {
    /// Includes quotes. For a block, it begins at the first character of the content.
    range: Range<usize>,
    style: ScalarStyle,
}

/// What comes next in a list or map that is being read.
enum Next {
    Item(usize),
    Key,
    Value { key: String, start: usize },
}

impl Layout {
    pub(super) fn parse(text: &str) -> Self {
        let mut layout = Self::default();
        let mut open = vec![(String::new(), Next::Item(0))];
        for (event, span) in Parser::new_from_str(text).map_while(Result::ok) {
            match event {
                Event::Scalar { value, style, .. } => {
                    let pointer = layout.add(&mut open, &value, &span);
                    let range = offset(&span.start)..offset(&span.end);
                    layout
                        .scalars
                        .extend(pointer.map(|pointer| (pointer, Scalar { range, style })));
                }
                Event::Alias { .. } => {
                    layout.add(&mut open, "", &span);
                }
                Event::SequenceStart { .. } => {
                    let pointer = layout.add(&mut open, "", &span);
                    open.push((pointer.unwrap_or(NO_POINTER.to_owned()), Next::Item(0)));
                }
                Event::MappingStart { .. } => {
                    let pointer = layout.add(&mut open, "", &span);
                    open.push((pointer.unwrap_or(NO_POINTER.to_owned()), Next::Key));
                }
                Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                    open.pop();
                }
                _ => {}
            }
        }
        layout
    }

    /// Adds a node to the innermost of the `open` lists and maps. Returns its pointer, unless the
    /// node is a key or the pointer is too long.
    fn add(&mut self, open: &mut [(String, Next)], text: &str, span: &Span) -> Option<String> {
        let (parent, next) = open.last_mut()?;
        let here = offset(&span.start);
        let (pointer, start, following) = match next {
            Next::Item(index) => (format!("{parent}/{index}"), here, Next::Item(*index + 1)),
            Next::Value { key, start } => (format!("{parent}/{key}"), *start, Next::Key),
            Next::Key => {
                let key = text.replace('~', "~0").replace('/', "~1");
                *next = Next::Value { key, start: here };
                return None;
            }
        };
        *next = following;
        if pointer.len() > MAX_POINTER_BYTES {
            return None;
        }
        self.starts.insert(pointer.clone(), start);
        Some(pointer)
    }

    /// kubectl reads YAML 1.1, which has more words for true and false.
    pub(super) fn read_booleans(&self, text: &str, documents: &mut Json) {
        for (pointer, scalar) in &self.scalars {
            let is_plain = matches!(scalar.style, ScalarStyle::Plain { .. });
            let word = text.get(scalar.range.clone()).filter(|_| is_plain);
            let Some(boolean) = word.and_then(model::yaml_boolean) else { continue };
            if let Some(value) = documents.pointer_mut(pointer) {
                *value = boolean.into();
            }
        }
    }

    /// The offset of a value. If it is missing, that of the nearest list or map around it.
    pub(super) fn start_of(&self, pointer: &str) -> usize {
        let parent = || pointer.rsplit_once('/').map_or(0, |(parent, _)| self.start_of(parent));
        self.starts.get(pointer).copied().unwrap_or_else(parent)
    }

    /// The offset of an error in the `script` at `pointer`. The styles of YAML differ only in white
    /// space and escapes, so it is found by counting the other characters.
    pub(super) fn in_script(
        &self,
        text: &str,
        pointer: &str,
        script: &str,
        error: &Diagnostic,
    ) -> Option<usize> {
        let lines = script.split_inclusive('\n').take((error.line as usize).checked_sub(1)?);
        let at = lines.map(str::len).sum::<usize>() + (error.column as usize).saturating_sub(1);
        let before = script[..script.floor_char_boundary(at)].chars();
        let count = before.filter(|character| !character.is_ascii_whitespace()).count();

        let visible = self.scalars.get(pointer)?.visible_characters(text)?;
        // An unexpected end of the script is behind its last character.
        visible.get(count).map(|range| range.start).or(visible.last().map(|range| range.end))
    }

    /// Returns the range of the text of a literal block, and `content` indented to replace it.
    pub(super) fn refill(
        &self,
        text: &str,
        pointer: &str,
        content: &str,
    ) -> Option<(Range<usize>, String)> {
        let scalar = self
            .scalars
            .get(pointer)
            .filter(|found| matches!(found.style, ScalarStyle::Literal { .. }))?;
        let start = scalar.range.start;
        let last = start + text.get(scalar.range.clone())?.trim_end().len();
        let end = text.len() - text[last..].trim_start_matches([' ', '\t']).len();
        let indent = text[..start].rsplit('\n').next().filter(|head| head.trim().is_empty())?;

        let mut block = String::new();
        for (index, line) in content.trim().lines().enumerate() {
            if index > 0 {
                block.extend(["\n", if line.is_empty() { "" } else { indent }]);
            }
            block.push_str(line);
        }
        Some((start..end, block))
    }
}

impl Scalar {
    /// The ranges in the file of those characters of the value that are not white space.
    fn visible_characters(&self, text: &str) -> Option<Vec<Range<usize>>> {
        let is_quoted = matches!(
            self.style,
            ScalarStyle::SingleQuoted { .. } | ScalarStyle::DoubleQuoted { .. }
        );
        let mut at = self.range.start + usize::from(is_quoted);
        let end = self.range.end - usize::from(is_quoted);
        let mut visible = Vec::new();
        while at < end {
            let mut characters = text.get(at..)?.chars();
            let (length, is_space) = match (&self.style, characters.next()?, characters.next()) {
                (ScalarStyle::SingleQuoted { .. }, '\'', _) => (2, false),
                (ScalarStyle::DoubleQuoted { .. }, '\\', Some('x')) => (4, false),
                (ScalarStyle::DoubleQuoted { .. }, '\\', Some('u')) => (6, false),
                (ScalarStyle::DoubleQuoted { .. }, '\\', Some('U')) => (10, false),
                (ScalarStyle::DoubleQuoted { .. }, '\\', Some(escaped)) => {
                    (2, matches!(escaped, 'n' | 'r' | 't') || escaped.is_ascii_whitespace())
                }
                (_, character, _) => (character.len_utf8(), character.is_ascii_whitespace()),
            };
            if !is_space {
                visible.push(at..at + length);
            }
            at += length;
        }
        Some(visible)
    }
}

fn offset(marker: &Marker) -> usize {
    marker.byte_offset().expect("the input is a string")
}
