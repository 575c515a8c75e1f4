//! `GET /api/v2/alerts`, `/api/v2/alerts/groups` and `/api/v2/receivers`.

use std::collections::BTreeMap;

use member::Member;
use notify::{LabelMatcher, Matchers};
use platform::system::clock;
use serde::Serialize;
use serde_json::{Value as Json, json};
use tokio::task::block_in_place;

use super::listed::{ListedAlert, Receiver, Snapshot, with_receivers};
use super::{Refusal, Reply, filters, includes};
use crate::api::AppState;
use crate::api::request::Params;
use crate::api::response::compact;

type Labels<'a> = BTreeMap<&'a str, &'a str>;

/// The parameters that select alerts.
struct Query {
    labels: Matchers,
    /// Has at most one matcher, for the name of a receiver.
    receiver: Matchers,
    active: bool,
    silenced: bool,
    inhibited: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Group<'a> {
    labels: Labels<'a>,
    route_labels: Labels<'a>,
    receiver: Json,
    alerts: Vec<&'a ListedAlert<'a>>,
}

impl Query {
    fn parse(params: &Params) -> Reply<Self> {
        refuse_receiver_matchers(params)?;
        let pattern = Some(params.get("receiver")).filter(|pattern| !pattern.is_empty());
        let receiver = pattern.map(|pattern| LabelMatcher {
            name: "receiver".to_owned(),
            value: pattern.to_owned(),
            is_regex: true,
            is_equal: true,
        });
        Ok(Self {
            labels: Matchers::from_labels(&filters(params)?)?,
            receiver: Matchers::from_labels(receiver.as_slice())?,
            active: includes(params, "active")?,
            silenced: includes(params, "silenced")?,
            inhibited: includes(params, "inhibited")?,
        })
    }

    /// The alerts with the wanted labels and states, whatever their receivers.
    fn select<'a>(&self, snapshot: &'a Snapshot) -> Vec<ListedAlert<'a>> {
        let mut alerts = snapshot.list(|event| self.labels.accept_state(event));
        alerts.retain(|ListedAlert { status, .. }| {
            (self.active || !status.is_active())
                && (self.silenced || status.silenced_by.is_empty())
                && (self.inhibited || status.inhibited_by.is_empty())
        });
        alerts
    }

    fn has_receiver(&self, name: &str) -> bool {
        self.receiver.iter().all(|pattern| pattern.accepts(name))
    }
}

pub(super) async fn list(app: AppState, params: Params) -> Reply {
    let query = Query::parse(&params)?;
    let snapshot = app.member.look(|member| Snapshot::take(member, clock::now())).await?;
    Ok(block_in_place(|| {
        let mut alerts = query.select(&snapshot);
        if !query.receiver.is_empty() {
            let is_wanted =
                |Receiver(handler): &Receiver<'_>| query.has_receiver(&handler.name().to_string());
            alerts.retain(|alert| alert.receivers.iter().any(is_wanted));
        }
        compact(&alerts)
    }))
}

pub(super) async fn groups(app: AppState, params: Params) -> Reply {
    let query = Query::parse(&params)?;
    let muted = includes(&params, "muted")?;
    let snapshot = app.member.look(|member| Snapshot::take(member, clock::now())).await?;
    Ok(block_in_place(|| {
        let alerts = query.select(&snapshot);
        let mut by_key = BTreeMap::<_, Vec<_>>::new();
        for alert in &alerts {
            for key in groups_of(alert) {
                by_key.entry(key).or_default().push(alert);
            }
        }
        by_key.retain(|(_, receiver), alerts| {
            query.has_receiver(receiver)
                && (muted || alerts.iter().any(|alert| alert.status.is_active()))
        });
        let groups = by_key.into_iter().map(|((labels, receiver), alerts)| Group {
            labels,
            route_labels: Labels::new(),
            receiver: json!({"name": receiver}),
            alerts,
        });
        compact(&groups.collect::<Vec<_>>())
    }))
}

/// The labels and the receiver of each group that an alert is in. A handler without `group-by` has
/// a group for each alert. Grafana shows only groups, so an alert without a handler is grouped
/// under its topic.
fn groups_of<'a>(alert: &'a ListedAlert<'a>) -> Vec<(Labels<'a>, String)> {
    if alert.receivers.is_empty() {
        return vec![(Labels::new(), alert.topic.to_owned())];
    }
    let group = |Receiver(handler): &Receiver<'_>| {
        let mut labels = alert.labels.clone();
        if let Some(names) = handler.policy().and_then(|policy| policy.group_by.as_ref()) {
            labels.retain(|label, _| names.iter().any(|name| **name == **label));
        }
        (labels, handler.name().to_string())
    };
    alert.receivers.iter().map(group).collect()
}

pub(super) async fn receivers(app: AppState, params: Params) -> Reply {
    refuse_receiver_matchers(&params)?;
    let look = |member: &Member| {
        let topics: Vec<_> = member.topics().names().cloned().collect();
        let handlers = topics.iter().flat_map(|topic| with_receivers(member, topic));
        handlers.map(|handler| json!(Receiver(handler))).collect::<Json>()
    };
    Ok(compact(&app.member.look(look).await?))
}

/// Ignoring this parameter would select too much.
fn refuse_receiver_matchers(params: &Params) -> Reply<()> {
    match params.get("receiver_matchers") {
        "" => Ok(()),
        _ => {
            Err(Refusal::bad("receivers have no labels: select them by name, with receiver=REGEX"))
        }
    }
}
