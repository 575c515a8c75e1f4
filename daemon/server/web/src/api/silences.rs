//! `/silences`: a silence keeps matching alerts from all handlers for a time. All members share
//! them.

use app::App;
use app::status::alerts::{AlertSnapshot, selects_all};
use axum::body::Bytes;
use axum::extract::{Extension, Path};
use member::{Command, Member};
use model::{Duration, Time};
use notify::{EditedSilence, Silence, SilenceEdit};
use platform::access::auth::permissions::{Caller, Needs};
use platform::system::clock;
use rpc::RegisterKey;
use serde_json::json;

use super::AppState;
use super::login::require;
use super::request::read;
use super::response::{ApiError, ApiResult, no_content, ok};

/// For callers without the permission `api`: the size of all silences, with those that have ended
/// in the last day.
const MAX_TOTAL_BYTES: usize = 2 << 20;
/// For the same callers: the memory of the regular expressions of these silences.
const MAX_TOTAL_REGEX_BYTES: usize = 16 << 20;
/// For the same callers: the [cost](notify::Selector::cost) of the silences that have not ended. It
/// is a quarter of what one alert may take, so that they cannot keep other silences from matching.
const MAX_TOTAL_COST: usize = 1 << 18;

/// Without a login, a silence ends within a day of its start, however often it is extended. The
/// extra minute allows for a client whose clock is fast.
const MAX_ANONYMOUS_MUTING: Duration = Duration::from_secs(24 * 3600 + 60);

/// `GET /silences`
pub(super) async fn list(app: AppState) -> ApiResult {
    // Clients of earlier releases refuse a silence with a field that they don't know.
    let listed = |silence: &Silence| Silence { planned_seconds: None, ..silence.clone() };
    let silences: Vec<_> =
        app.member.look_durable(move |member| member.silences().map(listed).collect()).await?;
    Ok(ok(&json!({"silences": silences})))
}

/// `POST /silences`: begins now by default. `alerts` in the response counts the matching alerts.
pub(super) async fn create(app: AppState, caller: Extension<Caller>, body: Bytes) -> ApiResult {
    let silence = Silence { id: new_id(), planned_seconds: None, ..read(&body)? };
    respond(&app, &add(&app, &caller, vec![silence]).await?[0]).await
}

/// `PATCH /silences/ID`: the response has a new id if the edit has replaced the silence.
pub(super) async fn change(
    app: AppState,
    caller: Extension<Caller>,
    Path(id): Path<String>,
    body: Bytes,
) -> ApiResult {
    let silence = edit(&app, &caller, id, read(&body)?, new_id()).await?;
    respond(&app, &silence).await
}

/// `DELETE /silences/ID`: ends the silence now. It stays in the list for one more day.
pub(super) async fn end(app: AppState, Path(id): Path<String>) -> ApiResult {
    end_now(&app, id).await?;
    Ok(no_content())
}

/// The silence, with the number of alerts that it matches.
async fn respond(app: &App, silence: &Silence) -> ApiResult {
    let mut response = json!(silence);
    let snapshot = AlertSnapshot::take(app).await?;
    let matching = tokio::task::block_in_place(|| snapshot.matching(silence.selector.matcher()));
    response["alerts"] = matching.len().into();
    Ok(ok(&response))
}

/// Validates new silences, and shares all of them or none. Returns them with their author.
///
/// The caller chooses their ids, so a request that is repeated with the same ids adds nothing.
pub(crate) async fn add(
    app: &App,
    caller: &Caller,
    silences: Vec<Silence>,
) -> ApiResult<Vec<Silence>> {
    let mut added = Vec::new();
    for mut silence in silences {
        if silence.begin == Time::default() {
            silence.begin = clock::now();
        }
        silence.author = caller.author_claiming(&silence.author);
        silence.validate().map_err(ApiError::bad)?;
        check_limits(app, caller, &silence, added.clone()).await?;
        added.push(silence);
    }
    share(app, &added).await?;
    Ok(added)
}

/// Edits a silence, within the same limits as for a new one. Returns it, or its replacement, which
/// gets `new_id`.
pub(crate) async fn edit(
    app: &App,
    caller: &Caller,
    id: String,
    mut edit: SilenceEdit,
    new_id: String,
) -> ApiResult<Silence> {
    edit.author = caller.author_claiming(&edit.author);
    let old = find(app, id).await?;
    let edited = old.edit(edit, new_id, clock::now());
    let EditedSilence { silence, replaced } = edited.map_err(ApiError::bad)?;
    check_limits(app, caller, &silence, Vec::new()).await?;
    // The new one comes first, so that the alerts that both match stay silenced throughout.
    let mut changed = vec![silence.clone()];
    if let Some(replaced) = replaced {
        changed.push(with_planned_length(app, replaced, &old).await?);
    }
    share(app, &changed).await?;
    Ok(silence)
}

pub(crate) async fn end_now(app: &App, id: String) -> ApiResult<()> {
    let old = find(app, id).await?;
    share(app, &[with_planned_length(app, old.ended(clock::now()), &old).await?]).await
}

/// Notes how long a silence that has been `ended` was meant to last, so that it can be renewed.
async fn with_planned_length(app: &App, ended: Silence, old: &Silence) -> ApiResult<Silence> {
    // A member of an earlier release couldn't read the silence.
    if ended.end == old.end || !app.member.look(Member::all_are_upgraded).await? {
        return Ok(ended);
    }
    let seconds = old.planned_length().as_secs_f64().round() as i64;
    Ok(Silence { planned_seconds: Some(seconds), ..ended })
}

pub(crate) async fn find(app: &App, id: String) -> ApiResult<Silence> {
    let unknown = ApiError::missing(format!("unknown silence: {id:?}"));
    look_up(app, id).await?.ok_or(unknown)
}

pub(crate) async fn look_up(app: &App, id: String) -> ApiResult<Option<Silence>> {
    let look = move |member: &Member| member.silences().find(|silence| silence.id == id).cloned();
    Ok(app.member.look(look).await?)
}

/// True if the caller may have a silence of this length, which perhaps recurs.
pub(crate) fn may_last(caller: &Caller, length: Duration, recurs: bool) -> bool {
    let is_short = length <= MAX_ANONYMOUS_MUTING && !recurs;
    is_short || caller.is_logged_in() || caller.has(Needs::Api)
}

/// `pending` are the silences that are to be added together with this one.
async fn check_limits(
    app: &App,
    caller: &Caller,
    silence: &Silence,
    pending: Vec<Silence>,
) -> ApiResult<()> {
    let selector = silence.selector.clone();
    let mutes_all = app.member.look(move |member| selects_all(member, &selector)).await?;
    // Otherwise one silence for each day could mute all alerts for good.
    let start = if mutes_all { silence.begin.min(clock::now()) } else { silence.begin };
    if !may_last(caller, silence.end.since(start), !silence.during.is_empty()) {
        require(app, caller, Needs::Api).map_err(|denied| {
            let text = format!("the silence recurs or lasts longer than a day: {}", denied.text);
            ApiError::new(denied.status, text)
        })?;
    }

    if encode(silence).len() > Silence::MAX_BYTES {
        return Err(ApiError::bad(format!(
            "the silence is larger than {} bytes: use fewer matchers",
            Silence::MAX_BYTES
        )));
    }
    let id = silence.id.clone();
    let cost = silence.selector.cost();
    let has_regex = silence.selector.matchers.regex_bytes() > 0;
    let is_full = move |member: &Member| {
        let all = || member.silences().chain(&pending);
        let bytes: usize = all().map(|silence| encode(silence).len()).sum();
        let regexes = all().map(|silence| silence.selector.matchers.regex_bytes());
        let now = clock::now();
        let others = all().filter(|other| other.id != id && now < other.end);
        let others_cost: usize = others.map(|other| other.selector.cost()).sum();
        bytes > MAX_TOTAL_BYTES
            || (has_regex && regexes.sum::<usize>() > MAX_TOTAL_REGEX_BYTES)
            || (cost > 0 && others_cost + cost > MAX_TOTAL_COST)
    };
    if !caller.has(Needs::Api) && app.member.look(is_full).await? {
        return Err(ApiError::bad(
            "too many silences: log in with the \"api\" permission to add more",
        ));
    }
    Ok(())
}

async fn share(app: &App, silences: &[Silence]) -> ApiResult<()> {
    let register = |silence: &Silence| {
        (RegisterKey::Silence { id: silence.id.as_str().into() }, Some(encode(silence).into()))
    };
    let registers = silences.iter().map(register).collect();
    app.member.command(Command::Share(registers)).await?;
    Ok(())
}

pub(super) fn new_id() -> String {
    uuid::Uuid::new_v4().to_string()
}

fn encode(silence: &Silence) -> String {
    serde_json::to_string(silence).expect("a silence is plain JSON")
}
