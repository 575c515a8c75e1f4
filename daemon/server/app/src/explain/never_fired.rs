//! Finds the task and the series of an alert that neither the topics nor the history know, by reading
//! its ID with the templates of the tasks.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use engine::SeriesOfId;
use futures::future::join_all;
use rules::inspect::series_state::{self, SeriesRequest, has_tags};
use tokio::task::block_in_place;

use super::selection::SeriesSelection;
use super::subject::Subject;
use super::{ExplainError, ExplainResult};
use crate::App;

/// Maximum number of possible series that are looked up in their tasks.
const MAX_CANDIDATES: usize = 50;

/// With less fixed text in its template, an ID counts only if its task knows the series. Otherwise a
/// misspelt task such as `cpu-hihg` would be read as `{{ .Tags.host }}-{{ .Tags.cpu }}`.
const MIN_FIXED_CHARS: usize = 3;

/// An empty `task` stands for any task. A series that its task knows is preferred, and then the
/// template with the most fixed text.
pub(super) async fn find(app: &App, task: &str, id: &str) -> ExplainResult<Option<Subject>> {
    let mut candidates = block_in_place(|| candidates(app, task, id));
    candidates.sort_by_key(|(_, series)| Reverse(series.fixed_chars));
    candidates.truncate(MAX_CANDIDATES);

    let known = join_all(candidates.iter().map(|(task, series)| is_known(app, task, series))).await;
    let mut ranked: Vec<_> = known.into_iter().zip(candidates).collect();
    ranked.retain(|(is_known, (_, series))| {
        *is_known || !task.is_empty() || series.fixed_chars >= MIN_FIXED_CHARS
    });
    let rank =
        |(is_known, (_, series)): &(bool, (String, SeriesOfId))| (*is_known, series.fixed_chars);
    let best = ranked.iter().map(rank).max();
    ranked.retain(|candidate| Some(rank(candidate)) == best);
    let best: Vec<_> = ranked.into_iter().map(|(_, candidate)| candidate).collect();

    let Some((task, first)) = best.first() else { return Ok(None) };
    let tasks: BTreeSet<&str> = best.iter().map(|(task, _)| &**task).collect();
    if tasks.len() > 1 {
        return Err(ExplainError::Ambiguous(format!(
            "several tasks can raise the alert {id:?}: specify one of {}",
            Vec::from_iter(tasks).join(", ")
        )));
    }
    let mut selection =
        SeriesSelection::from_alert(first.tags.iter().map(|(name, value)| (name, value)));
    selection.nodes = best.iter().map(|(_, series)| series.node).collect();
    Ok(Some(Subject {
        task: task.clone(),
        alert: Some(id.into()),
        selection,
        ..Subject::default()
    }))
}

/// Each series that would have this ID, with its task.
fn candidates(app: &App, task: &str, id: &str) -> Vec<(String, SeriesOfId)> {
    let ids = if task.is_empty() { app.tasks.ids() } else { vec![task.to_owned()] };
    let mut found = Vec::new();
    for (task, _) in ids.iter().filter_map(|id| app.tasks.task(id)) {
        let Ok(plan) = app.runner.plan(&task) else { continue };
        let all = plan.series_of_id(&app.runner.settings(&task), id);
        found.extend(all.into_iter().map(|series| (task.id.clone(), series)));
    }
    found
}

/// True if a node of the running task has a group with these tags.
async fn is_known(app: &App, task: &str, SeriesOfId { tags, .. }: &SeriesOfId) -> bool {
    let request = SeriesRequest { task: task.to_owned(), selected: tags.clone(), ..<_>::default() };
    let Ok(Ok(state)) = series_state::read(&app.tasks, request).await else { return false };
    state.groups().any(|(_, group, _)| has_tags(group, tags))
}
