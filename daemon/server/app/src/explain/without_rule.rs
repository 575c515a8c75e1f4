//! Explains an alert to someone who may not read its rule: what happened to it and to its
//! notifications.
//!
//! It uses only what the `read` permission shows elsewhere, which is the list of alerts, the history,
//! silences and the matchers of handlers. It reads neither the script nor any data.

use client::explain::{Cause, Explanation, Verdict};
use engine::Hold;
use model::Tags;
use platform::system::clock;

use super::incident::{self, IncidentAt};
use super::look_back::Past;
use super::subject::{Current, Subject};
use super::words::time;
use super::{ExplainError, ExplainResult, only, past_incident};
use crate::App;

const LIMITED: &str = "The rule's conditions and data are only shown with the api permission.";

pub(super) async fn explain(app: &App, subject: Subject) -> ExplainResult<Explanation> {
    let mut explanation = explain_notifications(app, &subject).await?;
    explanation.notes.push(LIMITED.to_owned());
    Ok(explanation)
}

pub(super) async fn explain_notifications(
    app: &App,
    subject: &Subject,
) -> ExplainResult<Explanation> {
    let series = &subject.selection.tags;
    match (&subject.current, &subject.incident) {
        (Some(current), _) => explain_current(app, series, current).await,
        (None, Some(incident)) => {
            past_incident::explain(app, None, series, incident, &Past::withheld()).await
        }
        (None, None) => Err(ExplainError::NeedsRules),
    }
}

async fn explain_current(
    app: &App,
    series: &Tags,
    current: &Current,
) -> ExplainResult<Explanation> {
    let Current { alert, silenced_until, inhibited_by, acknowledged_by, .. } = current;
    let task = &alert.origin.task;
    if let Some(verdict) = held(current) {
        return Ok(only(task, verdict));
    }

    let state = format!("{} since {}", alert.level, time(alert.level_since));
    let incidents = incident::read(app, task, &alert.id, None).await?;
    let Some(incident) = IncidentAt::ongoing(&incidents, alert.level) else {
        let answer = format!("Firing: {state}, but its notifications aren't in the history.");
        return Ok(only(task, Cause::Waiting.because(answer)));
    };
    let mut explanation =
        past_incident::explain(app, None, series, &incident, &Past::withheld()).await?;
    let details = &mut explanation.verdict.details;
    details.push(format!("It's still firing: {state}."));
    details.extend(silenced_until.map(|end| format!("Silenced until {}.", time(end))));
    details.extend(inhibited_by.iter().map(|cause| format!("Inhibited by {cause}.")));
    details.extend(acknowledged_by.iter().map(|author| format!("Acknowledged by {author}.")));
    Ok(explanation)
}

fn held(Current { alert, hold, .. }: &Current) -> Option<Verdict> {
    let level = alert.level;
    Some(match (*hold)? {
        Hold::Pending(due) if due <= clock::now() => Cause::Pending.because(format!(
            "Not firing yet: the alert becomes {level} once the task knows that its condition was \
             still true at {}.",
            time(due)
        )),
        Hold::Pending(due) => Cause::Pending.because(format!(
            "Not firing yet: the alert becomes {level} at {} if its condition stays true.",
            time(due)
        )),
        Hold::Inhibited => Cause::Inhibited.because(format!(
            "{level} since {}, but it's inhibited by another alert.",
            time(alert.since)
        )),
    })
}
