//! The plots of a preview: values with their thresholds, and alerts as bands behind them.
//!
//! The versions are drawn above each other on the same scales, so that they can be compared.

use std::fmt::Write as _;

use alert::Level;
use engine::tags_agree;
use maud::{Html, html};
use model::{Duration, Str, Time};
use replay::{Curve, Plot, SLOTS, Track};

use super::results::Version;
use crate::ui::level_strip::DAY;
use crate::ui::plot::{HEIGHT, MAX_THRESHOLDS, Scale, short};
use crate::ui::text::{NAME, cut, hour_and_minute, level_word, weekday_and_time};

/// A curve is interrupted where its values are this many times further apart than usual.
const MAX_SPACING_FACTOR: usize = 3;

/// What a chart shows besides the series of its alerts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Background {
    AllSeries,
    Nothing,
}

/// Draws the plot with this `index` of each version, with the series of these alerts.
pub(super) fn chart(
    versions: &[Version<'_>],
    index: usize,
    alerts: &[&Str],
    background: Background,
) -> Html {
    let plots =
        versions.iter().filter_map(|version| Some((version, version.timeline.plots.get(index)?)));
    let plots: Vec<_> = plots.collect();
    html! {
        @for (version, plot) in &plots {
            @let alike = plots.iter().filter(|(_, other)| other.field == plot.field);
            @let scale = Scale::enclosing(alike.flat_map(|(_, other)| numbers(other)));
            @let tracks = alerts.iter().filter_map(|id| version.timeline.tracks.get(*id));
            @let field = cut(&plot.field, NAME);
            figure .plot .course {
                figcaption {
                    span { b { (version.title) } " " code { (field) } }
                    ul .legend .conditions {
                        @for (level, value) in plot.thresholds.iter().take(MAX_THRESHOLDS) {
                            li .(level_word(*level)) { (level.name()) " " (short(*value)) }
                        }
                    }
                }
                svg height=(HEIGHT) role="img" aria-label={ (version.title) ": " (field) " over time" } {
                    (bands(&highest_levels(tracks)))
                    (scale.lines(&plot.thresholds))
                    svg viewBox={ "-0.5 0 " (SLOTS) " " (HEIGHT) } preserveAspectRatio="none" {
                        @if background == Background::AllSeries { path .all d=(outline(&plot.all, &scale)) {} }
                        @for (number, id) in alerts.iter().enumerate().rev() {
                            @if let Some(curve) = curve_of(versions, plot, id) {
                                path class={ "series-" (number) } d=(outline(curve, &scale)) {
                                    title { (cut(id, NAME)) }
                                }
                            }
                        }
                    }
                }
                (axis(version.timeline.range))
            }
        }
    }
}

/// One rectangle for each run of slots in which an alert is firing.
pub(in crate::ui) fn bands(levels: &[Level]) -> Html {
    let percent = |slots: usize| format!("{:.2}%", 100.0 * slots as f64 / SLOTS as f64);
    let slots: Vec<_> = levels.iter().copied().enumerate().collect();
    html! {
        @for run in slots.chunk_by(|(_, one), (_, next)| one == next) {
            @let (first, level) = run[0];
            @if level != Level::Ok {
                rect .(level_word(level)) x=(percent(first)) width=(percent(run.len())) height="100%" {}
            }
        }
    }
}

pub(in crate::ui) fn axis((from, to): (Time, Time)) -> Html {
    let length = to.since(from);
    let label = if length > DAY { weekday_and_time } else { hour_and_minute };
    html! {
        p .axis aria-hidden="true" {
            @for quarter in 0..=4 { span { (label(from.plus(Duration(length.0 / 4 * quarter)))) } }
        }
    }
}

pub(in crate::ui) fn numbers(plot: &Plot) -> impl Iterator<Item = f64> {
    let thresholds = plot.thresholds.iter().map(|(_, value)| *value);
    plot.all.slots().flat_map(|(_, low, high)| [low, high]).chain(thresholds)
}

fn highest_levels<'a>(tracks: impl Iterator<Item = &'a Track> + Clone) -> Vec<Level> {
    let highest = |slot: usize| tracks.clone().map(|track| track.levels[slot]).max();
    (0..SLOTS).map(|slot| highest(slot).unwrap_or_default()).collect()
}

/// The values behind an alert, even if it has fired only in the other version.
fn curve_of<'a>(versions: &[Version<'_>], plot: &'a Plot, id: &str) -> Option<&'a Curve> {
    let track = versions.iter().find_map(|version| version.timeline.tracks.get(id))?;
    let matching = plot.curves.iter().rev().filter(|(tags, _)| tags_agree(tags, &track.tags));
    // A group that lacks a tag agrees with every value of it.
    let closest = matching.max_by_key(|(tags, _)| {
        tags.iter().filter(|(name, value)| track.tags.get(name) == Some(value)).count()
    });
    closest.map(|(_, curve)| curve)
}

/// A path along the highest values and back along the lowest, so that no spike is lost.
pub(in crate::ui) fn outline(curve: &Curve, scale: &Scale) -> String {
    let slots: Vec<_> = curve.slots().collect();
    let mut steps: Vec<_> = slots.windows(2).map(|pair| pair[1].0 - pair[0].0).collect();
    steps.sort_unstable();
    let usual_step = steps.get(steps.len().saturating_sub(1) / 2).copied().unwrap_or(1);
    let mut path = String::new();
    for run in slots.chunk_by(|(one, ..), (next, ..)| next - one <= MAX_SPACING_FACTOR * usual_step)
    {
        let highs = run.iter().map(|(slot, _, high)| (slot, high));
        let lows = run.iter().rev().map(|(slot, low, _)| (slot, low));
        path.push('M');
        for (slot, value) in highs.chain(lows) {
            let _ = write!(path, "{slot},{} ", scale.y(*value));
        }
        path.push('Z');
    }
    path
}
