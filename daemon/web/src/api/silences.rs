//! `/silences`: a silence keeps matching alerts from all handlers for a time. All members share
//! them.

use app::App;
use app::status::alerts::{AlertSnapshot, selects_all};
use axum::body::Bytes;
use axum::extract::{Extension, Path};
use host::access::auth::permissions::{Caller, Needs};
use host::system::clock;
use member::{Command, Member};
use model::{Duration, Time};
use notify::Silence;
use rpc::SpecKey;
use serde_json::json;

use super::AppState;
use super::login::require;
use super::request::read;
use super::response::{ApiError, ApiResult, no_content, ok};

/// Maximum size of a silence. Silences count towards the same limit as tasks and handlers, and by
/// default anyone may create them.
const MAX_SILENCE_BYTES: usize = 8 << 10;
/// For callers without the permission `api`: the size of all silences, with those that have ended
/// in the last day.
const MAX_TOTAL_BYTES: usize = 2 << 20;

/// Without a login, a silence of all alerts ends within a day. The extra minute allows for a client
/// whose clock is fast.
const MAX_ANONYMOUS_MUTING: Duration = Duration::from_secs(24 * 3600 + 60);

/// `GET /silences`
pub(super) async fn list(app: AppState) -> ApiResult {
    let silences: Vec<_> =
        app.member.look_durable(|member| member.silences().cloned().collect()).await?;
    Ok(ok(&json!({"silences": silences})))
}

/// `POST /silences`: begins now by default. `alerts` in the response counts the matching alerts.
pub(super) async fn create(app: AppState, caller: Extension<Caller>, body: Bytes) -> ApiResult {
    let silence = add(&app, &caller, read(&body)?).await?;
    let mut response = json!(silence);
    let snapshot = AlertSnapshot::take(&app).await?;
    let matching = tokio::task::block_in_place(|| snapshot.matching(silence.selector.matcher()));
    response["alerts"] = matching.len().into();
    Ok(ok(&response))
}

/// `DELETE /silences/ID`: ends the silence now. It stays in the list for one more day.
pub(super) async fn end(app: AppState, Path(id): Path<String>) -> ApiResult {
    end_now(&app, id).await?;
    Ok(no_content())
}

/// Validates a new silence and shares it. Returns it with its id and author.
pub(crate) async fn add(app: &App, caller: &Caller, mut silence: Silence) -> ApiResult<Silence> {
    silence.id = uuid::Uuid::new_v4().to_string();
    if silence.begin == Time::default() {
        silence.begin = clock::now();
    }
    silence.author = caller.author_claiming(&silence.author);
    silence.validate().map_err(ApiError::bad)?;
    let is_long = silence.end > clock::now().plus(MAX_ANONYMOUS_MUTING);
    let selector = silence.selector.clone();
    let mutes_all = app.member.look(move |member| selects_all(member, &selector)).await?;
    if mutes_all && is_long && caller.name().is_empty() {
        require(app, caller, Needs::Api).map_err(|denied| {
            let text = format!("a silence of all alerts for more than a day: {}", denied.text);
            ApiError::new(denied.status, text)
        })?;
    }
    if encode(&silence).len() > MAX_SILENCE_BYTES {
        return Err(ApiError::bad(format!(
            "the silence has more than {MAX_SILENCE_BYTES} bytes: use fewer tags"
        )));
    }
    let total =
        |member: &Member| member.silences().map(|silence| encode(silence).len()).sum::<usize>();
    if !caller.has(Needs::Api) && app.member.look(total).await? > MAX_TOTAL_BYTES {
        return Err(ApiError::bad(
            "there are too many silences: log in with the permission \"api\" to add more",
        ));
    }
    put(app, &silence).await?;
    Ok(silence)
}

pub(crate) async fn end_now(app: &App, id: String) -> ApiResult<()> {
    let unknown = ApiError::missing(format!("unknown silence: {id:?}"));
    let now = clock::now();
    let look = move |member: &Member| member.silences().find(|silence| silence.id == id).cloned();
    let silence = app.member.look(look).await?.ok_or(unknown)?;
    if silence.end > now {
        put(app, &Silence { begin: silence.begin.min(now), end: now, ..silence }).await?;
    }
    Ok(())
}

async fn put(app: &App, silence: &Silence) -> ApiResult<()> {
    let key = SpecKey::Silence { id: silence.id.as_str().into() };
    app.member.command(Command::Share(vec![(key, Some(encode(silence).into()))])).await?;
    Ok(())
}

fn encode(silence: &Silence) -> String {
    serde_json::to_string(silence).expect("a silence is plain JSON")
}
