//! The reader's selection of alerts. All of it is in the address, so that a link can be shared.

use app::status::alerts::ListedAlert;
use client::alerts::AlertState;
use notify::{InvalidMatcher, Matchers, Selector};

use super::text::{LINE, PARAGRAPH, address};
use crate::api::alerts::parse_state;
use crate::api::request::Params;
use crate::api::response::{ApiError, ApiResult};

/// Maximum number of words in a search.
const MAX_WORDS: usize = 10;

/// Maximum number of tags by which the page selects alerts that share them.
pub(super) const MAX_TAGS: usize = 20;

#[derive(Clone, Debug, Default)]
pub(super) struct AlertFilter {
    pub(super) selector: Selector,
    /// `state=silenced`. Without one, the active alerts are shown.
    pub(super) state: Option<AlertState>,
    /// `q=disk+full+team!=db`: the text of the search box.
    pub(super) words: String,
    /// What that text means.
    pub(super) search: Search,
    /// `group=tag:host`; see [`super::groups::Grouping`].
    pub(super) group: String,
}

/// An alert must pass all matchers, and have all words.
#[derive(Clone, Debug, Default)]
pub(super) struct Search {
    matchers: Matchers,
    pub(super) words: Vec<String>,
    /// A search with an invalid matcher finds nothing. It is no error of the request, because the
    /// page searches while a person types.
    pub(super) error: Option<InvalidMatcher>,
}

impl Search {
    fn parse(text: &str) -> Self {
        match Matchers::parse_search(text) {
            Ok((matchers, words)) => {
                let words =
                    words.iter().take(MAX_WORDS).map(|word| word.chars().take(LINE).collect());
                Self { matchers, words: words.collect(), error: None }
            }
            Err(error) => Self { error: Some(error), ..Self::default() },
        }
    }
}

impl AlertFilter {
    pub(super) fn parse(params: &Params) -> ApiResult<Self> {
        let words: String = params.get("q").trim().chars().take(PARAGRAPH).collect();
        Ok(Self {
            selector: parse_selector(params)?,
            state: parse_state(params)?,
            search: Search::parse(&words),
            words,
            group: params.get("group").to_owned(),
        })
    }

    pub(super) fn for_task(task: &str) -> Self {
        let selector = Selector { task: task.to_owned(), ..Selector::default() };
        Self { selector, ..Self::default() }
    }

    /// The parameters that have no field in the search form.
    pub(super) fn fixed(&self) -> Vec<(&'static str, String)> {
        let state = self.state.map(|state| ("state", state.name().to_owned()));
        state.into_iter().chain(self.selector.parameters()).collect()
    }

    /// The reverse of [`Self::parse`].
    pub(super) fn parameters(&self) -> Vec<(&'static str, String)> {
        let mut all = self.fixed();
        all.extend([("q", self.words.clone()), ("group", self.group.clone())]);
        all
    }

    pub(super) fn address(&self) -> String {
        address("alerts", self.parameters().iter().map(|(name, value)| (*name, &**value)))
    }

    /// True if an alert has the state and the level, which are chosen with the chips.
    pub(super) fn shows(&self, listed: &ListedAlert<'_>) -> bool {
        self.state.map_or(listed.is_active(), |state| state == listed.state())
            && self.selector.level.is_none_or(|level| level == listed.alert.level)
    }

    /// The selector together with the matchers of the search.
    pub(super) fn selector_with_search(&self) -> Selector {
        let mut selector = self.selector.clone();
        selector.matchers.extend(self.search.matchers.iter().cloned());
        selector
    }

    /// True if the search finds an alert.
    pub(super) fn finds(&self, ListedAlert { alert, .. }: &ListedAlert<'_>) -> bool {
        let Search { matchers, words, error } = &self.search;
        let has_word = |word: &String| {
            let tags = alert.origin.alert_tags().iter().map(|(_, value)| value);
            let mut texts = [&alert.message, &alert.id, &alert.topic].into_iter().chain(tags);
            word.eq_ignore_ascii_case(alert.level.name()) || texts.any(|text| contains(text, word))
        };
        error.is_none() && matchers.accept(alert) && words.iter().all(has_word)
    }
}

/// Reads a selector from an address or a form, whose blank fields do not count.
pub(super) fn parse_selector(params: &Params) -> ApiResult<Selector> {
    let filled = params.pairs().filter(|(_, value)| !value.is_empty());
    Selector::parse(filled).map_err(ApiError::bad)
}

/// The parameter `q`, within limits.
pub(super) fn search_words(params: &Params) -> String {
    let words: Vec<&str> = params.get("q").split_whitespace().take(MAX_WORDS).collect();
    words.join(" ").chars().take(LINE).collect()
}

/// True if the beginning of `text` contains the word, in any case. The word must not be empty.
pub(super) fn contains(text: &str, word: &str) -> bool {
    let mut places = text.as_bytes().windows(word.len()).take(PARAGRAPH);
    places.any(|place| place.eq_ignore_ascii_case(word.as_bytes()))
}

#[cfg(test)]
pub(super) mod tests {
    use alert::{CurrentAlert, EventOrigin, Level, Source};
    use model::Time;

    use super::*;

    /// A critical alert with tags such as `host=a dc=fra`, which are also its id.
    pub(in crate::ui) fn alert(task: &str, tags: &str) -> CurrentAlert {
        let pairs = tags.split(' ').filter_map(|tag| tag.split_once('='));
        let origin = EventOrigin {
            source: Source::for_node(None, task, "alert2"),
            task: task.into(),
            tags: pairs.map(|(name, value)| (name.into(), value.into())).collect(),
            ..EventOrigin::default()
        };
        CurrentAlert {
            topic: "t".into(),
            id: tags.into(),
            rule: "".into(),
            level: Level::Critical,
            message: "Disk is full".into(),
            since: Time(1),
            level_since: Time(0),
            is_recovering: false,
            why_ended: None,
            time: Time(1),
            origin,
        }
    }

    fn parse(query: &str) -> AlertFilter {
        AlertFilter::parse(&Params::from_uri(&format!("/?{query}").parse().expect("a URI")))
            .expect(query)
    }

    #[test]
    fn all_parts_of_a_filter_must_match() {
        let alert = alert("disk", "host=web1 dc=fra");
        let listed = ListedAlert::plain(&alert);
        for (query, expect) in [
            ("", true),
            ("q=FULL+critical+dc%3Dfra", true),
            ("q=full+lon", false),
            ("q=full+team!%3Ddb+host%3D~web%5B0-9%5D+level%3Dcritical", true),
            ("q=host%3Dweb", false),
            ("q=%22host%3Dweb%22", true),
            ("q=host!~(", false),
            ("tag=host%3Dweb1&tag=dc%3Dfra&task=disk&level=critical", true),
            ("tag=host%3Dweb", false),
            ("task=cpu", false),
            ("level=warning", false),
            ("state=silenced", false),
        ] {
            let filter = parse(query);
            let is_selected = filter.selector.matcher()(&alert);
            assert_eq!(
                is_selected && filter.finds(&listed) && filter.shows(&listed),
                expect,
                "{query}"
            );
        }
    }

    #[test]
    fn the_address_keeps_the_filter_and_nothing_else() {
        let query = "state=silenced&task=t&tag=a%3Db&q=x+y&group=none";
        assert_eq!(parse(&format!("{query}&u=ann&p=pw")).address(), format!("alerts?{query}"));
    }
}
