//! A line chart of the values that a condition judged, with its thresholds.
//!
//! Horizontal positions are percentages, so the chart fills any width without stretching its text.

use alert::Level;
use engine::JudgedField;
use maud::{Html, html};
use model::Time;

use super::text::{NAME, count, cut, level_word, time_of_day};

/// In pixels.
pub(super) const HEIGHT: f64 = 150.0;

/// Thresholds drawn per field.
pub(super) const MAX_THRESHOLDS: usize = 6;

/// Larger values are drawn as this one, so that differences stay finite.
const MAX_VALUE: f64 = 1e300;

pub(super) fn plot(field: &JudgedField) -> Html {
    let mut values = field.values.clone();
    values.sort_by_key(|(time, _)| *time);
    let Some(&(start, _)) = values.first() else { return html! {} };
    let Some(&(end, latest)) = values.last() else { return html! {} };
    let thresholds = &field.thresholds[..field.thresholds.len().min(MAX_THRESHOLDS)];
    let (lowest, highest) = range(values.iter().map(|(_, value)| *value));
    let scale =
        Scale::enclosing(thresholds.iter().map(|(_, value)| *value).chain([lowest, highest]));
    let x =
        |time: Time| 100.0 - 100.0 * end.since(time).0 as f64 / end.since(start).0.max(1) as f64;
    let line: Vec<_> =
        values.iter().map(|(at, value)| format!("{:.1},{}", x(*at), scale.y(*value))).collect();
    let name = cut(&field.name, NAME);
    let line = line.join(" ");
    let description = format!(
        "{name}: {} between {} and {}",
        count(values.len(), "value"),
        short(lowest),
        short(highest)
    );
    html! {
        figure .plot {
            figcaption { b { (short(latest)) } " " code { (name) } }
            svg height=(HEIGHT) role="img" aria-label=(description) {
                (scale.lines(thresholds))
                svg viewBox={ "0 0 100 " (HEIGHT) } preserveAspectRatio="none" {
                    polygon points={ (format!("{:.1}", x(start))) "," (HEIGHT) " " (line) " 100," (HEIGHT) } {}
                    polyline points=(line) {}
                }
                circle cx="100%" cy=(scale.y(latest)) r="3.5" {}
            }
            p .axis { @if start < end { (time_of_day(start)) } @else { span {} } (time_of_day(end)) }
        }
    }
}

/// The vertical axis.
pub(super) struct Scale {
    ticks: Vec<f64>,
}

impl Scale {
    /// There must be at least one value.
    pub(super) fn enclosing(values: impl Iterator<Item = f64>) -> Self {
        Self { ticks: ticks(range(values)) }
    }

    pub(super) fn y(&self, value: f64) -> String {
        let bottom = self.ticks[0];
        let top = self.ticks[self.ticks.len() - 1];
        format!("{:.1}", HEIGHT * (top - value.clamp(bottom, top)) / (top - bottom))
    }

    /// The grid with its labels, and the thresholds.
    pub(super) fn lines(&self, thresholds: &[(Level, f64)]) -> Html {
        html! {
            @for tick in &self.ticks {
                @let y = self.y(*tick);
                line .grid x2="100%" y1=(y) y2=(y) {}
                text x="-8" y=(y) dy="4" { (short(*tick)) }
            }
            @for (level, value) in thresholds.iter().take(MAX_THRESHOLDS) {
                @let y = self.y(*value);
                line .threshold .(level_word(*level)) x2="100%" y1=(y) y2=(y) {}
            }
        }
    }
}

fn range(values: impl Iterator<Item = f64>) -> (f64, f64) {
    let values = values.map(|value| value.clamp(-MAX_VALUE, MAX_VALUE));
    values.fold((MAX_VALUE, -MAX_VALUE), |(low, high), value| (low.min(value), high.max(value)))
}

/// At least two round numbers that enclose the range, in ascending order.
fn ticks((low, high): (f64, f64)) -> Vec<f64> {
    // A range that is tiny for its values is widened, so that the labels differ.
    let size = low.abs().max(high.abs());
    let least = if size < 1.0 / MAX_VALUE { 1.0 } else { size / 50.0 };
    let rough = (high - low).max(least) / 4.0;
    let unit = 10_f64.powf(rough.log10().floor());
    let step =
        unit * [1.0, 2.0, 5.0].into_iter().find(|factor| factor * unit >= rough).unwrap_or(10.0);
    let first = (low / step).floor() as i64;
    let last = (high / step).ceil() as i64;
    let margin = i64::from(first == last);
    (first - margin..=last + margin).map(|n| n as f64 * step).collect()
}

/// A number with at most four significant digits: `97.53`, `12.5k`.
pub(super) fn short(value: f64) -> String {
    let size = value.abs();
    if size >= 1e15 || (size < 1e-3 && size > 0.0) {
        return format!("{value:.2e}");
    }
    let units = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")];
    let (unit, suffix) = units.into_iter().find(|(unit, _)| size >= *unit).unwrap_or((1.0, ""));
    let rounded: f64 = format!("{:.3e}", value / unit).parse().unwrap_or_default();
    format!("{rounded}{suffix}")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn ticks_are_round_and_enclose_the_values() {
        for (range, expect) in [
            ((81.0, 97.5), "80 85 90 95 100"),
            ((0.0, 0.0), "-0.5 0 0.5"),
            ((100.0, 100.0), "99.5 100 100.5"),
            ((-0.3, 0.1), "-0.3 -0.2 -0.1 0 0.1"),
            ((0.0, 3.2e9), "0 1G 2G 3G 4G"),
        ] {
            assert_eq!(ticks(range).into_iter().map(short).collect::<Vec<_>>().join(" "), expect);
        }
    }

    proptest! {
        #[test]
        fn any_values_can_be_drawn(values in any::<Vec<(i64, f64)>>()) {
            let finite = values.into_iter().filter(|(_, value)| value.is_finite());
            let values = finite.take(3).map(|(time, value)| (Time(time), value)).collect();
            let svg = plot(&JudgedField { name: "v".into(), values, thresholds: Vec::new() }).into_string();
            prop_assert!(svg.len() < 4_000 && !svg.contains("NaN") && !svg.contains("inf"), "{svg}");
        }
    }
}
