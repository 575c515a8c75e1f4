//! The rules, and the changes of level that follow from the samples of a source.

use alert::Level;

use super::sources::{INTERVAL, Sample, Silence, Source};

/// The duration of `for` and `keepFor`, and the period of windows and queries.
const WAIT: i64 = 120;
const PERIOD: i64 = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rule {
    For,
    KeepFor,
    /// The highest value of a window.
    Max,
    /// More than three bad points in a window.
    Count,
    /// The same with a query.
    Query,
}

pub(super) const RULES: [Rule; 5] = [Rule::For, Rule::KeepFor, Rule::Max, Rule::Count, Rule::Query];

#[derive(Debug)]
pub(super) struct Change {
    pub(super) level: Level,
    pub(super) time: i64,
}

impl Rule {
    pub(super) fn script(self) -> String {
        let from = "stream|from().groupBy('host')";
        let times = ".period(1m).every(1m).align()";
        let is_bad = r#"|alert().crit(lambda: "v" > 5)"#;
        let are_many = r#"|alert().crit(lambda: "n" > 3)"#;
        let rule = match self {
            Self::For => format!("{from}{is_bad}.for(2m)"),
            Self::KeepFor => format!("{from}{is_bad}.keepFor(2m)"),
            Self::Max => format!("{from}|window(){times}|max('v').as('v'){is_bad}"),
            Self::Count => {
                format!(
                    r#"{from}.where(lambda: "v" > 5)|window(){times}|count('v').as('n'){are_many}"#
                )
            }
            Self::Query => format!(
                "batch|query('SELECT count(v) AS n FROM d.r.m WHERE v > 5'){times}.groupBy('host'){are_many}"
            ),
        };
        rule + ".stateChangesOnly().topic('t')"
    }

    /// Windows make no sense for changes, and a query needs an offset for points that come later than
    /// the lateness.
    pub(super) fn suits(self, source: &Source) -> bool {
        match self {
            Self::For | Self::KeepFor => true,
            Self::Max | Self::Count => source.silence != Silence::NoChange,
            Self::Query => source.silence != Silence::NoChange && source.max_delay < PERIOD,
        }
    }

    pub(super) fn changes(self, source: &Source) -> Vec<Change> {
        let samples: Vec<_> =
            source.samples.iter().copied().filter(|sample| sample.host == "a").collect();
        let mut states = match self {
            Self::For => delayed(&samples, source.silence),
            Self::KeepFor => kept(&samples),
            Self::Max | Self::Count | Self::Query => self.windows(&samples, source.silence),
        };
        states.insert(0, (0, false));
        states.dedup_by_key(|(_, is_bad)| *is_bad);
        let change = |&(time, is_bad): &(i64, bool)| Change {
            level: if is_bad { Level::Critical } else { Level::Ok },
            time,
        };
        states[1..].iter().map(change).collect()
    }

    /// The end of each window that has a result, and whether that is bad.
    fn windows(self, samples: &[Sample], silence: Silence) -> Vec<(i64, bool)> {
        let last = samples.last().expect("a sample").time;
        let result = |end: i64| {
            let within = samples.iter().filter(|sample| (end - PERIOD..end).contains(&sample.time));
            let bad = within.clone().filter(|sample| sample.is_bad()).count();
            let is_empty = within.count() == 0;
            // The end of a host's last window is unknown. A query returns its beginning, which can
            // only prove that the count is too high.
            let is_whole = end <= if self == Self::Query { last + INTERVAL } else { last };
            let is_known = silence == Silence::NoEvents
                || (!is_empty && is_whole)
                || (self == Self::Query && bad > 3);
            match self {
                Self::Max => (is_known && !is_empty).then_some((end, bad > 0)),
                _ => is_known.then_some((end, bad > 3)),
            }
        };
        (1..last / PERIOD + 3).filter_map(|n| result(n * PERIOD)).collect()
    }
}

/// The runs of good and bad samples, each with the time of the next one.
fn runs(samples: &[Sample]) -> Vec<(&[Sample], i64)> {
    let runs: Vec<_> = samples.chunk_by(|a, b| a.is_bad() == b.is_bad()).collect();
    let ends = runs.iter().skip(1).map(|run| run[0].time).chain([i64::MAX]);
    runs.iter().copied().zip(ends).collect()
}

fn delayed(samples: &[Sample], silence: Silence) -> Vec<(i64, bool)> {
    let state = |(run, end): (&[Sample], i64)| {
        let due = run[0].time + WAIT;
        match silence {
            _ if !run[0].is_bad() => Some((run[0].time, false)),
            Silence::NoChange => (due < end).then_some((due, true)),
            _ => run.iter().find(|sample| sample.time >= due).map(|sample| (sample.time, true)),
        }
    };
    runs(samples).into_iter().filter_map(state).collect()
}

fn kept(samples: &[Sample]) -> Vec<(i64, bool)> {
    let state = |(run, end): (&[Sample], i64)| {
        let due = run[0].time + WAIT;
        if run[0].is_bad() {
            Some((run[0].time, true))
        } else {
            (due < end).then_some((due, false))
        }
    };
    runs(samples).into_iter().filter_map(state).collect()
}
