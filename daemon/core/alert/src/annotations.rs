//! Annotations: named texts that a rule adds to its alerts, for the status page and for messages.

use std::fmt::Write as _;

use model::{Str, Tags, same_text};
use serde::{Deserialize, Serialize};

use crate::event::pair_weight;
use crate::{head, json};

/// Maximum number of annotations of one alert.
pub const MAX_ANNOTATIONS: usize = 16;

/// Longer names and texts are cut, in bytes.
pub(crate) const MAX_TEXT: usize = 1_000;

/// The annotation with the address of a received alert's rule.
pub const GENERATOR_URL: &str = "generatorURL";

/// The titles of links, each with the annotations that can have its address. The first one counts.
const LINKS: [(&str, &[&str]); 3] = [
    ("Runbook", &["runbook", "runbook_url"]),
    ("Dashboard", &["dashboard", "dashboard_url"]),
    ("Source", &[GENERATOR_URL]),
];

/// Texts by name. None of them is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Annotations(Tags);

impl Annotations {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn all(&self) -> &Tags {
        &self.0
    }

    /// The title and the address of the runbook, the dashboard and the source, if they are HTTP
    /// addresses.
    pub fn links(&self) -> impl Iterator<Item = (&'static str, String)> {
        LINKS.into_iter().filter_map(|(title, names)| Some((title, self.link(names[0])?)))
    }

    /// The link that an annotation stands for, as an address that is safe in HTML, Markdown and
    /// Slack's markup.
    pub fn link(&self, name: &str) -> Option<String> {
        self.linked(name).map(|(_, address)| percent_encode(address))
    }

    /// The annotation that has the address of the link which this one stands for.
    fn linked(&self, name: &str) -> Option<(&'static str, &Str)> {
        let (_, names) = LINKS.iter().find(|(_, names)| names.contains(&name))?;
        let mut given = names.iter().filter_map(|name| Some((*name, self.0.get(name)?)));
        given.find(|(_, text)| text.starts_with("https://") || text.starts_with("http://"))
    }

    /// The names and texts of the annotations that are not links. Grafana's internal ones, such as
    /// `__values__`, are left out.
    pub fn notes(&self) -> impl Iterator<Item = &(Str, Str)> {
        self.0.iter().filter(|(name, _)| {
            let is_internal = name.starts_with("__") && name.ends_with("__");
            !is_internal && self.linked(name).is_none_or(|(link, _)| *link != **name)
        })
    }

    /// The annotations that have the same text in all of `others`.
    #[must_use]
    pub fn shared_with<'a>(&self, others: impl Iterator<Item = &'a Self> + Clone) -> Self {
        let is_shared = |(name, text): &&(Str, Str)| {
            others.clone().all(|other| other.0.get(name).is_some_and(|own| same_text(own, text)))
        };
        Self(self.0.iter().filter(is_shared).cloned().collect())
    }

    pub(crate) fn weight(&self) -> usize {
        self.0.iter().map(|(name, text)| pair_weight(name, text)).sum()
    }

    pub(crate) fn write_json(&self, out: &mut String) {
        json::write_tags(out, &self.0);
    }
}

impl FromIterator<(Str, Str)> for Annotations {
    fn from_iter<I: IntoIterator<Item = (Str, Str)>>(all: I) -> Self {
        let given = all.into_iter().filter(|(_, text)| !text.is_empty()).take(MAX_ANNOTATIONS);
        Self(given.map(|(name, text)| (head(&name, MAX_TEXT), head(&text, MAX_TEXT))).collect())
    }
}

/// An address may contain tags, which are untrusted. They must not be able to end a link.
fn percent_encode(address: &str) -> String {
    let mut encoded = String::with_capacity(address.len());
    for byte in address.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~:/?#[]@!$&*+,;=%".contains(&byte) {
            encoded.push(byte.into());
        } else {
            let _ = write!(encoded, "%{byte:02X}");
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    fn annotations(all: &[(&str, &str)]) -> Annotations {
        all.iter().map(|(name, text)| ((*name).into(), (*text).into())).collect()
    }

    #[test]
    fn only_http_addresses_of_a_runbook_or_a_dashboard_become_links() {
        for (name, text, link) in [
            ("runbook", "https://w/cpu?a=1&b=%20#c", Some("https://w/cpu?a=1&b=%20#c")),
            ("dashboard", "http://g/a b|<c>)\"ü", Some("http://g/a%20b%7C%3Cc%3E%29%22%C3%BC")),
            ("runbook", "javascript:alert(1)", None),
            ("runbook", "restart it", None),
            ("owner", "https://w/team", None),
        ] {
            let all = annotations(&[(name, text)]);
            assert_eq!(all.links().next().map(|(_, url)| url).as_deref(), link, "{text}");
            assert_eq!(all.notes().count(), usize::from(link.is_none()), "{text}");
        }
    }

    #[test]
    fn a_group_has_those_that_all_its_alerts_share() {
        let first = annotations(&[("runbook", "r"), ("dashboard", "a"), ("owner", "o")]);
        let second = annotations(&[("runbook", "r"), ("dashboard", "b")]);
        assert_eq!(first.shared_with([&second].into_iter()), annotations(&[("runbook", "r")]));
    }
}
