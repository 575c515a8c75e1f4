//! Applies the matchers of a question to the series of a task.

use alert::Level;
use model::{Str, Tags};
use notify::{Field, Matcher, Matchers};

use super::rule::Story;
use super::words;

/// The series that a question is about. The default is all of them.
#[derive(Clone, Default)]
pub(super) struct SeriesSelection {
    /// The tags that have one value. InfluxDB and the running task can look these up.
    pub(super) tags: Tags,
    /// The remaining matchers.
    others: Vec<Matcher>,
    /// The ids of the alert nodes. Empty for all.
    pub(super) nodes: Vec<usize>,
}

impl SeriesSelection {
    pub(super) fn from_matchers(matchers: &Matchers) -> Self {
        let mut selection = Self::default();
        for matcher in matchers.iter() {
            match (tag_of(matcher), matcher.only_value()) {
                (Some(name), Some(value))
                    if !value.is_empty() && selection.tags.get(name).is_none() =>
                {
                    selection.tags = selection.tags.with(name.into(), value.into());
                }
                _ => selection.others.push(matcher.clone()),
            }
        }
        selection
    }

    /// Selects by the tags that an alert has from its points.
    pub(super) fn from_alert<'a>(tags: impl Iterator<Item = (&'a Str, &'a Str)>) -> Self {
        let data_tags = tags.filter(|(_, value)| !value.is_empty());
        let tags = data_tags.map(|(name, value)| (name.clone(), value.clone())).collect();
        Self { tags, ..Self::default() }
    }

    /// True if [`Self::tags`] aren't all that a series is selected by.
    pub(super) fn has_patterns(&self) -> bool {
        !self.others.is_empty()
    }

    /// True if a series passes the matchers for tags other than [`Self::tags`].
    pub(super) fn fits_patterns(&self, series: &Tags) -> bool {
        self.others.iter().all(|matcher| {
            tag_of(matcher)
                .is_none_or(|name| matcher.accepts(series.get(name).map_or("", |value| value)))
        })
    }

    /// True if a series passes the matchers for its alert. One that isn't firing or pending has no ID.
    pub(super) fn fits_alert(&self, task: &str, story: &Story<'_>) -> bool {
        let alert = story.active.map(|active| &active.alert);
        self.others.iter().all(|matcher| match matcher.field() {
            Field::Task => matcher.accepts(task),
            Field::Tag(name) if matcher.is_about_task() => {
                let own = alert.and_then(|alert| alert.origin.alert_tags().get(name));
                matcher.accepts(own.map_or(task, |name| name))
            }
            Field::Topic => matcher.accepts(story.path.options.topic.as_deref().unwrap_or("")),
            Field::Alert => matcher.accepts(alert.map_or("", |alert| &alert.id)),
            Field::Level => matcher.accepts(alert.map_or(Level::Ok, |alert| alert.level).name()),
            Field::Tag(_) => true,
        })
    }

    /// `host=db1, path=/var*`. Returns `None` if all series are selected.
    pub(super) fn describe(&self) -> Option<String> {
        let tags = (!self.tags.is_empty()).then(|| words::tags(&self.tags));
        let terms = tags.into_iter().chain(self.others.iter().map(Matcher::to_string));
        terms.reduce(|all, term| format!("{all}, {term}"))
    }
}

/// The tag of a series that a matcher looks at.
fn tag_of(matcher: &Matcher) -> Option<&str> {
    match matcher.field() {
        Field::Tag(name) if !matcher.is_about_task() => Some(name),
        _ => None,
    }
}
