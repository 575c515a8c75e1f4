//! One incident of an alert, as the history has it: from its first level until its recovery.

use alert::Level;
use model::{Str, Time};
use notify::{AlertRecord, HistoryQuery, Selector};

use super::{ExplainResult, words};
use crate::App;
use crate::status::history;

/// The number of an alert's last changes of level that are searched.
const MAX_CHANGES: usize = 1_000;

pub(super) struct Incident {
    /// Never empty. Each has another level than the one before it, and only the last may be OK.
    pub(super) changes: Vec<AlertRecord>,
    /// The index of [`Self::rise`].
    rise: usize,
}

/// The changes of level of an alert, oldest first. An empty `task` stands for the one that has
/// raised this id last.
pub(super) async fn changes(app: &App, task: &str, id: &str) -> ExplainResult<Vec<AlertRecord>> {
    let query = HistoryQuery {
        since: Time(0),
        until: Time(i64::MAX),
        selector: Selector { task: task.to_owned(), alert: id.to_owned(), ..Selector::default() },
        changes_only: true,
        limit: MAX_CHANGES,
    };
    let mut changes = history::read(app, query).await?.history;
    // The selector takes the id for a pattern.
    changes.retain(|change| *change.id == *id);
    let last_task: Option<Str> = changes.last().map(|change| change.task.clone());
    changes.retain(|change| Some(&change.task) == last_task.as_ref());
    Ok(changes)
}

impl Incident {
    /// The incident that was going on at a time. Without a time, it is the latest one.
    pub(super) fn find(mut changes: Vec<AlertRecord>, at: Option<Time>) -> Option<Self> {
        // Members that began to record at different times each report a first change.
        changes.dedup_by_key(|change| change.level);
        let all = changes.split_inclusive(|change| change.level == Level::Ok);
        let mut all = all.filter(|changes| changes[0].level > Level::Ok);
        let Some(at) = at else {
            return Some(Self::new(all.next_back()?, |_| true));
        };

        // People know when they were paged, but a message has the time of its data.
        let clocks: [fn(&AlertRecord) -> Time; 2] = [|change| change.raised, |change| change.time];
        clocks.into_iter().find_map(|clock| {
            let has_happened = |change: &AlertRecord| words::time(clock(change)) <= at;
            let is_over = |change: &AlertRecord| change.level == Level::Ok && clock(change) < at;
            let is_going_on = |changes: &&[AlertRecord]| {
                has_happened(&changes[0]) && !changes.last().is_some_and(is_over)
            };
            Some(Self::new(all.clone().rfind(is_going_on)?, has_happened))
        })
    }

    fn new(changes: &[AlertRecord], has_happened: impl Fn(&AlertRecord) -> bool) -> Self {
        let is_rise = |index: &usize| {
            changes[*index].level > changes[index - 1].level && has_happened(&changes[*index])
        };
        Self { changes: changes.to_vec(), rise: (1..changes.len()).rfind(is_rise).unwrap_or(0) }
    }

    pub(super) fn first(&self) -> &AlertRecord {
        &self.changes[0]
    }

    /// The last rise of the level up to the time that was asked for. It is what has paged someone.
    pub(super) fn rise(&self) -> &AlertRecord {
        &self.changes[self.rise]
    }

    /// The change that follows [`Self::rise`].
    pub(super) fn next_change(&self) -> Option<&AlertRecord> {
        self.changes.get(self.rise + 1)
    }

    pub(super) fn recovery(&self) -> Option<&AlertRecord> {
        self.changes.last().filter(|last| last.level == Level::Ok)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeMap;

    use alert::Level::{Critical, Ok, Warning};

    use super::*;

    pub(in crate::explain) fn second(second: i64) -> Time {
        Time(second * 1_000_000_000)
    }

    /// Each change has the second of its data, and is raised `delay` seconds later.
    pub(in crate::explain) fn records(changes: &[(i64, Level)], delay: i64) -> Vec<AlertRecord> {
        let record = |(time, level): &(i64, Level)| AlertRecord {
            raised: second(time + delay),
            time: second(*time),
            ends: None,
            level: *level,
            id: "a".into(),
            task: "t".into(),
            message: "".into(),
            tags: BTreeMap::new(),
            fields: BTreeMap::new(),
            deliveries: Vec::new(),
        };
        changes.iter().map(record).collect()
    }

    #[test]
    fn a_time_selects_an_incident_and_its_last_rise() {
        let changes = [
            (5, Ok),
            (10, Warning),
            (15, Warning),
            (20, Critical),
            (30, Warning),
            (40, Ok),
            (60, Critical),
        ];
        // The seconds of the first change, the rise and the recovery.
        for (at, expected) in [
            (None, Some((60, 60, None))),
            (Some(9), None),
            (Some(10), Some((10, 10, Some(40)))),
            (Some(21), Some((10, 10, Some(40)))),
            (Some(22), Some((10, 20, Some(40)))),
            (Some(42), Some((10, 20, Some(40)))),
            (Some(43), None),
            (Some(999), Some((60, 60, None))),
        ] {
            let found = Incident::find(records(&changes, 2), at.map(second)).map(|incident| {
                let recovery = incident.recovery().map(|recovery| recovery.time);
                (incident.first().time, incident.rise().time, recovery)
            });
            let expected =
                expected.map(|(first, rise, end)| (second(first), second(rise), end.map(second)));
            assert_eq!(found, expected, "{at:?}");
        }
        assert!(Incident::find(records(&[(5, Ok)], 0), None).is_none());
    }
}
