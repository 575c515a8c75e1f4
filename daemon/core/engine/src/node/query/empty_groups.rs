//! Gives a zero to the groups that a query of counts and sums no longer finds.
//!
//! A group has no rows if its log is silent, or if none of its points matches. But it also has none if
//! its host is down, and then its alert must stay as it is. The results don't tell these apart. So if
//! a zero could change an alert, the node first asks for the last points of the group's series.

use model::{Batch, Duration, Fields, Group, Str, Time, Value};

use super::select::Totals;
use super::statement::{MAX_GROUPS, Statement};
use crate::effect::{Answer, NodeRequest};
use crate::graph::{Out, Sending};
use crate::group::Groups;
use crate::last_seen::SeriesKey;
use crate::plan::SilenceReaders;
use crate::query_result::Series;
use crate::snapshot::codec::codec;
use crate::source::Sources;

/// The points of each series that tell whether it is sampled.
const POINTS_PER_SERIES: usize = 18;

/// Those points are from this many periods before the group's last rows, and from at least
/// [`MIN_LOOKBACK`].
const LOOKBACK_PERIODS: i64 = 4;
const MIN_LOOKBACK: Duration = Duration::from_secs(3_600);

/// The most groups that one query asks about. The others have their turn after the next result.
const MAX_ASKED: usize = 100;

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
}

codec!(Counted { name, zeros, found, asked, zero_since });

/// An open query for the last points of some groups.
struct Question {
    /// The scheduled time of the query that has found no rows.
    tick: Time,
    sending: Sending,
    groups: Vec<Group>,
}

pub(super) struct EmptyGroups {
    /// `None` if the node gives no zeros.
    rule: Option<(Totals, SilenceReaders)>,
    pub(super) counted: CountedGroups,
    question: Option<Question>,
}

impl EmptyGroups {
    pub(super) fn new(rule: Option<(Totals, SilenceReaders)>) -> Self {
        Self { rule, counted: CountedGroups::default(), question: None }
    }

    /// True if the node's open request is one for [`Self::handle_answer`].
    pub(super) fn is_asking(&self) -> bool {
        self.question.is_some()
    }

    /// Takes the result of the query at `tick`, after it was emitted.
    pub(super) fn handle_result(
        &mut self,
        tick: Time,
        batches: &[Batch],
        statement: &Statement,
        out: &mut Out<'_>,
    ) {
        let Some((_, readers)) = self.rule else { return };
        for batch in batches {
            self.add_found(tick, batch);
        }
        if !out.acts_on_silence() {
            return;
        }

        let missing = self.counted.groups.iter().filter(|(_, counted)| counted.found != tick);
        let missing: Vec<_> =
            missing.map(|(group, counted)| (group.clone(), counted.clone())).collect();
        let mut groups = Vec::new();
        for (group, Counted { found, asked, zero_since, .. }) in missing {
            let may_fire = readers.has_lower_limit && group.tags().is_empty();
            if zero_since.is_some() {
                self.emit_zero(&group, tick, statement, out);
            } else if !(may_fire || out.has_active_alert(&group)) || tick.since(found) > REMEMBERED
            {
                self.counted.groups.remove(&group);
            } else if groups.len() < MAX_ASKED && tick.since(asked) >= asked.since(found) {
                // The longer a host is away, the less often the node asks.
                groups.push(group);
            }
        }
        self.ask(Question { tick, sending: out.sending(), groups }, statement, out);
    }

    fn add_found(&mut self, tick: Time, batch: &Batch) {
        let groups = &mut self.counted.groups;
        if let Some(counted) = groups.get_mut(&batch.group) {
            counted.found = tick;
            counted.asked = tick;
            counted.zero_since = None;
        } else if let Some(row) = batch.points.last().filter(|_| groups.len() < MAX_GROUPS) {
            let zeros =
                row.fields.iter().map(|(name, _)| (name.clone(), Value::Float(0.0))).collect();
            let name = batch.name.clone();
            groups.entry(&batch.group, || Counted {
                name,
                zeros,
                found: tick,
                asked: tick,
                zero_since: None,
            });
        }
    }

    fn ask(&mut self, question: Question, statement: &Statement, out: &mut Out<'_>) {
        let mut first = None;
        for group in &question.groups {
            if let Some(counted) = self.counted.groups.get_mut(group) {
                counted.asked = question.tick;
                first = Some(counted.found.min(first.unwrap_or(counted.found)));
            }
        }
        let Some((start, end)) = first.map(|found| statement.range(found)) else { return };

        let lookback = Duration(end.since(start).0.saturating_mul(LOOKBACK_PERIODS));
        let start = start.minus(lookback.max(MIN_LOOKBACK));
        let (_, stop) = statement.range(question.tick);
        let tags: Option<Vec<_>> = question.groups.iter().map(tag_condition).collect();
        let tags = tags.map_or_default(|all| format!("({}) AND ", all.join(" OR ")));
        let condition = format!("{tags}time >= '{start}' AND time < '{stop}'");
        let query = statement.last_points(&condition, POINTS_PER_SERIES);
        out.request(NodeRequest::Query(Box::new(query)));
        self.question = Some(question);
    }

    /// Gives the groups that were asked about their first zero, unless their host is down.
    pub(super) fn handle_answer(
        &mut self,
        answer: Answer,
        statement: &Statement,
        out: &mut Out<'_>,
    ) {
        let Some(Question { tick, sending, groups }) = self.question.take() else { return };
        let Some((totals, _)) = self.rule else { return };
        let series = match answer {
            Answer::Series(series) => series,
            Answer::Failed(why) => {
                return out.error(format_args!("failed to check why a group has no rows: {why}"));
            }
            Answer::Http { .. } | Answer::Replicas(_) => return,
        };

        let described = describe(&series);
        for group in groups {
            let Some(counted) = self.counted.groups.get_mut(&group) else { continue };
            let (start, end) = statement.range(counted.found);
            let is_own = |last: &&LastReport<'_>| {
                let has = |(key, value): &(Str, Str)| {
                    last.series.tags.get(key).map_or("", |own| own) == &**value
                };
                last.time >= start
                    && last.series.name == counted.name
                    && group.tags().iter().all(has)
            };
            let own = || described.iter().filter(is_own);
            let has_stopped = own().any(|last| last.is_sampled && last.time < end);
            // A health check with its result in a tag goes on in another series.
            let goes_on = totals == Totals::OnlyCounts
                && !group.tags().is_empty()
                && own().any(|last| last.time >= end);
            if own().next().is_some() && (goes_on || !has_stopped) {
                counted.zero_since = Some(tick);
                out.with_sending(sending, |out| self.emit_zero(&group, tick, statement, out));
            }
        }
    }

    /// Forgets the group once its alerts have had the time to react.
    fn emit_zero(&mut self, group: &Group, tick: Time, statement: &Statement, out: &mut Out<'_>) {
        let Some(Counted { name, zeros, zero_since, .. }) = self.counted.groups.get(group) else {
            return;
        };
        let batch = statement.constant_batch(name, group, zeros, tick);
        out.silence(|out| out.batch(&batch));
        let wait = self.rule.map_or_default(|(_, readers)| readers.wait);
        if zero_since.is_none_or(|since| tick.since(since) >= wait) {
            self.counted.groups.remove(group);
        }
    }
}

/// The condition for the series of a group. `None` if it has no tags, or they would need escapes.
fn tag_condition(group: &Group) -> Option<String> {
    let is_plain = |text: &str| !text.contains(|c: char| c.is_control() || "'\"\\;".contains(c));
    let test = |(key, value): &(Str, Str)| {
        (is_plain(key) && is_plain(value)).then(|| format!("\"{key}\" = '{value}'"))
    };
    let tests = group.tags().iter().map(test).collect::<Option<Vec<_>>>()?;
    (!tests.is_empty()).then(|| tests.join(" AND "))
}

struct LastReport<'a> {
    series: &'a Series,
    time: Time,
    is_sampled: bool,
}

fn describe(all: &[Series]) -> Vec<LastReport<'_>> {
    let mut sources = Sources::for_stored_points();
    let keys = || (1..).map(SeriesKey::from_bits).zip(all);
    for (key, series) in keys() {
        let mut times: Vec<_> = series.points.iter().map(|point| point.time).collect();
        times.sort_unstable();
        for time in times {
            sources.note_stored(key, &series.name, time);
        }
    }
    let ungrouped = Group::none();
    let reports = keys().filter_map(|(key, series)| {
        let time = series.points.iter().map(|point| point.time).max()?;
        let is_sampled = sources.describe(key, &series.name, &ungrouped)?.is_sampled;
        Some(LastReport { series, time, is_sampled })
    });
    reports.collect()
}
