//! The selected series, each with its latest data.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use client::explain::Verdict;
use engine::{AlertPath, Filter, GroupState, PastResult, Plan, StalledInput, tags_agree};
use model::{Batch, Point, Tags, Time};
use rules::inspect::series_state::{SeriesState, has_tags, known_tags};

use super::selection::SeriesSelection;
use super::words;

/// Maximum number of series that are examined.
pub(super) const MAX_SERIES: usize = 300;

pub(super) struct Sample {
    pub(super) tags: Tags,
    pub(super) data: Data,
}

pub(super) enum Data {
    /// Only the running task knows the series, by a group of the node with this id.
    Unknown(usize),
    /// Never empty. The last one is the latest.
    Points(Vec<Arc<Point>>),
    Rows(Rows),
}

/// One run of a query.
#[derive(Clone)]
pub(super) struct Run {
    /// The number of the query in its task, and the id of its node.
    pub(super) query: usize,
    pub(super) node: usize,
    /// Its scheduled time.
    pub(super) at: Time,
    pub(super) range: Range<Time>,
}

/// One series of the result of a query.
#[derive(Clone)]
pub(super) struct Rows {
    pub(super) run: Run,
    pub(super) batch: Batch,
}

#[derive(Default)]
pub(super) struct Samples {
    pub(super) all: Vec<Sample>,
    /// The results of the queries, also for the series that are not selected.
    pub(super) rows: Vec<Rows>,
    /// The last run of each query.
    pub(super) runs: Vec<Run>,
    /// For an earlier time: what a replay needs of all runs, oldest first.
    pub(super) results: Vec<PastResult>,
    /// InfluxDB has delivered the points or answered the queries, so it has earlier data, too.
    pub(super) is_stored: bool,
    /// The reason why no series has data.
    pub(super) absence: Option<Verdict>,
    /// What the caller could wait for to get data, such as [`NEXT_POINT`].
    pub(super) awaited: Option<&'static str>,
    pub(super) notes: Vec<String>,
}

pub(super) const NEXT_POINT: &str = "the next point";

/// The tags that a series shares with all those from which its values are computed.
pub(super) fn shared_tags(plan: &Plan, series: &Tags) -> Tags {
    series.iter().filter(|(name, _)| plan.separates_by(name)).cloned().collect()
}

impl Rows {
    /// The time of the latest row, unless it stands for the whole range. InfluxDB gives such a row
    /// the time at which the range starts, however recent its points are.
    pub(super) fn own_time(&self) -> Option<Time> {
        self.batch.points.last().map(|row| row.time).filter(|time| *time != self.run.range.start)
    }
}

impl Sample {
    pub(super) fn point(&self) -> Option<&Point> {
        let Data::Points(points) = &self.data else { return None };
        points.last().map(AsRef::as_ref)
    }

    /// The time of its latest point or row.
    pub(super) fn time(&self) -> Option<Time> {
        match &self.data {
            Data::Unknown(_) => None,
            Data::Points(points) => points.last().map(|point| point.time),
            Data::Rows(rows) => rows.batch.points.last().map(|row| row.time),
        }
    }

    /// True if a `from` with this source selects the measurement of the series.
    pub(super) fn is_from(&self, source: &Filter) -> bool {
        self.point().is_some_and(|Point { database, retention_policy, name, .. }| {
            source.matches_pair(database, retention_policy)
                && (source.measurement.is_empty() || source.measurement == *name)
        })
    }

    /// True if the path begins with the measurement or the query of this series.
    pub(super) fn reaches(&self, path: &AlertPath) -> bool {
        match &self.data {
            Data::Unknown(id) | Data::Rows(Rows { run: Run { node: id, .. }, .. }) => {
                path.before.iter().chain([&path.alert]).any(|node| node.id == *id)
            }
            Data::Points(_) => {
                let mut sources =
                    path.before.iter().filter_map(|node| node.source.as_ref()).peekable();
                sources.peek().is_none() || sources.any(|source| self.is_from(source))
            }
        }
    }
}

impl Samples {
    pub(super) fn add_points(&mut self, points: Vec<Arc<Point>>) {
        let mut by_series = BTreeMap::<_, Vec<_>>::new();
        for point in points {
            by_series.entry((point.tags.clone(), point.series_hash())).or_default().push(point);
        }
        let sample = |((tags, _), points)| Sample { tags, data: Data::Points(points) };
        self.add(by_series.into_iter().map(sample));
    }

    pub(super) fn add(&mut self, mut samples: impl Iterator<Item = Sample>) {
        self.all.extend(samples.by_ref().take(MAX_SERIES));
        if samples.next().is_some() {
            self.notes.push(format!(
                "Only {MAX_SERIES} series were examined, plus any with alerts. Specify more tags \
                 to narrow the search."
            ));
        }
    }

    /// Adds the selected groups that have an alert but no data. Without any data, it adds all.
    pub(super) fn add_groups(&mut self, state: &SeriesState, selection: &SeriesSelection) {
        if self.all.is_empty() && state.is_fed_directly {
            self.awaited = Some(NEXT_POINT);
        }
        let is_selected = |tags| has_tags(tags, &selection.tags) && selection.fits_patterns(tags);
        let mut added = Vec::new();
        for (node, group, state) in state.groups() {
            let tags = known_tags(group, state);
            let is_wanted = match state {
                GroupState::Active(_) => {
                    !self.all.iter().any(|sample| tags_agree(&sample.tags, tags))
                }
                GroupState::Query { .. } => false,
                _ => self.all.is_empty() && self.awaited.is_some(),
            };
            if is_wanted && is_selected(tags) {
                let is_idle = !matches!(state, GroupState::Active(_));
                added.push((is_idle, Sample { tags: tags.clone(), data: Data::Unknown(node) }));
            }
        }
        // A join that has never had a result has no group after it.
        if self.all.is_empty() && added.is_empty() {
            for (node, StalledInput { group, .. }) in &state.stalled_inputs {
                let sample = || Sample { tags: group.clone(), data: Data::Unknown(*node) };
                added.extend(is_selected(group).then(|| (true, sample())));
            }
        }
        added.sort_by_key(|(is_idle, _)| *is_idle);
        if !added.is_empty() {
            self.notes.extend(self.absence.iter().map(words::no_values));
        }
        self.add(added.into_iter().map(|(_, sample)| sample));
    }
}
