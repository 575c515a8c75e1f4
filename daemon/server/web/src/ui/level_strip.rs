//! The levels of an alert over the last day, as a coloured strip.

use alert::Level;
use maud::{Html, html};
use model::{Duration, Time};

use super::text::{hour_and_minute, level_word, period};

pub(super) const DAY: Duration = Duration::from_secs(24 * 3600);

/// The width of the shortest alert, in percent, so that it can be seen.
const MIN_WIDTH: f64 = 0.5;

/// `changes` are the times at which the alert reached each level, oldest first.
pub(super) fn strip(changes: &[(Time, Level)], now: Time) -> Html {
    let start = now.minus(DAY);
    let mut spans = spans(changes, now);
    // Higher levels are drawn last, on top of their neighbours.
    spans.sort_by_key(|(level, ..)| *level);
    let percent = |duration: Duration| 100.0 * duration.0 as f64 / DAY.0 as f64;
    let total = |level| {
        let spans = spans.iter().filter(|(other, ..)| *other == level);
        spans.map(|(_, from, to)| to.since(*from).0).reduce(|a, b| a + b).map(Duration)
    };
    let known_from = spans.iter().map(|(_, from, _)| *from).min().unwrap_or(now);
    html! {
        svg .strip aria-hidden="true" {
            @for (level, from, to) in &spans {
                @let width = percent(to.since(*from)).max(MIN_WIDTH);
                @let x = percent(from.since(start)).min(100.0 - width);
                rect .(level_word(*level)) x=(format!("{x:.2}%")) width=(format!("{width:.2}%")) height="100%" {}
            }
        }
        p .axis aria-hidden="true" {
            @for quarter in 0..4 { (hour_and_minute(start.plus(Duration(DAY.0 / 4 * quarter)))) }
            span { "now" }
        }
        ul .legend {
            @for level in Level::ALL.into_iter().rev() {
                @if let Some(total) = total(level) {
                    li .(level_word(level)) { (level.name()) " " b { (period(total)) } }
                }
            }
            @if known_from > start { li { "Not recorded " b { (period(known_from.since(start))) } } }
        }
    }
}

/// Each level with its beginning and end, cut to the last day.
fn spans(changes: &[(Time, Level)], now: Time) -> Vec<(Level, Time, Time)> {
    let start = now.minus(DAY);
    let ends = changes.iter().skip(1).map(|(time, _)| *time).chain([now]);
    let spans = changes.iter().zip(ends).filter(|(_, end)| *end > start);
    spans.map(|((from, level), to)| (*level, (*from).clamp(start, now), to.min(now))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use Level::{Critical, Ok, Warning};

    #[test]
    fn levels_last_until_the_next_change_and_are_cut_to_the_day() {
        let hour = |hour: i64| Time(hour * 3_600_000_000_000);
        for (changes, expect) in [
            (vec![], vec![]),
            (vec![(30, Critical), (31, Ok)], vec![(Critical, 30, 31), (Ok, 31, 48)]),
            (vec![(1, Critical), (2, Warning)], vec![(Warning, 24, 48)]),
            (vec![(40, Ok), (50, Critical)], vec![(Ok, 40, 48), (Critical, 48, 48)]),
        ] {
            let changes: Vec<_> =
                changes.into_iter().map(|(at, level)| (hour(at), level)).collect();
            let expect = expect.into_iter().map(|(level, from, to)| (level, hour(from), hour(to)));
            assert_eq!(spans(&changes, hour(48)), expect.collect::<Vec<_>>());
        }
    }
}
