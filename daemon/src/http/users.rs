//! `/users`: list, show, make, change, delete. Only with `[auth] enabled`.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::answer::{Refusal, Reply, no_content, ok};
use super::lists::{ListParameters, query_of};
use super::tasks::read;
use crate::app::App;
use crate::auth::passwords::NoHash;
use crate::auth::users::{Change, Refused, Users};
use crate::config::user::{Kind, Password, Permissions, User, check_name};
use crate::link::Link;
use crate::logging::Secret;

const FIELDS: [&str; 4] = ["link", "name", "type", "permissions"];

/// A user to be made, or what is to change of one.
#[derive(Deserialize)]
struct Request {
    #[serde(default)]
    name: String,
    #[serde(default)]
    password: String,
    #[serde(rename = "type")]
    kind: Option<Kind>,
    permissions: Option<Permissions>,
}

/// `GET /users`
pub(crate) async fn list(State(app): State<Arc<App>>, uri: Uri) -> Reply {
    let parameters = ListParameters::parse(&query_of(&uri))?;
    let fields = parameters.fields(&FIELDS, &["name", "link"], &FIELDS)?;
    let all = parameters.select(users(&app)?.all(), |user| &user.name);
    let shown = |user: &Arc<User>| -> Map<String, Json> {
        let Json::Object(mut user) = shown(user) else {
            unreachable!("a user is shown as an object")
        };
        fields.iter().filter_map(|field| user.remove_entry(*field)).collect()
    };
    Ok(ok(&json!({"users": all.iter().map(shown).collect::<Vec<_>>()})))
}

/// `POST /users`
pub(crate) async fn create(State(app): State<Arc<App>>, body: Bytes) -> Reply {
    let users = users(&app)?;
    let request: Request = read(&body)?;
    let name = request.name;
    if name.is_empty() {
        return Err(Refusal::bad("username is required"));
    }
    check_name(&name).map_err(Refusal::bad)?;
    if request.password.is_empty() {
        return Err(Refusal::bad("password is required"));
    }
    let user = User {
        password: hash(&app, request.password).await?,
        kind: request.kind.unwrap_or_default(),
        permissions: request.permissions.unwrap_or_default(),
        name,
    };
    let made = tokio::task::block_in_place(|| users.create(user)).map_err(refused)?;
    Ok(ok(&shown(&made)))
}

/// `GET /users/NAME`
pub(crate) async fn get(State(app): State<Arc<App>>, Path(name): Path<String>) -> Reply {
    let user = users(&app)?.find(&name).ok_or_else(|| refused(Refused::Missing))?;
    Ok(ok(&shown(&user)))
}

/// `PATCH /users/NAME`
pub(crate) async fn patch(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    body: Bytes,
) -> Reply {
    let users = users(&app)?;
    let request: Request = read(&body)?;
    let password = match request.password {
        none if none.is_empty() => None,
        password => Some(hash(&app, password).await?),
    };
    let change = Change { kind: request.kind, permissions: request.permissions, password };
    let changed = tokio::task::block_in_place(|| users.change(&name, change)).map_err(refused)?;
    Ok(ok(&shown(&changed)))
}

/// `DELETE /users/NAME`
pub(crate) async fn delete(State(app): State<Arc<App>>, Path(name): Path<String>) -> Reply {
    let users = users(&app)?;
    tokio::task::block_in_place(|| users.delete(&name)).map_err(refused)?;
    Ok(no_content())
}

/// A path that ends where a name is due.
pub(crate) async fn without_name() -> Response {
    Refusal::bad("must specify username on path").into_response()
}

fn users(app: &App) -> Result<&Users, Refusal> {
    let none = || Refusal::missing("there are no users: set [auth] enabled = true and restart");
    app.auth.users.as_ref().ok_or_else(none)
}

async fn hash(app: &App, password: String) -> Result<Password, Refusal> {
    app.auth.hash(Secret::new(password)).await.map_err(|e| match e {
        NoHash::TooLong => Refusal::bad(e.to_string()),
        NoHash::Busy(_) => Refusal::new(StatusCode::SERVICE_UNAVAILABLE, e.to_string()),
        NoHash::Entropy => Refusal::failed(e.to_string()),
    })
}

fn refused(error: Refused) -> Refusal {
    match error {
        Refused::Exists => Refusal::failed(format!("failed to create user: {error}")),
        Refused::Missing => Refusal::missing(error.to_string()),
        Refused::OfFile(_) => Refusal::new(StatusCode::CONFLICT, error.to_string()),
        Refused::Disk(_) => Refusal::failed(error.to_string()),
    }
}

fn shown(user: &User) -> Json {
    json!({
        "link": Link::to(format_args!("/users/{}", user.name)),
        "name": user.name,
        "type": user.kind,
        "permissions": user.permissions,
    })
}
