//! Finds out what a question is about: a task, a current alert, or an incident in the history.

use alert::{ALERT_NAME, CurrentAlert};
use dataplane::definition::TaskStatus;
use model::{Str, Tags, Time, nearest};
use notify::Selector;

use super::incident::{self, IncidentAt};
use super::{ExplainError, ExplainResult, Question};
use crate::App;
use crate::status::alerts::{AlertSnapshot, Selection};

pub(super) struct Subject {
    pub(super) task: String,
    /// The id, if the question names an alert.
    pub(super) alert: Option<Str>,
    /// The tags of the series.
    pub(super) selected: Tags,
    /// Set if the answer comes from the history, and not from the running task or a replay.
    pub(super) incident: Option<IncidentAt>,
}

pub(super) async fn find(app: &App, question: &Question) -> ExplainResult<Subject> {
    let Question { task, alert, selected, at, .. } = question;
    if !alert.is_empty() {
        let found = find_alert(app, task, alert, *at).await?;
        return found.ok_or_else(|| ExplainError::UnknownAlert(alert.clone()));
    }
    if app.tasks.task(task).is_some() {
        let selected = selected.clone();
        return Ok(Subject { task: task.clone(), alert: None, selected, incident: None });
    }

    // The command has one argument for both kinds of id.
    let may_be_alert = selected.is_empty() && !task.is_empty();
    let found = if may_be_alert { find_alert(app, "", task, *at).await? } else { None };
    found.ok_or_else(|| unknown_task(app, task))
}

pub(super) fn unknown_task(app: &App, id: &str) -> ExplainError {
    let ids = app.tasks.ids();
    let advice = match nearest(id, ids.iter().map(String::as_str)) {
        Some(near) => format!("did you mean {near:?}?"),
        None => "see `kapacitor list tasks` and `kapacitor history`".to_owned(),
    };
    ExplainError::UnknownTask { id: id.to_owned(), advice }
}

/// An empty `task` stands for any task.
async fn find_alert(
    app: &App,
    task: &str,
    id: &str,
    at: Option<Time>,
) -> ExplainResult<Option<Subject>> {
    if at.is_none()
        && let Some(subject) = find_current(app, task, id).await?
    {
        return Ok(Some(subject));
    }

    let incidents = incident::read(app, task, id, at).await?;
    let Some(last) = incidents.last() else {
        // An alert that is only pending has no history, but its series can be replayed.
        return if at.is_some() { find_current(app, task, id).await } else { Ok(None) };
    };
    let incident = IncidentAt::find(&incidents, at);
    let record = incident.as_ref().map_or(last.last(), IncidentAt::rise);
    let task = record.task.to_string();
    let selected = series_tags(record.tags.iter());
    Ok(Some(Subject { task, alert: Some(id.into()), selected, incident }))
}

/// Looks among the alerts that an enabled task has as firing, pending or inhibited.
async fn find_current(app: &App, task: &str, id: &str) -> ExplainResult<Option<Subject>> {
    let is_wanted = |alert: &CurrentAlert| {
        let own = &*alert.origin.task;
        *alert.id == *id
            && (task.is_empty() || own == task)
            && app.tasks.task(own).is_some_and(|(task, _)| task.status == TaskStatus::Enabled)
    };
    let subject = |alert: &CurrentAlert| Subject {
        task: alert.origin.task.to_string(),
        alert: Some(alert.id.clone()),
        selected: series_tags(alert.origin.alert_tags().iter()),
        incident: None,
    };
    let mut alerts = AlertSnapshot::take(app).await?;
    if let Some(listed) = alerts.matching(is_wanted).first() {
        return Ok(Some(subject(listed.alert)));
    }

    let selector = Selector { task: task.to_owned(), alert: id.to_owned(), ..Selector::default() };
    alerts.ask_tasks(app, &selector).await;
    let listed = alerts.listed(&Selection::default());
    let held = listed.iter().find(|listed| listed.hold.is_some() && is_wanted(listed.alert));
    Ok(held.map(|listed| subject(listed.alert)))
}

/// The tags of an alert that its data can have.
fn series_tags<'a>(tags: impl Iterator<Item = (&'a Str, &'a Str)>) -> Tags {
    let data_tags = tags.filter(|(name, value)| &***name != ALERT_NAME && !value.is_empty());
    data_tags.map(|(name, value)| (name.clone(), value.clone())).collect()
}
