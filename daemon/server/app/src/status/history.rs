//! The history of alerts, merged from all members.

use std::collections::BTreeMap;
use std::time::Duration;

use alert::HandlerName;
use dataplane::cluster::ask::{HISTORY, ask_others};
use dataplane::cluster::member_handle::Gone;
use member::Member;
use model::Str;
use notify::{DeliveryState, History, HistoryQuery};
use rpc::Question;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::App;

/// Time that other members have to respond.
const DEADLINE: Duration = Duration::from_secs(4);

/// Queries all members.
///
/// # Errors
/// [`Gone`] if this member is shutting down. Another member that does not answer is no error.
pub async fn read(app: &App, query: HistoryQuery) -> Result<History, Gone> {
    let me = app.member_id.to_string();
    let own = app.services.history.read(query.clone(), &me);
    let responses = ask_all(app, HISTORY, &query, own).await;
    let history = merge(&query, responses, &addresses(app).await?);
    app.member.look(|member| with_current_reasons(member, history)).await
}

/// The responses of the members that give one, by their ids. `own` is that of this member.
pub(super) async fn ask_all<Response: DeserializeOwned>(
    app: &App,
    about: &str,
    query: &impl Serialize,
    own: impl Future<Output = Response>,
) -> BTreeMap<String, Response> {
    let json = serde_json::to_string(query).expect("plain data").into();
    let question = Question { about: about.into(), json };
    let (own, others) =
        tokio::join!(own, ask_others(&app.member, &app.dialer.caller, question, DEADLINE));
    let mut responses = BTreeMap::from([(app.member_id.to_string(), own)]);
    for (member, json) in others {
        match json.and_then(|json| serde_json::from_str(&json).map_err(|e| e.to_string())) {
            Ok(response) => {
                responses.insert(member.to_string(), response);
            }
            Err(error) => {
                tracing::warn!(service = "http", %member, error, "failed to fetch history");
            }
        }
    }
    responses
}

/// The API address of each member, by its id.
pub(super) async fn addresses(app: &App) -> Result<BTreeMap<Str, Str>, Gone> {
    let members = app.member.look(Member::cluster_view).await?.members.into_iter();
    Ok(members.map(|member| (member.id.to_string().into(), member.addresses.api)).collect())
}

/// Updates the reasons of waiting messages. A record has the first reason, but someone may have
/// acknowledged or silenced the alert since.
fn with_current_reasons(member: &Member, mut history: History) -> History {
    for record in &mut history.history {
        let key = record.key_in_topic();
        let deliveries = &mut record.deliveries;
        for delivery in
            deliveries.iter_mut().filter(|delivery| delivery.state == DeliveryState::Waiting)
        {
            let name =
                HandlerName { topic: delivery.topic.clone(), handler: delivery.handler.clone() };
            if let Some(reason) = member.wait_reason(&name, &key) {
                delivery.reason = reason.to_string();
            }
        }
    }
    history
}

/// Merges the responses of all members, and replaces member ids with addresses.
pub(super) fn merge(
    query: &HistoryQuery,
    responses: BTreeMap<String, History>,
    addresses: &BTreeMap<Str, Str>,
) -> History {
    let unanswered = addresses.iter().filter(|(id, _)| !responses.contains_key(&***id));
    let unanswered = unanswered.map(|(_, address)| address.to_string()).collect();
    let more = responses.values().any(|response| response.more);
    let records = responses.into_values().flat_map(|response| response.history);
    // Changes are relative to one member's records, which are not interleaved here.
    let mut merged =
        History::collect(&HistoryQuery { changes_only: false, ..query.clone() }, records);
    for delivery in merged.history.iter_mut().flat_map(|alert| &mut alert.deliveries) {
        if let Some(address) = addresses.get(&delivery.member) {
            delivery.member = address.clone();
        }
    }
    History { more: more || merged.more, unanswered, ..merged }
}
