//! Tells the values in a template's output from the text that its author wrote.
//!
//! The author's text is the text between actions, and string literals, also after they have passed
//! through variables, `and`, `or` and the print functions. Everything else is an inserted value.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use crate::Value;
use crate::datum::Datum;
use crate::func::printf;

/// Maximum number of insertions in one text. The last one grows to include all further values.
const MAX_INSERTIONS: usize = 1_000;

/// A value in the output of a template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Insertion {
    /// In bytes; never empty.
    pub range: Range<usize>,
    /// True if the function `html` has escaped it.
    pub is_html: bool,
}

/// Follows the author's text through one render.
#[derive(Default)]
pub(crate) struct Tracker {
    /// The values in each string that isn't just one plain value, by the string's address. Copies
    /// of a string share its address, and holding one here keeps the address from being reused.
    strings: BTreeMap<usize, (Arc<str>, Vec<Insertion>)>,
    /// The values in the output so far, in order.
    pub(crate) output: Vec<Insertion>,
}

impl Tracker {
    pub(crate) fn handle_literal(&mut self, literal: &Value) {
        if let Value::Str(text) = literal {
            self.strings.insert(text.as_ptr().addr(), (Arc::clone(text), Vec::new()));
        }
    }

    /// Notes the result of a function. Returns the number of bytes that this takes.
    pub(crate) fn handle_call(
        &mut self,
        name: &str,
        args: &[Datum<'_>],
        result: &Datum<'_>,
    ) -> usize {
        let Datum::Value(Value::Str(text)) = result else { return 0 };
        let mut found = Vec::new();
        match name {
            "html" => push(&mut found, 0..text.len(), true),
            "print" | "println" => {
                let mut end = 0;
                for arg in args {
                    let printed = arg.to_string();
                    let start = end + text[end..].find(&printed).unwrap_or_default();
                    end = start + printed.len();
                    self.locate(arg, text, start..end, &mut found);
                }
            }
            "printf" if let Some((format, [])) = self.known(&args[0]) => {
                let locate = |arg: &Datum<'_>, range| self.locate(arg, text, range, &mut found);
                printf::format(format, &args[1..], locate).expect("the call has succeeded");
            }
            _ => return 0,
        }
        let bytes = size_of_val(&found[..]);
        self.strings.insert(text.as_ptr().addr(), (Arc::clone(text), found));
        bytes
    }

    /// Notes that an action has printed `value` from `start` to the end of `out`.
    pub(crate) fn handle_action(&mut self, value: &Datum<'_>, out: &str, start: usize) {
        let mut output = std::mem::take(&mut self.output);
        self.locate(value, out, start..out.len(), &mut output);
        self.output = output;
    }

    fn known(&self, datum: &Datum<'_>) -> Option<(&str, &[Insertion])> {
        let (text, insertions) = self.strings.get(&datum.as_str().ok()?.as_ptr().addr())?;
        Some((text, insertions))
    }

    /// Adds the values of `datum`, which was formatted into this range of `text`.
    fn locate(&self, datum: &Datum<'_>, text: &str, range: Range<usize>, to: &mut Vec<Insertion>) {
        // A verb may have padded the string, or changed it beyond recognition.
        if let Some((string, insertions)) = self.known(datum)
            && let Some(padding) = text[range.clone()].find(string)
        {
            let at = range.start + padding;
            for Insertion { range, is_html } in insertions {
                push(to, at + range.start..at + range.end, *is_html);
            }
        } else {
            push(to, range, false);
        }
    }
}

fn push(insertions: &mut Vec<Insertion>, range: Range<usize>, is_html: bool) {
    if range.is_empty() {
        return;
    }
    match insertions.get_mut(MAX_INSERTIONS - 1) {
        Some(last) => *last = Insertion { range: last.range.start..range.end, is_html: false },
        None => insertions.push(Insertion { range, is_html }),
    }
}
