//! Names the cause, from what the steps have found. The level is always that of the running task.

use alert::Level;
use client::explain::{Cause, Verdict};
use engine::{ActiveAlert, DropReason, GroupState, SeriesKey};
use model::Duration;

use super::Walk;
use crate::explain::reasons::OLD;
use crate::explain::words::{self, age, count, length, sentence, time};

/// The longest time that a point is under way. If it is repeated later, that is not a retry: the
/// clock of its writer stands still. If InfluxDB has it and the task still lacks it, the task has
/// missed it.
const IN_TRANSIT: Duration = Duration::from_secs(60);

fn not_firing(cause: Cause, why: &str) -> Verdict {
    let yet = matches!(cause, Cause::NotJudged | Cause::WindowNotFull | Cause::Pending);
    cause.because(sentence(&format!("Not firing{}: {why}", if yet { " yet" } else { "" })))
}

impl Walk<'_, '_> {
    pub(super) fn verdict(&self) -> Verdict {
        let facts = &self.facts;
        if let Some(active) = facts.active.filter(|active| active.alert.level > Level::Ok) {
            return self.outage(active).unwrap_or_else(|| firing(active, &self.since(active)));
        }
        let filtered = facts.filter.as_ref().map(|why| not_firing(Cause::Filtered, why));
        filtered
            .or_else(|| self.dropped())
            .or_else(|| self.missed())
            .or_else(|| self.pending())
            .or_else(|| facts.error.as_ref().map(|why| not_firing(Cause::Error, why)))
            .or_else(|| self.deadman())
            .or_else(|| self.window())
            .or_else(|| self.unjudged())
            .unwrap_or_else(|| self.judged())
    }

    /// While InfluxDB is down, a `deadman` raises one alert about that, and judges no group.
    pub(super) fn outage(&self, ActiveAlert { alert, .. }: &ActiveAlert) -> Option<Verdict> {
        let is_outage = self.path.options.deadman.is_some() && alert.id.starts_with("InfluxDB:");
        let why = "the deadman is on hold while InfluxDB is unavailable, and has reported that";
        is_outage.then(|| not_firing(Cause::NotJudged, why))
    }

    /// `CRITICAL since 09:14:10`. A task knows when an alert began, but only its topics know when
    /// it reached its level.
    fn since(&self, ActiveAlert { alert, .. }: &ActiveAlert) -> String {
        let level = alert.level;
        let began = time(alert.since);
        let mut published = self.sources.published.iter();
        let own = published.find(|other| other.key() == alert.key() && other.level == level);
        match own.map(|own| time(own.level_since)) {
            Some(reached) if reached > began => {
                format!("{level} since {reached}, in an incident that began at {began}")
            }
            None if self.path.options.conditions.len() > 1 => {
                format!("{level}, in an incident that began at {began}")
            }
            _ => format!("{level} since {began}"),
        }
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
        let why =
            format!("the task dropped a point as {}. {}", dropped.reason.name(), dropped.explain());
        (!is_past && !is_retry).then(|| not_firing(Cause::Dropped, &why))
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
                "InfluxDB has this point, but the last one that the task got is from {}. \
                 If that lasts, run `kapacitorctl doctor`",
                time(*last)
            ))
        })
    }

    fn pending(&self) -> Option<Verdict> {
        let (since, level) = self.facts.active?.pending?;
        let due = since.plus(self.path.options.delay?);
        let why = if due > self.now {
            let rest = length(due.since(self.now));
            format!(
                "pending, with {rest} to go. It becomes {level} at {} if the condition stays true",
                time(due)
            )
        } else {
            format!(
                "pending. It becomes {level} with the next data for which the condition is true. \
                 If the source sends only changes, put |barrier().idle(1m) before the alert"
            )
        };
        Some(not_firing(Cause::Pending, &why))
    }

    fn deadman(&self) -> Option<Verdict> {
        let interval = self.path.options.deadman?;
        let Some((_, GroupState::Counted { newest, next })) = self.facts.holder else {
            return Some(words::no_data(
                "the deadman does not know this series. It can only miss one that has written since the task started",
            ));
        };
        let next = next.map(|next| format!(", and the next check is at {}", time(next)));
        let last = format!(
            "The last point is from {}{}",
            age(*newest, self.now),
            next.unwrap_or_default()
        );
        Some(if !self.facts.is_judged {
            not_firing(
                Cause::NotJudged,
                &format!("the deadman has not counted a whole interval of {interval}. {last}"),
            )
        } else {
            let why = format!(
                "the deadman's condition was not met in its last interval of {interval}. {last}"
            );
            not_firing(Cause::WithinLimit, &why)
        })
    }

    fn window(&self) -> Option<Verdict> {
        let (node, state) = self.facts.holder?;
        let is_open = !self.facts.is_judged;
        let why = match *state {
            GroupState::TimeWindow { full_at: Some(full_at), next, is_doubtful, .. }
                if is_doubtful || (is_open && next <= self.now) =>
            {
                format!("is not full before {}", time(full_at.max(next)))
            }
            GroupState::TimeWindow { next, .. } if is_open && next > self.now => {
                format!("is not full. Its first point after {} triggers a result", time(next))
            }
            GroupState::CountWindow { points, period, is_doubtful, .. }
                if is_doubtful || (is_open && points < period) =>
            {
                format!("is not full: it has {points} of {}", count(period, "point"))
            }
            _ => return None,
        };
        Some(not_firing(Cause::WindowNotFull, &format!("the window in line {} {why}", node.line)))
    }

    fn unjudged(&self) -> Option<Verdict> {
        if self.facts.is_judged {
            return None;
        }
        if let Some(why) = self.join_of_different_times() {
            return Some(not_firing(Cause::Error, &why));
        }
        let waiting = self.merging_node().or(self.path.before.iter().find(|node| node.remembers));
        let why = match (self.facts.holder, waiting) {
            (Some((_, GroupState::Query { last: None, next: Some(next) })), _) => {
                format!("the query first runs at {}", time(*next))
            }
            (_, Some(node)) => format!(
                "no result for this series has reached the alert. The {} in line {} needs more data{}",
                node.kind,
                node.line,
                self.delay()
            ),
            (Some((_, GroupState::Query { .. })), _) => LATE_ROWS.to_owned(),
            _ => "the task has had no point of this series since it started. \
                  If it misses the next one, too, run `kapacitorctl doctor`"
                .to_owned(),
        };
        Some(not_firing(Cause::NotJudged, &why))
    }

    fn judged(&self) -> Verdict {
        let old = self.sample.point().filter(|point| self.now.since(point.time) > OLD);
        let old =
            old.map(|point| format!(". The last point is from {}", age(point.time, self.now)));
        let old = old.unwrap_or_default();
        match &self.facts.condition {
            None if self.path.options.conditions.is_empty() => {
                not_firing(Cause::WithinLimit, "the alert has no condition: add .crit() or .warn()")
            }
            None => not_firing(
                Cause::WithinLimit,
                &format!("the last value that the task judged was within the limit{old}"),
            ),
            Some((Some(false), clause)) => not_firing(
                Cause::WithinLimit,
                &format!("the value is within the limit, because {clause}{old}"),
            ),
            Some((None, clause)) => not_firing(
                Cause::NotJudged,
                &format!("{clause}, because rate() needs earlier points"),
            ),
            Some((Some(true), clause)) => {
                not_firing(Cause::NotJudged, &format!("{clause}, but {}{old}", self.difference()))
            }
        }
    }

    /// Why the running task may be OK, although its copy is not.
    fn difference(&self) -> String {
        let is_shared =
            self.facts.group.is_some_and(|group| group.is_empty() && !self.sample.tags.is_empty());
        match self.facts.holder {
            Some((_, GroupState::Query { .. })) => LATE_ROWS.to_owned(),
            None if is_shared => {
                "the task last judged another point. Without groupBy, all series share one alert"
                    .to_owned()
            }
            _ => format!("the task has not judged this value{}", self.delay()),
        }
    }

    fn delay(&self) -> String {
        match self.state.delay {
            Duration(0) => String::new(),
            delay => format!(". Its results wait {delay} for late points"),
        }
    }
}

const LATE_ROWS: &str = "the task did not get these rows when it ran the query. If points reach InfluxDB late, add .offset()";

/// The first sentence about a firing alert.
fn firing(active: &ActiveAlert, since: &str) -> Verdict {
    let level = active.alert.level;
    let silence = active.no_data_since.map(|since| format!(", without data since {}", time(since)));
    let state = format!("{since}{}", silence.unwrap_or_default());
    match active.kept_until {
        _ if !active.is_published && active.is_inhibited => {
            Cause::Inhibited.because(format!("{state}."))
        }
        _ if !active.is_published => {
            Cause::Flapping.because(format!("{level}, but not sent while the alert is flapping."))
        }
        Some(until) => Cause::Kept.because(format!(
            "Still {level}: the condition is false, but keepFor holds the level until {}.",
            time(until)
        )),
        None => Cause::Waiting.because(format!("Firing: {state}.")),
    }
}
