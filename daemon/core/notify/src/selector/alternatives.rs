//! Writes a regular expression that matches the given values, and no others.

use std::collections::{BTreeMap, BTreeSet};

/// Up to this many values are listed one by one, so that a person can edit the list.
const MAX_LISTED: usize = 10;

/// How deeply the groups for more values are nested.
const MAX_DEPTH: usize = 8;

/// `disk/(db1|web1)`, or `ping/app-[0-2][0-9][0-9]`. There must be at least one value.
pub(super) fn any_of(values: &BTreeSet<&str>) -> String {
    let depth = if values.len() > MAX_LISTED { MAX_DEPTH } else { 0 };
    let values: Vec<&str> = values.iter().copied().collect();
    factor(&values, depth)
}

pub(super) fn escape(text: &str) -> String {
    let escaped = |c| r"\.+*?()|[]{}^$".contains(c).then_some('\\').into_iter().chain([c]);
    text.chars().flat_map(escaped).collect()
}

/// Writes the beginning and the end that all values share only once.
fn factor(values: &[&str], depth: usize) -> String {
    let first = values[0];
    if values.len() == 1 {
        return escape(first);
    }
    let begin = values.iter().map(|value| common_bytes(first.chars(), value.chars()));
    let begin = begin.min().unwrap_or_default();
    let backwards =
        |value: &&str| common_bytes(first[begin..].chars().rev(), value[begin..].chars().rev());
    let end = values.iter().map(backwards).min().unwrap_or_default();
    let middles: Vec<&str> = values.iter().map(|value| &value[begin..value.len() - end]).collect();

    let branches = match depth {
        0 => middles.into_iter().map(escape).collect(),
        _ => branches_by_first_character(&middles, depth - 1),
    };
    let middle = match &branches[..] {
        [only] => only.clone(),
        _ => format!("({})", branches.join("|")),
    };
    format!("{}{middle}{}", escape(&first[..begin]), escape(&first[first.len() - end..]))
}

fn common_bytes(a: impl Iterator<Item = char>, b: impl Iterator<Item = char>) -> usize {
    a.zip(b).take_while(|(a, b)| a == b).map(|(c, _)| c.len_utf8()).sum()
}

/// First characters after which the values go on alike share a branch: `[0-2][0-9]`.
fn branches_by_first_character(values: &[&str], depth: usize) -> Vec<String> {
    let mut tails_by_head: BTreeMap<char, Vec<&str>> = BTreeMap::new();
    for value in values {
        let mut chars = value.chars();
        if let Some(head) = chars.next() {
            tails_by_head.entry(head).or_default().push(chars.as_str());
        }
    }
    let mut heads_by_tail: BTreeMap<String, Vec<char>> = BTreeMap::new();
    for (head, tails) in tails_by_head {
        heads_by_tail.entry(factor(&tails, depth)).or_default().push(head);
    }

    let mut branches: Vec<String> =
        heads_by_tail.into_iter().map(|(tail, heads)| class(&heads) + &tail).collect();
    if values.contains(&"") {
        branches.push(String::new());
    }
    branches.sort();
    branches
}

/// `a`, or `[0-4x]`. The characters are sorted.
fn class(chars: &[char]) -> String {
    if let [only] = chars {
        return escape(&only.to_string());
    }
    let written = |c: &char| regex_syntax::escape(&c.to_string());
    let runs = chars.chunk_by(|a, b| u32::from(*a) + 1 == u32::from(*b)).map(|run| match run {
        [first, _, .., last] => format!("{}-{}", written(first), written(last)),
        _ => run.iter().map(written).collect(),
    });
    format!("[{}]", runs.collect::<String>())
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;

    use super::*;
    use crate::selector::regex::Regex;

    #[test]
    fn few_values_stay_readable_and_many_get_short() {
        assert_eq!(any_of(&["disk/db1.eu", "disk/w*.eu"].into()), r"disk/(db1|w\*)\.eu");
        let hosts: Vec<String> = (0..10_000).map(|n| format!("ping/app-{n:04}.eu")).collect();
        let hosts = hosts.iter().map(String::as_str).collect();
        assert_eq!(any_of(&hosts), r"ping/app-[0-9][0-9][0-9][0-9]\.eu");
    }

    const VALUE: &str = r"[ab*é\-\]\\^&]{0,3}";

    proptest::proptest! {
        #[test]
        fn it_matches_the_values_and_no_others(
            values in vec(VALUE, 1..40),
            others in vec(VALUE, 20),
        ) {
            let source = any_of(&values.iter().map(String::as_str).collect());
            let regex = Regex::compile(&source).expect(&source);
            for text in values.iter().chain(&others) {
                let expect = Some(values.contains(text));
                assert_eq!(regex.fits(text, &mut 10_000), expect, "{source} on {text}");
            }
        }
    }
}
