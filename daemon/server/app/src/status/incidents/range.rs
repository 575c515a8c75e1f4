//! Reads the incidents that may have been firing in a time range.
//!
//! An incident that began long before the range may have no record in it. It is found by its
//! recovery or by its firing alert, and then its earlier records are read as well.

use std::collections::{BTreeMap, BTreeSet};

use alert::Level;
use dataplane::cluster::member_handle::Gone;
use model::{Duration, Str, Time};
use notify::{
    AlertRecord, Field, History, Incident, IncidentQuery, IncidentScope, Matcher, Selector,
};

use crate::App;
use crate::status::alerts::{AlertSnapshot, Selection};

/// Records that one query reads from the history. Most incidents have two or three.
pub const MAX_RECORDS: usize = 5_000;

/// The history is read from this long before a time, which is enough for most incidents.
const LEAD: Duration = Duration::from_secs(24 * 3600);

pub struct FoundIncidents {
    /// Oldest first, each with one of its topics. Some may be outside the range.
    pub incidents: Vec<(Str, Incident)>,
    /// Says what may be missing. It has no records.
    pub history: History,
}

/// The level of the selector is ignored. If there are too many records, those that are nearest to
/// `until` are kept.
///
/// # Errors
/// [`Gone`] if this member is shutting down.
pub async fn read(
    app: &App,
    selector: &Selector,
    since: Time,
    until: Time,
) -> Result<FoundIncidents, Gone> {
    let mut selector = selector.at_any_level();
    let query = |selector: &Selector, since: Time| IncidentQuery {
        scope: IncidentScope::Selected(selector.clone()),
        since: since.minus(LEAD),
        around: until,
        limit: MAX_RECORDS,
    };
    let keyed = |record: AlertRecord| (record.key(), record);
    let (mut history, _) = super::read(app, query(&selector, since)).await?;
    let mut records: BTreeMap<_, _> = history.history.drain(..).map(keyed).collect();

    let selection = Selection::resolve(app, &selector).await?;
    let snapshot = AlertSnapshot::take(app).await?;
    let mut firing = tokio::task::block_in_place(|| snapshot.listed(&selection));
    firing.retain(|listed| listed.alert.level != Level::Ok);
    history.more |= firing.len() > MAX_RECORDS;
    let mut firing_in = BTreeMap::new();
    for listed in firing.iter().take(MAX_RECORDS) {
        let record = AlertRecord::from_current(listed.alert);
        firing_in.insert(alert_of(&record), listed.alert.topic.clone());
        records.entry(record.key()).or_insert(record);
    }

    let mut incidents = Incident::split(records.values().cloned().collect());
    let lacks_beginning = |incident: &&Incident| {
        let is_firing =
            incident.end().is_none() && firing_in.contains_key(&alert_of(incident.first()));
        incident.start < since.minus(LEAD) && incident.is_in_range(&(since..=until), is_firing)
    };
    let early: Vec<_> = incidents.iter().filter(lacks_beginning).collect();
    if let Some(oldest) = early.first() {
        let ids: BTreeSet<&str> = early.iter().map(|incident| &*incident.first().id).collect();
        selector.matchers.extend(Matcher::any_of(Field::Alert, &ids));
        let query = IncidentQuery { around: oldest.start, ..query(&selector, oldest.start) };
        let (earlier, _) = super::read(app, query).await?;
        records.extend(earlier.history.into_iter().map(keyed));
        incidents = Incident::split(records.into_values().collect());
    }

    let with_topic = |incident: Incident| {
        let topic = incident.topic().or_else(|| firing_in.get(&alert_of(incident.first())));
        (topic.cloned().unwrap_or_default(), incident)
    };
    Ok(FoundIncidents { incidents: incidents.into_iter().map(with_topic).collect(), history })
}

/// Identifies an alert by its task and its key.
fn alert_of(record: &AlertRecord) -> (Str, Str) {
    (record.task.clone(), record.key_in_topic())
}
