//! The reader's selection of alerts. All of it is in the address, so that a link can be shared.

use app::status::alerts::ListedAlert;
use client::alerts::AlertState;
use notify::Selector;

use super::text::{LINE, PARAGRAPH, address};
use crate::api::alerts::parse_state;
use crate::api::request::Params;
use crate::api::response::{ApiError, ApiResult};

/// Maximum number of words in a search.
const MAX_WORDS: usize = 10;

/// Maximum number of tags in an address or a form.
pub(super) const MAX_TAGS: usize = 20;

#[derive(Clone, Debug, Default)]
pub(super) struct AlertFilter {
    pub(super) selector: Selector,
    /// `state=silenced`. Without one, the active alerts are shown.
    pub(super) state: Option<AlertState>,
    /// `q=disk+full`: all words must occur.
    pub(super) words: String,
    /// `group=tag:host`; see [`super::groups::Grouping`].
    pub(super) group: String,
}

impl AlertFilter {
    pub(super) fn parse(params: &Params) -> ApiResult<Self> {
        Ok(Self {
            selector: parse_selector(params)?,
            state: parse_state(params)?,
            words: search_words(params),
            group: params.get("group").to_owned(),
        })
    }

    pub(super) fn of_task(task: &str) -> Self {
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

    /// True if an alert has all the words.
    pub(super) fn finds(&self, ListedAlert { alert, .. }: &ListedAlert<'_>) -> bool {
        let tags = alert.origin.alert_tags();
        let has_tag =
            |name: &str, value: &str| tags.get(name).is_some_and(|actual| **actual == *value);
        self.words.split_whitespace().all(|word| {
            let texts = [&alert.message, &alert.id, &alert.topic];
            let mut texts = texts.into_iter().chain(tags.iter().map(|(_, value)| value));
            word.split_once('=').is_some_and(|(name, value)| has_tag(name, value))
                || word.eq_ignore_ascii_case(alert.level.name())
                || texts.any(|text| contains(text, word))
        })
    }
}

/// Reads a selector from an address or a form, whose blank fields do not count.
pub(super) fn parse_selector(params: &Params) -> ApiResult<Selector> {
    let filled = params.pairs().filter(|(_, value)| !value.is_empty());
    let selector = Selector::parse(filled).map_err(ApiError::bad)?;
    if selector.tags.len() > MAX_TAGS {
        return Err(ApiError::bad(format!("this page takes at most {MAX_TAGS} tags")));
    }
    Ok(selector)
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
            source: Source::of_node(None, task, "alert2"),
            task: task.into(),
            tags: pairs.map(|(name, value)| (name.into(), value.into())).collect(),
            ..EventOrigin::default()
        };
        CurrentAlert {
            topic: "t".into(),
            id: tags.into(),
            level: Level::Critical,
            message: "Disk is full".into(),
            since: Time(1),
            level_since: Time(0),
            is_recovering: false,
            time: Time(1),
            origin,
        }
    }

    fn parse(query: &str) -> AlertFilter {
        AlertFilter::parse(&Params::of(&format!("/?{query}").parse().expect("a URI"))).expect(query)
    }

    #[test]
    fn all_parts_of_a_filter_must_match() {
        let alert = alert("disk", "host=web1 dc=fra");
        let listed = ListedAlert::plain(&alert);
        for (query, expect) in [
            ("", true),
            ("q=FULL+critical+dc%3Dfra", true),
            ("q=full+lon", false),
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
