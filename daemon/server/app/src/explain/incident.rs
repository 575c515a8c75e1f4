//! Picks the incident that a question is about, and the rise of its level that has paged someone.

use alert::Level;
use model::Time;
use notify::{AlertRecord, History, Incident, IncidentQuery, IncidentScope};
use platform::system::clock;

use super::{ExplainResult, words};
use crate::App;
use crate::status::incidents;

/// The number of an alert's records that are searched.
const MAX_RECORDS: usize = 2_000;

/// An incident, as seen from a time within it.
pub(super) struct IncidentAt {
    /// Never empty. Each has another level than the one before it, and only the last may be OK.
    pub(super) changes: Vec<AlertRecord>,
    /// The index of [`Self::rise`].
    rise: usize,
}

/// The incidents of an alert around a time, oldest first. An empty `task` stands for any task.
pub(super) async fn read(
    app: &App,
    task: &str,
    id: &str,
    at: Option<Time>,
) -> ExplainResult<Vec<Incident>> {
    Ok(Incident::split(read_records(app, task, id, at).await?.history))
}

/// The records that [`read`] divides into incidents.
pub(super) async fn read_records(
    app: &App,
    task: &str,
    id: &str,
    at: Option<Time>,
) -> ExplainResult<History> {
    let query = IncidentQuery {
        scope: IncidentScope::Alert(id.into()),
        since: Time(i64::MIN),
        around: at.unwrap_or_else(clock::now),
        limit: MAX_RECORDS,
    };
    let (mut found, _) = incidents::read(app, query).await?;
    found.history.retain(|record| task.is_empty() || *record.task == *task);
    Ok(found)
}

/// The events of the level that began with `change`. They are found by their order, because each
/// member has raised them at another time.
pub(super) fn events_of_level<'a>(
    incidents: &'a [Incident],
    change: &AlertRecord,
) -> Option<&'a [AlertRecord]> {
    let all = incidents.iter().map(Incident::records);
    let mut runs = all.flat_map(|records| records.chunk_by(|one, next| one.level == next.level));
    runs.rfind(|run| run[0].key() <= change.key()).filter(|run| run[0].level == change.level)
}

/// The record of an alert that has this level again after its last recorded event has ended it.
///
/// A batch alert can fire again for the same old row. Both events then share one record, and only
/// its later deliveries show the second one.
pub(super) fn fired_again(records: &[AlertRecord], level: Level) -> Option<AlertRecord> {
    let end =
        records.iter().max_by_key(|record| record.raised).filter(|last| last.level == Level::Ok)?;
    let mut again = records.iter().rfind(|record| record.level == level)?.clone();
    again.deliveries.retain(|delivery| delivery.at >= end.raised);
    again.raised = again.deliveries.iter().map(|delivery| delivery.at).min()?;
    Some(again)
}

impl IncidentAt {
    /// The incident of an alert that is firing at this level now.
    pub(super) fn ongoing(incidents: &[Incident], level: Level) -> Option<Self> {
        let open = Self::find(incidents, None).filter(|incident| incident.recovery().is_none());
        open.or_else(|| {
            Some(Self { changes: vec![fired_again(incidents.last()?.records(), level)?], rise: 0 })
        })
    }

    /// The incident that was going on at a time. Without a time, it is the latest one.
    pub(super) fn find(incidents: &[Incident], at: Option<Time>) -> Option<Self> {
        let all = incidents.iter().filter(|incident| incident.first().level > Level::Ok);
        let all: Vec<Vec<_>> = all.map(|incident| incident.changes().cloned().collect()).collect();
        let Some(at) = at else {
            return Some(Self::new(all.last()?, |_| true));
        };

        // People know when they were paged, but a link has the exact time of the data.
        let mut clocks: [fn(&AlertRecord) -> Time; 2] =
            [|change| change.raised, |change| change.time];
        if all.iter().flatten().any(|change| change.time == at) {
            clocks.reverse();
        }
        clocks.into_iter().find_map(|clock| {
            let has_happened = |change: &AlertRecord| words::time(clock(change)) <= at;
            let is_over = |change: &AlertRecord| change.level == Level::Ok && clock(change) < at;
            let is_going_on = |changes: &&Vec<AlertRecord>| {
                has_happened(&changes[0]) && !changes.last().is_some_and(is_over)
            };
            Some(Self::new(all.iter().rfind(is_going_on)?, has_happened))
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
    pub(in crate::explain) fn incidents(changes: &[(i64, Level)], delay: i64) -> Vec<Incident> {
        let record = |(time, level): &(i64, Level)| AlertRecord {
            raised: second(time + delay),
            time: second(*time),
            ends: None,
            duration: 0,
            no_recoveries: false,
            why_ended: None,
            node: "alert2".into(),
            level: *level,
            id: "a".into(),
            rule: "".into(),
            task: "t".into(),
            message: "".into(),
            tags: BTreeMap::new(),
            fields: BTreeMap::new(),
            annotations: BTreeMap::new(),
            deliveries: Vec::new(),
        };
        Incident::split(changes.iter().map(record).collect())
    }

    #[test]
    fn the_events_of_a_level_do_not_depend_on_when_they_were_raised() {
        let changes = [(10, Critical), (11, Critical), (12, Ok), (13, Critical)];
        let late = incidents(&changes, 5);
        for (change, expected) in [
            ((10, Critical), Some(vec![second(10), second(11)])),
            ((13, Critical), Some(vec![second(13)])),
            ((9, Critical), None),
            ((11, Warning), None),
        ] {
            let early = incidents(&[change], 0);
            let found = events_of_level(&late, early[0].first());
            let times = found.map(|run| run.iter().map(|record| record.time).collect::<Vec<_>>());
            assert_eq!(times, expected, "{change:?}");
        }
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
            (Some(20), Some((10, 20, Some(40)))),
            (Some(21), Some((10, 10, Some(40)))),
            (Some(22), Some((10, 20, Some(40)))),
            (Some(42), Some((10, 20, Some(40)))),
            (Some(43), None),
            (Some(999), Some((60, 60, None))),
        ] {
            let found = IncidentAt::find(&incidents(&changes, 2), at.map(second)).map(|incident| {
                let recovery = incident.recovery().map(|recovery| recovery.time);
                (incident.first().time, incident.rise().time, recovery)
            });
            let expected =
                expected.map(|(first, rise, end)| (second(first), second(rise), end.map(second)));
            assert_eq!(found, expected, "{at:?}");
        }
        assert!(IncidentAt::find(&incidents(&[(5, Ok)], 0), None).is_none());
    }
}
