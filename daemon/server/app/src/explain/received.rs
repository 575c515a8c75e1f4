//! Explains an alert that Prometheus or a similar sender has posted. Its rule runs there, so this
//! covers only its life cycle here, and its notifications.

use client::explain::Explanation;
use member::{Member, ReceivedView};

use super::subject::Subject;
use super::words::time;
use super::{ExplainResult, without_rule};
use crate::App;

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
