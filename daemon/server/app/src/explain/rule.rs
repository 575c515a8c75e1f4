//! Follows one series through the nodes before an alert, with one step for each of them.

mod branches;
mod input;
mod verdict;

use std::collections::BTreeSet;
use std::slice;

use alert::{CurrentAlert, Level};
use client::explain::{Cause, SeriesExplanation, Step, Verdict};
use engine::{
    ActiveAlert, AlertPath, Condition, DroppedSeries, GroupState, NodeOutline, NodeTrace, PathNode,
    RollingValue, StalledInput, Test, TimerReset, tags_agree,
};
use model::{Duration, Fields, Str, Tags, Time};
use rules::inspect::overview::TaskInspection;
use rules::inspect::series_state::{SeriesState, has_tags};
use tick::lambda::Aggregate;

pub(super) use self::verdict::too_short;
use super::look_back;
use super::sample::{Data, Rows, Sample};
use super::task_copy::Trace;
use super::words::{self, age, count, time};

/// What has become of one series at one alert node.
pub(super) struct Story<'a> {
    pub(super) sample: &'a Sample,
    pub(super) path: &'a AlertPath,
    /// The tags of its last known group, or else its own.
    pub(super) group: &'a Tags,
    pub(super) passes_filters: bool,
    pub(super) active: Option<&'a ActiveAlert>,
    /// The id of its alert, if that is firing. For an earlier time, the history decides this.
    pub(super) firing: Option<Str>,
    /// The highest level whose condition is true in the copy. `None` if the copy has tested none.
    pub(super) met: Option<Level>,
    /// Where the open window of its group ends, if the last node with state is a time window.
    pub(super) window_end: Option<Time>,
    /// Its condition has recently been true for less than `.for()`.
    pub(super) was_reset: bool,
    pub(super) steps: Vec<Step>,
    /// The answer so far. For a firing alert, `handlers` completes it.
    pub(super) verdict: Verdict,
}

/// What all series of one explanation have in common.
#[derive(Clone, Copy)]
pub(super) struct Sources<'a> {
    pub(super) outline: &'a [NodeOutline],
    /// The alerts of the task that are firing in its topics. Empty for a replay.
    pub(super) published: &'a [&'a CurrentAlert],
    /// The results of all queries, oldest first.
    pub(super) rows: &'a [Rows],
    /// A query runs at most this long after its scheduled time, because it waits for late points.
    pub(super) lateness: Duration,
    /// Set for the firing alert of a batch task. Its events may have the time at which a range
    /// starts, which is a whole period before they were raised.
    pub(super) raised: Option<Raised>,
    pub(super) now: Time,
}

/// When a task raised the first event of an incident, and that of its current level.
#[derive(Clone, Copy)]
pub(super) struct Raised {
    pub(super) first: Time,
    pub(super) level: Time,
}

/// What the steps have found.
#[derive(Default)]
struct Facts<'a> {
    /// The ids of the nodes whose filters drop the series.
    dropping: Vec<usize>,
    /// The filter that closes its last way to the alert, and the first error, each as a clause.
    filter: Option<String>,
    error: Option<String>,
    dropped: Option<&'a DroppedSeries>,
    /// The first join that waits for an input.
    stalled: Option<(&'a PathNode, &'a StalledInput)>,
    /// The last node before the alert that has state for the series.
    holder: Option<(&'a PathNode, &'a GroupState)>,
    group: Option<&'a Tags>,
    /// The running alert node has had data of the series' group.
    is_judged: bool,
    active: Option<&'a ActiveAlert>,
    /// The last condition that was evaluated: its result, and a clause.
    condition: Option<(Option<bool>, String)>,
    /// See [`Story::met`].
    met: Option<Level>,
    /// The clause of `condition` names the age of its values, because they aren't the latest.
    has_older_values: bool,
    /// The last reset of `.for()`, if it's recent and the alert is neither firing nor pending.
    reset: Option<&'a TimerReset>,
}

struct Walk<'a, 'b> {
    sample: &'a Sample,
    path: &'a AlertPath,
    state: &'a SeriesState,
    trace: &'b Trace,
    sources: Sources<'a>,
    now: Time,
    /// False after a node whose results the copy could not compute.
    is_computed: bool,
    /// The fields that the last step has shown.
    fields: Fields,
    steps: Vec<Step>,
    facts: Facts<'a>,
}

pub(super) fn tell<'a>(
    sample: &'a Sample,
    path: &'a AlertPath,
    trace: &Trace,
    state: &'a SeriesState,
    sources: Sources<'a>,
) -> Story<'a> {
    let mut walk = Walk {
        sample,
        path,
        state,
        trace,
        sources,
        now: sources.now,
        is_computed: true,
        fields: Fields::empty(),
        steps: Vec::new(),
        facts: Facts::default(),
    };
    walk.point();
    for node in &path.before {
        if walk.facts.filter.is_none() {
            walk.node(node);
        }
    }
    walk.alert();
    let verdict = walk.verdict();
    let Facts { group, filter, active, reset, met, holder, .. } = walk.facts;
    let group = group.unwrap_or(&sample.tags);
    let firing = active.map(|active| &active.alert).filter(|alert| alert.level > Level::Ok);
    Story {
        sample,
        path,
        group,
        passes_filters: filter.is_none(),
        active,
        firing: firing.map(|alert| alert.id.clone()),
        met,
        window_end: holder.and_then(|(_, state)| match state {
            GroupState::TimeWindow { next, .. } => Some(*next),
            _ => None,
        }),
        was_reset: reset.is_some(),
        steps: walk.steps,
        verdict,
    }
}

/// Names a filter that has dropped all points so far, if no alert has got any.
pub fn closed_filter(paths: &[AlertPath], inspection: &TaskInspection) -> Option<Verdict> {
    let activity = |node: &PathNode| inspection.nodes.get(node.id)?.activity.as_ref();
    if paths.iter().filter_map(|path| activity(&path.alert)).any(|counts| counts.received > 0) {
        return None;
    }
    // A `from` also counts the points that are meant for the others.
    let is_only_source = inspection.nodes.first()?.children.len() == 1;
    paths.iter().flat_map(|path| &path.before).find_map(|node| {
        let filter = node.filter.as_ref()?;
        let counts = activity(node)?;
        let has_input = inspection.unmatched.is_some()
            || (counts.received > 0 && (node.source.is_none() || is_only_source));
        (has_input && counts.emitted == 0 && counts.errors == 0).then(|| {
            Cause::Filtered.because(format!(
                "Not firing: no point has passed the filter on line {} since the task started: {}.",
                line_of(filter, node),
                words::condition(filter)
            ))
        })
    })
}

impl Story<'_> {
    /// True if the alert has the level that the copy's result calls for, or is waiting to enter it.
    pub(super) fn follows_result(&self) -> bool {
        let level = self.active.map_or(Level::Ok, |active| active.alert.level);
        let pending = self.active.and_then(|active| active.pending).map(|(_, level)| level);
        self.met == Some(pending.unwrap_or(level))
    }

    pub(super) fn into_explanation(self) -> SeriesExplanation {
        let Self { sample, steps, verdict, .. } = self;
        SeriesExplanation { tags: words::tags(&sample.tags), steps, verdict }
    }
}

impl<'a, 'b> Walk<'a, 'b> {
    fn point(&mut self) {
        if let Some(point) = self.sample.point() {
            self.fields = point.fields.clone();
            let result = format!("{}: {}", age(point.time, self.now), words::fields(&point.fields));
            self.steps.push(Step::new("point", &*point.name, result));
        }
        let dropped = self.state.dropped.iter().filter(|dropped| self.includes(&dropped.tags));
        self.facts.dropped = dropped.max_by_key(|dropped| dropped.at);
        if let Some(dropped) = self.facts.dropped {
            let result = format!(
                "dropped {}; its timestamp was {}",
                age(dropped.at, self.now),
                time(dropped.time)
            );
            self.steps.push(Step::new("point", dropped.reason.name(), result));
        }
    }

    fn node(&mut self, node: &'a PathNode) {
        let trace = self.trace_of(node);
        if let Some(input) = self.stalled_input(node) {
            self.facts.stalled.get_or_insert((node, input));
            self.step(node.line, node.kind, format!("waits for {}", self.describe_input(input)));
        } else if let Some((group, state)) = self.groups(node).max_by_key(|(group, _)| group.len())
        {
            self.facts.holder = Some((node, state));
            if !matches!(state, GroupState::Query { .. }) {
                self.facts.group = Some(group);
            }
            self.state_step(node, state);
        } else if let (Some(filter), Some(trace)) = (&node.filter, trace) {
            self.filter(node, filter, trace);
        } else if let Some(output) = trace.and_then(|trace| trace.output.as_ref()) {
            let is_new = |(name, value): &&(Str, _)| self.fields.get(name) != Some(value);
            let new: Fields = output.fields.iter().filter(is_new).cloned().collect();
            if !new.is_empty() && !["from", "window"].contains(&node.kind) {
                self.step(node.line, node.kind, words::fields(&new));
                self.fields = output.fields.clone();
            }
        }
        self.error(node);
    }

    fn state_step(&mut self, node: &PathNode, state: &GroupState) {
        let upcoming = |what: &str, at: Option<Time>| {
            at.map_or_default(|at| format!("; {what} at {}", time(at)))
        };
        let result = match *state {
            GroupState::TimeWindow { points, next, full_at, .. } => {
                let next = upcoming("next result", Some(next).filter(|next| *next > self.now));
                format!("holds {}{}{next}", count(points, "point"), upcoming("full", full_at))
            }
            GroupState::CountWindow { points, period, remaining, .. } => {
                format!("holds {points} of {period} points; next result after {remaining} more")
            }
            GroupState::Counted { newest, next } => {
                format!(
                    "last counted a point from {}{}",
                    age(newest, self.now),
                    upcoming("next check", next)
                )
            }
            GroupState::Query { last, next } => {
                let last = last.map_or("has not run yet".to_owned(), |at| {
                    format!("ran {}", age(at, self.now))
                });
                let due = next.map(|next| time(next.plus(self.sources.lateness)));
                format!("{last}{}", due.map_or_default(|due| format!("; next run by {due}")))
            }
            GroupState::Rolling(ref values) => {
                for RollingValue { name, value, known_from } in values {
                    let result = match (value, known_from) {
                        (Some(value), _) => value.to_string(),
                        (None, Some(from)) => {
                            format!("unknown; has enough history at {}", time(*from))
                        }
                        (None, None) => "unknown; too few values in its period".to_owned(),
                    };
                    self.step(node.line, &**name, result);
                }
                return;
            }
            GroupState::Ok | GroupState::Active(_) => return,
        };
        let subject = match self.path.options.deadman {
            Some(interval) if node.kind == "stats" => format!("deadman {interval}"),
            _ => node.kind.to_owned(),
        };
        self.step(node.line, subject, result);
        if let Data::Rows(rows) = &self.sample.data
            && rows.run.node == node.id
            && let Some(last) = rows.batch.points.last()
        {
            self.fields = last.fields.clone();
            let latest = rows.own_time().map(|time| age(time, self.now));
            let result = format!(
                "{} for {} to {}{}: {}",
                count(rows.batch.points.len(), "row"),
                time(rows.run.range.start),
                time(rows.run.range.end),
                latest.map_or_default(|age| format!(", the latest from {age}")),
                words::fields(&last.fields)
            );
            self.steps.push(Step::new("result", &*rows.batch.name, result));
        }
    }

    fn filter(&mut self, node: &PathNode, filter: &Condition, trace: &NodeTrace) {
        if filter.text == "TRUE" {
            return;
        }
        let Some(test) = trace.test_of(&filter.lambda) else { return };
        let line = line_of(filter, node);
        let subject = format!("where {}", words::condition(filter));
        // Another part of the same point may have passed.
        let passed = trace.output.as_ref().map(|output| output.time);
        if test.result == Some(true) || passed == Some(test.point.time) {
            self.step(line, subject, "passes");
            return;
        }
        let outcome = outcome(filter, test);
        self.step(line, subject, &outcome);
        let mut later = self.path.before.iter().filter(|later| later.id > node.id);
        let earlier_points_count = passed.is_some() && later.any(|later| later.remembers);
        if test.result.is_none() || earlier_points_count {
            return;
        }
        self.facts.dropping.push(node.id);
        if !self.has_other_way() {
            self.facts.filter = Some(format!(
                "the filter on line {line} drops the point, because {} is {outcome}",
                words::condition(filter)
            ));
        }
    }

    fn error(&mut self, node: &PathNode) {
        let trace = self.trace.for_node(node);
        let own = trace.and_then(|trace| trace.error.as_deref());
        // An error of the running task may come from other series. It counts if nothing else is
        // known.
        let is_unknown = !self.is_computed || matches!(self.sample.data, Data::Unknown(_));
        let live = self.state.failure.as_ref().filter(|(name, _)| is_unknown && *name == node.name);
        let live = live.map(|(_, error)| error.as_str());
        if let Some(error) = own.or(live) {
            // The verdict of a firing or pending alert does not repeat the error.
            self.step(node.line, node.kind, format!("fails: {error}"));
            self.facts
                .error
                .get_or_insert(format!("{} on line {} fails: {error}", node.kind, node.line));
        }
    }

    fn alert(&mut self) {
        let AlertPath { alert: node, options, .. } = self.path;
        let passes = self.facts.filter.is_none();
        for (group, state) in self.groups(node).collect::<Vec<_>>() {
            if let GroupState::Active(active) = state
                && ((passes && active.is_of_whole_group)
                    || tags_agree(&active.alert.origin.tags, &self.sample.tags))
            {
                self.facts.active = Some(active);
            }
            if passes || self.facts.active.is_some() {
                self.facts.is_judged = true;
                self.facts.group = Some(group);
            }
        }
        if !passes {
            return;
        }
        if let Some(label) = &options.overridden_by {
            self.steps.push(Step::new("override", &**label, "matches, and sets the vars below"));
        }
        let trace = self.trace_of(node);
        for (level, condition) in &options.conditions {
            let subject = format!("{} {}", property(*level), words::condition(condition));
            let line = line_of(condition, node);
            if let Some(test) = trace.and_then(|trace| trace.test_of(&condition.lambda)) {
                let mut outcome = outcome(condition, test);
                if self.is_behind_series(test) {
                    outcome = format!("{outcome} (values from {})", age(test.point.time, self.now));
                    self.facts.has_older_values = true;
                }
                let is_only_some = test.is_mixed && options.needs_all;
                if is_only_some {
                    outcome.push_str(", but all() requires it to be true for every point");
                }
                self.step(line, subject, &outcome);
                let clause = format!("{} is {outcome}", words::condition(condition));
                let result = test.result.map(|holds| holds && !is_only_some);
                let met = result.map(|holds| if holds { *level } else { Level::Ok });
                self.facts.met = self.facts.met.max(met);
                self.facts.condition = Some((result, clause));
            } else if self.facts.condition.is_none() {
                self.step(line, subject, self.live_result(*level));
            }
        }
        self.error(node);
        if let Some(active) = self.facts.active {
            let tags = &active.alert.origin.tags;
            if !tags_agree(tags, &self.sample.tags) {
                let result =
                    format!("shared by the whole group; currently refers to {}", words::tags(tags));
                self.steps.push(Step::new("alert", &*active.alert.id, result));
            }
            self.timers(active);
        } else {
            self.last_reset();
        }
    }

    fn last_reset(&mut self) {
        let AlertPath { alert: node, options, .. } = self.path;
        let earliest = self.now.minus(look_back::span(slice::from_ref(self.path)));
        let resets = self.state.timer_resets.iter().filter(|(id, _)| *id == node.id);
        let mut resets = resets.map(|(_, reset)| reset).filter(|reset| reset.at >= earliest);
        self.facts.reset = resets.rfind(|reset| self.includes(&reset.tags));
        if let Some((reset, delay)) = self.facts.reset.zip(options.delay) {
            let result = format!("started at {}; reset at {}", time(reset.since), time(reset.at));
            self.steps.push(Step::new("alert", format!("for {delay}"), result));
        }
    }

    /// What the level in the running task says about the condition of this level.
    fn live_result(&self, level: Level) -> &'static str {
        let reaches = |active: &ActiveAlert| {
            active.alert.level >= level || active.pending.is_some_and(|(_, next)| next >= level)
        };
        match self.facts.active {
            Some(active) if self.outage(active).is_some() => "not evaluated while InfluxDB is down",
            Some(active) if reaches(active) => "has been met",
            _ if self.state.outage.is_some() => "not evaluated while InfluxDB is down",
            _ if self.facts.stalled.is_some() => "not evaluated while the join waits",
            _ if self.facts.is_judged => "wasn't met by the last value",
            _ => "not evaluated yet",
        }
    }

    fn timers(&mut self, active: &ActiveAlert) {
        let AlertPath { alert: node, options, .. } = self.path;
        let level = active.alert.level;
        if let Some(((since, next), delay)) = active.pending.zip(options.delay) {
            let due = active.fires_at.unwrap_or(since.plus(delay));
            let when = match active.has_timer {
                _ if due > self.now => format!("at {}", time(due)),
                true => "after the lateness".to_owned(),
                false => "with the next point".to_owned(),
            };
            let result = format!("true since {}; {next} {when}", time(since));
            self.steps.push(Step::new("alert", format!("for {delay}"), result));
        }
        if let Some((until, keep)) = active.kept_until.zip(options.keep) {
            self.steps.push(Step::new(
                "alert",
                format!("keepFor {keep}"),
                format!("stays {level} until {}", time(until)),
            ));
        } else if let Some((_, reset)) =
            options.resets.iter().find(|(reset_level, _)| *reset_level == level)
        {
            let subject = format!("{}Reset {}", property(level), words::condition(reset));
            self.step(line_of(reset, node), subject, format!("stays {level} until this is true"));
        }
    }

    /// The trace of a node. Returns `None` if the copy could not compute the results of this node,
    /// or of one before it.
    fn trace_of(&mut self, node: &PathNode) -> Option<&'b NodeTrace> {
        self.is_computed &= !self.trace.lacks_past_of(node);
        if self.is_computed { self.trace.for_node(node) } else { None }
    }

    /// The groups of a running node that the series belongs to.
    fn groups(&self, node: &PathNode) -> impl Iterator<Item = &'a (Tags, GroupState)> {
        self.state.groups_of(node.id).iter().filter(|(group, _)| self.includes(group))
    }

    /// True if data with these tags may derive from the series.
    fn includes(&self, tags: &Tags) -> bool {
        let changes_tags = |node: &PathNode| node.sets_tags || node.kind == "join";
        if matches!(self.sample.data, Data::Unknown(_)) || self.path.before.iter().any(changes_tags)
        {
            tags_agree(tags, &self.sample.tags)
        } else {
            has_tags(&self.sample.tags, tags)
        }
    }

    fn step(&mut self, line: u32, subject: impl Into<String>, result: impl Into<String>) {
        self.steps.push(Step::new(format!("line {line}"), subject, result));
    }
}

/// The line of a condition. A lambda that is defined before its node is a var, which may come from
/// outside the script, so it gets the node's line.
fn line_of(condition: &Condition, node: &PathNode) -> u32 {
    condition.lambda.expr.pos.line.max(node.line)
}

fn property(level: Level) -> &'static str {
    ["ok", "info", "warn", "crit"][level as usize]
}

/// `false for team=db`
fn outcome(condition: &Condition, Test { point, result, .. }: &Test) -> String {
    let names = condition.references();
    let value = |name: &Str| match (point.fields.get(name), point.tags.get(name)) {
        (Some(value), _) => words::field(name, value),
        (_, Some(value)) => format!("{name}={value}"),
        _ if &**name == "time" => format!("time {}", time(point.time)),
        _ if Aggregate::is_name(name) => format!("an unknown {name}"),
        _ => format!("a missing {name}"),
    };
    let values: Vec<_> = names.collect::<BTreeSet<_>>().into_iter().map(value).collect();
    let result = result.map_or("undecided".to_owned(), |holds| holds.to_string());
    if values.is_empty() { result } else { format!("{result} for {}", values.join(", ")) }
}
