//! Explains an incident from the history. That works without InfluxDB, and without the task.

use client::explain::{Explanation, SeriesExplanation, Step};
use host::system::clock;
use model::{Duration, Tags};
use runtime::definition::TaskDefinition;

use super::incident::IncidentAt;
use super::look_back::{self, Past};
use super::words::{self, length, time};
use super::{ExplainResult, earlier_time, only};
use crate::App;

/// The number of changes of level that are shown, up to the one after the rise.
const MAX_SHOWN: usize = 8;

/// `task` is `None` if it has been deleted.
pub(super) async fn explain(
    app: &App,
    task: Option<&TaskDefinition>,
    series: &Tags,
    incident: &IncidentAt,
    past: &Past<'_>,
) -> ExplainResult<Explanation> {
    let rise = incident.rise();
    let next = incident.next_change();
    let changes = incident.changes.iter();
    let shown: Vec<_> =
        changes.filter(|change| change.raised <= next.unwrap_or(rise).raised).collect();
    let mut steps = Vec::new();
    for change in &shown[shown.len().saturating_sub(MAX_SHOWN)..] {
        let values = past.values(change);
        let colon = if values.is_empty() { "" } else { ": " };
        let result = format!("{} at {}{colon}{values}", change.level, time(change.raised));
        steps.push(Step::new("history", &*change.id, result));
    }

    let until = next.map_or(clock::now(), |next| next.raised.minus(Duration(1)));
    let sent = earlier_time::deliveries(app, rise, until, &mut steps).await?;
    let end = incident.recovery().map(|recovery| {
        format!(", and recovered {} later", length(recovery.raised.since(rise.raised)))
    });
    let why = look_back::why_paged(app, task, incident, past).await?;
    let verdict = sent.cause.because(format!(
        "It became {} at {}{}. {} {why}",
        rise.level,
        time(rise.raised),
        end.unwrap_or_default(),
        sent.answer
    ));
    let series = SeriesExplanation { tags: words::tags(series), steps, verdict: verdict.clone() };
    Ok(Explanation { series: vec![series], ..only(&rise.task, verdict) })
}
