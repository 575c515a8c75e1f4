//! The aggregates of one group, and what the group's silence says about them.

use model::{Duration, Fields, Str, Tags, Time, Value};

use super::silence::Watch;
use super::tracker::{Formula, Sample, Tracker};
use crate::graph::Out;
use crate::message::PointView;
use crate::snapshot::codec::codec;
use crate::source::{Cadence, Description, NEVER};

/// How the points of a group come.
#[derive(Clone, Copy)]
enum Reporting {
    /// It's too early to tell.
    Unknown,
    /// At any time, so a time without points is one in which nothing has happened.
    Events,
    /// At regular intervals, without an outage since this time. A filter may drop them.
    Sampled { resumed: Time },
}

impl Reporting {
    /// The time since which a lack of points is no lack of history.
    fn silent_since(self) -> Option<Time> {
        match self {
            Self::Unknown => None,
            Self::Events => Some(Time(i64::MIN)),
            Self::Sampled { resumed } => Some(resumed),
        }
    }
}

#[derive(Clone)]
pub(super) struct GroupState {
    /// The index of the group's formulas in the node.
    pub(super) set: usize,
    /// One for each of those formulas.
    pub(super) trackers: Vec<Tracker>,
    /// It also stands in for the description of the source, which only the input of a stream task
    /// with a lateness has.
    cadence: Cadence,
    /// The time of the last result without a point.
    pub(super) run_down_to: Time,
    /// The time between the newest point and the one before.
    pub(super) step: Duration,
    /// See [`Reporting::silent_since`], as of the newest point.
    silent_since: Option<Time>,
    /// The tags that all points have had in common.
    pub(super) shared_tags: Tags,
    pub(super) watch: Option<Box<Watch>>,
    pub(super) after_outage: AfterOutage,
}

codec!(GroupState {
    set,
    trackers,
    cadence,
    run_down_to,
    step,
    silent_since,
    shared_tags,
    watch,
    after_outage
});

/// The time of a group's first point since an InfluxDB outage began. It may be an earlier outage.
#[derive(Clone, Copy, Default)]
pub(crate) struct AfterOutage {
    pub(super) time: Time,
}

codec!(
    #[versioned]
    AfterOutage { time }
);

impl GroupState {
    pub(super) fn new(set: usize, trackers: Vec<Tracker>, tags: &Tags) -> Self {
        Self {
            set,
            trackers,
            cadence: Cadence::default(),
            run_down_to: NEVER,
            step: Duration(0),
            silent_since: None,
            shared_tags: tags.clone(),
            watch: None,
            after_outage: AfterOutage::default(),
        }
    }

    /// Moves on to a later time, before its points are added.
    #[inline]
    pub(super) fn advance(
        &mut self,
        formulas: &[Formula],
        time: Time,
        source: Option<Description<'_>>,
    ) {
        let before = self.cadence;
        let step = if before.newest == NEVER { Duration(0) } else { time.since(before.newest) };
        self.cadence.advance(time);
        let reporting = match source {
            Some(Description { is_sampled: false, .. }) => Reporting::Events,
            Some(Description { own, whole, .. }) => {
                Reporting::Sampled { resumed: own.resumed().min(whole.resumed()).min(time) }
            }
            None if before.comparisons > 1
                && before.is_sampled()
                && before.was_overdue_before(time) =>
            {
                Reporting::Sampled { resumed: time }
            }
            None if self.cadence.is_random() => Reporting::Events,
            None => Reporting::Unknown,
        };
        if let Reporting::Sampled { resumed } = reporting
            && resumed > before.newest
        {
            for (tracker, formula) in self.trackers.iter_mut().zip(formulas) {
                tracker.note_outage(&formula.aggregate, step, resumed);
            }
        }
        self.silent_since = reporting.silent_since();
        self.step = step;
    }

    /// [`NEVER`] if the group has had no point.
    #[inline]
    pub(super) fn newest(&self) -> Time {
        self.cadence.newest
    }

    /// Returns false if the point is too old for any aggregate.
    #[inline]
    pub(super) fn add(
        &mut self,
        formulas: &[Formula],
        point: PointView<'_>,
        time: Time,
        out: &mut Out<'_>,
    ) -> bool {
        let reading_age = match self.silent_since {
            Some(Time(i64::MIN)) => Duration(i64::MAX),
            Some(resumed) if resumed == self.newest() => Duration(0),
            _ => self.step,
        };
        let mut sample = Sample { point, time, reading_age, series: None };
        let mut counts = formulas.is_empty();
        for (tracker, formula) in self.trackers.iter_mut().zip(formulas) {
            counts |= tracker.add(formula, &mut sample, out);
        }
        counts
    }

    #[inline]
    pub(super) fn keep_shared_tags(&mut self, tags: &Tags) {
        let is_shared = |(name, value): &&(Str, Str)| tags.get(name) == Some(value);
        if !self.shared_tags.is_same(tags) && !self.shared_tags.iter().all(|tag| is_shared(&tag)) {
            self.shared_tags = self.shared_tags.iter().filter(is_shared).cloned().collect();
        }
    }

    /// For each aggregate: the time from which it has enough history.
    pub(super) fn known_from(&self, formulas: &[Formula]) -> impl Iterator<Item = Time> {
        let pairs = self.trackers.iter().zip(formulas);
        pairs.map(|(tracker, formula)| tracker.known_from(&formula.aggregate, self.silent_since))
    }

    /// The results that are known for a point of this time, sorted by name. A late point gets those
    /// of the newest time, if it's within their period.
    #[inline]
    pub(super) fn results(
        &self,
        formulas: &[Formula],
        time: Time,
    ) -> impl Iterator<Item = (Str, Value)> {
        let end = time.max(self.newest());
        let all = self.trackers.iter().zip(formulas).zip(self.known_from(formulas));
        all.filter_map(move |((tracker, Formula { aggregate, .. }), known_from)| {
            if end < known_from || end.since(time) > aggregate.period {
                return None;
            }
            Some((aggregate.name.clone(), Value::Float(tracker.buckets.result(aggregate, end)?)))
        })
    }

    pub(super) fn rewind(&mut self, formulas: &[Formula], by: Duration) {
        self.cadence.newest = self.cadence.newest.minus(by);
        self.silent_since = self.silent_since.map(|since| since.minus(by));
        self.run_down_to = NEVER;
        self.watch = None;
        for (tracker, formula) in self.trackers.iter_mut().zip(formulas) {
            tracker.rewind(by, formula.aggregate.period);
        }
    }
}

/// Adds sorted results to the fields of a point. `buffer` is empty before and after.
#[inline]
pub(super) fn merge(
    fields: &Fields,
    results: impl Iterator<Item = (Str, Value)>,
    buffer: &mut Vec<(Str, Value)>,
) -> Fields {
    let mut fields = fields.iter().peekable();
    for result in results {
        while let Some(field) = fields.next_if(|(name, _)| *name <= result.0) {
            buffer.push(field.clone());
        }
        buffer.push(result);
    }
    buffer.extend(fields.cloned());
    Fields::drain_from(buffer)
}
