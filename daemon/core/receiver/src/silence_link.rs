//! The parameters of a message's link to the form for a silence.
//!
//! They name exactly the alerts of the message, so that no other alert is silenced unless a person
//! widens the silence on the form. `web::ui::linked_alerts` reads them.

use alert::{AlertGroup, Body};

/// Maximum encoded size of the IDs in a link, in bytes. It keeps the link within the limits of all
/// chat services.
const MAX_ID_BYTES: usize = 300;

/// Maximum encoded size of the tags in a link, in bytes.
const MAX_TAG_BYTES: usize = 300;

type Parameter = (&'static str, String);

/// Returns the IDs of the firing alerts. `body` is that of the notification.
///
/// If the IDs don't fit, `group` and `at` identify the notification, so that the member can look
/// them up in the history.
pub(crate) fn parameters(body: &Body, group: &AlertGroup) -> Vec<Parameter> {
    if group.key.is_none() {
        // Another rule has the same ID if the key names the rule.
        let task = body.key_with_rule.as_ref().map(|_| ("task", body.data.task.to_string()));
        return task.into_iter().chain([("id", body.id.to_string())]).collect();
    }
    let bodies = group.firing().map(|alert| &alert.event.body);
    let ids: Vec<Parameter> = bodies.map(|body| ("id", body.id.to_string())).collect();
    if ids.iter().map(encoded_size).sum::<usize>() <= MAX_ID_BYTES {
        return ids;
    }
    let mut parameters = shared_tags(body, group);
    parameters.extend([("group", body.id.to_string()), ("at", body.time.to_string())]);
    parameters
}

/// The tags that the form uses if it can't select the alerts by ID, starting with those of
/// `group-by`. Tags that don't fit are left out.
fn shared_tags(body: &Body, group: &AlertGroup) -> Vec<Parameter> {
    let mut tags: Vec<_> = body.data.tags.iter().collect();
    tags.sort_by_key(|(name, _)| group.key.as_ref().and_then(|key| key.get(name)).is_none());

    let mut parameters = Vec::new();
    let mut room = MAX_TAG_BYTES;
    for (name, value) in tags.into_iter().filter(|(name, value)| is_plain(name) && is_plain(value))
    {
        let parameter = ("tag", format!("{name}={value}"));
        if let Some(left) = room.checked_sub(encoded_size(&parameter)) {
            room = left;
            parameters.push(parameter);
        }
    }
    parameters
}

/// True if a text has no character that means something in a matcher.
fn is_plain(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || "-_.:/@".contains(c))
}

fn encoded_size((name, value): &Parameter) -> usize {
    let value: usize = form_urlencoded::byte_serialize(value.as_bytes()).map(str::len).sum();
    "&=".len() + name.len() + value
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use alert::{GroupedAlert, Level, sample};
    use model::{Tags, Time};

    use super::*;

    fn tags(text: &str) -> Tags {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.into(), value.into())).collect()
    }

    /// The link for a group with this many firing alerts, and one that has ended.
    fn link(firing: i64, shared: &str) -> String {
        let alert = |n| {
            let level = if n == 0 { Level::Ok } else { Level::Critical };
            GroupedAlert::new(Arc::new(sample::event("t", &format!("a*{n}"), level, n)))
        };
        let alerts = (0..=firing).map(alert).collect();
        let group = AlertGroup { key: Some(tags("team=db")), alerts, ..AlertGroup::default() };
        let mut body = Body { id: "chat:team=db".into(), time: Time(0), ..sample::body() };
        body.data.tags = tags(shared);
        let parameters = parameters(&body, &group);
        parameters
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect::<Vec<_>>()
            .join(" ")
    }

    #[test]
    fn the_link_names_the_firing_alerts_and_stays_short() {
        let long = format!("a={} host=h team=db", "x".repeat(MAX_TAG_BYTES));
        let lookup = "group=chat:team=db at=1970-01-01T00:00:00Z";
        for (firing, shared, expect) in [
            (2, "az=a team=db", "id=a*1 id=a*2".to_owned()),
            (300, "az=a path=/* team=db", format!("tag=team=db tag=az=a {lookup}")),
            (300, &long, format!("tag=team=db tag=host=h {lookup}")),
        ] {
            assert_eq!(link(firing, shared), expect);
        }
    }
}
