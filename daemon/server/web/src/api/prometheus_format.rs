//! Writes metric families in Prometheus' text format.
//!
//! There is no registry: most values are counted in crates without I/O and read at each scrape, and
//! collectors for the 100 000 series of a member with many tasks would cost many times as much.

use num_traits::AsPrimitive;
use prometheus::TextEncoder;
use prometheus::proto::{Counter, Gauge, LabelPair, Metric, MetricFamily, MetricType};

/// The text of all families so far.
#[derive(Default)]
pub(super) struct Families(pub(super) String);

/// A family that is written as soon as it gets its series.
#[must_use = "give the family its series"]
pub(super) struct Family<'a> {
    family: MetricFamily,
    out: &'a mut Families,
}

impl Families {
    pub(super) fn counter(&mut self, name: &str, help: &str) -> Family<'_> {
        self.family(MetricType::COUNTER, name, help)
    }

    pub(super) fn gauge(&mut self, name: &str, help: &str) -> Family<'_> {
        self.family(MetricType::GAUGE, name, help)
    }

    /// Writes a complete family, unless it has no series.
    pub(super) fn add(&mut self, family: MetricFamily) {
        if !family.get_metric().is_empty() {
            let written = TextEncoder::new().encode_utf8(&[family], &mut self.0);
            written.expect("the family has a name and series");
        }
    }

    fn family(&mut self, kind: MetricType, name: &str, help: &str) -> Family<'_> {
        let mut family = MetricFamily::default();
        family.set_name(name.to_owned());
        family.set_help(help.to_owned());
        family.set_field_type(kind);
        Family { family, out: self }
    }
}

impl Family<'_> {
    /// Writes a single series without labels.
    pub(super) fn value(self, value: impl AsPrimitive<f64>) {
        self.series([], [([""; 0], value)]);
    }

    /// Writes a series for each value of one label.
    pub(super) fn by(
        self,
        label: &str,
        series: impl IntoIterator<Item = (impl ToString, impl AsPrimitive<f64>)>,
    ) {
        self.series([label], series.into_iter().map(|(key, value)| ([key], value)));
    }

    /// Writes series with several labels.
    pub(super) fn series<const N: usize>(
        mut self,
        labels: [&str; N],
        series: impl IntoIterator<Item = ([impl ToString; N], impl AsPrimitive<f64>)>,
    ) {
        for (keys, value) in series {
            let pairs = labels.iter().zip(&keys).map(|(name, key)| {
                let mut pair = LabelPair::default();
                pair.set_name((*name).to_owned());
                pair.set_value(key.to_string());
                pair
            });
            let mut metric = Metric::from_label(pairs.collect());
            // The encoder reads the one that matches the type of the family.
            let mut counter = Counter::default();
            let mut gauge = Gauge::default();
            counter.set_value(value.as_());
            gauge.set_value(value.as_());
            metric.set_counter(counter);
            metric.set_gauge(gauge);
            self.family.mut_metric().push(metric);
        }
        self.out.add(self.family);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn families_come_with_their_series_and_empty_ones_not_at_all() {
        let mut families = Families::default();
        families.gauge("b", "First.").value(0.5);
        families.gauge("c", "Nothing.").by("x", [("", 0); 0]);
        let series = [(["a", "s"], 0), (["z\n", "\\\"t\""], 2)];
        families.counter("a_total", "Second.").series(["handler", "topic"], series);
        assert_eq!(
            families.0,
            "# HELP b First.\n# TYPE b gauge\nb 0.5\n\
             # HELP a_total Second.\n# TYPE a_total counter\n\
             a_total{handler=\"a\",topic=\"s\"} 0\n\
             a_total{handler=\"z\\n\",topic=\"\\\\\\\"t\\\"\"} 2\n"
        );
    }
}
