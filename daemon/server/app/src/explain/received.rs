//! Explains an alert that Prometheus or a similar sender has posted. Its rule runs there, so this
//! covers only its life cycle here, and its notifications.

use std::collections::BTreeSet;

use client::explain::Explanation;
use member::{Member, ReceivedView};
use model::{Str, Time};
use notify::{AlertRecord, Field, HistoryQuery, Matcher, Matchers, Selector};
use platform::system::clock;

use super::handlers::CLOCK_MARGIN;
use super::subject::Subject;
use super::words::time;
use super::{ExplainError, ExplainResult, without_rule};
use crate::App;
use crate::status::alerts::AlertSnapshot;
use crate::status::history;

/// Matches the end of a received alert's ID.
const ANY_FINGERPRINT: &str = "@????????????????";

/// The number of recorded changes among which an alert that has ended is looked for.
const MAX_CHANGES: usize = 1_000;

/// The ID of the alert that has this ID apart from its fingerprint.
pub(super) async fn complete_id(app: &App, id: &str) -> ExplainResult<Option<Str>> {
    let selector = Selector { alert: format!("{id}{ANY_FINGERPRINT}"), ..Selector::default() };
    find_id(app, selector, id).await
}

/// The ID of the alert with this `alertname` that the matchers select.
pub(super) async fn id_by_name(
    app: &App,
    name: &str,
    matchers: &Matchers,
) -> ExplainResult<Option<Str>> {
    let mut selector = Selector { matchers: matchers.clone(), ..Selector::default() };
    selector.matchers.push(Matcher::exact(Field::Tag(alert::ALERT_NAME.to_owned()), name));
    find_id(app, selector, name).await
}

/// Looks among the firing alerts, or else in the history. Fails if several alerts match.
async fn find_id(app: &App, selector: Selector, asked: &str) -> ExplainResult<Option<Str>> {
    let snapshot = AlertSnapshot::take(app).await?;
    let firing = snapshot.matching(selector.matcher()).into_iter().map(|listed| listed.alert);
    let received = firing.filter(|alert| alert.origin.source.is_received());
    let mut ids: BTreeSet<_> = received.map(|alert| alert.id.clone()).collect();
    if ids.is_empty() {
        let until = clock::now().plus(CLOCK_MARGIN);
        let query = HistoryQuery {
            since: Time(0),
            until,
            selector,
            changes_only: true,
            limit: MAX_CHANGES,
        };
        let records = history::read(app, query).await?.history.into_iter();
        ids.extend(records.filter(AlertRecord::is_received).map(|record| record.id));
    }

    match &Vec::from_iter(ids)[..] {
        all @ [first, second, ..] => Err(ExplainError::Ambiguous(format!(
            "{} alerts match {asked:?}, such as {first} and {second}: specify one of them",
            all.len()
        ))),
        only => Ok(only.first().cloned()),
    }
}

pub(super) fn is_about(subject: &Subject) -> bool {
    let current = subject.current.as_ref().map(|current| current.alert.origin.source.is_received());
    current.or(subject.incident.as_ref().map(|incident| incident.rise().is_received()))
        == Some(true)
}

pub(super) async fn explain(app: &App, subject: Subject) -> ExplainResult<Explanation> {
    let id = subject.alert.clone().unwrap_or_default();
    let find = move |member: &Member| {
        let topics: Vec<_> = member.topics().names().cloned().collect();
        topics.iter().find_map(|topic| member.received_alert(topic, &id))
    };
    let view = if subject.current.is_some() { app.member.look(find).await? } else { None };
    let recorded = subject.incident.as_ref().map(|incident| &incident.rise().annotations);
    let source = match &view {
        Some(view) => view.generator_url.clone(),
        None => recorded.and_then(|all| all.get(alert::GENERATOR_URL)).cloned().unwrap_or_default(),
    };

    let mut explanation = without_rule::explain_notifications(app, &subject).await?;
    explanation.verdict.details.extend(view.as_ref().map(describe));
    let place = if source.is_empty() { ".".to_owned() } else { format!(": {source}") };
    explanation
        .notes
        .push(format!("It was posted to /api/v2/alerts, so its sender has the rule{place}"));
    Ok(explanation)
}

fn describe(ReceivedView { alert, updated_at, ends_at, stale_since, .. }: &ReceivedView) -> String {
    let end = time(*ends_at);
    match stale_since {
        Some(since) if *alert.origin.name == *alert::received::WATCHDOG => {
            format!("It's stale: it hasn't arrived since {}.", time(*since))
        }
        Some(since) => format!(
            "It's stale: it hasn't arrived since {}. It ends at {end} unless it arrives again.",
            time(*since)
        ),
        None if alert.is_recovering => {
            "It's recovering: a sender has resolved it. That takes effect within five minutes, \
             unless another replica still reports it."
                .to_owned()
        }
        None => format!("It last arrived at {}.", time(*updated_at)),
    }
}
