//! Decides what the past says about an alert: why it has paged someone, or why it does not fire.
//!
//! Each reason is something that the evidence shows. Where evidence is missing, the reason says so.

#[cfg(test)]
mod tests;

use std::fmt;

use alert::Level;
use client::explain::{Cause, Verdict};
use engine::Source;
use model::{Duration, Time};
use notify::{Acknowledgement, Silence};

use super::course::{Course, Moment, Resets, Streak};
use super::incident::IncidentAt;
use super::words::{self, length, time};

/// A condition that is true for at most this long, beyond its `.for()`, is a spike.
const SPIKE: Duration = Duration::from_secs(120);

/// A silence is worth a mention if it ended at most this long before the level rose.
const RECENT_SILENCE: Duration = Duration::from_secs(900);

/// The same for a change of the task.
pub(super) const RECENT_EDIT: Duration = Duration::from_secs(24 * 3_600);

/// A timer "keeps being reset" from this many resets on.
const MIN_RESETS: usize = 2;

/// A series has stopped once it has missed this many of its steps, and [`OLD`] has passed.
const MISSED_STEPS: i64 = 3;

/// A series hasn't stopped until its last point is this old.
pub(super) const OLD: Duration = Duration::from_secs(300);

/// What is known about the rise of an incident.
pub(super) struct Evidence<'a> {
    pub(super) incident: &'a IncidentAt,
    /// The values that raised the level, such as `free=3`. May be empty.
    pub(super) values: &'a str,
    /// The silences that match the alert at that level.
    pub(super) silences: &'a [Silence],
    /// The known acknowledgements of the alert's id.
    pub(super) acknowledgements: &'a [Acknowledgement],
    /// The known changes of the task, oldest first.
    pub(super) edits: &'a [Edit],
    /// A replay with the task as it is now, or why there is none.
    pub(super) course: Result<&'a Course, &'a str>,
    pub(super) now: Time,
}

pub(super) struct Edit {
    pub(super) kind: EditKind,
    pub(super) at: Time,
    pub(super) author: String,
    /// What has changed, as far as it is known: `crit: 90 → 95`.
    pub(super) changes: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum EditKind {
    Created,
    /// The rule has stayed the same.
    Enabled,
    Changed,
    /// The task was saved, but the history does not say what for.
    Saved,
}

impl Edit {
    fn may_alter_rule(&self) -> bool {
        matches!(self.kind, EditKind::Changed | EditKind::Saved)
    }
}

pub(super) enum Reason<'a> {
    /// The silence ended at this time, while the alert was firing.
    SilenceRanOut(&'a Silence, Time),
    /// The silence ended shortly before the level rose.
    SilenceWasOver(&'a Silence),
    RoseAfterAcknowledgement(&'a Acknowledgement, Level),
    /// The task as it is now would have raised the level before this change.
    Edited(&'a Edit, Period<'a>),
    /// The task was changed shortly before, with an unknown effect.
    RecentlyEdited(&'a Edit),
    Spike(Period<'a>),
    Lasting(Period<'a>),
    KeptResetting(&'a Course, Resets),
    /// The values that raised the level, and why no more is known.
    Unknown(&'a str, String),
}

/// The time for which the condition of a level was true.
pub(super) struct Period<'a> {
    course: &'a Course,
    level: Level,
    streak: Streak<'a>,
    /// The values that raised the level.
    values: &'a str,
}

/// Why the level of an incident has reached someone. What people have done comes first, because
/// they expect least to be paged for that. The result is never empty.
pub(super) fn why_paged<'a>(evidence: &Evidence<'a>) -> Vec<Reason<'a>> {
    let rise = evidence.incident.rise();
    let mut reasons = by_people(evidence);

    let earlier = evidence.edits.iter().filter(|edit| edit.at <= rise.raised);
    match period(evidence) {
        Ok(period) => {
            // A change is often followed by a restart, which says less.
            let causes = earlier.clone().filter(|edit| period.had_fired_before(edit.at));
            if let Some(edit) = causes.max_by_key(|edit| edit.may_alter_rule()) {
                reasons.push(Reason::Edited(edit, period));
                return reasons;
            }
            let resets = keeps_resetting(period.course, period.start());
            let is_spike = period.is_spike(evidence.incident) && !period.course.is_deadman;
            reasons.push(if is_spike { Reason::Spike(period) } else { Reason::Lasting(period) });
            reasons.extend(resets);
        }
        Err(reason) => reasons.push(reason),
    }

    let mut recent = earlier.filter(|edit| rise.raised.since(edit.at) <= RECENT_EDIT);
    reasons.extend(recent.rfind(|edit| edit.may_alter_rule()).map(Reason::RecentlyEdited));
    reasons
}

/// The reasons that lie in silences and acknowledgements. They tell nothing about the rule.
pub(super) fn by_people<'a>(evidence: &Evidence<'a>) -> Vec<Reason<'a>> {
    silence(evidence).into_iter().chain(acknowledgement(evidence)).collect()
}

/// The resets of `.for()` up to `end`, if there are several.
pub(super) fn keeps_resetting(course: &Course, end: Time) -> Option<Reason<'_>> {
    let resets = course.resets(end).filter(|resets| resets.count >= MIN_RESETS)?;
    Some(Reason::KeptResetting(course, resets))
}

/// The longest step of a series whose next point is overdue. `times` are those of its last points.
/// A log or a sensor that reports changes is never overdue.
pub(super) fn overdue_step(times: &[Time], now: Time) -> Option<Duration> {
    let (first, later) = times.split_first()?;
    let mut source = Source::new(*first, *first);
    for time in later {
        source.add(*time, *time, Duration(0));
    }
    let step = times.windows(2).map(|pair| pair[1].since(pair[0])).max()?;
    let age = now.since(*times.last()?);
    (source.is_sampled() && age.0 > step.0.saturating_mul(MISSED_STEPS)).then_some(step)
}

/// The verdict on a series that isn't firing, if it has long been overdue.
pub(super) fn stopped(times: &[Time], now: Time) -> Option<Verdict> {
    let step = overdue_step(times, now)?;
    let last = *times.last()?;
    let age = now.since(last);
    (age > OLD).then(|| {
        Cause::NoData
            .because(format!(
                "No data for {}: this series reported at least every {} until {}.",
                length(age),
                length(step),
                time(last)
            ))
            .with_detail(words::ONLY_DEADMAN)
    })
}

fn silence<'a>(evidence: &Evidence<'a>) -> Option<Reason<'a>> {
    let Evidence { incident, silences, now, .. } = *evidence;
    let raised = incident.rise().raised;
    let until = incident.recovery().map_or(now, |recovery| recovery.raised);
    let is_free = |at: Time| !silences.iter().any(|silence| silence.is_active(at));

    let ends = silences.iter().filter_map(|silence| {
        let end = silence.active_until(raised.max(silence.begin))?;
        (end <= until && is_free(end)).then_some((silence, end))
    });
    if let Some((silence, end)) = ends.max_by_key(|(_, end)| *end) {
        return Some(Reason::SilenceRanOut(silence, end));
    }

    let was_just_over = |silence: &&Silence| {
        silence.begin < silence.end
            && (raised.minus(RECENT_SILENCE)..=raised).contains(&silence.end)
    };
    let last = silences.iter().filter(was_just_over).max_by_key(|silence| silence.end)?;
    is_free(raised).then_some(Reason::SilenceWasOver(last))
}

fn acknowledgement<'a>(evidence: &Evidence<'a>) -> Option<Reason<'a>> {
    let rise = evidence.incident.rise();
    let before_rise = evidence.incident.first().raised..=rise.raised;
    let earlier = evidence.acknowledgements.iter().filter(|ack| before_rise.contains(&ack.at));
    let last = earlier.max_by_key(|ack| ack.at)?;
    (last.level < rise.level).then_some(Reason::RoseAfterAcknowledgement(last, rise.level))
}

/// The error is the reason to give if the period is not known.
fn period<'a>(evidence: &Evidence<'a>) -> Result<Period<'a>, Reason<'a>> {
    let unknown = |why: &str| Reason::Unknown(evidence.values, why.to_owned());
    let rise = evidence.incident.rise();
    let mut later = evidence.edits.iter().filter(|edit| edit.at > rise.raised);
    if let Some(edit) = later.find(|edit| edit.kind != EditKind::Enabled) {
        return Err(unknown(&format!("{edit}, and the previous version isn't stored")));
    }
    let course = evidence.course.map_err(unknown)?;
    let streak = course.streak(rise.level, rise.time).ok_or_else(|| {
        unknown(&format!("the data now in InfluxDB doesn't reach {} at that time", rise.level))
    })?;
    Ok(Period { course, level: rise.level, streak, values: evidence.values })
}

impl Period<'_> {
    fn start(&self) -> Time {
        self.streak.moments[0].at
    }

    fn had_fired_before(&self, time: Time) -> bool {
        self.streak.moments.iter().any(|moment| moment.at < time && moment.level >= self.level)
    }

    fn is_spike(&self, incident: &IncidentAt) -> bool {
        let Streak { before: Some(before), moments, after: Some(after) } = self.streak else {
            return false;
        };
        // The running task hasn't seen the end that the replay shows.
        if after.level < self.level && incident.next_change().is_none() {
            return false;
        }

        let lasted = after.at.since(self.start()).0;
        let limit = SPIKE.0.saturating_add(self.course.delay.unwrap_or_default().0);
        // One value is a spike, however seldom values come, unless the next one was overdue.
        let step = self.start().since(before.at).0;
        lasted <= limit || (moments.len() == 1 && lasted <= step.saturating_add(step / 2))
    }

    fn condition(&self) -> &str {
        self.course.condition(self.level)
    }

    /// `09:14:10`, or `at least 09:14:10` if the replay does not show the beginning.
    fn beginning(&self) -> String {
        let doubt = if self.streak.before.is_none() { "at least " } else { "" };
        format!("{doubt}{}", time(self.start()))
    }

    /// `, with v=99 (before: v=12; after: v=11)`
    fn values(&self) -> String {
        let neighbours = [("before", self.streak.before), ("after", self.streak.after)];
        let describe = |(name, moment): (&str, Option<&Moment>)| {
            let values = &moment?.values;
            (!values.is_empty()).then(|| format!("{name}: {values}"))
        };
        let neighbours: Vec<_> = neighbours.into_iter().filter_map(describe).collect();
        match (self.values, &neighbours[..]) {
            ("", _) => String::new(),
            (values, []) => format!(", with {values}"),
            (values, _) => format!(", with {values} ({})", neighbours.join("; ")),
        }
    }
}

impl Reason<'_> {
    /// The reason, followed by advice if there is any.
    pub(super) fn sentences(self) -> Vec<String> {
        let advice = match &self {
            Self::Spike(period) if period.course.delay.is_some() => {
                Some("A longer .for() would ignore the spike.")
            }
            Self::Spike(_) => Some("Add .for() to ignore such spikes."),
            Self::KeptResetting(_, resets) if resets.are_single => {
                Some("Averaging over a window would smooth out isolated good values.")
            }
            _ => None,
        };
        [self.to_string()].into_iter().chain(advice.map(str::to_owned)).collect()
    }
}

/// One sentence.
impl fmt::Display for Reason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SilenceRanOut(silence, end) => write!(
                f,
                "A silence{} expired at {}, while the alert was still firing.",
                words::signature(&silence.author, &silence.comment),
                time(*end)
            ),
            Self::SilenceWasOver(silence) => write!(
                f,
                "A silence{} had expired shortly before, at {}.",
                words::signature(&silence.author, &silence.comment),
                time(silence.end)
            ),
            Self::RoseAfterAcknowledgement(ack, level) => write!(
                f,
                "It was acknowledged{} at {} as {}, but then rose to {level}, which cleared the \
                 acknowledgement.",
                words::signature(&ack.author, &ack.comment),
                time(ack.at),
                ack.level
            ),
            // Creating or enabling a task alters no condition: the task found it true already.
            Self::Edited(edit, period) if !edit.may_alter_rule() => write!(
                f,
                "When {edit}, {} had already been true since {}{}.",
                period.condition(),
                period.beginning(),
                period.values()
            ),
            Self::Edited(edit, period) => write!(
                f,
                "It fired because {edit}: its current condition, {}, had already been true since \
                 {}{}.",
                period.condition(),
                period.beginning(),
                period.values()
            ),
            Self::RecentlyEdited(edit) => {
                write!(f, "Also, {edit}; it may or may not have fired without that change.")
            }
            Self::Spike(period) => write_spike(f, period),
            Self::Lasting(period) => {
                write!(f, "{} was true from {}", period.condition(), period.beginning())?;
                if let Some(after) = period.streak.after {
                    write!(f, " until {}", time(after.at))?;
                }
                write!(f, "{}.", period.values())
            }
            Self::KeptResetting(course, resets) => write_resets(f, course, resets),
            Self::Unknown("", why) => write!(f, "The cause is unknown: {why}."),
            Self::Unknown(values, why) => {
                write!(f, "It fired with {values}, but the cause is unknown: {why}.")
            }
        }
    }
}

fn write_spike(f: &mut fmt::Formatter<'_>, period: &Period<'_>) -> fmt::Result {
    let start = period.start();
    write!(f, "It was a spike: {} was true for ", period.condition())?;
    match period.streak {
        Streak { moments: [_, _, ..], after: Some(after), .. } => {
            write!(f, "only {}, starting at {}", length(after.at.since(start)), time(start))?;
        }
        _ => write!(f, "a single value at {}", time(start))?,
    }
    write!(f, "{}.", period.values())
}

fn write_resets(f: &mut fmt::Formatter<'_>, course: &Course, resets: &Resets) -> fmt::Result {
    let Resets { level, count, last, are_single, percent, since } = *resets;
    write!(
        f,
        "{} was true {percent}% of the time since {}, but {}good values reset the .for({}) timer \
         {count} times, most recently at {}.",
        course.condition(level),
        time(since),
        if are_single { "isolated " } else { "" },
        course.delay.unwrap_or_default(),
        time(last)
    )
}

/// `the task was changed by ann at 09:14:10`
impl fmt::Display for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = match self.kind {
            EditKind::Created => "created",
            EditKind::Enabled => "enabled",
            EditKind::Changed => "changed",
            EditKind::Saved => "changed or enabled",
        };
        write!(
            f,
            "the task was {verb}{} at {}",
            words::signature(&self.author, ""),
            time(self.at)
        )?;
        if !self.changes.is_empty() {
            write!(f, " ({})", self.changes.join(", "))?;
        }
        Ok(())
    }
}
