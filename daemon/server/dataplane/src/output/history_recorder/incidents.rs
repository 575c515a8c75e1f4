//! What the history keeps for the pages of incidents, besides events: activities in
//! `history/activities`, and the last values of recovered alerts in `history/values`.

use std::path::Path;
use std::time::{Duration, Instant};

use engine::JudgedValues;
use model::{Str, Time};
use notify::{Activity, ActivityQuery, History, IncidentQuery};
use platform::config::Alert;
use platform::system::clock;
use serde::{Deserialize, Serialize};

use super::files::{self, Files};
use super::lines::DamageLog;
use super::{Job, Recorder};

const ACTIVITIES: &str = "activities";
const VALUES: &str = "values";

/// Activities, and values, each take at most this fraction of `history-size` in addition to it.
const SIZE_DIVISOR: u64 = 8;

const VALUES_TIME: Duration = Duration::from_hours(24);

/// The recoveries per minute whose values are kept, so that a flood does not displace all others.
const MAX_RECOVERIES: u32 = 500;

/// The activities that a member returns for one incident.
const MAX_ACTIVITIES: usize = 2_000;

/// One member's response to an [`IncidentQuery`].
#[derive(Default, Serialize, Deserialize)]
pub struct IncidentRecords {
    pub records: History,
    /// No record from this time on has been deleted.
    pub complete_since: Option<Time>,
}

/// One member's response to an [`ActivityQuery`].
#[derive(Default, Serialize, Deserialize)]
pub struct IncidentDetails {
    pub activities: Vec<Activity>,
    /// The last values before the recovery.
    pub values: Option<JudgedValues>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct KeptValues {
    task: Str,
    id: Str,
    values: JudgedValues,
}

/// Counts the recoveries of the current minute.
pub(super) struct RecoveryCount {
    since: Instant,
    count: u32,
}

impl RecoveryCount {
    pub(super) fn new() -> Self {
        Self { since: Instant::now(), count: 0 }
    }

    /// Returns false if there are too many.
    fn add(&mut self) -> bool {
        if self.since.elapsed() >= Duration::from_mins(1) {
            *self = Self::new();
        }
        self.count = self.count.saturating_add(1);
        self.count <= MAX_RECOVERIES
    }
}

pub(super) fn activity_files(dir: &Path, config: &Alert) -> Files {
    Files::new(dir.join(ACTIVITIES), config.history_size / SIZE_DIVISOR, config.history_time)
}

pub(super) fn value_files(dir: &Path, config: &Alert) -> Files {
    Files::new(dir.join(VALUES), config.history_size / SIZE_DIVISOR, VALUES_TIME)
}

impl Recorder {
    pub fn record_activity(&self, activity: Activity) {
        self.queue(Job::Activity(Box::new(activity)));
    }

    /// Keeps the values of an alert that has just recovered.
    pub fn record_values(&self, task: &Str, id: &Str, values: &dyn Fn() -> JudgedValues) {
        if self.recoveries.lock().add() {
            let kept = KeptValues { task: task.clone(), id: id.clone(), values: values() };
            self.queue(Job::Values(Box::new(kept)));
        }
    }

    /// Queries the records of this member, whose id is `me`.
    pub async fn read_incidents(&self, query: IncidentQuery, me: &str) -> IncidentRecords {
        let (size, time) = self.limits;
        let read = move |dir: &Path, damage: &DamageLog| IncidentRecords {
            records: query.collect(files::parse(dir, query.since, &query.words(), damage)),
            complete_since: files::complete_since(dir, size, time, clock::now()),
        };
        let mut found = self.read_files(read).await;
        super::name_member(&mut found.records, me);
        found
    }

    pub async fn read_details(&self, query: ActivityQuery) -> IncidentDetails {
        self.read_files(move |dir, damage| read_details(dir, &query, damage)).await
    }
}

fn read_details(dir: &Path, query: &ActivityQuery, damage: &DamageLog) -> IncidentDetails {
    let since = query.since();
    let activities = files::parse(&dir.join(ACTIVITIES), since, &[], damage);
    let activities = activities.filter(|activity| query.matches(activity));

    let words = query.id.split(|c: char| !c.is_ascii_alphanumeric());
    let words: Vec<_> = words.map(str::to_owned).collect();
    let is_wanted = |KeptValues { task, id, values }: &KeptValues| {
        let mut firsts = values.fields.iter().filter_map(|field| field.values.first());
        *task == query.task
            && *id == query.id
            && firsts.any(|(time, _)| query.events.contains(time))
    };
    let values = files::parse(&dir.join(VALUES), since, &words, damage).find(is_wanted);
    IncidentDetails {
        activities: activities.take(MAX_ACTIVITIES).collect(),
        values: values.map(|kept| kept.values),
    }
}
