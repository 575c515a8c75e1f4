//! `/users`: create, list, show, change, delete. All members share these users.

use app::App;
use axum::body::Bytes;
use axum::extract::Path;
use axum::http::StatusCode;
use dataplane::cluster::logins::{ChangeError, UserChange};
use platform::access::auth::password_throttle::HashError;
use platform::config::user::{Kind, Password, Permissions, User, check_name};
use platform::system::logging::Secret;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::AppState;
use super::link::Link;
use super::request::{Params, read};
use super::response::{ApiError, ApiResult, no_content, ok};

/// A new user, or the changes to an existing one.
#[derive(Default, Deserialize)]
#[serde(default)]
struct UserRequest {
    name: String,
    password: String,
    #[serde(rename = "type")]
    kind: Option<Kind>,
    permissions: Option<Permissions>,
}

pub(super) async fn list(app: AppState, params: Params) -> ApiResult {
    let all = params.page(app.auth.users.all(), |user| &user.name)?;
    Ok(ok(&json!({"users": params.select(all.iter().map(|user| user_json(user)))?})))
}

pub(super) async fn create(app: AppState, body: Bytes) -> ApiResult {
    let UserRequest { name, password, kind, permissions } = read(&body)?;
    if name.is_empty() {
        return Err(ApiError::bad("username is required"));
    }
    check_name(&name).map_err(ApiError::bad)?;
    let password = hash(&app, password).await?.ok_or(ApiError::bad("password is required"))?;
    let kind = kind.unwrap_or_default();
    let permissions = permissions.unwrap_or_default();
    let user = User { name, kind, permissions, password };
    app.logins.create_user(&user).await?;
    Ok(ok(&user_json(&user)))
}

pub(super) async fn get(app: AppState, name: Path<String>) -> ApiResult {
    let user = app.auth.user(&name).ok_or(ChangeError::Missing)?;
    Ok(ok(&user_json(&user)))
}

pub(super) async fn patch(app: AppState, name: Path<String>, body: Bytes) -> ApiResult {
    let UserRequest { password, kind, permissions, .. } = read(&body)?;
    let change = UserChange { kind, permissions, password: hash(&app, password).await? };
    let user = app.logins.change_user(&name, change).await?;
    Ok(ok(&user_json(&user)))
}

pub(super) async fn delete(app: AppState, name: Path<String>) -> ApiResult {
    app.logins.delete_user(&name).await?;
    Ok(no_content())
}

/// Hashes a password. Returns `None` for an empty one.
async fn hash(app: &App, password: String) -> ApiResult<Option<Password>> {
    if password.is_empty() {
        return Ok(None);
    }
    app.auth.passwords.hash(Secret::new(password)).await.map(Some).map_err(|error| match error {
        HashError::TooLong => ApiError::bad(error),
        HashError::Busy(_) => ApiError::unavailable(error),
        HashError::Entropy => ApiError::failed(error),
    })
}

impl From<ChangeError> for ApiError {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Exists => {
                Self::new(StatusCode::CONFLICT, format!("failed to create user: {error}"))
            }
            ChangeError::Missing => Self::missing(error),
            ChangeError::InFile(_) | ChangeError::TokenIsConfigured => {
                Self::new(StatusCode::CONFLICT, error)
            }
            ChangeError::Disk(_) => Self::failed(error),
            ChangeError::Member(error) => error.into(),
        }
    }
}

fn user_json(user: &User) -> Json {
    let link = Link::to(format_args!("/users/{}", user.name));
    json!({"link": link, "name": user.name, "type": user.kind, "permissions": user.permissions})
}
