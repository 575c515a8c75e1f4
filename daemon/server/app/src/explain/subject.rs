//! Finds out what a question is about: a task, a current alert, an incident in the history, or an
//! alert that has never fired.

use std::collections::BTreeSet;

use alert::{CurrentAlert, Level};
use dataplane::definition::TaskStatus;
use engine::Hold;
use model::{Str, Time, nearest};
use notify::{Field, Matchers, Selector};

use super::incident::{self, IncidentAt};
use super::selection::SeriesSelection;
use super::{Access, ExplainError, ExplainResult, Question, never_fired, received};
use crate::App;
use crate::status::alerts::{AlertSnapshot, ListedAlert, Selection};

/// Without [`Access::Rules`], it has an `incident` or a `current` alert.
#[derive(Default)]
pub(super) struct Subject {
    pub(super) task: String,
    /// The id, if the question names an alert.
    pub(super) alert: Option<Str>,
    pub(super) selection: SeriesSelection,
    /// Set if the answer comes from the history, and not from the running task or a replay.
    pub(super) incident: Option<IncidentAt>,
    pub(super) current: Option<Current>,
}

/// An alert that is firing, pending or inhibited, as the list of alerts shows it.
pub(super) struct Current {
    pub(super) alert: CurrentAlert,
    pub(super) hold: Option<Hold>,
    pub(super) silenced_until: Option<Time>,
    pub(super) inhibited_by: Option<Str>,
    pub(super) acknowledged_by: Option<Str>,
}

pub(super) async fn find(app: &App, question: &Question) -> ExplainResult<Subject> {
    let Question { task, alert, matchers, .. } = question;
    if !alert.is_empty() {
        let found = find_alert(app, question, task, alert).await?;
        return found.ok_or_else(|| ExplainError::UnknownAlert(alert.clone()));
    }
    if app.tasks.task(task).is_some() || (task.is_empty() && !matchers.is_empty()) {
        return find_by_matchers(app, question, task, matchers).await;
    }

    // The command has one argument for both kinds of id and for matchers. An id may look like a
    // matcher, so it comes first.
    let may_be_alert = matchers.is_empty() && !task.is_empty();
    if may_be_alert && let Some(subject) = find_alert(app, question, "", task).await? {
        return Ok(subject);
    }
    if !Matchers::are_in(task) {
        if !task.is_empty()
            && let Some(id) = received::id_by_name(app, task, matchers).await?
            && let Some(subject) = find_by_id(app, question, "", &id).await?
        {
            return Ok(subject);
        }
        let mut error = unknown_task(app, task);
        if question.access == Access::Alerts
            && let ExplainError::UnknownTask { advice, .. } = &mut error
        {
            advice.push_str(" (an alert that has never fired requires the api permission)");
        }
        return Err(error);
    }
    let mut all = Matchers::parse([&**task])?;
    all.extend(matchers.iter().cloned());
    find_by_matchers(app, question, "", &all).await
}

pub(super) fn unknown_task(app: &App, id: &str) -> ExplainError {
    let ids = app.tasks.ids();
    let advice = match nearest(id, ids.iter().map(String::as_str)) {
        Some(near) => format!("did you mean {near:?}?"),
        None => "see `kapacitor list tasks` and `kapacitor history`".to_owned(),
    };
    ExplainError::UnknownTask { id: id.to_owned(), advice }
}

/// Without a task, the matchers have to name one, or else select a single current alert.
async fn find_by_matchers(
    app: &App,
    question: &Question,
    task: &str,
    matchers: &Matchers,
) -> ExplainResult<Subject> {
    let task = if task.is_empty() { named_task(app, matchers) } else { task.to_owned() };
    let about_id = matchers.iter().find(|matcher| *matcher.field() == Field::Alert);
    if let Some(id) = about_id.and_then(|matcher| matcher.only_value()) {
        let found = find_alert(app, question, &task, id).await?;
        return found.ok_or_else(|| ExplainError::UnknownAlert(id.to_owned()));
    }
    match question.access {
        Access::Rules if !task.is_empty() => {
            let selection = SeriesSelection::from_matchers(matchers);
            return Ok(Subject { task, selection, ..Subject::default() });
        }
        Access::Alerts if matchers.is_empty() => return Err(ExplainError::NeedsRules),
        Access::Rules | Access::Alerts => {}
    }

    let selector = Selector { task, matchers: matchers.clone(), ..Selector::default() };
    match &current_alerts(app, &selector, |_| true).await?[..] {
        [] if question.access == Access::Alerts && !selector.task.is_empty() => {
            Err(ExplainError::NeedsRules)
        }
        [] => Err(ExplainError::Ambiguous(format!(
            "no current alert matches {selector}: specify a task or an alert ID"
        ))),
        [Current { alert, .. }] => {
            let found = find_alert(app, question, &alert.origin.task, &alert.id).await?;
            found.ok_or_else(|| ExplainError::UnknownAlert(alert.id.to_string()))
        }
        all @ [first, second, ..] => Err(ExplainError::Ambiguous(format!(
            "{} alerts match {selector}, such as {} and {}: specify one of them",
            all.len(),
            first.alert.id,
            second.alert.id
        ))),
    }
}

/// The only task that the matchers allow. Empty if there is no such task.
fn named_task(app: &App, matchers: &Matchers) -> String {
    let about_task = || matchers.iter().filter(|matcher| matcher.is_about_task());
    let mut ids = app.tasks.ids();
    ids.retain(|id| about_task().all(|matcher| matcher.accepts(id)));
    match &ids[..] {
        [only] if about_task().next().is_some() => only.clone(),
        _ => String::new(),
    }
}

/// An empty `task` stands for any task. The ID of a received alert may lack its fingerprint.
async fn find_alert(
    app: &App,
    question: &Question,
    task: &str,
    id: &str,
) -> ExplainResult<Option<Subject>> {
    let found = find_by_id(app, question, task, id).await?;
    if found.is_none()
        && task.is_empty()
        && let Some(id) = received::complete_id(app, id).await?
    {
        return find_by_id(app, question, task, &id).await;
    }
    Ok(found)
}

async fn find_by_id(
    app: &App,
    &Question { at, access, .. }: &Question,
    task: &str,
    id: &str,
) -> ExplainResult<Option<Subject>> {
    if at.is_none()
        && let Some(subject) = find_current(app, task, id).await?
    {
        return Ok(Some(subject));
    }

    let incidents = incident::read(app, task, id, at).await?;
    let incident = IncidentAt::find(&incidents, at);
    if access == Access::Alerts && incident.is_none() {
        // Only the rule can tell why an alert wasn't firing.
        return if task.is_empty() && at.is_none() {
            Ok(None)
        } else {
            Err(ExplainError::NeedsRules)
        };
    }
    let tasks = incidents.iter().map(|incident| &*incident.first().task);
    require_one_task(id, tasks.filter(|task| app.tasks.task(task).is_some()))?;
    if let Some(last) = incidents.last() {
        let record = incident.as_ref().map_or(last.last(), IncidentAt::rise);
        let task = record.task.to_string();
        let is_task = |name: &str, value: &str| name == alert::ALERT_NAME && value == task;
        let tags = record.tags.iter().filter(|(name, value)| !is_task(name, value));
        let selection = SeriesSelection::from_alert(tags);
        return Ok(Some(Subject {
            task,
            alert: Some(id.into()),
            selection,
            incident,
            current: None,
        }));
    }

    // An alert that is only pending has no history, but its series can be replayed.
    if at.is_some()
        && let Some(subject) = find_current(app, task, id).await?
    {
        return Ok(Some(subject));
    }
    never_fired::find(app, task, id).await
}

async fn find_current(app: &App, task: &str, id: &str) -> ExplainResult<Option<Subject>> {
    // The selector takes `*` and `?` in the id for wildcards.
    let selector = Selector { task: task.to_owned(), alert: id.to_owned(), ..Selector::default() };
    let found = current_alerts(app, &selector, |alert| *alert.id == *id).await?;
    require_one_task(id, found.iter().map(|current| &*current.alert.origin.task))?;
    Ok(found.into_iter().next().map(|current| Subject {
        task: current.alert.origin.task.to_string(),
        alert: Some(current.alert.id.clone()),
        selection: SeriesSelection::from_alert(current.alert.origin.alert_tags().without_task()),
        incident: None,
        current: Some(current),
    }))
}

/// Fails if the alerts with this ID come from several tasks, because each has its own explanation.
fn require_one_task<'a>(id: &str, tasks: impl Iterator<Item = &'a str>) -> ExplainResult<()> {
    let tasks: BTreeSet<&str> = tasks.collect();
    if tasks.len() <= 1 {
        return Ok(());
    }
    Err(ExplainError::Ambiguous(format!(
        "several tasks have raised the alert {id:?}: specify one of {}, as in \
         `kapacitor explain TASK -alert ID`",
        Vec::from_iter(tasks).join(", ")
    )))
}

/// The selected alerts of enabled tasks that are firing. Only if there are none, the tasks are asked
/// for those that are pending or inhibited.
async fn current_alerts(
    app: &App,
    selector: &Selector,
    is_wanted: impl Fn(&CurrentAlert) -> bool,
) -> ExplainResult<Vec<Current>> {
    let is_enabled =
        |id: &str| app.tasks.task(id).is_some_and(|(task, _)| task.status == TaskStatus::Enabled);
    let selection = Selection::resolve(app, selector).await?;
    let list = |alerts: &AlertSnapshot| -> Vec<Current> {
        let listed =
            alerts.listed(&selection).into_iter().filter(|ListedAlert { alert, .. }| {
                let is_live = alert.origin.source.is_received() || is_enabled(&alert.origin.task);
                alert.level > Level::Ok && is_wanted(alert) && is_live
            });
        let own = |listed: ListedAlert<'_>| Current {
            alert: listed.alert.clone(),
            hold: listed.hold,
            silenced_until: listed.silenced_until,
            inhibited_by: listed.inhibited_by.cloned(),
            acknowledged_by: listed.acknowledged_by.cloned(),
        };
        listed.map(own).collect()
    };

    let mut alerts = AlertSnapshot::take(app).await?;
    let firing = list(&alerts);
    if !firing.is_empty() {
        return Ok(firing);
    }
    alerts.ask_tasks(app, selector).await;
    Ok(list(&alerts))
}
