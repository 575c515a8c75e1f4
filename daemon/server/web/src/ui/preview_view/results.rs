//! What a draft would have done, beside the current version: totals, values, alerts and messages.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use maud::{Html, html};
use model::{Duration, Str};
use replay::{Tally, Timeline};
use rules::preview::Outcome;
use rules::preview::draft::{Mistake, Place};

use super::chart::{Background, axis, bands, chart};
use crate::ui::level_strip::DAY;
use crate::ui::text::{LINE, NAME, PARAGRAPH, badge, count, cut, moment, number, period};

/// Alerts whose series are in the plots. `page.css` has a colour for each.
const MAX_SERIES: usize = 5;

/// Alerts and handlers that are listed.
const MAX_ROWS: usize = 20;

pub(super) struct Version<'a> {
    pub(super) title: &'static str,
    tally: &'a Tally,
    pub(super) timeline: &'a Timeline,
}

impl<'a> Version<'a> {
    fn new(title: &'static str, tally: &'a Tally) -> Self {
        Self { title, tally, timeline: tally.timeline.as_ref().expect("a preview has a timeline") }
    }

    fn fired(&self, id: &str) -> u64 {
        self.timeline.tracks.get(id).map_or(0, |track| track.fired)
    }

    fn sent(&self, handler: &str) -> u64 {
        self.tally.messages.get(handler).copied().unwrap_or(0)
    }
}

pub(super) fn render(Outcome { current, draft, caveats }: &Outcome) -> Html {
    let versions = match current {
        Some(current) => vec![Version::new("Current", current), Version::new("Changed", draft)],
        None => vec![Version::new("This version", draft)],
    };
    let ids = ranked_alerts(&versions);
    let (from, to) = versions[0].timeline.range;
    html! {
        @for (error, times) in &draft.errors {
            p .notice .critical { b { (count(*times as usize, "error")) } " " (cut(error, PARAGRAPH)) }
        }
        @for caveat in caveats { p .notice .warning { (cut(caveat, PARAGRAPH)) } }
        (totals(&versions))
        (values(&versions, &ids[..ids.len().min(MAX_SERIES)]))
        (alerts(&versions, &ids))
        (messages(&versions))
        p #extent .meta {
            @if draft.queries == 0 { (count(draft.points as usize, "point")) }
            @else { (number(draft.queries)) " queries" }
            " from " (moment(from)) " to " (moment(to)) ". Notifications include recoveries and "
            "reminders. The preview ignores silences, acknowledgements and other tasks."
        }
    }
}

/// The first error of the run that names a line.
pub(super) fn first_error(tally: &Tally) -> Option<Mistake> {
    let error = tally.first_error.as_ref()?;
    Some(Mistake { place: Place::Line(error.line as usize), text: error.text.clone() })
}

/// The alerts that change most come first, and then those that fire most.
fn ranked_alerts<'a>(versions: &[Version<'a>]) -> Vec<&'a Str> {
    let ids = versions.iter().flat_map(|version| version.timeline.tracks.keys());
    let mut ids = Vec::from_iter(ids.collect::<BTreeSet<_>>());
    ids.sort_by_cached_key(|id| {
        let after = versions[versions.len() - 1].fired(id);
        Reverse((versions[0].fired(id).abs_diff(after), after))
    });
    ids
}

/// `12 → 3`
fn change(versions: &[Version<'_>], value: impl Fn(&Version<'_>) -> String) -> Html {
    html! {
        span .change {
            @if let [current, _] = versions { span { (value(current)) " →" } " " }
            @if let Some(draft) = versions.last() { b { (value(draft)) } }
        }
    }
}

fn totals(versions: &[Version<'_>]) -> Html {
    let fired = change(versions, |version| {
        number(version.timeline.tracks.values().map(|track| track.fired).sum())
    });
    let time_firing = change(versions, |version| {
        let times = version.timeline.tracks.values().map(|track| track.time_firing.0);
        let total = Duration(times.fold(0, i64::saturating_add));
        // Whole days would hide a difference.
        if total < DAY { period(total) } else { number(total.to_std().as_secs() / 3600) + "h" }
    });
    let sent = change(versions, |version| number(version.tally.messages.values().sum()));
    html! {
        dl #totals {
            @for (label, value) in [("Times fired", fired), ("Notifications", sent), ("Time firing", time_firing)] {
                div .card { dt { (label) } dd { (value) } }
            }
        }
    }
}

fn values(versions: &[Version<'_>], ids: &[&Str]) -> Html {
    let plots = versions.iter().map(|version| version.timeline.plots.len()).max().unwrap_or(0);
    html! {
        @for index in 0..plots {
            div .values .card .padded {
                (chart(versions, index, ids, Background::AllSeries))
                ul .legend {
                    @for (number, id) in ids.iter().enumerate() {
                        li class={ "series-" (number) } { (cut(id, NAME)) }
                    }
                    li { "Range of all series" }
                }
            }
        }
    }
}

fn alerts(versions: &[Version<'_>], ids: &[&Str]) -> Html {
    html! {
        section #fired .card .padded {
            h2 {
                "Alerts "
                @if versions.len() > 1 && !ids.is_empty() { span .meta { "Top: current, bottom: changed" } }
            }
            @for id in ids.iter().take(MAX_ROWS) {
                details {
                    summary .compared {
                        span .title { (cut(id, LINE)) }
                        span .tracks aria-hidden="true" {
                            @for version in versions {
                                svg .strip {
                                    @if let Some(track) = version.timeline.tracks.get(*id) { (bands(&track.levels)) }
                                }
                            }
                        }
                        (change(versions, |version| number(version.fired(id))))
                    }
                    (chart(versions, 0, &[id], Background::Nothing))
                }
            }
            @if ids.is_empty() { p .meta { "No alerts would have reached a topic or handler." } }
            @else { div .compared { (axis(versions[0].timeline.range)) } }
            (more(ids.len(), MAX_ROWS))
        }
    }
}

fn messages(versions: &[Version<'_>]) -> Html {
    let counts = versions.iter().flat_map(|version| &version.tally.messages);
    let most = counts.clone().map(|(_, sent)| *sent).max().unwrap_or(1);
    let handlers: BTreeSet<_> = counts.map(|(handler, _)| handler).collect();
    html! {
        section #sent .card .padded {
            h2 { "Notifications" }
            @for handler in handlers.iter().take(MAX_ROWS) {
                details {
                    summary .compared {
                        span .title { (cut(handler, NAME)) }
                        span .tracks aria-hidden="true" {
                            @for version in versions {
                                svg .strip {
                                    rect width={ ((100 * version.sent(handler)).div_ceil(most)) "%" } height="100%" {}
                                }
                            }
                        }
                        (change(versions, |version| number(version.sent(handler))))
                    }
                    div .messages { @for version in versions { (first_messages(version, handler)) } }
                }
            }
            @if handlers.is_empty() { p .meta { "No notifications would have been sent." } }
            (more(handlers.len(), MAX_ROWS))
        }
    }
}

fn first_messages(version: &Version<'_>, handler: &str) -> Html {
    let first = version.timeline.messages.get(handler).map_or(&[][..], Vec::as_slice);
    html! {
        div {
            h3 { (version.title) }
            ul {
                @for message in first {
                    li {
                        (badge(message.level)) " " span .meta { (moment(message.at)) }
                        p .text { (cut(&message.text, LINE)) }
                    }
                }
            }
            @if first.is_empty() { p .meta { "None" } }
            (more(version.sent(handler) as usize, first.len()))
        }
    }
}

fn more(total: usize, shown: usize) -> Html {
    html! { @if total > shown { p .meta { "And " (number((total - shown) as u64)) " more" } } }
}
