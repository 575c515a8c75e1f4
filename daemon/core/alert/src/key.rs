//! The key of an alert, which tells it from all others in its topic and at its receivers.
//!
//! Usually the key is the alert's ID. But the default ID consists of only the measurement and the
//! group, so several rules can have the same one by accident. The key of such an alert also names
//! its rule. An alert gets its key when it begins to fire, and keeps it until it ends.

use model::Str;
use serde::{Deserialize, Serialize};

use crate::{EventOrigin, Source};

/// Stands between the ID and the rule in a key. Keys are never shown in this form.
const SEPARATOR: &str = "\0@";

/// An alert node that keeps the default ID, and what its IDs consist of.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DefaultId {
    pub task: Str,
    /// The name of the node, if its task has several that keep the default ID.
    pub node: Option<Str>,
    /// `None` if it depends on the data.
    pub measurement: Option<Str>,
    /// The sorted names of the group's tags. `None` if they depend on the data.
    pub tags: Option<Vec<Str>>,
}

impl DefaultId {
    /// True if another rule can raise one of this rule's IDs.
    pub fn collides_with(&self, other: &Self) -> bool {
        let measurements = self.measurement.as_ref().zip(other.measurement.as_ref());
        let tags = self.tags.as_ref().zip(other.tags.as_ref());
        measurements.is_none_or(|(own, other)| own == other)
            && tags.is_none_or(|(own, other)| own == other)
            && (&self.task, &self.node) != (&other.task, &other.node)
    }

    /// True if this rule has raised a state. An imported state has no task, so any rule may claim it.
    pub fn has_raised(&self, origin: &EventOrigin) -> bool {
        self.owns(&origin.task, &origin.source)
    }

    pub(crate) fn owns(&self, task: &str, source: &Source) -> bool {
        let is_own_node = || self.node.as_deref().is_none_or(|node| node == source.node());
        task.is_empty() || (*self.task == *task && is_own_node())
    }

    /// The key of its alert with this ID, if another rule can have that too.
    pub fn key(&self, id: &str) -> Str {
        join_key(&id.into(), &self.name())
    }

    /// The rule's name in keys: `TASK` or `TASK:NODE`.
    pub(crate) fn name(&self) -> String {
        match &self.node {
            Some(node) => format!("{}:{node}", self.task),
            None => self.task.to_string(),
        }
    }
}

/// The key of an alert. `rule` is empty if the ID alone is the key.
pub fn join_key(id: &Str, rule: &str) -> Str {
    if rule.is_empty() { id.clone() } else { format!("{id}{SEPARATOR}{rule}").into() }
}

/// The ID and the rule in a key. It reverses [`join_key`].
pub fn split_key(key: &str) -> (&str, &str) {
    key.rsplit_once(SEPARATOR).unwrap_or((key, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `TASK[:NODE] MEASUREMENT TAGS`, where `*` depends on the data.
    fn rule(text: &str) -> DefaultId {
        let words: Vec<_> = text.split(' ').collect();
        let (task, node) = words[0].split_once(':').unzip();
        let known = |word: &&str| *word != "*";
        DefaultId {
            task: task.unwrap_or(words[0]).into(),
            node: node.map(Str::from),
            measurement: Some(words[1]).filter(known).map(Str::from),
            tags: Some(words[2]).filter(known).map(|tags| tags.split(',').map(Str::from).collect()),
        }
    }

    #[test]
    fn rules_collide_if_the_measurement_and_the_tags_can_be_equal() {
        for (other, collides) in [
            ("b disk host", true),
            ("a:alert4 disk host", true),
            ("b * host", true),
            ("b disk *", true),
            ("b cpu host", false),
            ("b disk host,path", false),
            ("a disk host", false),
        ] {
            assert_eq!(rule("a disk host").collides_with(&rule(other)), collides, "{other}");
            assert_eq!(rule(other).collides_with(&rule("a disk host")), collides, "{other}");
        }
    }

    #[test]
    fn a_key_is_split_into_its_parts_again() {
        for (id, rule) in [("disk:host=a", ""), ("disk:host=a", "space"), ("ann@x", "t:alert2")] {
            assert_eq!(split_key(&join_key(&id.into(), rule)), (id, rule));
        }
    }
}
