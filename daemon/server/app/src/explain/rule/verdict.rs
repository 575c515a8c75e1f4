//! Names the cause, from what the steps have found. The level is always that of the running task.

use alert::Level;
use client::explain::{Cause, Verdict};
use engine::{ActiveAlert, AlertPath, Defect, DropReason, GroupState, SeriesKey, TimerReset};
use model::Duration;

use super::Walk;
use crate::explain::sample::Data;
use crate::explain::words::{self, age, count, length, sentence, time};

/// The longest time that a point is under way. If it is repeated later, that is not a retry: the
/// clock of its writer stands still. If InfluxDB has it and the task still lacks it, the task has
/// missed it.
const IN_TRANSIT: Duration = Duration::from_secs(60);

/// The longest idle time that is suggested for a barrier.
const MAX_IDLE: Duration = Duration::from_secs(60);

pub(super) fn not_firing(cause: Cause, why: &str) -> Verdict {
    let yet = matches!(cause, Cause::NotJudged | Cause::WindowNotFull | Cause::Pending);
    cause.because(sentence(&format!("Not firing{}: {why}", if yet { " yet" } else { "" })))
}

/// The verdict on an alert whose condition was true, but has never completed `.for()`.
pub(in crate::explain) fn too_short(path: &AlertPath, reset: &TimerReset) -> Verdict {
    let condition = path.options.conditions.iter().find(|(level, _)| *level == reset.level);
    let condition =
        condition.map_or_else(|| "the condition".to_owned(), |(_, own)| words::condition(own));
    let [since, end] = [reset.since, reset.at].map(time);
    let delay = path.options.delay.unwrap_or_default();
    if reset.at.since(reset.since) <= delay {
        let why = format!(
            "{condition} became true at {since}, but was false again at {end}, so it didn't last \
             for the {delay} that .for() requires"
        );
        return not_firing(Cause::WithinLimit, &why);
    }

    let why = format!(
        "{condition} became true at {since}, but no point confirmed it after the {delay} that \
         .for() requires, and it was false again at {end}"
    );
    with_barrier_advice(not_firing(Cause::WithinLimit, &why), path)
}

/// Adds why `.for()` needs a point, unless the alert judges computed results or has a barrier.
fn with_barrier_advice(verdict: Verdict, path: &AlertPath) -> Verdict {
    if path.before.iter().any(|node| node.remembers || ["query", "barrier"].contains(&node.kind)) {
        return verdict;
    }
    let idle = path.options.delay.unwrap_or_default().min(MAX_IDLE);
    verdict.with_detail(format!(
        "The task takes this series for a log or a host, so .for() only completes with a point. If \
         its value holds until the next point, add |barrier().idle({idle}) before the alert."
    ))
}

impl Walk<'_, '_> {
    /// For an alert that isn't firing, the condition comes last: it's only to blame if the task has
    /// evaluated it on complete data.
    pub(super) fn verdict(&self) -> Verdict {
        let facts = &self.facts;
        if let Some(active) = facts.active.filter(|active| active.alert.level > Level::Ok) {
            return self.outage(active).unwrap_or_else(|| {
                let mut verdict = firing(active, &self.since(active));
                verdict.details.extend(self.outdated_level());
                verdict
            });
        }
        let filtered = facts.filter.as_ref().map(|why| not_firing(Cause::Filtered, why));
        filtered
            .or_else(|| self.without_condition())
            .or_else(|| self.influxdb_outage())
            .or_else(|| self.dropped())
            .or_else(|| self.missed())
            .or_else(|| self.stalled_join())
            .or_else(|| self.pending())
            .or_else(|| facts.error.as_ref().map(|why| not_firing(Cause::Error, why)))
            .or_else(|| self.deadman())
            .or_else(|| self.window())
            .or_else(|| self.young_aggregate())
            .or_else(|| self.unjudged())
            .or_else(|| self.catching_up())
            .unwrap_or_else(|| self.judged())
    }

    /// While InfluxDB is down, a `deadman` raises one alert about that, and judges no group.
    pub(super) fn outage(&self, ActiveAlert { alert, .. }: &ActiveAlert) -> Option<Verdict> {
        let is_outage = self.path.options.deadman.is_some() && alert.id.starts_with("InfluxDB:");
        let why =
            "the deadman is paused while InfluxDB is unavailable, and has reported the outage";
        is_outage.then(|| not_firing(Cause::NotJudged, why))
    }

    /// `CRITICAL since 09:14:10`. A task knows when an alert began, but only its topics know when
    /// it reached its level.
    fn since(&self, ActiveAlert { alert, .. }: &ActiveAlert) -> String {
        let level = alert.level;
        let raised = self.sources.raised;
        let began = time(raised.map_or(alert.since, |raised| raised.first));
        let mut published = self.sources.published.iter();
        let own = published.find(|other| other.key() == alert.key() && other.level == level);
        let reached = raised.map(|raised| raised.level).or(own.map(|own| own.level_since));
        match reached.map(time) {
            Some(reached) if reached > began => {
                format!("{level} since {reached}, in an incident that began at {began}")
            }
            None if self.path.options.conditions.len() > 1 => {
                format!("{level}, in an incident that began at {began}")
            }
            _ => format!("{level} since {began}"),
        }
    }

    fn without_condition(&self) -> Option<Verdict> {
        let defect = self.path.alert.defect?;
        matches!(defect, Defect::NoCondition { .. })
            .then(|| not_firing(Cause::Error, &defect.to_string()))
    }

    /// A dropped point is the cause unless a newer one has come since.
    fn dropped(&self) -> Option<Verdict> {
        let dropped = self.facts.dropped?;
        let is_past = match self.sample.point() {
            Some(point) => (dropped.at..=self.now).contains(&point.time),
            None => self.facts.active.is_some(),
        };
        let is_retry =
            dropped.reason == DropReason::Repeated && dropped.at.since(dropped.time) < IN_TRANSIT;
        let why = format!("the task dropped a point as {}", dropped.reason.name());
        (!is_past && !is_retry)
            .then(|| not_firing(Cause::Dropped, &why).with_detail(sentence(&dropped.explain())))
    }

    fn missed(&self) -> Option<Verdict> {
        if self.state.is_fed_directly {
            return None;
        }
        let point = self.sample.point()?;
        let (_, last) =
            self.state.received.iter().find(|(key, _)| *key == SeriesKey::from_point(point))?;
        (point.time.min(self.now).since(*last) > IN_TRANSIT).then(|| {
            words::no_data(&format!(
                "InfluxDB has this point, but the last point the task received is from {}",
                time(*last)
            ))
            .with_detail("If this continues, run `kapacitorctl doctor`.")
        })
    }

    fn pending(&self) -> Option<Verdict> {
        let active = self.facts.active?;
        let (since, level) = active.pending?;
        let end = since.plus(self.path.options.delay?);
        let due = active.fires_at.unwrap_or(end);
        if due > self.now {
            let rest = length(due.since(self.now));
            let why = format!("the alert becomes {level} in {rest} if its condition stays true");
            let mut verdict = not_firing(Cause::Pending, &why);
            verdict.details.extend((due > end).then(|| {
                let wait = length(due.since(end));
                format!(".for() ends at {}. The task then waits {wait} for late points.", time(end))
            }));
            return Some(verdict);
        }
        if active.has_timer {
            let why = format!("the alert becomes {level} once the task has waited for late points");
            return Some(not_firing(Cause::Pending, &why));
        }
        let why = format!("the alert becomes {level} with the next point that meets its condition");
        Some(with_barrier_advice(not_firing(Cause::Pending, &why), self.path))
    }

    fn deadman(&self) -> Option<Verdict> {
        let interval = self.path.options.deadman?;
        let Some((_, GroupState::Counted { newest, .. })) = self.facts.holder else {
            return Some(words::no_data(
                "the deadman only watches series that have reported since the task started, and \
                 this one hasn't",
            ));
        };
        let (cause, why) = if self.facts.is_judged {
            (Cause::WithinLimit, "the deadman's condition wasn't met in its last interval")
        } else {
            (Cause::NotJudged, "the deadman hasn't completed its first interval")
        };
        let last = age(*newest, self.now);
        Some(not_firing(cause, &format!("{why} of {interval} (last point: {last})")))
    }

    fn window(&self) -> Option<Verdict> {
        let (node, state) = self.facts.holder?;
        let is_open = !self.facts.is_judged;
        let why = match *state {
            GroupState::TimeWindow { full_at: Some(full_at), next, is_doubtful, .. }
                if is_doubtful || (is_open && next <= self.now) =>
            {
                format!("won't be full until {}", time(full_at.max(next)))
            }
            GroupState::TimeWindow { next, .. } if is_open && next > self.now => {
                format!("won't produce a result until after {}", time(next))
            }
            GroupState::CountWindow { points, period, is_doubtful, .. }
                if is_doubtful || (is_open && points < period) =>
            {
                format!("is not full: it has {points} of {}", count(period, "point"))
            }
            _ => return None,
        };
        Some(not_firing(Cause::WindowNotFull, &format!("the window on line {} {why}", node.line)))
    }

    /// An aggregate that lacks history is the cause, unless the condition is false anyway.
    fn young_aggregate(&self) -> Option<Verdict> {
        let (_, GroupState::Rolling(values)) = self.facts.holder? else { return None };
        let young = values.iter().filter_map(|value| Some((value.known_from?, &value.name)));
        let (from, name) = young.min()?;
        let why = format!("{name} won't have enough history until {}", time(from));
        (!matches!(self.facts.condition, Some((Some(false), _))))
            .then(|| not_firing(Cause::WindowNotFull, &why))
    }

    fn unjudged(&self) -> Option<Verdict> {
        if self.facts.is_judged {
            return None;
        }
        if let Some(verdict) = self.join_of_different_times() {
            return Some(verdict);
        }
        let waiting = self.merging_node().or(self.path.before.iter().find(|node| node.remembers));
        let not_yet = |why: &str| not_firing(Cause::NotJudged, why);
        Some(match (self.facts.holder, waiting) {
            (Some((_, GroupState::Query { last: None, next: Some(next) })), _) => {
                let due = time(next.plus(self.sources.lateness));
                not_yet(&format!("the query first runs by {due}"))
            }
            (_, Some(node)) => self.with_delay(not_yet(&format!(
                "the {} on line {} needs more data for this series",
                node.kind, node.line
            ))),
            (Some((_, GroupState::Query { .. })), _) => not_yet(LATE_ROWS).with_detail(ADD_OFFSET),
            _ => not_yet("the task hasn't received a point for this series since it started")
                .with_detail("If it also misses the next one, run `kapacitorctl doctor`."),
        })
    }

    fn catching_up(&self) -> Option<Verdict> {
        let answer = || format!("Not firing yet. {}", words::CATCHING_UP);
        self.state.is_catching_up.then(|| Cause::NotJudged.because(answer()))
    }

    fn judged(&self) -> Verdict {
        let last = match (&self.sample.data, self.sample.time()) {
            _ if self.facts.has_older_values => String::new(),
            (Data::Rows(rows), _) if rows.own_time().is_none() => {
                format!(
                    " (last result: for the range that ended {})",
                    age(rows.run.range.end, self.now)
                )
            }
            (_, time) => {
                time.map_or_default(|time| format!(" (last point: {})", age(time, self.now)))
            }
        };
        match &self.facts.condition {
            None | Some((Some(false), _)) if let Some(reset) = self.facts.reset => {
                too_short(self.path, reset)
            }
            None => not_firing(
                Cause::WithinLimit,
                &format!("the last value that the task evaluated didn't meet the condition{last}"),
            ),
            Some((Some(false), clause)) => {
                not_firing(Cause::WithinLimit, &format!("{clause}{last}"))
            }
            Some((None, clause)) => not_firing(
                Cause::NotJudged,
                &format!("{clause}{last}, because a value is unknown or needs earlier points"),
            ),
            Some((Some(true), clause)) => self.difference(&format!("{clause}{last}")),
        }
    }

    /// Why the running task may be OK, although the condition is true in its copy.
    fn difference(&self, condition: &str) -> Verdict {
        let but = |why: &str| not_firing(Cause::NotJudged, &format!("{condition}, but {why}"));
        let is_shared =
            self.facts.group.is_some_and(|group| group.is_empty() && !self.sample.tags.is_empty());
        match self.facts.holder {
            Some((_, GroupState::Query { .. })) => but(LATE_ROWS).with_detail(ADD_OFFSET),
            None if is_shared => but("the task last evaluated another point")
                .with_detail("Without groupBy, all series share one alert."),
            _ => self.with_delay(but("the task hasn't evaluated this value")),
        }
    }

    fn with_delay(&self, verdict: Verdict) -> Verdict {
        match self.state.delay {
            Duration(0) => verdict,
            delay => verdict.with_detail(format!("The task waits {delay} for late points.")),
        }
    }
}

const LATE_ROWS: &str = "these rows weren't returned when the task ran the query";
const ADD_OFFSET: &str =
    "If points reach InfluxDB later than [task] lateness, add .offset() to the query.";

/// The first sentence about a firing alert.
fn firing(active: &ActiveAlert, since: &str) -> Verdict {
    let level = active.alert.level;
    let silence = active.no_data_since.map(|since| format!(", without data since {}", time(since)));
    let state = format!("{since}{}", silence.unwrap_or_default());
    match active.kept_until {
        _ if !active.is_published && active.is_inhibited => {
            Cause::Inhibited.because(format!("{state}."))
        }
        _ if !active.is_published => Cause::Flapping.because(format!(
            "{level}, but notifications are suppressed while the alert is flapping."
        )),
        Some(until) => Cause::Kept.because(format!(
            "Still {level}: the condition is false, but keepFor holds the level until {}.",
            time(until)
        )),
        None => Cause::Waiting.because(format!("Firing: {state}.")),
    }
}
