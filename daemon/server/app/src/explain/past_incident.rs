//! Explains an incident from the history. That works without InfluxDB, and without the task.

use client::explain::{Explanation, SeriesExplanation, Step};
use dataplane::definition::{TaskDefinition, TaskKind};
use model::{Tags, Time};
use notify::AlertRecord;
use platform::system::clock;

use super::incident::IncidentAt;
use super::look_back::{self, Past};
use super::words::{self, length, time};
use super::{ExplainResult, earlier_time, only};
use crate::App;

/// The number of changes of level that are shown, up to the one after the rise.
const MAX_SHOWN: usize = 8;

/// `task` is `None` if it has been deleted, or the caller may not see it.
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
        let mut result = format!("{} at {}", change.level, time(change.raised));
        if !values.is_empty() {
            result = format!("{result}: {values}");
            // The event of a query has the start of its range, the end, or the time of a row.
            if task.is_none_or(|task| task.kind == TaskKind::Stream) {
                result = format!("{result} (point from {})", words::age(change.time, clock::now()));
            }
        }
        steps.push(Step::new("history", &*change.id, result));
    }

    let sent = earlier_time::deliveries(app, rise, Time(i64::MAX), &mut steps).await?;
    let end = incident.recovery().map(|recovery| describe_end(rise, recovery));
    let why = look_back::why_paged(app, task, incident, past).await?;
    let outcome = format!(
        "The alert became {} at {}{}; {}.",
        rise.level,
        time(rise.raised),
        end.unwrap_or_default(),
        sent.clause
    );
    let mut sentences = [why.reason, outcome].into_iter().filter(|text| !text.is_empty());
    let mut verdict = sent.cause.because(sentences.next().unwrap_or_default());
    sentences.for_each(|sentence| verdict.add(&sentence));
    verdict.details.extend(why.details.into_iter().chain(sent.caveat));
    let series = SeriesExplanation { tags: words::tags(series), steps, verdict: verdict.clone() };
    Ok(Explanation { series: vec![series], ..only(&rise.task, verdict) })
}

/// Continues the sentence about the rise.
fn describe_end(rise: &AlertRecord, end: &AlertRecord) -> String {
    let later = length(end.raised.since(rise.raised));
    match &end.why_ended {
        Some(why) => format!(", and ended {later} later: {}", why.trim_end_matches('.')),
        None if end.ends.is_some() => format!(", and was ended {later} later"),
        None => format!(", and recovered {later} later"),
    }
}

#[cfg(test)]
mod tests {
    use alert::Level::{Critical, Ok};

    use super::*;
    use crate::explain::incident::tests::incidents;

    #[test]
    fn an_alert_that_was_ended_has_not_recovered() {
        let incident = incidents(&[(10, Critical), (12, Ok)], 0).remove(0);
        for (why, ends, expected) in [
            (None, None, ", and recovered 2s later"),
            (Some("ann ended it"), Some(0), ", and ended 2s later: ann ended it"),
            (Some("it has had no data"), None, ", and ended 2s later: it has had no data"),
            (None, Some(0), ", and was ended 2s later"),
        ] {
            let end =
                AlertRecord { why_ended: why.map(Into::into), ends, ..incident.last().clone() };
            assert_eq!(describe_end(incident.first(), &end), expected);
        }
    }
}
