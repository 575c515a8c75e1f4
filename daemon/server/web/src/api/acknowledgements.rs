//! `/acknowledgements`: who has acknowledged which alert. All members share them.

use std::collections::BTreeSet;

use alert::Level;
use app::App;
use app::status::alerts::{AlertSnapshot, Selection};
use axum::body::Bytes;
use axum::extract::Extension;
use client::alerts::Acknowledged;
use member::{Command, Member};
use model::Str;
use notify::{Acknowledgement, Selector};
use platform::access::auth::permissions::{Caller, Needs};
use platform::system::clock;
use rpc::RegisterKey;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::Mutex;

use super::AppState;
use super::request::{Params, read};
use super::response::{ApiError, ApiResult, ok};

/// Maximum length of the author and of the comment, in characters.
pub(crate) const MAX_TEXT: usize = 250;

/// Maximum size of all acknowledgements, including those that were withdrawn or ended in the last
/// day. By default anyone may create them.
const MAX_TOTAL_BYTES: usize = 2 << 20;

/// The higher limit for callers with the permission `api`, so that others cannot lock them out.
const MAX_TOTAL_BYTES_WITH_API: usize = 3 << 20;

/// The size of an entry without its id and its value.
const ENTRY_BYTES: usize = 128;

/// Serializes additions, because concurrent requests would each count on the same free space.
static ADDING: Mutex<()> = Mutex::const_new(());

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewAcknowledgement {
    #[serde(flatten)]
    selector: Selector,
    #[serde(default)]
    author: String,
    #[serde(default)]
    comment: String,
}

/// `GET /acknowledgements`
pub(super) async fn list(app: AppState) -> ApiResult {
    let look = |member: &Member| member.acknowledgements().iter().cloned().collect();
    let all: Vec<Acknowledgement> = app.member.look_durable(look).await?;
    Ok(ok(&json!({"acknowledgements": all})))
}

/// `POST /acknowledgements`
pub(super) async fn create(app: AppState, caller: Extension<Caller>, body: Bytes) -> ApiResult {
    let NewAcknowledgement { selector, author, comment } = read(&body)?;
    Ok(ok(&add(&app, &caller, select(&app, &selector).await?, &author, &comment).await?))
}

/// `DELETE /acknowledgements?SELECTOR`
pub(super) async fn delete(app: AppState, params: Params) -> ApiResult {
    let selector = params.selector(&[])?;
    let withdrawn = remove(&app, select(&app, &selector).await?).await?;
    Ok(ok(&json!({"withdrawn": withdrawn})))
}

/// The ids of the selected alerts that are firing.
async fn select(app: &App, selector: &Selector) -> ApiResult<BTreeSet<Str>> {
    selector.validate().map_err(ApiError::bad)?;
    let selection = Selection::resolve(app, selector).await?;
    let snapshot = AlertSnapshot::take(app).await?;
    let found = tokio::task::block_in_place(|| snapshot.matching(selection.matcher()));
    Ok(found.iter().map(|listed| listed.alert.id.clone()).collect())
}

/// Acknowledges those of the alerts that are firing, in all of their topics. An alert that is
/// already acknowledged keeps its author and comment. If there is no room for all of the others, it
/// acknowledges none.
pub(crate) async fn add(
    app: &App,
    caller: &Caller,
    ids: BTreeSet<Str>,
    claimed_author: &str,
    comment: &str,
) -> ApiResult<Acknowledged> {
    if claimed_author.chars().count().max(comment.chars().count()) > MAX_TEXT {
        return Err(ApiError::bad(format!(
            "the author and comment are limited to {MAX_TEXT} characters each"
        )));
    }
    let limit = if caller.has(Needs::Api) { MAX_TOTAL_BYTES_WITH_API } else { MAX_TOTAL_BYTES };
    let too_many =
        || ApiError::bad("too many acknowledgements in one day: use a silence for an alert storm");
    if ids.len() * ENTRY_BYTES > limit {
        return Err(too_many());
    }
    let _turn = ADDING.lock().await;
    let look = move |member: &Member| (plan(member, &ids), total_bytes(member));
    let (Acknowledged { mut acknowledgements, kept }, mut total) = app.member.look(look).await?;
    let mut entries = Vec::new();
    for acknowledgement in acknowledgements.iter_mut().filter(|one| !kept.contains(&one.alert)) {
        acknowledgement.author = caller.author_claiming(claimed_author).into();
        acknowledgement.comment = comment.into();
        let alert = acknowledgement.alert.clone();
        let value = json!(acknowledgement).to_string();
        total += ENTRY_BYTES + alert.len() + value.len();
        if total > limit {
            return Err(too_many());
        }
        entries.push((RegisterKey::Acknowledgement { alert }, Some(value.into())));
    }
    app.member.command(Command::Share(entries)).await?;
    Ok(Acknowledged { acknowledgements, kept })
}

/// The acknowledgement that each firing alert has, or else a new one without an author.
fn plan(member: &Member, ids: &BTreeSet<Str>) -> Acknowledged {
    let topics = member.topics();
    let now = clock::now();
    let mut planned = Acknowledged::default();
    for new in ids.iter().filter_map(|id| Acknowledgement::for_alert(&topics, id, now)) {
        let covers_all = |old: &&Acknowledgement| {
            let mut states =
                topics.names().flat_map(|name| topics.alerts_with_id(name, &old.alert));
            states.all(|state| state.level == Level::Ok || old.covers(&state))
        };
        let old = member.acknowledgements().get(&new.alert).filter(covers_all);
        planned.kept.extend(old.map(|old| old.alert.clone()));
        planned.acknowledgements.push(old.cloned().unwrap_or(new));
    }
    planned
}

fn total_bytes(member: &Member) -> usize {
    let sizes = member.registers().iter().map(|(key, state)| match key {
        RegisterKey::Acknowledgement { alert } => {
            ENTRY_BYTES + alert.len() + state.value.as_deref().map_or(0, str::len)
        }
        _ => 0,
    });
    sizes.sum()
}

/// Withdraws the acknowledgements of these alerts. Returns the ids of those that had one.
pub(crate) async fn remove(app: &App, ids: BTreeSet<Str>) -> ApiResult<Vec<Str>> {
    let look = |member: &Member| {
        ids.into_iter().filter(|id| member.acknowledgements().get(id).is_some()).collect()
    };
    let ids: Vec<Str> = app.member.look(look).await?;
    let deletions = ids.iter().cloned().map(|alert| (RegisterKey::Acknowledgement { alert }, None));
    app.member.command(Command::Share(deletions.collect())).await?;
    Ok(ids)
}
