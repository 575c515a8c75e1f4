//! What the conditions of an alert node have made of one series over time, according to a replay.

use std::collections::BTreeMap;
use std::ops::Range;

use alert::Level;
use dataplane::definition::TaskKind;
use engine::{ActiveAlert, AlertPath, GroupState, Task, World, tags_agree};
use model::{Duration, Fields, Group, Str, Tags, Time};
use parking_lot::Mutex;

use super::task_copy::Watcher;
use super::words;

pub(super) struct Course {
    /// The text of each level's condition.
    conditions: Vec<(Level, String)>,
    /// `.for()`
    pub(super) delay: Option<Duration>,
    /// The values are the counts of a `deadman`.
    pub(super) is_deadman: bool,
    /// Oldest first.
    pub(super) moments: Vec<Moment>,
}

/// The state of the alert after the node has judged a point or a batch.
#[derive(Clone)]
pub(super) struct Moment {
    /// The time of the data in a stream task, and that of the query in a batch task.
    pub(super) at: Time,
    /// The time of the data.
    pub(super) time: Time,
    pub(super) level: Level,
    /// The level whose condition is true, whatever `.for()` and `.keepFor()` make of that.
    pub(super) met: Level,
    /// The level that `.for()` waits for.
    pub(super) pending: Option<Level>,
    /// When the alert enters that level unless another point comes first.
    pub(super) timer: Option<Time>,
    /// The values that the conditions read: `free=3`.
    pub(super) values: String,
}

/// The moments in which a condition was true without a break.
pub(super) struct Streak<'a> {
    /// `None` if the course begins with the streak.
    pub(super) before: Option<&'a Moment>,
    /// Never empty.
    pub(super) moments: &'a [Moment],
    /// `None` if the course ends with the streak.
    pub(super) after: Option<&'a Moment>,
}

/// How often the timer of `.for()` has been reset.
pub(super) struct Resets {
    pub(super) level: Level,
    pub(super) count: usize,
    pub(super) last: Time,
    /// The condition was true again after one value, each time.
    pub(super) are_single: bool,
    /// The share of the time from `since` on for which the condition was true.
    pub(super) percent: i64,
    pub(super) since: Time,
}

impl Course {
    pub(super) fn new(
        conditions: Vec<(Level, String)>,
        delay: Option<Duration>,
        mut moments: Vec<Moment>,
    ) -> Self {
        // A node shows only the level that it will enter next. But a level that it has entered has
        // been met for the whole delay.
        for index in 1..moments.len() {
            let Moment { level, time, .. } = moments[index];
            if let Some(delay) = delay
                && level > moments[index - 1].level
            {
                let earlier = moments[..index].iter_mut().rev();
                for moment in earlier.take_while(|moment| time.since(moment.time) <= delay) {
                    moment.met = moment.met.max(level);
                }
            }
        }
        Self { conditions, delay, is_deadman: false, moments }
    }

    pub(super) fn condition(&self, level: Level) -> &str {
        let found = self.conditions.iter().find(|(own, _)| *own == level);
        found.map_or("the condition", |(_, text)| text)
    }

    /// The streak that has raised a level with data of this time. Returns `None` if the replay does
    /// not reach that level there.
    pub(super) fn streak(&self, level: Level, time: Time) -> Option<Streak<'_>> {
        let all = &self.moments;
        let is_false = |moment: &Moment| moment.met < level;
        // A replay can't always put its windows and queries in step with those of the running task.
        let next = all.partition_point(|moment| moment.time < time);
        let mut near = [Some(next), next.checked_sub(1)].into_iter().flatten();
        let index = near.find(|index| all.get(*index).is_some_and(|moment| !is_false(moment)))?;

        let before = all[..index].iter().rposition(is_false);
        let after = all[index..].iter().position(is_false).map(|offset| index + offset);
        let moments = &all[before.map_or(0, |before| before + 1)..after.unwrap_or(all.len())];
        moments.iter().any(|moment| moment.level >= level).then(|| Streak {
            before: before.map(|index| &all[index]),
            moments,
            after: after.map(|index| &all[index]),
        })
    }

    /// The resets up to `end`, of the level whose timer was reset last.
    pub(super) fn resets(&self, end: Time) -> Option<Resets> {
        let moments = &self.moments[..self.moments.partition_point(|moment| moment.at <= end)];
        let reset_level =
            |index: usize| moments[index - 1].pending.filter(|level| moments[index].met < *level);
        let level = (1..moments.len()).rev().find_map(reset_level)?;
        let resets: Vec<_> =
            (1..moments.len()).filter(|index| reset_level(*index) == Some(level)).collect();
        let is_single = |index: &usize| moments.get(index + 1).is_none_or(|next| next.met >= level);

        let since = moments.first()?.at;
        let whole = moments.last()?.at.since(since);
        let steps = moments.windows(2).filter(|pair| pair[0].met >= level);
        let time_true: f64 = steps.map(|pair| pair[1].at.since(pair[0].at).as_secs_f64()).sum();
        Some(Resets {
            level,
            count: resets.len(),
            last: moments[*resets.last()?].at,
            are_single: resets.iter().all(is_single),
            // Neither "0 %" nor "100 %" would be true.
            percent: ((100.0 * time_true / whole.as_secs_f64()).round() as i64).clamp(1, 99),
            since,
        })
    }
}

/// Records the course of a series at each alert node, while a copy of the task runs.
pub(super) struct Recorder<'a> {
    paths: &'a [AlertPath],
    series: &'a Tags,
    kind: TaskKind,
    /// By node: the last data of the series that it has judged in the current step.
    judged: Mutex<BTreeMap<usize, Judged>>,
    moments: Mutex<BTreeMap<usize, Vec<Moment>>>,
    /// The node of each alert id that has been firing or pending.
    nodes: Mutex<BTreeMap<Str, usize>>,
}

struct Judged {
    group: Group,
    time: Time,
    fields: Fields,
}

impl<'a> Recorder<'a> {
    pub(super) fn new(paths: &'a [AlertPath], series: &'a Tags, kind: TaskKind) -> Self {
        Self {
            paths,
            series,
            kind,
            judged: Mutex::default(),
            moments: Mutex::default(),
            nodes: Mutex::default(),
        }
    }

    /// The only path, or else that of the node that has had this alert.
    pub(super) fn path_of(&self, alert: Option<&Str>) -> Option<&'a AlertPath> {
        if let [only] = self.paths {
            return Some(only);
        }
        let node = *self.nodes.lock().get(alert?)?;
        self.paths.iter().find(|path| path.alert.id == node)
    }

    /// The course within these times. Earlier data only fills windows and timers. The copy has
    /// added `shift` to all times.
    pub(super) fn into_course(
        self,
        path: &AlertPath,
        times: &Range<Time>,
        shift: Duration,
    ) -> Course {
        let mut judged = self.moments.into_inner().remove(&path.alert.id).unwrap_or_default();
        for Moment { at, time, timer, .. } in &mut judged {
            [at, time].into_iter().chain(timer).for_each(|time| *time = time.minus(shift));
        }
        let mut moments = with_timers(&judged, times.end);
        moments.retain(|moment| moment.at >= times.start);
        let options = &path.options;
        let conditions = options.conditions.iter().map(|(level, condition)| {
            let text = words::condition(condition);
            match options.resets.iter().find(|(own, _)| own == level) {
                Some((_, reset)) => (*level, format!("{text} (until {})", words::condition(reset))),
                None => (*level, text),
            }
        });
        let course = Course::new(conditions.collect(), options.delay, moments);
        Course { is_deadman: options.deadman.is_some(), ..course }
    }
}

/// Adds a moment for each `.for()` that has completed without a point, up to `end`.
fn with_timers(judged: &[Moment], end: Time) -> Vec<Moment> {
    let mut moments = Vec::with_capacity(judged.len());
    for (index, moment) in judged.iter().enumerate() {
        moments.push(moment.clone());
        let has_held =
            |due: &Time| judged.get(index + 1).map_or(*due <= end, |next| *due < next.time);
        if let Some((due, level)) = moment.timer.filter(has_held).zip(moment.pending) {
            let at = due.max(moment.at);
            moments.push(Moment {
                at,
                time: due,
                level,
                pending: None,
                timer: None,
                ..moment.clone()
            });
        }
    }
    moments
}

impl World for Recorder<'_> {
    fn note_judged(&self, node: usize, group: &Group, time: Time, fields: &Fields) {
        if tags_agree(group.tags(), self.series) {
            let judged = Judged { group: group.clone(), time, fields: fields.clone() };
            self.judged.lock().insert(node, judged);
        }
    }
}

impl Watcher for Recorder<'_> {
    fn note_step(&self, task: &Task, now: Time) {
        let judged = std::mem::take(&mut *self.judged.lock());
        if judged.is_empty() {
            return;
        }

        let mut alerts = BTreeMap::<usize, Box<ActiveAlert>>::new();
        task.visit_states(now, |node, group, state| {
            if let GroupState::Active(active) = state
                && judged.get(&node).is_some_and(|judged| judged.group.tags() == group)
                && (active.is_of_whole_group || tags_agree(&active.alert.origin.tags, self.series))
            {
                self.nodes.lock().insert(active.alert.id.clone(), node);
                alerts.insert(node, active);
            }
        });

        for path in self.paths {
            let node = path.alert.id;
            let Some(Judged { time, fields, .. }) = judged.get(&node) else { continue };
            let active = alerts.get(&node);
            let level = active.map_or(Level::Ok, |active| active.alert.level);
            let pending = active.and_then(|active| active.pending).map(|(_, level)| level);
            let timed = active.filter(|active| active.has_timer).and_then(|active| active.pending);
            let timer = timed.zip(path.options.delay).map(|((since, _), delay)| since.plus(delay));
            let is_kept = active.is_some_and(|active| active.kept_until.is_some());
            let met = pending.unwrap_or(if is_kept { Level::Ok } else { level });
            let is_read = |(name, _): &&(Str, _)| words::is_read(path, name);
            let values = words::fields(&fields.iter().filter(is_read).cloned().collect());
            // A stream task may judge data only after the lateness.
            let at = if self.kind == TaskKind::Stream { now.min(*time) } else { now };
            let moment = Moment { at, time: *time, level, met, pending, timer, values };
            self.moments.lock().entry(node).or_default().push(moment);
        }
    }
}
