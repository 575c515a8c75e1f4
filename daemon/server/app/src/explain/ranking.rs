//! Picks the few series that an explanation shows.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use client::explain::Cause;

use super::rule::Story;
use super::{Inquiry, words};

const MAX_SHOWN: usize = 5;

/// Returns the most noteworthy stories, and notes about the others.
pub(super) fn choose<'a>(
    mut stories: Vec<Story<'a>>,
    inquiry: &Inquiry<'_>,
) -> (Vec<Story<'a>>, Vec<String>) {
    stories.retain(|story| inquiry.selection.fits_alert(&inquiry.task.id, story));
    let alert = inquiry.alert.as_ref();
    let is_asked_for =
        |story: &Story<'_>| story.active.is_some_and(|active| Some(&active.alert.id) == alert);
    if stories.iter().any(is_asked_for) {
        stories.retain(is_asked_for);
    }

    let mut notes = Vec::new();
    let is_filtered = |story: &Story<'_>| story.verdict.cause == Cause::Filtered;
    let passing = stories.iter().filter(|story| !is_filtered(story));
    let reached: BTreeSet<_> = passing.map(|story| story.path.alert.id).collect();
    let is_beside =
        |story: &mut Story<'_>| is_filtered(story) && reached.contains(&story.path.alert.id);
    let beside: BTreeSet<_> =
        stories.extract_if(.., is_beside).map(|story| &story.sample.tags).collect();
    if let Some(first) = beside.first() {
        notes.push(format!(
            "A filter drops {} other series, such as {}.",
            beside.len(),
            words::tags(first)
        ));
    }

    // Of the series that lead to the same alert, only the latest one is shown.
    stories.sort_by_key(|story| {
        let time = story.sample.time();
        Reverse((story.active.is_some(), story.passes_filters, time, story.verdict.cause))
    });
    let mut alerts = BTreeSet::new();
    stories.retain(|story| {
        let id = story.active.map(|active| &active.alert.id);
        alerts.insert((story.path.alert.id, story.group, id))
    });

    stories
        .sort_by_key(|story| (Reverse((story.verdict.cause, story.was_reset)), &story.sample.tags));
    if stories.len() > MAX_SHOWN {
        let all = stories.len();
        notes.push(format!(
            "Showing {MAX_SHOWN} of {all} series. Specify more tags to see the others."
        ));
        stories.truncate(MAX_SHOWN);
    }
    (stories, notes)
}
