//! The reader's selection of alerts. All of it is in the address, so that a link can be shared.

use alert::Level;

use super::snapshot::ListedAlert;
use super::text::{LINE, PARAGRAPH, address, level_word};
use crate::api::request::Params;

/// Maximum number of tags, and of words, in a filter.
const MAX_TERMS: usize = 10;

#[derive(Clone, Debug, Default)]
pub(super) struct AlertFilter {
    /// `show=critical`
    pub(super) show: Shown,
    /// `tag=host=web1`, as `NAME=VALUE`
    pub(super) tags: Vec<String>,
    /// `task=cpu`
    pub(super) task: String,
    /// `q=disk+full`: all words must occur.
    pub(super) words: String,
    /// `group=tag:host`; see [`super::groups::Grouping`].
    pub(super) group: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Shown {
    /// Not OK and not silenced.
    #[default]
    Firing,
    Level(Level),
    Silenced,
    Recovered,
}

impl Shown {
    pub(super) const ALL: [Self; 6] = [
        Self::Firing,
        Self::Level(Level::Critical),
        Self::Level(Level::Warning),
        Self::Level(Level::Info),
        Self::Silenced,
        Self::Recovered,
    ];

    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Firing => "firing",
            Self::Level(level) => level_word(level),
            Self::Silenced => "silenced",
            Self::Recovered => "recovered",
        }
    }

    pub(super) fn includes(self, listed: &ListedAlert<'_>) -> bool {
        match (listed.alert.level, listed.silenced_until) {
            (Level::Ok, _) => self == Self::Recovered,
            (_, Some(_)) => self == Self::Silenced,
            (level, None) => self == Self::Firing || self == Self::Level(level),
        }
    }
}

impl AlertFilter {
    pub(super) fn parse(params: &Params) -> Self {
        let tags = params.0.iter().filter(|(name, tag)| name == "tag" && tag.contains('='));
        let show = Shown::ALL.into_iter().find(|shown| shown.word() == params.get("show"));
        Self {
            show: show.unwrap_or_default(),
            tags: tags.map(|(_, tag)| tag.clone()).take(MAX_TERMS).collect(),
            task: params.get("task").to_owned(),
            words: search_words(params),
            group: params.get("group").to_owned(),
        }
    }

    /// The parameters that have no field in the search form.
    pub(super) fn fixed(&self) -> impl Iterator<Item = (&str, &str)> {
        let show = if self.show == Shown::Firing { "" } else { self.show.word() };
        let tags = self.tags.iter().map(|tag| ("tag", &**tag));
        let all = [("show", show), ("task", &*self.task)].into_iter().chain(tags);
        all.filter(|(_, value)| !value.is_empty())
    }

    pub(super) fn address(&self) -> String {
        address("alerts", self.fixed().chain([("q", &*self.words), ("group", &*self.group)]))
    }

    /// True if an alert has the tags, the task and the words. Ignores [`Self::show`].
    pub(super) fn matches(&self, ListedAlert { alert, .. }: &ListedAlert<'_>) -> bool {
        let origin = &alert.origin;
        let has_tag =
            |name: &str, value: &str| origin.tags.get(name).is_some_and(|it| **it == *value);
        let has_word = |word: &str| {
            let texts = [&alert.message, &alert.id, &alert.topic, &origin.task];
            let mut texts = texts.into_iter().chain(origin.tags.iter().map(|(_, value)| value));
            word.split_once('=').is_some_and(|(name, value)| has_tag(name, value))
                || word.eq_ignore_ascii_case(alert.level.name())
                || texts.any(|text| contains(text, word))
        };
        (self.task.is_empty() || *self.task == *origin.task)
            && self.tags.iter().filter_map(|tag| tag.split_once('=')).all(|(n, v)| has_tag(n, v))
            && self.words.split_whitespace().all(has_word)
    }
}

/// The parameter `q`, within limits.
pub(super) fn search_words(params: &Params) -> String {
    let words: Vec<&str> = params.get("q").split_whitespace().take(MAX_TERMS).collect();
    words.join(" ").chars().take(LINE).collect()
}

/// True if the beginning of `text` contains the word, in any case. The word must not be empty.
pub(super) fn contains(text: &str, word: &str) -> bool {
    let mut places = text.as_bytes().windows(word.len()).take(PARAGRAPH);
    places.any(|place| place.eq_ignore_ascii_case(word.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::super::snapshot::tests::alert;
    use super::*;

    fn parse(query: &str) -> AlertFilter {
        AlertFilter::parse(&Params::of(&format!("/?{query}").parse().expect("a URI")))
    }

    #[test]
    fn all_parts_of_a_filter_must_match() {
        let alert = alert("disk", "host=web1 dc=fra");
        let listed = ListedAlert {
            alert: &alert,
            silenced_until: None,
            is_disabled: false,
            acknowledged_by: None,
        };
        for (query, expect) in [
            ("", true),
            ("q=FULL+critical+dc%3Dfra", true),
            ("q=full+lon", false),
            ("tag=host%3Dweb1&tag=dc%3Dfra&task=disk&show=critical", true),
            ("tag=host%3Dweb", false),
            ("task=cpu", false),
            ("show=warning", false),
            ("show=silenced", false),
        ] {
            let filter = parse(query);
            assert_eq!(filter.matches(&listed) && filter.show.includes(&listed), expect, "{query}");
        }
    }

    #[test]
    fn the_address_keeps_the_filter_and_nothing_else() {
        let query = "show=silenced&task=t&tag=a%3Db&q=x+y&group=none";
        assert_eq!(parse(&format!("{query}&u=ann&p=pw")).address(), format!("alerts?{query}"));
    }
}
