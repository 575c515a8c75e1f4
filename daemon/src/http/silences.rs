//! `/silences`: no handler gets the alerts that one matches, for as long as it says. Shared by the cluster.

use std::sync::Arc;

use alert::Silence;
use axum::body::Bytes;
use axum::extract::{Extension, Path, State};
use member::Command;
use model::Time;
use rpc::SpecKey;
use serde_json::json;

use super::answer::{Refusal, Reply, no_content, ok};
use super::cluster::refused;
use super::tasks::read;
use crate::app::App;
use crate::auth::access::Caller;
use crate::clock;

/// `GET /silences`
pub(crate) async fn list(State(app): State<Arc<App>>) -> Reply {
    let look = |member: &member::Member| member.silences().cloned().collect::<Vec<_>>();
    let silences = app.member.look_durable(look).await.map_err(refused)?;
    Ok(ok(&json!({"silences": silences})))
}

/// `POST /silences`: it begins now unless told. The answer says how many `alerts` it is about.
pub(crate) async fn create(
    State(app): State<Arc<App>>,
    Extension(caller): Extension<Caller>,
    body: Bytes,
) -> Reply {
    let mut silence: Silence = read(&body)?;
    silence.id = uuid::Uuid::new_v4().to_string();
    if silence.begin == Time::default() {
        silence.begin = clock::now();
    }
    if !caller.name().is_empty() {
        caller.name().clone_into(&mut silence.author);
    }
    silence.validate().map_err(|why| Refusal::bad(why.to_string()))?;
    put(&app, &silence).await?;
    let mut answer = json!(silence);
    let count = move |member: &member::Member| silence.count(member.topics());
    answer["alerts"] = json!(app.member.look(count).await?);
    Ok(ok(&answer))
}

/// `DELETE /silences/ID`: it ends now. It is listed for one more day.
pub(crate) async fn end(State(app): State<Arc<App>>, Path(id): Path<String>) -> Reply {
    let (wanted, now) = (id.clone(), clock::now());
    let look = move |member: &member::Member| member.silences().find(|s| s.id == wanted).cloned();
    let found = app.member.look(look).await?;
    let mut silence = found.ok_or_else(|| Refusal::missing(format!("unknown silence: {id:?}")))?;
    if silence.end > now {
        silence.end = now;
        silence.begin = silence.begin.min(now);
        put(&app, &silence).await?;
    }
    Ok(no_content())
}

async fn put(app: &App, silence: &Silence) -> Result<(), Refusal> {
    let key = SpecKey::Silence { id: silence.id.as_str().into() };
    let text = serde_json::to_string(silence).expect("a silence is plain JSON");
    let share = Command::Share(vec![(key, Some(text.into()))]);
    app.member.command(share).await.map(drop).map_err(refused)
}
