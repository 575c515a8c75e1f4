//! `/acknowledgements`: who has taken which alert. All members share them.

use axum::body::Bytes;
use axum::extract::{Extension, Path};
use member::{Command, Member};
use model::Str;
use notify::Acknowledgement;
use rpc::SpecKey;
use serde::Deserialize;
use serde_json::json;

use super::AppState;
use super::login::about;
use super::request::read;
use super::response::{ApiError, ApiResult, no_content, ok};
use crate::access::auth::permissions::{Caller, Needs};
use crate::app::App;
use crate::system::clock;

/// Maximum size of the author and of the comment, in bytes.
const MAX_TEXT: usize = 250;

/// Acknowledgements share their room with tasks and handlers, and by default anyone may create
/// them. This bounds all of them, with those that were withdrawn or ended in the last day.
const MAX_TOTAL_BYTES: usize = 2 << 20;

/// For callers with the permission `api`, so that others cannot lock them out.
const MAX_TOTAL_BYTES_WITH_API: usize = 3 << 20;

/// What an entry counts as without its id and its value.
const ENTRY_BYTES: usize = 128;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewAcknowledgement {
    pub(crate) alert: Str,
    #[serde(default)]
    pub(crate) author: String,
    #[serde(default)]
    pub(crate) comment: String,
}

/// `GET /acknowledgements`
pub(super) async fn list(app: AppState) -> ApiResult {
    let look = |member: &Member| member.acknowledgements().iter().cloned().collect();
    let all: Vec<Acknowledgement> = app.member.look_durable(look).await?;
    Ok(ok(&json!({"acknowledgements": all})))
}

/// `POST /acknowledgements`
pub(super) async fn create(app: AppState, caller: Extension<Caller>, body: Bytes) -> ApiResult {
    let acknowledgement = add(&app, &caller, read(&body)?).await?;
    Ok(about(&acknowledgement.alert, ok(&acknowledgement)))
}

/// `DELETE /acknowledgements/ID`: succeeds even if there is none.
pub(super) async fn delete(app: AppState, Path(alert): Path<Str>) -> ApiResult {
    remove(&app, alert).await?;
    Ok(no_content())
}

/// Acknowledges an alert that is on, in all of its topics.
pub(crate) async fn add(
    app: &App,
    caller: &Caller,
    new: NewAcknowledgement,
) -> ApiResult<Acknowledgement> {
    if new.author.len().max(new.comment.len()) > MAX_TEXT {
        return Err(ApiError::bad(format!(
            "the author and the comment may have at most {MAX_TEXT} bytes each"
        )));
    }
    let id = new.alert.clone();
    let look = move |member: &Member| {
        (Acknowledgement::of(&member.topics(), &id, clock::now()), total_bytes(member))
    };
    let (found, total) = app.member.look(look).await?;
    let not_on = || {
        format!(
            "no alert with the ID {:?} is on: `kapacitor show-topic TOPIC` lists the IDs",
            new.alert
        )
    };
    let found = found.ok_or_else(|| ApiError::missing(not_on()))?;
    if total >= if caller.has(Needs::Api) { MAX_TOTAL_BYTES_WITH_API } else { MAX_TOTAL_BYTES } {
        return Err(ApiError::bad(
            "too many alerts were acknowledged in the last day: use a silence for a flood",
        ));
    }
    let author = caller.author_claiming(&new.author).into();
    let acknowledgement = Acknowledgement { author, comment: new.comment.into(), ..found };
    let value = json!(acknowledgement).to_string().into();
    app.member
        .command(Command::Share(vec![(SpecKey::Acknowledgement { alert: new.alert }, Some(value))]))
        .await?;
    Ok(acknowledgement)
}

fn total_bytes(member: &Member) -> usize {
    let sizes = member.specs().iter().map(|(key, state)| match key {
        SpecKey::Acknowledgement { alert } => {
            ENTRY_BYTES + alert.len() + state.value.as_deref().map_or(0, str::len)
        }
        _ => 0,
    });
    sizes.sum()
}

pub(crate) async fn remove(app: &App, alert: Str) -> ApiResult<()> {
    app.member.command(Command::Share(vec![(SpecKey::Acknowledgement { alert }, None)])).await?;
    Ok(())
}
