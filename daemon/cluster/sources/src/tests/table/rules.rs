//! The rules, and how their events are compared with those that follow from the samples.

use std::collections::BTreeMap;

use alert::Level;
use engine::{Definition, DroppedSeries, Effect, Functions, Plan, Task};
use model::{Time, Value};
use tick::TaskType;

use super::samples::{LIMIT, MINUTE, SECOND, Sample, Source, millis};

/// How long a point may wait for a missing one, and how long it takes to recognise a clock that was
/// set back.
const HOLE_WAIT: i64 = 10 * SECOND;
const CLOCK_WAIT: i64 = MINUTE + HOLE_WAIT;

/// The default, by which the frontier trails the clock.
const LATENESS: i64 = 30 * SECOND;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rule {
    EachPoint,
    Threshold,
    For,
    Sum,
    Max,
    Expire,
    Deadman,
}

/// A rule with the settings that its script needs for a source.
#[derive(Clone, Copy)]
pub(super) struct Script {
    pub(super) rule: Rule,
    /// The `stream.lateness()`, if any.
    pub(super) lateness: Option<i64>,
}

/// An event of the host that has the samples.
struct Event {
    level: Level,
    value: Option<i64>,
    sent: i64,
}

/// An event that should be sent: its value, and the earliest time at which that is possible.
type Expected = (i64, i64);

pub(super) struct Run<'a> {
    rule: Rule,
    source: &'a Source,
    /// The time that the script's settings may add to the delay of an event.
    extra_wait: i64,
    /// The time that polling may add to the delay of an event.
    poll_delay: i64,
    events: Vec<Event>,
    /// What `kapacitor show` would have said in the course of the run.
    pub(super) advice: Vec<String>,
    /// The series that a problem would have named.
    pub(super) problems: Vec<String>,
}

impl Rule {
    fn nodes(self, source: &Source) -> String {
        let Source { period, pause, .. } = source;
        let has_value = r#"|where(lambda: isPresent("v"))"#;
        let alert = format!(r#"{has_value}|alert().crit(lambda: "v" > {LIMIT})"#);
        let window = |function| {
            format!(
                "{has_value}|window().period({period}ms).every({period}ms).align()\
                 |{function}('v').as('v')|alert().crit(lambda: TRUE)"
            )
        };
        match self {
            Self::EachPoint => format!("{alert}.noRecoveries()"),
            Self::Threshold => format!("{alert}.stateChangesOnly()"),
            Self::For => format!("{alert}.stateChangesOnly().for({period}ms)"),
            Self::Sum => window("sum"),
            Self::Max => window("max"),
            Self::Expire => format!("{alert}.stateChangesOnly().expire({}ms)", 6 * pause),
            Self::Deadman => format!("|deadman(0.0, {}ms).stateChangesOnly()", 2 * pause),
        }
    }
}

impl Script {
    pub(super) fn plain(rule: Rule) -> Self {
        Self { rule, lateness: None }
    }

    pub(super) fn plan(self, source: &Source) -> Plan {
        let setting = self.lateness.map_or_default(|time| format!(".lateness({time}ms)"));
        let nodes = self.rule.nodes(source);
        let script = format!("stream{setting}|from().groupBy('host'){nodes}.topic('t')");
        let definition = Definition {
            task_type: TaskType::Stream,
            vars: &BTreeMap::new(),
            template: false,
            functions: &Functions::new(),
            deadman: None,
        };
        Plan::build(&script, definition).expect(&script)
    }

    /// The time that the settings may add to the delay of an event.
    pub(super) fn extra_wait(self) -> i64 {
        self.lateness.unwrap_or(0)
    }
}

impl<'a> Run<'a> {
    pub(super) fn new(source: &'a Source, script: Script, poll_delay: i64) -> Self {
        Self {
            rule: script.rule,
            source,
            extra_wait: script.extra_wait(),
            poll_delay,
            events: Vec::new(),
            advice: Vec::new(),
            problems: Vec::new(),
        }
    }

    pub(super) fn note_effect(&mut self, now: Time, effect: Effect) {
        if let Effect::Raise { body, .. } = effect
            && body.id.contains("=a")
        {
            let value = body.data.fields.get("v").and_then(Value::as_float).map(|v| v as i64);
            self.events.push(Event { level: body.level, value, sent: millis(now) });
        }
    }

    pub(super) fn ask(&mut self, task: &Task, now: Time) {
        let dropped = task.dropped();
        self.advice.extend(dropped.last().map(DroppedSeries::explain));
        self.advice.extend(task.advice(now));
        self.problems.extend(dropped.lasting(now).map(DroppedSeries::explain));
    }

    /// The events are right, and the task has reported no problem.
    pub(super) fn check(&self) -> Result<(), String> {
        self.judge()?;
        match self.problems.first() {
            Some(series) => Err(format!("it is right, but there is a problem: {series}")),
            None => Ok(()),
        }
    }

    pub(super) fn judge(&self) -> Result<(), String> {
        let Source { samples, pause, .. } = self.source;
        let stopped = self.source.last_arrival();
        match self.rule {
            Rule::EachPoint => {
                let bad = samples.iter().filter(|sample| sample.is_bad());
                self.has_raised(bad.map(|sample| (sample.value, sample.arrival)).collect())
            }
            Rule::Threshold => self.has_reported_incidents(0, &self.events),
            Rule::For => self.has_reported_incidents(self.source.period, &self.events),
            Rule::Sum => self.has_raised(self.windows(|values| values.iter().sum())),
            Rule::Max => {
                self.has_raised(self.windows(|values| values.iter().copied().fold(0, i64::max)))
            }
            Rule::Expire => {
                let (end, others) = self.events.split_last().ok_or("no event")?;
                self.has_reported_incidents(0, others)?;
                self.has_come(end, Level::Ok, stopped + 5 * pause, stopped + 7 * pause)
            }
            Rule::Deadman => match &self.events[..] {
                [only] => {
                    self.has_come(only, Level::Critical, stopped + 2 * pause, stopped + 4 * pause)
                }
                events => Err(format!("{} events", events.len())),
            },
        }
    }

    /// The result of each window that a later sample ends, and the last one of a log. A window of a
    /// log can also close when its end has passed.
    fn windows(&self, function: impl Fn(&[i64]) -> i64) -> Vec<Expected> {
        let Source { samples, period, is_log, .. } = self.source;
        let windows: Vec<_> = samples.chunk_by(|a, b| a.time / period == b.time / period).collect();
        let result = |(n, window): (usize, &&[Sample])| {
            let later = windows[n + 1..].iter().copied().flatten();
            let end = is_log.then(|| (window[0].time / period + 1) * period);
            let ended = later.map(|sample| sample.arrival).chain(end).min()?;
            let values: Vec<_> = window.iter().map(|sample| sample.value).collect();
            Some((function(&values), ended))
        };
        windows.iter().enumerate().filter_map(result).collect()
    }

    /// Each run of bad samples that lasts for `delay` is reported once, and each but one that lasts
    /// until the end is followed by a recovery.
    fn has_reported_incidents(&self, delay: i64, events: &[Event]) -> Result<(), String> {
        let Source { samples, sends_only_changes, .. } = self.source;
        let runs: Vec<_> = samples.chunk_by(|a, b| a.is_bad() == b.is_bad()).collect();
        let mut raised = Vec::new();
        let mut recoveries = Vec::new();
        for (n, run) in runs.iter().enumerate().filter(|(_, run)| run[0].is_bad()) {
            let due = run[0].time + delay;
            let next = runs.get(n + 1).map(|good| good[0]);
            let firing = if *sends_only_changes {
                next.is_none_or(|good| good.time > due).then(|| {
                    (run[0].value, run[0].arrival + delay + if delay > 0 { LATENESS } else { 0 })
                })
            } else {
                run.iter().find(|sample| sample.time >= due).map(|bad| (bad.value, bad.arrival))
            };
            if let Some((value, arrival)) = firing {
                raised.push((value, arrival));
                // A late sample is followed by the next one that arrives.
                let good = runs.get(n + 1).into_iter().copied().flatten();
                recoveries.extend(good.map(|good| good.arrival).filter(|at| *at >= arrival).min());
            }
        }
        self.has_sent(events, raised)?;
        let sent: Vec<_> = events.iter().filter(|event| event.level == Level::Ok).collect();
        if sent.len() != recoveries.len() {
            return Err(format!("{} recoveries instead of {}", sent.len(), recoveries.len()));
        }
        let mut pairs = sent.into_iter().zip(recoveries);
        pairs.try_for_each(|(event, due)| {
            self.has_come(event, Level::Ok, due, due + self.max_wait(due))
        })
    }

    fn has_raised(&self, expected: Vec<Expected>) -> Result<(), String> {
        self.has_sent(&self.events, expected)
    }

    /// Exactly these critical events were sent, and each in time.
    fn has_sent(&self, events: &[Event], mut expected: Vec<Expected>) -> Result<(), String> {
        expected.sort_by_key(|(_, due)| *due);
        let critical: Vec<_> = events.iter().filter(|event| event.level != Level::Ok).collect();
        let got: Vec<_> = critical.iter().filter_map(|event| event.value).collect();
        let right: Vec<_> = expected.iter().map(|(value, _)| *value).collect();
        assert!(right.len() > 2, "{} has too few events", self.source.name);
        if got != right {
            let same = got.iter().zip(&right).take_while(|(got, right)| got == right).count();
            let (got, right) = (got.get(same), right.get(same));
            return Err(format!("event {same} has the value {got:?} instead of {right:?}"));
        }
        critical.into_iter().zip(expected).try_for_each(|(event, (_, due))| {
            self.has_come(event, Level::Critical, due, due + self.max_wait(due))
        })
    }

    /// The delay that `docs/time.md` allows for an event whose last point arrives at this time.
    fn max_wait(&self, arrival: i64) -> i64 {
        let set_back =
            self.source.samples.iter().find(|sample| sample.time - sample.stamp > MINUTE);
        let follows_step = set_back
            .is_some_and(|first| (first.arrival..first.arrival + MINUTE).contains(&arrival));
        let is_window_of_log = self.source.is_log && matches!(self.rule, Rule::Sum | Rule::Max);
        // The frontier trails by as much as the lines of a log are usually late.
        let ages = self.source.samples.iter().map(|sample| sample.arrival - sample.stamp);
        let delay = if is_window_of_log { ages.max().unwrap_or(0) } else { 0 };
        self.extra_wait + delay + if follows_step { CLOCK_WAIT } else { HOLE_WAIT }
    }

    fn has_come(
        &self,
        event: &Event,
        level: Level,
        earliest: i64,
        latest: i64,
    ) -> Result<(), String> {
        let Event { level: got, sent, .. } = event;
        let latest = latest + self.poll_delay;
        if *got == level && (earliest..=latest).contains(sent) {
            return Ok(());
        }
        Err(format!("{got} came at {sent} ms, instead of {level} at {earliest} to {latest}"))
    }
}
