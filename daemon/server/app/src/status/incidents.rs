//! Incidents, with what has happened around them, merged from the histories of all members.

pub(crate) mod closing;
pub mod inhibited;
pub mod range;
pub mod story;
pub mod timeline;
pub mod wording;

use dataplane::cluster::ask::{INCIDENT_DETAILS, INCIDENTS};
use dataplane::cluster::member_handle::Gone;
use dataplane::output::history_recorder::incidents::IncidentDetails;
use engine::JudgedValues;
use model::Time;
use notify::{Activity, ActivityQuery, History, HistoryQuery, IncidentQuery};

use super::history::{addresses, ask_all, merge};
use crate::App;

/// Returns the records, and the time since which some member has deleted none.
///
/// # Errors
/// [`Gone`] if this member is shutting down. Another member that does not answer is no error.
pub async fn read(app: &App, query: IncidentQuery) -> Result<(History, Option<Time>), Gone> {
    let me = app.member_id.to_string();
    let own = app.services.history.read_incidents(query.clone(), &me);
    let responses = ask_all(app, INCIDENTS, &query, own).await;
    let complete_since = responses.values().filter_map(|found| found.complete_since).min();
    let responses = responses.into_iter().map(|(member, found)| (member, found.records)).collect();
    let all = HistoryQuery { until: Time(i64::MAX), limit: usize::MAX, ..HistoryQuery::default() };
    Ok((merge(&all, responses, &addresses(app).await?), complete_since))
}

/// Returns the recorded activities of an incident, and the last values before its recovery.
/// Several members may have recorded the same activity.
pub async fn read_details(
    app: &App,
    query: ActivityQuery,
) -> (Vec<Activity>, Option<JudgedValues>) {
    let own = app.services.history.read_details(query.clone());
    let mut activities = Vec::new();
    let mut kept = None;
    for details in ask_all(app, INCIDENT_DETAILS, &query, own).await.into_values() {
        let IncidentDetails { activities: recorded, values } = details;
        activities.extend(recorded);
        kept = kept.or(values);
    }
    (activities, kept)
}
