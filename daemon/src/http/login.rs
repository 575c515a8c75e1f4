//! Authentication and authorization. Every request passes here, so unknown paths reveal nothing
//! without a login.
//!
//! With `[http] auth-enabled = false`, only membership changes and backups need a login: an admin's.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use axum::extract::{ConnectInfo, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::middleware::Next;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use influx::subscription::SUBSCRIBER;

use super::request::Params;
use super::response::ApiError;
use super::{AppState, page};
use crate::app::App;
use crate::auth::access::{Caller, Privilege, Resource};
use crate::auth::jwt::Jwt;
use crate::clock;
use crate::logging::Secret;

#[derive(Debug, PartialEq, Eq)]
enum Credentials {
    Bearer(Secret),
    Password(String, Secret),
    /// The token of an InfluxDB subscription.
    Subscriber(Secret),
}

/// With this header, a definition never gets the permission `exec`. `kapacitor import` sends it.
const DECLINES_EXEC: &str = "x-kapacitor-without-exec";

/// The signature algorithm of admin keys.
const ADMIN_ALGORITHM: &str = "EdDSA";

/// A refused request: the reason under which it is counted, and the response.
struct Denied(&'static str, ApiError);

fn unauthorized(reason: &'static str, text: impl ToString) -> Denied {
    Denied(reason, ApiError::new(StatusCode::UNAUTHORIZED, text))
}

/// Attaches the [`Caller`] and its rights to the request, or refuses it.
pub(super) async fn authorize(app: AppState, request: Request, next: Next) -> Response {
    let (mut head, body) = request.into_parts();
    match admit(&app, &head).await {
        Ok(caller) => {
            head.extensions.insert(app.host.of(&caller, head.headers.contains_key(DECLINES_EXEC)));
            head.extensions.insert(caller);
            next.run(Request::from_parts(head, body)).await
        }
        Err(Denied(reason, error)) => {
            app.auth.refusals.add(reason);
            let mut response = error.compact();
            if response.status() == StatusCode::UNAUTHORIZED && page::is_at(head.uri.path()) {
                // Makes browsers show a login dialog. The original never sends this for its API.
                let basic = HeaderValue::from_static("Basic realm=\"Kapacitor\"");
                response.headers_mut().insert(header::WWW_AUTHENTICATE, basic);
            }
            response
        }
    }
}

const SHUTTING_DOWN: &str = "this member is shutting down";

async fn admit(app: &App, head: &Parts) -> Result<Caller, Denied> {
    let (path, credentials) = (head.uri.path(), Credentials::of(&head.headers, &head.uri));
    let resource = match Resource::at(path) {
        Resource::Members if app.permission.open => Resource::Api,
        resource => resource,
    };
    // Browsers send CORS preflight requests without credentials.
    if head.method == Method::OPTIONS || resource == Resource::Live {
        return Ok(Caller::Stranger);
    }
    let privilege = match head.method {
        // A backup contains the cluster key, which permits every change.
        _ if resource == Resource::Backup => Privilege::Write,
        Method::GET | Method::HEAD => Privilege::Read,
        Method::DELETE => Privilege::Delete,
        _ => Privilege::Write,
    };
    if !app.auth.required {
        return admit_without_logins(app, credentials, privilege, resource).await;
    }
    let from = head.extensions.get::<ConnectInfo<SocketAddr>>();
    let from = from.map_or(Ipv6Addr::UNSPECIFIED.into(), |from| from.ip());
    match identify(app, credentials, from, privilege).await {
        Ok(caller) if caller.may(privilege, resource) => Ok(caller),
        Ok(caller) => {
            let (user, needed) = (caller.name(), privilege.as_str());
            let text =
                format!("user {user} does not have {needed:?} privilege for API endpoint {path:?}");
            Err(Denied("permission", ApiError::new(StatusCode::FORBIDDEN, text)))
        }
        Err(Denied(reason, _)) if resource == Resource::Ready => {
            // Still counted, because the response reveals whether a password is correct.
            if reason != "none" {
                app.auth.refusals.add(reason);
            }
            Ok(Caller::Stranger)
        }
        Err(denied) => Err(denied),
    }
}

async fn admit_without_logins(
    app: &App,
    credentials: Option<Credentials>,
    privilege: Privilege,
    resource: Resource,
) -> Result<Caller, Denied> {
    let admin = match credentials {
        Some(Credentials::Bearer(token)) => check_admin(app, token.expose(), privilege).await,
        _ => Err("no permission"),
    };
    let Err(why) = admin else { return Ok(Caller::Admin) };
    let is_guarded = matches!(resource, Resource::Members | Resource::Backup);
    if !is_guarded || privilege == Privilege::Read || app.permission.open {
        return Ok(Caller::Anyone);
    }
    if why == SHUTTING_DOWN {
        return Err(Denied("busy", ApiError::unavailable(why)));
    }
    let text = format!(
        "{why}: this needs the token in {} on this member, or a token signed by one of [cluster] admin-keys. \
         kapacitor and kapacitorctl find the file on the same host; elsewhere, set KAPACITOR_ADMIN_TOKEN",
        app.permission.token_file.display()
    );
    Err(unauthorized("token", text))
}

async fn identify(
    app: &App,
    credentials: Option<Credentials>,
    from: IpAddr,
    privilege: Privilege,
) -> Result<Caller, Denied> {
    let failed = |reason| unauthorized(reason, "authorization failed");
    match credentials {
        None => Err(unauthorized("none", "unable to parse authentication credentials")),
        Some(Credentials::Password(name, _)) if name.is_empty() => {
            Err(unauthorized("none", "username required"))
        }
        Some(Credentials::Password(name, password)) => {
            let user = app.auth.log_in(&name, password, from).await;
            let user = user.map_err(|busy| Denied("busy", ApiError::unavailable(busy)))?;
            user.map(Caller::User).ok_or_else(|| failed("password"))
        }
        Some(Credentials::Subscriber(token)) => {
            let grant = app.auth.subscribers.find(token.expose());
            grant.map(Caller::Subscriber).ok_or_else(|| failed("token"))
        }
        Some(Credentials::Bearer(token)) => {
            let admin = check_admin(app, token.expose(), privilege).await;
            let Err(why) = admin else { return Ok(Caller::Admin) };
            if why == SHUTTING_DOWN {
                return Err(Denied("busy", ApiError::unavailable(why)));
            }
            let name = Jwt::parse(token.expose()).and_then(|jwt| match &*jwt.algorithm {
                ADMIN_ALGORITHM => Err(format!("invalid token: {why}")),
                _ => jwt.user(&app.auth.shared_secret, clock::now()),
            });
            let name = name.map_err(|error| unauthorized("token", error))?;
            app.auth.user(&name).map(Caller::User).ok_or_else(|| failed("token"))
        }
    }
}

/// Accepts `admin.token`, and tokens that an admin key has signed for this cluster.
async fn check_admin(app: &App, token: &str, privilege: Privilege) -> Result<(), &'static str> {
    if app.permission.token.is(token) {
        return Ok(());
    }
    let audience = app.permission.verify(token, clock::now())?;
    // A reader may not know the cluster id yet: it comes from `GET /cluster`.
    if privilege == Privilege::Read {
        return Ok(());
    }
    match app.member.look(member::Member::cluster).await {
        Ok(cluster) if audience.contains(&cluster.to_string()) => Ok(()),
        Ok(_) => Err("the token is for another cluster"),
        Err(_) => Err(SHUTTING_DOWN),
    }
}

impl Credentials {
    /// Reads the `Authorization` header, or else the query parameters `u` and `p`.
    fn of(headers: &HeaderMap, uri: &Uri) -> Option<Self> {
        let header = headers.get(header::AUTHORIZATION).and_then(|v| v.to_str().ok());
        header.and_then(Self::of_header).or_else(|| {
            let params = Params::of(uri);
            let (user, password) = (params.get("u"), params.get("p"));
            let is_given = !user.is_empty() && !password.is_empty();
            is_given.then(|| Self::Password(user.to_owned(), Secret::new(password)))
        })
    }

    fn of_header(header: &str) -> Option<Self> {
        let (scheme, rest) = header.split_once(' ')?;
        match scheme {
            "Bearer" if !rest.contains(' ') => Some(Self::Bearer(Secret::new(rest))),
            _ if scheme.eq_ignore_ascii_case("basic") => {
                Self::of_login(&String::from_utf8(STANDARD.decode(rest).ok()?).ok()?)
            }
            // Clients of InfluxDB 2 use this scheme.
            "Token" => Self::of_login(rest).or_else(|| Some(Self::Bearer(Secret::new(rest)))),
            _ => None,
        }
    }

    /// Parses `USER:PASSWORD`.
    fn of_login(text: &str) -> Option<Self> {
        Some(match text.split_once(':')? {
            (SUBSCRIBER, token) => Self::Subscriber(Secret::new(token)),
            (user, password) => Self::Password(user.to_owned(), Secret::new(password)),
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_first_login_that_can_be_read_counts() {
        let password = |user: &str, text: &str| {
            Some(Credentials::Password(user.to_owned(), Secret::new(text)))
        };
        for (header, query, expect) in [
            ("", "", None),
            ("Basic !!!", "", None),
            ("Basic YWRtOnB3", "?u=x&p=y", password("adm", "pw")),
            ("basic YWRtOmE6Yg==", "", password("adm", "a:b")),
            ("Basic !!!", "?u=a%40b&p=%26", password("a@b", "&")),
            ("", "?u=a", None),
            ("", "?u=a&p=", None),
            ("Bearer abc", "?u=x&p=y", Some(Credentials::Bearer(Secret::new("abc")))),
            ("Basic fnN1YnNjcmliZXI6dG9r", "", Some(Credentials::Subscriber(Secret::new("tok")))),
            ("Token adm:p w", "", password("adm", "p w")),
            ("Token abc", "", Some(Credentials::Bearer(Secret::new("abc")))),
            ("Digest adm:pw", "", None),
        ] {
            let mut headers = HeaderMap::new();
            if !header.is_empty() {
                headers.insert(header::AUTHORIZATION, header.parse().expect("a header"));
            }
            let uri = format!("/kapacitor/v1/tasks{query}").parse().expect("a URI");
            assert_eq!(Credentials::of(&headers, &uri), expect, "{header} {query}");
        }
    }

    proptest! {
        #[test]
        fn any_bytes_can_stand_in_a_login(bytes in any::<Vec<u8>>(), noise in any::<String>()) {
            let _ = Credentials::of_header(&noise);
            let read = Credentials::of_header(&format!("Basic {}", STANDARD.encode(&bytes)));
            let text = String::from_utf8(bytes).ok();
            prop_assert_eq!(read.is_some(), text.is_some_and(|text| text.contains(':')));
        }
    }
}
