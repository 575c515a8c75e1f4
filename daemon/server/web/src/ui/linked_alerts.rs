//! Turns a link that names alerts into a selector for exactly these alerts.
//!
//! A link has `id=…` for each alert. That of a message about many alerts has `group=ID&at=TIME`
//! instead, which stands for the alerts of that message that are still firing.

use std::collections::BTreeSet;

use app::App;
use app::status::alerts::{AlertSnapshot, ListedAlert, Selection};
use model::Time;
use notify::{Field, Matcher, Selector};

use super::filter::MAX_TAGS;
use super::groups::TagCounts;
use super::incidents_view::ReportedIncidents;
use super::text::{LINE, exact_tag};
use crate::api::request::Params;
use crate::api::response::{ApiError, ApiResult};

/// How well a selector stands for the alerts of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fit {
    /// It matches these alerts alone, or the link names none.
    Exact,
    /// One silence cannot hold all of their ids, so it has the tags that they share.
    Wider,
    /// None of the message's alerts is firing any more.
    Ended,
}

/// Narrows the selector of a link to the alerts that the link names.
pub(super) async fn narrow(
    app: &App,
    snapshot: &AlertSnapshot,
    params: &Params,
    selector: &mut Selector,
) -> ApiResult<Fit> {
    let ids = params.pairs().filter(|(name, _)| *name == "id").map(|(_, id)| id);
    let ids: BTreeSet<&str> = ids.collect();
    if !ids.is_empty() {
        let matcher = Matcher::any_of(Field::Alert, &ids);
        selector.matchers.push(matcher.ok_or_else(|| ApiError::bad("the IDs are too long"))?);
        return Ok(Fit::Exact);
    }
    let group = params.get("group");
    if group.is_empty() {
        return Ok(Fit::Exact);
    }

    let at: Time = params.get("at").parse().map_err(ApiError::bad)?;
    let reported = ReportedIncidents::read(app, params.get("topic"), group, at).await?;
    let ids = reported.firing_ids();
    let group_selector = Selector { alert: group.to_owned(), ..Selector::default() };
    let group_selection = Selection::resolve(app, &group_selector).await?;
    tokio::task::block_in_place(|| {
        // The history may be disabled, or the message too large to read. Then the times of the
        // group's alerts are the best guess.
        let must_guess = !reported.is_complete() && group_selection.is_group();
        let mut is_in_group = group_selection.matcher();
        let alerts = snapshot.matching(|alert| {
            (*alert.topic == *params.get("topic") && ids.contains(&alert.id))
                || (must_guess && alert.since <= at && is_in_group(alert))
        });
        let matching = |selector: &Selector| snapshot.matching(selector.matcher());
        Ok(narrow_to(&alerts, selector, matching))
    })
}

/// `matching` returns the firing alerts that a selector matches.
fn narrow_to<'a>(
    alerts: &[ListedAlert<'a>],
    selector: &mut Selector,
    matching: impl Fn(&Selector) -> Vec<ListedAlert<'a>>,
) -> Fit {
    let ids: BTreeSet<&str> = alerts.iter().map(|listed| &*listed.alert.id).collect();
    if ids.is_empty() {
        return Fit::Ended;
    }
    if let Some(matcher) = Matcher::any_of(Field::Alert, &ids) {
        selector.matchers.push(matcher);
        return Fit::Exact;
    }

    let tags = TagCounts::from_alerts(alerts).most_frequent().into_iter();
    let shared = tags.filter(|(_, value, count)| *count == alerts.len() && value.len() <= LINE);
    let room = MAX_TAGS.saturating_sub(selector.matchers.iter().count());
    selector.matchers.extend(shared.take(room).map(|(name, value, _)| exact_tag(name, value)));
    // Other alerts with these tags are firing now, and someone else may wait for them.
    let others = matching(selector).into_iter().map(|listed| &*listed.alert.id);
    let others = others.filter(|id| !ids.contains(id)).collect();
    selector.matchers.extend(Matcher::any_of(Field::Alert, &others).map(Matcher::negated));
    Fit::Wider
}

#[cfg(test)]
mod tests {
    use alert::CurrentAlert;
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;
    use crate::ui::filter::tests::alert;

    #[test]
    fn no_other_firing_alert_is_selected_however_large_the_group_is() {
        let numbered = |n: u32| format!("app-{n:04}");
        let random = |n: u32| format!("{:x}", xxh3_64(&n.to_le_bytes()));
        let names: [(&dyn Fn(u32) -> String, _); 2] =
            [(&numbered, Fit::Exact), (&random, Fit::Wider)];
        for (name, expect) in names {
            let host_alert = |n| alert("ping", &format!("path=/* host={}", name(n)));
            let mut all: Vec<CurrentAlert> = (0..1_002).map(host_alert).collect();
            all.push(alert("ping", "path=/var host=db1"));
            let listed: Vec<_> = all.iter().map(ListedAlert::plain).collect();
            let matching = |selector: &Selector| -> Vec<_> {
                let mut matches = selector.matcher();
                listed.iter().copied().filter(|listed| matches(listed.alert)).collect()
            };

            let mut selector = Selector::default();
            assert_eq!(narrow_to(&listed[..1_000], &mut selector, matching), expect);
            let selected = matching(&selector);
            assert!(
                selected.iter().map(|one| &one.alert.id).eq(all[..1_000].iter().map(|one| &one.id)),
                "{selector}"
            );
        }
    }
}
