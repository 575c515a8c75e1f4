//! `/api/v2/silences` and `/api/v2/silence/ID`: the same silences as under `/kapacitor/v1`, with the
//! same limits.

use axum::body::Bytes;
use axum::extract::{Extension, Path};
use axum::http::StatusCode;
use member::Member;
use model::{Duration, Time};
use notify::{InvalidSilence, LabelMatcher, Matchers, Selector, Silence, SilenceEdit};
use platform::access::auth::permissions::Caller;
use platform::system::clock;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::{Refusal, Reply, filters, includes};
use crate::api::request::{Params, read};
use crate::api::response::{ApiError, ok, raw};
use crate::api::{AppState, silences};

const SECOND: Duration = Duration::from_secs(1);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PostedSilence {
    id: Option<String>,
    matchers: Vec<LabelMatcher>,
    starts_at: String,
    ends_at: String,
    created_by: String,
    comment: String,
    annotations: Option<Map<String, Json>>,
}

/// In the order of the list.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Active,
    /// Also a recurring silence between two of its periods.
    Pending,
    Expired,
}

impl State {
    const ALL: [Self; 3] = [Self::Active, Self::Pending, Self::Expired];

    fn of(silence: &Silence, now: Time) -> Self {
        if silence.is_active(now) {
            Self::Active
        } else if now < silence.end {
            Self::Pending
        } else {
            Self::Expired
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Pending => "pending",
            Self::Expired => "expired",
        }
    }
}

/// A `filter` selects the silences that have this very matcher.
pub(super) async fn list(app: AppState, params: Params) -> Reply {
    let filters = filters(&params)?;
    let mut states = Vec::new();
    for state in State::ALL {
        states.extend(includes(&params, state.name())?.then_some(state));
    }
    let look = |member: &Member| member.silences().cloned().collect::<Vec<_>>();
    let mut all = app.member.look_durable(look).await.map_err(ApiError::from)?;
    let now = clock::now();
    all.retain(|silence| {
        let labels = silence.selector.to_labels();
        states.contains(&State::of(silence, now))
            && filters.iter().all(|filter| labels.contains(filter))
    });
    // Those that change next, or have changed last, come first.
    all.sort_by_cached_key(|silence| match State::of(silence, now) {
        State::Active => (State::Active, silence.end.since(now)),
        State::Pending => (State::Pending, silence.begin.since(now)),
        State::Expired => (State::Expired, now.since(silence.end)),
    });
    Ok(ok(&all.iter().map(|silence| describe(silence, now)).collect::<Json>()))
}

pub(super) async fn get(app: AppState, Path(id): Path<String>) -> Reply {
    Ok(ok(&describe(&silences::find(&app, id).await?, clock::now())))
}

pub(super) async fn expire(app: AppState, Path(id): Path<String>) -> Reply {
    silences::end_now(&app, id).await?;
    Ok(raw(StatusCode::OK, ""))
}

/// Creates a silence, or edits the one with the posted ID. An expired one gets a successor.
pub(super) async fn save(app: AppState, caller: Extension<Caller>, body: Bytes) -> Reply {
    let posted: PostedSilence = read(&body)?;
    let now = clock::now();
    let new = posted.to_silence(now)?;
    let old = match posted.id.filter(|id| !id.is_empty()) {
        Some(id) => Some(silences::find(&app, id).await?).filter(|old| now < old.end),
        None => None,
    };
    let id = if let Some(old) = old {
        // What a client sends back unchanged keeps its exact form here, and so the silence its ID.
        let is_same_begin = old.begin.truncate(SECOND) == new.begin.truncate(SECOND);
        let has_same_matchers = old.selector.to_labels() == posted.matchers;
        let edit = SilenceEdit {
            selector: if has_same_matchers {
                Selector::default()
            } else {
                with_condition(new.selector)?
            },
            begin: (!is_same_begin).then_some(new.begin),
            end: Some(new.end),
            during: None,
            author: new.author,
            comment: Some(new.comment),
        };
        silences::edit(&app, &caller, old.id, edit, new.id).await?.id
    } else {
        let new =
            Silence { begin: new.begin.max(now), selector: with_condition(new.selector)?, ..new };
        silences::add(&app, &caller, vec![new]).await?.remove(0).id
    };
    Ok(ok(&json!({"silenceID": id})))
}

impl PostedSilence {
    fn to_silence(&self, now: Time) -> Reply<Silence> {
        if self.annotations.as_ref().is_some_and(|annotations| !annotations.is_empty()) {
            return Err(Refusal::bad("silences can't have annotations: use the comment"));
        }
        let begin = parse_time("startsAt", &self.starts_at)?;
        let end = parse_time("endsAt", &self.ends_at)?;
        if end <= now {
            return Err(Refusal::bad(InvalidSilence::EndInPast));
        }
        let matchers = Matchers::from_labels(&self.matchers)?;
        Ok(Silence {
            id: silences::new_id(),
            selector: Selector { matchers, ..Selector::default() },
            begin,
            end,
            author: self.created_by.clone(),
            comment: self.comment.clone(),
            ..Silence::default()
        })
    }
}

/// As in Alertmanager, a silence can't mute everything by accident. A negation counts as deliberate.
fn with_condition(selector: Selector) -> Reply<Selector> {
    let labels = selector.to_labels();
    let matches_empty =
        |(label, matcher): (&LabelMatcher, &notify::Matcher)| label.is_equal && matcher.accepts("");
    if labels.iter().zip(selector.matchers.iter()).all(matches_empty) {
        return Err(Refusal::bad("at least one matcher must not match the empty string"));
    }
    Ok(selector)
}

/// Go writes a missing time as the year 1, and people write "never" as the year 9999. Both are
/// outside our range.
fn parse_time(field: &str, text: &str) -> Reply<Time> {
    let year = text.split_once('-').and_then(|(year, _)| year.parse::<u16>().ok());
    text.parse().or_else(|_| match year {
        Some(..1970) => Ok(Time::default()),
        Some(2262..) => Ok(Silence::NEVER),
        _ => Err(Refusal::bad(format!("{field} must be a time such as 2030-01-31T22:00:00Z"))),
    })
}

fn describe(silence: &Silence, now: Time) -> Json {
    let state = State::of(silence, now);
    // The time of an edit isn't stored.
    let updated = if state == State::Expired { silence.end } else { silence.begin.min(now) };
    json!({
        "id": silence.id,
        "status": {"state": state.name()},
        "matchers": silence.selector.to_labels(),
        "startsAt": silence.begin.to_string(),
        "endsAt": silence.end.to_string(),
        "updatedAt": updated.to_string(),
        "createdBy": silence.author,
        "comment": silence.comment,
        "annotations": {},
    })
}
