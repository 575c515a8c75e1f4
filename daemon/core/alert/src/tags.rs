//! The one set of tags by which alerts are routed, grouped, silenced and listed.

use std::sync::LazyLock;

use model::{Str, Tags};

use crate::{Data, EventOrigin};

/// The tag that names an alert. It holds the task, unless the alert has gained a tag of this name
/// when it began. [`Data::tags`] don't count, so that an alert keeps one name for its whole life.
pub const ALERT_NAME: &str = "alertname";

static ALERT_NAME_KEY: LazyLock<Str> = LazyLock::new(|| ALERT_NAME.into());

/// The tags of an alert: [`Data::gained_tags`], then its task as [`ALERT_NAME`], then
/// [`Data::tags`]. If a name is in several of these, the first counts.
#[derive(Clone, Copy, Debug)]
pub struct AlertTags<'a> {
    /// Empty for an event that no task raised.
    task: &'a Str,
    gained: &'a Tags,
    data_tags: &'a Tags,
}

impl<'a> AlertTags<'a> {
    pub fn new(task: &'a Str, gained: &'a Tags, data_tags: &'a Tags) -> Self {
        Self { task, gained, data_tags }
    }

    pub fn get(self, name: &str) -> Option<&'a Str> {
        if name == ALERT_NAME && self.is_named_after_task() {
            return Some(self.task);
        }
        self.gained.get(name).or_else(|| self.data_tags.get(name))
    }

    /// Each name once, with its value, unsorted. [`Self::to_tags`] sorts them.
    pub fn iter(self) -> impl Iterator<Item = (&'a Str, &'a Str)> {
        let task = self.is_named_after_task().then(|| (&*ALERT_NAME_KEY, self.task));
        task.into_iter().chain(self.without_task())
    }

    /// Like [`Self::iter`], but with only the tags that come from points.
    pub fn without_task(self) -> impl Iterator<Item = (&'a Str, &'a Str)> {
        let is_named_after_task = self.is_named_after_task();
        let data_tags =
            self.data_tags.iter().filter(move |(name, _)| self.gained.get(name).is_none());
        data_tags
            .chain(self.gained)
            .filter(move |(name, _)| !is_named_after_task || &**name != ALERT_NAME)
            .map(|(name, value)| (name, value))
    }

    pub fn to_tags(self) -> Tags {
        self.iter().map(|(name, value)| (name.clone(), value.clone())).collect()
    }

    fn is_named_after_task(self) -> bool {
        !self.task.is_empty() && self.gained.get(ALERT_NAME).is_none()
    }
}

impl Data {
    pub fn alert_tags(&self) -> AlertTags<'_> {
        AlertTags { task: &self.task, gained: &self.gained_tags, data_tags: &self.tags }
    }
}

impl EventOrigin {
    pub fn alert_tags(&self) -> AlertTags<'_> {
        AlertTags { task: &self.task, gained: &self.gained_tags, data_tags: &self.tags }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tags(text: &str) -> Tags {
        let pairs = text.split(',').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.into(), value.into())).collect()
    }

    #[test]
    fn each_name_has_one_value() {
        for (task, data_tags, gained, expected) in [
            ("cpu", "host=a", "team=db", "alertname=cpu,host=a,team=db"),
            ("cpu", "team=web", "team=db", "alertname=cpu,team=db"),
            ("cpu", "alertname=x", "alertname=y", "alertname=y"),
            ("cpu", "alertname=x", "", "alertname=cpu"),
            ("", "host=a", "", "host=a"),
        ] {
            let origin = EventOrigin {
                task: task.into(),
                tags: tags(data_tags),
                gained_tags: tags(gained),
                ..EventOrigin::default()
            };
            let all = origin.alert_tags();
            let expected = tags(expected);
            assert_eq!(all.to_tags(), expected);
            assert_eq!(all.iter().count(), expected.len());
            for name in [ALERT_NAME, "host", "team"] {
                assert_eq!(all.get(name), expected.get(name));
            }
        }
    }
}
