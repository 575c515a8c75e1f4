//! Decides what it means that a query finds fewer points for a group, or none, if the query itself or
//! a later node counts, sums or averages them.
//!
//! A group has no rows if its log is silent, or if none of its points matches, and then it gets a
//! zero. But it also has none if its host is down, and a distorted result if the host went down within
//! the range. Its alert must then stay as it is. The results don't tell these apart. So if a zero or
//! a result could change an alert, the node first asks for the last points of the group's series.
//!
//! An InfluxDB outage lowers totals too, unless the writers buffer their points. So if the range has
//! had one, the node begins by asking for any point of that time.

use std::ops::Range;

use model::{Batch, Duration, Fields, Group, Str, Time, Value};

use super::last_reports::{LastReport, describe, last_points};
use super::statement::{MAX_GROUPS, Statement};
use super::summary::Summary;
use crate::effect::{Answer, NodeRequest};
use crate::graph::{Deferred, Distortion, Out, Sending};
use crate::group::Groups;
use crate::plan::SilenceReaders;
use crate::snapshot::codec::codec;

/// The most groups that one query asks about.
const MAX_ASKED: usize = 100;

/// The most groups whose hosts the node asks about after one result. The rows of the others count as
/// they are.
const MAX_UNCONFIRMED: usize = 10 * MAX_ASKED;

/// A group that has had no rows for this long is forgotten.
const REMEMBERED: Duration = Duration::from_secs(7 * 24 * 3_600);

/// The groups that have had rows.
#[derive(Clone, Default)]
pub(crate) struct CountedGroups {
    groups: Groups<Counted>,
}

codec!(
    #[versioned]
    CountedGroups { groups }
);

#[derive(Clone)]
struct Counted {
    name: Str,
    /// The fields of a row, all zero.
    zeros: Fields,
    /// The scheduled time of the last query that found rows.
    found: Time,
    /// The same for the last query after which the node has asked about the group.
    asked: Time,
    /// The same for the query that gave the first zero.
    zero_since: Option<Time>,
    stop: Stop,
}

codec!(Counted { name, zeros, found, asked, zero_since, stop });

/// Where the reports of a group had ended when the node last asked, if that was within the range.
#[derive(Clone, Copy, Default)]
pub(crate) struct Stop {
    time: Option<Time>,
}

codec!(
    #[versioned]
    Stop { time }
);

impl Counted {
    /// True if the group's host has stopped reporting before the end of a range. `latest` is the
    /// series of the group that has reported last.
    fn is_down(
        &mut self,
        latest: Option<&LastReport<'_>>,
        range: (Time, Time),
        summary: Summary,
    ) -> bool {
        let has_stopped =
            |last: &&LastReport<'_>| last.misses_end_of(range, summary.missing_divisor());
        let time = latest.filter(has_stopped).map(|last| last.time);
        // A host whose points are always late misses the end of every range, but it moves on.
        let has_moved_on = self.stop.time.is_some() && self.stop.time < time;
        self.stop = Stop { time };
        time.is_some() && !has_moved_on
    }
}

/// A group whose alerts depend on whether its host is down.
#[derive(Clone)]
struct Suspect {
    group: Group,
    /// What its alerts have handed back. It's empty if the group had no rows.
    deferred: Vec<Deferred>,
}

codec!(Suspect { group, deferred });

/// The suspects of the query that was scheduled for `tick`, as a snapshot keeps them.
#[derive(Default)]
pub(crate) struct Undecided {
    tick: Option<Time>,
    suspects: Vec<Suspect>,
}

codec!(
    #[versioned]
    Undecided { tick, suspects }
);

#[derive(Clone, Copy)]
struct Question {
    /// The scheduled time of the query whose result is in doubt.
    tick: Time,
    sending: Sending,
    stage: Stage,
}

/// Which query is open.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// None, because the question comes from a snapshot.
    Unasked,
    /// The one for any point of an outage.
    Outage,
    /// The one for the last points of the first [`MAX_ASKED`] suspects.
    LastPoints,
}

pub(super) struct EmptyGroups {
    /// `None` if the node doesn't ask about hosts.
    rule: Option<(Summary, SilenceReaders)>,
    /// False if the node takes all results as they are.
    has_readers: bool,
    /// See [`Statement::is_lowered_by_gaps`].
    is_lowered_by_gaps: bool,
    pub(super) counted: CountedGroups,
    suspects: Vec<Suspect>,
    question: Option<Question>,
}

impl EmptyGroups {
    pub(super) fn new(
        statement: &Statement,
        summary: Option<Summary>,
        readers: Option<SilenceReaders>,
    ) -> Self {
        Self {
            rule: summary.filter(|summary| statement.depends_on_hosts(*summary)).zip(readers),
            has_readers: readers.is_some(),
            is_lowered_by_gaps: statement.is_lowered_by_gaps(summary),
            counted: CountedGroups::default(),
            suspects: Vec::new(),
            question: None,
        }
    }

    /// Returns `None` if the group's rows in the query at `tick` count as they are. Without groups,
    /// the end of one host hardly shows in an average.
    pub(super) fn distortion(
        &self,
        group: &Group,
        tick: Time,
        statement: &Statement,
        out: &Out<'_>,
    ) -> Option<Distortion> {
        let of_outage = self.distortion_of_fill(tick, statement, out);
        of_outage.filter(|_| self.is_lowered_by_gaps).or_else(|| {
            let (summary, _) = self.rule.filter(|_| out.acts_on_silence())?;
            (summary.has_zero() || !group.tags().is_empty()).then(|| summary.distortion())
        })
    }

    /// The same for the rows that a group without points gets from `fill`.
    pub(super) fn distortion_of_fill(
        &self,
        tick: Time,
        statement: &Statement,
        out: &Out<'_>,
    ) -> Option<Distortion> {
        dark_time(tick, statement, out)
            .filter(|_| self.has_readers && out.acts_on_silence())
            .map(|_| Distortion::Outage)
    }

    /// True if the node's open request is one for [`Self::handle_answer`].
    pub(super) fn is_asking(&self) -> bool {
        self.question.is_some_and(|question| question.stage != Stage::Unasked)
    }

    /// The scheduled time of a query whose suspects are waiting for [`Self::ask_about`].
    pub(super) fn unasked(&self) -> Option<Time> {
        Some(self.question.filter(|question| question.stage == Stage::Unasked)?.tick)
    }

    pub(super) fn undecided(&self) -> Undecided {
        let tick = self.question.map(|question| question.tick);
        Undecided { tick, suspects: self.suspects.clone() }
    }

    pub(super) fn restore(&mut self, Undecided { tick, suspects }: Undecided) {
        let question = |tick| Question { tick, sending: Sending::All, stage: Stage::Unasked };
        self.question = tick.map(question);
        self.suspects = suspects;
    }

    /// Takes the rows of a group in the query at `tick`, and what its alerts have handed back.
    pub(super) fn add_found(
        &mut self,
        tick: Time,
        batch: &Batch,
        deferred: Vec<Deferred>,
        out: &mut Out<'_>,
    ) {
        let Some((row, (summary, _))) = batch.points.last().zip(self.rule) else {
            let is_suspect = !deferred.is_empty();
            self.suspects
                .extend(is_suspect.then(|| Suspect { group: batch.group.clone(), deferred }));
            return;
        };
        let groups = &mut self.counted.groups;
        if deferred.is_empty() && !summary.has_zero() {
            groups.remove(&batch.group);
            return;
        }
        if groups.len() >= MAX_GROUPS && groups.get(&batch.group).is_none() {
            return out.confirm(&deferred);
        }
        let counted = groups.entry(&batch.group, || Counted {
            name: batch.name.clone(),
            zeros: row.fields.iter().map(|(name, _)| (name.clone(), Value::Float(0.0))).collect(),
            found: tick,
            asked: tick,
            zero_since: None,
            stop: Stop::default(),
        });
        counted.found = tick;
        counted.asked = tick;
        counted.zero_since = None;

        if deferred.is_empty() {
            counted.stop = Stop::default();
        } else {
            self.suspects.push(Suspect { group: batch.group.clone(), deferred });
        }
    }

    /// Call this once all rows of the query at `tick` have been added.
    pub(super) fn handle_result(&mut self, tick: Time, statement: &Statement, out: &mut Out<'_>) {
        if let Some(rule) = self.rule.filter(|_| out.acts_on_silence()) {
            self.add_missing(tick, rule, statement, out);
        }
        self.ask_about(tick, statement, out);
    }

    pub(super) fn ask_about(&mut self, tick: Time, statement: &Statement, out: &mut Out<'_>) {
        let question = Question { tick, sending: out.sending(), stage: Stage::LastPoints };
        let may_be_lowered = self.rule.is_none() || self.is_lowered_by_gaps;
        match dark_time(tick, statement, out) {
            Some(Range { start, end }) if may_be_lowered && !self.suspects.is_empty() => {
                self.question = Some(Question { stage: Stage::Outage, ..question });
                let condition = format!("time >= '{start}' AND time < '{end}'");
                out.request(NodeRequest::Query(Box::new(statement.last_points(&condition, 1))));
            }
            _ => self.ask(question, statement, out),
        }
    }

    /// Handles the groups without rows. Those beyond [`MAX_ASKED`] have their turn after the next
    /// result.
    fn add_missing(
        &mut self,
        tick: Time,
        (summary, readers): (Summary, SilenceReaders),
        statement: &Statement,
        out: &mut Out<'_>,
    ) {
        let missing = self.counted.groups.iter().filter(|(_, counted)| counted.found != tick);
        let missing: Vec<_> =
            missing.map(|(group, counted)| (group.clone(), counted.clone())).collect();
        let limit = self.suspects.len() + MAX_ASKED;
        for (group, Counted { found, asked, zero_since, .. }) in missing {
            let may_fire = readers.has_lower_limit && group.tags().is_empty();
            let needs_zero = summary.has_zero() && (may_fire || out.has_active_alert(&group));
            if zero_since.is_some() {
                self.emit_zero(&group, tick, statement, out);
            } else if !needs_zero || tick.since(found) > REMEMBERED {
                self.counted.groups.remove(&group);
            } else if self.suspects.len() < limit && tick.since(asked) >= asked.since(found) {
                // The longer a host is away, the less often the node asks.
                self.suspects.push(Suspect { group, deferred: Vec::new() });
            }
        }
    }

    fn ask(&mut self, question: Question, statement: &Statement, out: &mut Out<'_>) {
        let limit = if self.rule.is_some() { MAX_UNCONFIRMED } else { 0 };
        self.confirm_from(limit, question, out);
        let groups = || self.suspects.iter().take(MAX_ASKED).map(|suspect| &suspect.group);
        let mut first = None;
        for group in groups() {
            if let Some(counted) = self.counted.groups.get_mut(group) {
                counted.asked = question.tick;
                first = Some(counted.found.min(first.unwrap_or(counted.found)));
            }
        }
        self.question = first.map(|_| question);
        let Some(found) = first else { return };
        let query = last_points(statement, groups().map(Group::tags), found, question.tick);
        out.request(NodeRequest::Query(Box::new(query)));
    }

    /// Gives the groups that were asked about their rows or their first zero, unless their host is
    /// down.
    pub(super) fn handle_answer(
        &mut self,
        answer: Answer,
        statement: &Statement,
        out: &mut Out<'_>,
    ) {
        let Some(question) = self.question else { return };
        let series = match answer {
            Answer::Series(series) => statement.shifted(series),
            Answer::Failed(why) => {
                out.error(format_args!("failed to check whether a host has stopped: {why}"));
                return self.give_up(out);
            }
            Answer::Http { .. } | Answer::Replicas(_) => return self.give_up(out),
        };

        if question.stage == Stage::Outage {
            if series.is_empty() {
                self.suspects.clear();
            }
            return self.ask(Question { stage: Stage::LastPoints, ..question }, statement, out);
        }

        let described = describe(&series, statement.range(question.tick));
        let asked: Vec<_> = self.suspects.drain(..MAX_ASKED.min(self.suspects.len())).collect();
        out.set_scheduled(question.tick);
        out.with_sending(question.sending, |out| {
            for suspect in asked {
                self.decide(&suspect, question.tick, &described, statement, out);
            }
        });
        self.ask(question, statement, out);
    }

    /// Lets the rows count as they are, because the open question gets no answer.
    pub(super) fn give_up(&mut self, out: &mut Out<'_>) {
        if let Some(question) = self.question.take() {
            self.confirm_from(0, question, out);
        }
    }

    /// Lets the rows of all suspects from this index on count as they are.
    fn confirm_from(&mut self, first: usize, question: Question, out: &mut Out<'_>) {
        for Suspect { deferred, .. } in self.suspects.drain(first.min(self.suspects.len())..) {
            out.set_scheduled(question.tick);
            out.with_sending(question.sending, |out| out.confirm(&deferred));
        }
    }

    fn decide(
        &mut self,
        Suspect { group, deferred }: &Suspect,
        tick: Time,
        described: &[LastReport<'_>],
        statement: &Statement,
        out: &mut Out<'_>,
    ) {
        let Some((counted, (summary, _))) = self.counted.groups.get_mut(group).zip(self.rule)
        else {
            return;
        };
        let (start, end) = statement.range(counted.found);
        let is_own = |last: &&LastReport<'_>| {
            last.time >= start && last.series.name == counted.name && last.has_tags(group.tags())
        };
        let own: Vec<_> = described.iter().filter(is_own).collect();
        let latest = own.iter().copied().max_by_key(|last| last.time);
        if counted.is_down(latest, statement.range(tick), summary) {
            return;
        }
        if !deferred.is_empty() {
            if summary == Summary::Average
                || own.is_empty()
                || !own.iter().all(|last| last.was_down)
            {
                out.confirm(deferred);
            }
            return;
        }

        let has_stopped = own.iter().any(|last| last.is_sampled && last.time < end);
        // A health check with its result in a tag goes on in another series.
        let goes_on = summary == Summary::OnlyCounts
            && !group.tags().is_empty()
            && own.iter().any(|last| last.time >= end);
        if !own.is_empty() && (goes_on || !has_stopped) {
            counted.zero_since = Some(tick);
            self.emit_zero(group, tick, statement, out);
        }
    }

    /// Forgets the group once its alerts have had the time to react.
    fn emit_zero(&mut self, group: &Group, tick: Time, statement: &Statement, out: &mut Out<'_>) {
        let Some(Counted { name, zeros, zero_since, .. }) = self.counted.groups.get(group) else {
            return;
        };
        let batch = statement.zeros(name, group, zeros, tick);
        out.silence(|out| out.batch(&batch));
        let wait = self.rule.map_or_default(|(_, readers)| readers.wait);
        if zero_since.is_none_or(|since| tick.since(since) >= wait) {
            self.counted.groups.remove(group);
        }
    }
}

/// See [`crate::Outage::dark_time`].
fn dark_time(tick: Time, statement: &Statement, out: &Out<'_>) -> Option<Range<Time>> {
    let (start, end) = statement.range(tick);
    out.dark_time(start..end)
}
