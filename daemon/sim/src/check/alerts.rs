//! Compares what the receiver got with the events that follow from the data, and
//! the states of the members with each other.

use std::collections::BTreeMap;
use std::time::Duration;

use alert::Level;
use model::Str;

use super::Checks;
use super::deliver::is_apart;
use crate::chaos::FaultKind::{Clock, Pause, RepeatedData, Upgrade};
use crate::node::{since_start, until_multiple};
use crate::observed::{EventName, Expected, Observed};
use crate::rules::{self, DEADMAN_INTERVAL, DEADMAN_TOPIC, DELETED_TOPIC, MEMORY};
use crate::world::{COMES_AND_GOES, World};
use crate::write::SPREAD;

/// A member has stored an event within this time after it got the points, even on a slow disk.
const STORED: Duration = Duration::from_secs(2);
/// All members of a task may be quiet for this long: the longest search for a state, and the time to notice.
const MAX_SILENCE: Duration = Duration::from_secs(35);
/// Tasks wait this long for a member that does not answer: the default of `delay-per-member`.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// In the calm period, all members have caught up within this time.
const CATCH_UP: Duration = Duration::from_mins(1);

/// Counts these in [`Checks::irregular`], and checks `exact`, `missed` and `level`:
///
/// - `false`: the receiver got a level that the data does not give at that time.
/// - `restated`: it got the right level at a time at which the data gives no event.
/// - `crossed`: it was left with the wrong level by the two sides of a partition.
/// - `missed`: it never got a level that the data gives, and no member had stored that event.
///
/// Where the cluster cannot be right, the name has a suffix; see [`excuse`]. `false-apart` counts the false alerts of
/// a member that could reach the receiver, but no member with all points. `false-irregular` counts
/// those of a member that had lost points or its state, and so could not order the next ones.
pub(crate) fn judge_alerts(observed: &Observed, now: Duration, checks: &mut Checks) {
    for (name, event) in observed.events.iter().filter(|(_, event)| !event.arrivals.is_empty()) {
        let Some((raised, _)) = event.raised else { continue };
        if observed.faults.is_empty() {
            let due = observed.expected.get(name).map(|expected| expected.due);
            checks.require("exact", now, due.is_some(), || {
                format!("{name} does not follow from the data")
            });
            let delay = raised.saturating_sub(due.unwrap_or(raised));
            // Its own write may be slow, and then wait for another one that is overdue.
            checks.require("late", now, delay <= 2 * SPREAD, || {
                format!("{name} was raised {delay:?} after it was due")
            });
        }
        if observed.is_false(name) {
            let from = since_start(name.at).min(raised);
            let apart = event.is_apart.then_some("-apart");
            let irregular = event.is_irregular.then_some("-irregular");
            let suffix = excuse(observed, &event.task, from, raised).or(apart).or(irregular);
            let suffix = suffix.unwrap_or_default();
            checks.irregular.add(&format!("false{suffix}"), 1);
            checks.false_alerts.extend(suffix.is_empty().then(|| name.clone()));
        } else if !observed.expected.contains_key(name) {
            checks.irregular.add("restated", 1);
        }
    }
    let handled = observed.expected.iter().filter(|(name, _)| &*name.topic != DELETED_TOPIC);
    for (name, Expected { task, due }) in handled {
        let at = since_start(name.at);
        let is_missed = is_missed(observed, name, task, *due);
        // A `deadman` that has lost its state needs two counts of a host.
        let delay = if &*name.topic == DEADMAN_TOPIC { DEADMAN_INTERVAL } else { Duration::ZERO };
        let suffix = excuse(observed, task, at, *due + delay);
        checks.irregular.add(&format!("missed{}", suffix.unwrap_or_default()), is_missed.into());
        if suffix.is_none() {
            checks.require("missed", now, !is_missed, || {
                format!(
                    "{name} was due at {due:.3?}, when a member had all points, and never arrived"
                )
            });
        }
    }
    check_levels(observed, now, checks);
}

/// Returns the reason why the alerts of a task may be wrong in a period:
///
/// - `-gap`: no member had all points.
/// - `-clock`: a member's clock jumped, which moves the intervals of a `deadman`.
pub(super) fn excuse(
    observed: &Observed,
    task: &Str,
    from: Duration,
    to: Duration,
) -> Option<&'static str> {
    let reasons = [
        (!observed.is_complete(task, from, to + SPREAD + STORED), "-gap"),
        (observed.had(Clock, from, to), "-clock"),
    ];
    reasons.into_iter().find_map(|(holds, suffix)| holds.then_some(suffix))
}

/// An event that a member has stored is left to the invariant `lost`. A `deadman` that had to wait has a later time.
fn is_missed(observed: &Observed, name: &EventName, task: &Str, due: Duration) -> bool {
    let level_of = |last: Option<&EventName>| {
        last.filter(|last| last.has_id_of(name)).map_or(Level::Ok, |last| last.level)
    };
    let due_before = observed.expected.range(..name).next_back().map(|(last, _)| last);
    let sent_before = observed.events.range(..name).rfind(|(_, it)| {
        // A clock that was set back gives an early time to a later event.
        let is_later = it.raised.is_some_and(|(at, _)| at > due + CATCH_UP);
        !is_later && (it.must_arrive() || !it.arrivals.is_empty())
    });
    let sent_before = sent_before.filter(|(last, _)| last.has_id_of(name));
    let mut arrivals = sent_before.into_iter().flat_map(|(_, it)| it.arrivals.values().flatten());
    // A change of level is no news if the change before it fell into a gap, or was lost with a disk.
    let is_no_news = level_of(sent_before.map(|it| it.0)) == name.level
        || arrivals.any(|arrival| is_forgotten(observed, *arrival));
    if level_of(due_before) != name.level && is_no_news {
        return false;
    }
    let later = observed.expected.range(name..).map(|(next, _)| next);
    let end = later.take_while(|next| next.has_id_of(name)).find(|next| next.level != name.level);
    let is_brief = end.is_some_and(|end| since_start(end.at) <= due + MAX_WAIT);
    if &*name.topic == DEADMAN_TOPIC
        && is_brief
        && may_skip_a_count(observed, task, due_before, due)
    {
        return false;
    }
    let until_end = observed
        .events
        .range(name..)
        .take_while(|(other, _)| other.has_id_of(name) && end.is_none_or(|end| other.at < end.at));
    let mut same_level = until_end.filter(|(other, _)| other.level == name.level);
    !same_level.any(|(_, event)| !event.arrivals.is_empty() || event.must_arrive() || event.excused)
}

/// True if a `deadman` may not evaluate the interval that ends at `due`. One that has had to wait for other members
/// counts those intervals as one. One that has lost its state since the level `before` needs two counts of a host.
/// One that gets a write twice counts it twice.
fn may_skip_a_count(
    observed: &Observed,
    task: &Str,
    before: Option<&EventName>,
    due: Duration,
) -> bool {
    let since = before.map_or(due, |before| since_start(before.at));
    let has_waited = is_apart(observed, due) || observed.had(Pause, due, due);
    has_waited
        || observed.had(RepeatedData, due, due)
        || observed.had(Upgrade, since, due)
        || !observed.is_complete(task, since, due)
}

/// Checks that the last level that each handler got is the one that follows from the data.
fn check_levels(observed: &Observed, now: Duration, checks: &mut Checks) {
    let mut last = BTreeMap::new();
    for (name, event) in &observed.events {
        for (handler, arrivals) in event.arrivals.iter().filter(|it| &**it.0 != COMES_AND_GOES) {
            let arrival = (arrivals[arrivals.len() - 1], name);
            let of_id: &mut BTreeMap<_, _> = last.entry((&name.topic, &name.id)).or_default();
            let newest = of_id.entry(handler).or_insert(arrival);
            *newest = arrival.max(*newest);
        }
    }
    let newest: BTreeMap<_, _> =
        observed.expected.iter().map(|it| ((&it.0.topic, &it.0.id), it)).collect();
    let mut expected: BTreeMap<_, _> = newest.iter().map(|(id, it)| (*id, it.0.level)).collect();
    let unknown =
        newest.iter().filter(|(_, (name, last))| is_unknown_host(observed, name, &last.task));
    for (id, (_, Expected { task, .. })) in unknown {
        // Without any known host, the alert has no host in its id.
        last.retain(|other, _| other != id && (other.0 != id.0 || **other.1 != format!("{task}-")));
        expected.remove(id);
    }
    for (id, level) in expected.iter().filter(|((topic, _), _)| &***topic != DELETED_TOPIC) {
        let first = EventName::critical(id.0, id.1, i64::MIN);
        let is_told = last.contains_key(id) || is_dropped(observed, &first, *level);
        checks.require("level", now, *level == Level::Ok || is_told, || {
            format!("{}/{} is {level}, but no handler got it", id.0, id.1)
        });
    }
    for (id, handlers) in last {
        let level = expected.get(&id).copied().unwrap_or(Level::Ok);
        for (handler, ((at, by), name)) in handlers {
            // Only a later point corrects an event, also one from a clock that was ahead.
            let may_differ = since_start(name.at) > now
                || is_forgotten(observed, (at, by))
                || is_dropped(observed, name, level)
                || is_misplaced(observed, name);
            let is_wrong = name.level != level && !may_differ;
            let is_crossed = observed.events[name].is_crossed;
            checks.irregular.add("crossed", u64::from(is_wrong && is_crossed));
            checks.require("level", now, !is_wrong || is_crossed, || {
                format!("{handler} last got {name} at {at:.3?}, but the level is {level}")
            });
        }
    }
}

/// True if a host lost its disk before the others had to learn what it had sent at that time.
pub(super) fn is_forgotten(observed: &Observed, (at, by): (Duration, usize)) -> bool {
    observed.lost_disks.iter().any(|(lost, n)| *n == by && (at..at + CATCH_UP).contains(lost))
}

/// True if this level was raised after an event, but only by members whose windows were filling.
fn is_dropped(observed: &Observed, after: &EventName, level: Level) -> bool {
    let is_raised = |name| observed.events.get(name).is_some_and(|it| it.raised.is_some());
    let mut later = observed.dropped.range(after..).take_while(|it| it.has_id_of(after));
    later.any(|it| it.level == level && !is_raised(it))
}

/// True if the sender of an event did not know that a clock which was set back had begun a new
/// round of its id. Its position then contradicts its time, by which a task tells what to correct.
fn is_misplaced(observed: &Observed, name: &EventName) -> bool {
    let Some(own) = observed.events[name].sent_at else { return false };
    let earlier = observed.events.range(..name).rev().take_while(|it| it.0.has_id_of(name));
    let mut positions = earlier.filter_map(|(_, event)| event.sent_at);
    positions.any(|position| position.round > own.round)
}

/// True if a `deadman` may not know of a silent host, because it has lost its state since it last heard from it.
fn is_unknown_host(observed: &Observed, name: &EventName, task: &Str) -> bool {
    let is_silent = &*name.topic == DEADMAN_TOPIC && name.level != Level::Ok;
    is_silent && observed.loaded.get(task).is_some_and(|at| since_start(name.at) <= *at + MEMORY)
}

impl World {
    /// Checks that no task has been quiet on all of its members for long.
    pub(crate) fn check_silence(&mut self) {
        for id in self.data.iter().flat_map(|data| &data.tasks) {
            let up = self.nodes.iter().filter(|node| node.is_up());
            let waiting = up.filter_map(|node| node.runner.tasks.get(id));
            let since = waiting.map(|task| task.waiting_since.unwrap_or(self.now)).max();
            let since = since.unwrap_or(self.now);
            self.checks.require("silent", self.now, self.now < since + MAX_SILENCE, || {
                format!("no member has handled a point of task {id} since {since:.3?}")
            });
        }
    }

    /// Runs until each task has the same state on all of these members that run it.
    pub(crate) fn check_states(&mut self, members: &[usize]) {
        self.finish_writes();
        self.poll(DEADMAN_INTERVAL, CATCH_UP, |world| world.different_states(members).is_none());
        let difference = self.different_states(members);
        self.checks.require("state", self.now, difference.is_none(), || {
            format!("after {CATCH_UP:?} of calm: {}", difference.unwrap_or_default())
        });
    }

    /// Runs until just before the end of an interval of the `deadman`, when no write is under way.
    fn finish_writes(&mut self) {
        self.run(
            until_multiple(self.now, DEADMAN_INTERVAL).saturating_sub(Duration::from_nanos(1)),
        );
    }

    fn different_states(&self, members: &[usize]) -> Option<String> {
        let mut first = BTreeMap::new();
        for n in members {
            for (id, task) in &self.nodes[*n].runner.tasks {
                if task.replica.is_quiet() {
                    return Some(format!("task {id} is quiet on m{n}"));
                }
                let totals = rules::totals(task.replica.task());
                let key = (id, task.provenance.generation);
                let (other, expected) = first.entry(key).or_insert((n, totals.clone()));
                let mut hosts = totals.keys().chain(expected.keys());
                if let Some(host) = hosts.find(|host| totals.get(*host) != expected.get(*host)) {
                    return Some(format!(
                        "the total of {host} in task {id} is {:?} on m{other}, {:?} on m{n}",
                        expected.get(host),
                        totals.get(host)
                    ));
                }
            }
        }
        None
    }

    /// True if every state includes each point exactly once.
    #[cfg(test)]
    pub(crate) fn has_true_states(&mut self) -> bool {
        self.finish_writes();
        let truths = &self.data.as_ref().expect("tasks are defined").truths;
        let mut tasks = self.nodes.iter().flat_map(|node| &node.runner.tasks);
        tasks.all(|(id, task)| rules::totals(task.replica.task()) == truths[id].totals())
    }
}
