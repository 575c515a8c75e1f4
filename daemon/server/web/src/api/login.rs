//! Authentication and authorization. Every request passes here.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use app::App;
use axum::extract::{ConnectInfo, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use dataplane::cluster::member_handle::Gone;
use influx::subscription_plan::SUBSCRIBER;
use platform::access::auth::Auth;
use platform::access::auth::admin::AdminTokenError;
use platform::access::auth::jwt::{Jwt, JwtError};
use platform::access::auth::password_throttle::Busy;
use platform::access::auth::permissions::{Caller, Identity, Needs};
use platform::system::audit::Actor;
use platform::system::clock;
use platform::system::logging::Secret;

use super::request::Params;
use super::response::{ApiError, ApiResult};
use super::routes::is_page;
use super::{ErrorPage, refused_write};

#[derive(Debug, PartialEq, Eq)]
enum Credentials {
    Bearer(Secret),
    Password(String, Secret),
    /// The token of an InfluxDB subscription.
    Subscriber(Secret),
}

/// The signature algorithm of admin keys.
const ADMIN_ALGORITHM: &str = "EdDSA";

/// Characters of a name or a path in the audit trail.
const MAX_AUDITED: usize = 300;

/// A refused request: the reason under which it is counted, and the response.
struct Denied(&'static str, ApiError);

/// The reason why credentials were not accepted.
#[derive(Debug, thiserror::Error)]
enum LoginError {
    #[error("username required")]
    NoUser,
    #[error("authorization failed")]
    WrongPassword,
    /// The token is that of no subscription, or of a user that does not exist.
    #[error("authorization failed")]
    UnknownToken,
    #[error(transparent)]
    UserToken(#[from] JwtError),
    /// On a member without users, where only admins have tokens.
    #[error(transparent)]
    NotAdmin(AdminTokenError),
    /// On a member with users, where all errors of tokens begin as in the original.
    #[error("invalid token: {0}")]
    AdminToken(#[source] AdminTokenError),
    #[error(transparent)]
    Busy(#[from] Busy),
    #[error(transparent)]
    ShuttingDown(#[from] Gone),
}

impl LoginError {
    /// The status is 503 if the credentials could not be checked, and so may be correct.
    fn into_denied(self, remedy: &str) -> Denied {
        let reason = match self {
            Self::Busy(_) | Self::ShuttingDown(_) => {
                return Denied("busy", ApiError::unavailable(self));
            }
            Self::NoUser => "none",
            Self::WrongPassword => "password",
            Self::UnknownToken | Self::UserToken(_) | Self::NotAdmin(_) | Self::AdminToken(_) => {
                "token"
            }
        };
        Denied(reason, ApiError::new(StatusCode::UNAUTHORIZED, format!("{self}: {remedy}")))
    }
}

/// Refuses the request, or passes it on with its [`Caller`]. `next` runs on behalf of the caller,
/// whom the audit trail therefore names.
pub(super) async fn authorize<F: Future<Output = Response>>(
    app: &App,
    error_page: ErrorPage,
    needs: Needs,
    request: Request,
    next: impl FnOnce(Caller, Request) -> F,
) -> Response {
    let (head, body) = request.into_parts();
    let method = head.method.clone();
    let uri = head.uri.clone();

    // A backup contains the cluster key, which permits every change.
    let is_change = !method.is_safe() || needs == Needs::Admin;
    let (caller, failed) = log_in(app, &head, needs, is_change).await;
    let claimed = failed
        .as_ref()
        .and_then(|_| Some(Credentials::from_request(&head.headers, &uri)?.name(&app.auth)));

    let has_wrong_password = matches!(failed, Some(Denied("password" | "busy", _)));

    // A failed login leaves the caller anonymous. That suffices if anonymous callers have the
    // permission, unless logins are required.
    let denied = match failed {
        Some(_) if !caller.has(needs) || (app.auth.required && needs != Needs::Nothing) => failed,
        Some(Denied(reason, _)) => {
            // It is still counted, because the response reveals whether a password is correct.
            app.auth.refusals.add(reason);
            None
        }
        None => refuse(app, &caller, needs, &method, uri.path()),
    };

    let is_refused_write = denied.is_some() && needs == Needs::WritePoints;
    if is_refused_write
        && claimed.is_some()
        && let Some(response) = Box::pin(refused_write::redirect_if_outdated(app)).await
    {
        return response;
    }
    // A write that tasks miss is a problem of its own, whatever its password was.
    let missed = is_refused_write.then(|| refused_write::wanted_database(app, &head)).flatten();
    if has_wrong_password && missed.is_none() {
        app.auth.count_failure(caller.address);
    }

    let actor = Arc::new(actor(&caller, claimed.as_deref()));
    let record = |verb| actor.record(verb, &cut(&format!("{method} {}", uri.path())), None);
    if claimed.is_some() {
        record("log-in");
    }

    // Browsers first ask without a login, and writers repeat themselves.
    let is_write = matches!(needs, Needs::WritePoints | Needs::Subscription);
    let is_refusal_recorded = !caller.name().is_empty() || (is_change && !is_write);

    let response = match denied {
        Some(Denied(reason, error)) => {
            app.auth.refusals.add(reason);
            if let Some(database) = &missed {
                Box::pin(refused_write::record(app, database, caller.address, &head, body)).await;
            }
            // With 401, a browser first shows its login dialog, and this page if that is canceled.
            if is_page(uri.path()) { error_page(error) } else { error.compact() }
        }
        None => actor.clone().run(next(caller, Request::from_parts(head, body))).await,
    };

    // The status decides, because a route can also refuse a request itself: see `require`.
    let is_refused = matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN);
    if is_refused && is_refusal_recorded {
        record("denied");
    }
    ask_for_login(response, &uri)
}

/// `claimed` is the user of a login that has failed.
fn actor(caller: &Caller, claimed: Option<&str>) -> Actor {
    let login = match (claimed, &caller.identity) {
        (Some(_), _) => "failed",
        (None, Identity::Anonymous) => "none",
        (None, Identity::User(_)) => "user",
        (None, Identity::Admin | Identity::Subscriber(_) | Identity::Writer) => "token",
    };
    Actor {
        user: cut(caller.name()),
        login,
        claimed: claimed.map(cut),
        address: Some(caller.address),
    }
}

fn cut(text: &str) -> String {
    text.chars().take(MAX_AUDITED).collect()
}

/// Makes browsers show a login dialog. The original never does so for its API.
fn ask_for_login(mut response: Response, uri: &Uri) -> Response {
    if response.status() == StatusCode::UNAUTHORIZED && is_page(uri.path()) {
        let basic = HeaderValue::from_static("Basic realm=\"Kapacitor\"");
        response.headers_mut().insert(header::WWW_AUTHENTICATE, basic);
    }
    response
}

/// For the parts of a route that need more than the route itself.
pub(super) fn require(app: &App, caller: &Caller, needs: Needs) -> ApiResult<()> {
    let is_anonymous = matches!(caller.identity, Identity::Anonymous);
    let status = if is_anonymous { StatusCode::UNAUTHORIZED } else { StatusCode::FORBIDDEN };
    let error = || ApiError::new(status, format!("permission denied: {}", remedy(app, needs)));
    caller.has(needs).then_some(()).ok_or_else(error)
}

/// Refuses a caller without the permission. Where the original has logins, the text begins as it
/// does there.
fn refuse(app: &App, caller: &Caller, needs: Needs, method: &Method, path: &str) -> Option<Denied> {
    let error = require(app, caller, needs).err()?;
    let (reason, start) = match (&caller.identity, method) {
        (Identity::Anonymous, _) if !app.auth.required || is_page(path) => {
            return Some(Denied("none", error));
        }
        (Identity::Anonymous, _) => {
            ("none", "unable to parse authentication credentials".to_owned())
        }
        _ if is_page(path) => {
            let text = format!("permission denied for {}: {}", caller.name(), remedy(app, needs));
            return Some(Denied("permission", ApiError::new(error.status, text)));
        }
        (_, method) => {
            let privilege = match *method {
                Method::GET | Method::HEAD => "read",
                Method::DELETE => "delete",
                _ => "write",
            };
            let user = caller.name();
            (
                "permission",
                format!(
                    "user {user} does not have {privilege:?} privilege for API endpoint {path:?}"
                ),
            )
        }
    };
    Some(Denied(reason, ApiError::new(error.status, format!("{start}: {}", remedy(app, needs)))))
}

/// The error that makes a browser ask for a login, although the request needs none.
pub(crate) fn prompt(app: &App) -> ApiError {
    ApiError::new(StatusCode::UNAUTHORIZED, format!("log in as a user, or {}", use_token(app)))
}

fn use_token(app: &App) -> String {
    format!("use the token in {} as the password", app.admin_access.token_file.display())
}

/// Says how to get a permission. It has no colon, because Chronograf shows only the text after the
/// last one.
fn remedy(app: &App, needs: Needs) -> String {
    let token = use_token(app);
    match needs.permission() {
        Some(permission) if needs == Needs::WritePoints => format!(
            "this requires the {permission:?} permission; use the token from `kapacitorctl \
             write-token show` as the password, or add the permission to [auth] anonymous in \
             kapacitor.conf"
        ),
        Some(permission) => format!(
            "this requires the {permission:?} permission; log in as a user who has it (see \
             `kapacitorctl user add`), {token}, or add the permission to [auth] anonymous in \
             kapacitor.conf"
        ),
        None if needs == Needs::Subscription => {
            "this requires a subscription token, which only InfluxDB has; send points to \
             /cluster/write instead"
                .to_owned()
        }
        None => format!("this requires admin access; log in as an admin, or {token}"),
    }
}

/// Returns the caller. If its login has failed, it is anonymous, and the failure comes with it.
async fn log_in(
    app: &App,
    head: &Parts,
    needs: Needs,
    is_change: bool,
) -> (Caller, Option<Denied>) {
    let Auth { required, anonymous, proxies, .. } = &*app.auth;
    let peer = head.extensions.get::<ConnectInfo<SocketAddr>>();
    let peer = peer.map_or(Ipv6Addr::UNSPECIFIED.into(), |peer| peer.ip().to_canonical());
    let address = proxies.client(peer, &head.headers);
    let mut caller =
        Caller { identity: Identity::Anonymous, address, anonymous: anonymous.rights(peer, head) };
    // Writers often send their login for InfluxDB, and checking it would take long.
    if !required && needs == Needs::WritePoints && caller.has(needs) {
        return (caller, None);
    }
    let identity = match (
        proxies.user(peer, &head.headers),
        Credentials::from_request(&head.headers, &head.uri),
    ) {
        (Some(name), _) => Ok(Identity::User(app.auth.signed_on(name))),
        (None, Some(credentials)) => identify(app, credentials, address, is_change).await,
        (None, None) => Ok(Identity::Anonymous),
    };
    match identity {
        Ok(identity) => caller.identity = identity,
        Err(error) => return (caller, Some(error.into_denied(&remedy(app, needs)))),
    }
    (caller, None)
}

async fn identify(
    app: &App,
    credentials: Credentials,
    from: IpAddr,
    is_change: bool,
) -> Result<Identity, LoginError> {
    match credentials {
        // Chronograf and the original's command line can only send passwords.
        Credentials::Password(_, token) | Credentials::Bearer(token)
            if app.admin_access.token.is(token.expose()) =>
        {
            Ok(Identity::Admin)
        }
        Credentials::Password(_, token) | Credentials::Bearer(token)
            if app.auth.write_tokens.accepts(token.expose(), clock::now()) =>
        {
            Ok(Identity::Writer)
        }
        Credentials::Password(name, _) if name.is_empty() => Err(LoginError::NoUser),
        Credentials::Password(name, password) => {
            let user = app.auth.log_in(&name, password, from).await?;
            user.map(Identity::User).ok_or(LoginError::WrongPassword)
        }
        Credentials::Subscriber(token) => {
            let grant = app.auth.subscribers.find(token.expose());
            grant.map(Identity::Subscriber).ok_or(LoginError::UnknownToken)
        }
        Credentials::Bearer(token) => identify_jwt(app, token.expose(), is_change).await,
    }
}

/// Accepts tokens that an admin key has signed for this cluster, and the tokens of users.
async fn identify_jwt(app: &App, token: &str, is_change: bool) -> Result<Identity, LoginError> {
    let not_admin = match app.admin_access.verify(token, clock::now()) {
        // A reader may not know the cluster id yet: it comes from `GET /cluster`.
        Ok(_) if !is_change => return Ok(Identity::Admin),
        Ok(audience) => {
            let cluster = app.member.look(member::Member::cluster).await?;
            if audience.contains(&cluster.to_string()) {
                return Ok(Identity::Admin);
            }
            AdminTokenError::OtherCluster
        }
        Err(error) => error,
    };
    if !app.config.auth.enabled && app.auth.shared_secret.is_empty() {
        return Err(LoginError::NotAdmin(not_admin));
    }

    let jwt = Jwt::parse(token)?;
    if jwt.algorithm == ADMIN_ALGORITHM {
        return Err(LoginError::AdminToken(not_admin));
    }
    let name = jwt.user(&app.auth.shared_secret, clock::now())?;
    app.auth.user(&name).map(Identity::User).ok_or(LoginError::UnknownToken)
}

impl Credentials {
    /// Reads the `Authorization` header, or else the query parameters `u` and `p`.
    fn from_request(headers: &HeaderMap, uri: &Uri) -> Option<Self> {
        // `HeaderValue::to_str` would accept only ASCII, and `Token USER:PASSWORD` is not encoded.
        let header = headers.get(header::AUTHORIZATION);
        let header = header.and_then(|value| str::from_utf8(value.as_bytes()).ok());
        header.and_then(Self::from_header).or_else(|| {
            let params = Params::from_uri(uri);
            let user = params.get("u");
            let password = params.get("p");
            let is_given = !user.is_empty() && !password.is_empty();
            is_given.then(|| Self::Password(user.to_owned(), Secret::new(password)))
        })
    }

    /// The user that they claim to be for. It is empty unless that user exists, because any other
    /// name may be a secret that was typed into the wrong field.
    fn name(self, auth: &Auth) -> String {
        match self {
            Self::Password(name, _) if auth.user(&name).is_some() => name,
            Self::Subscriber(_) => SUBSCRIBER.to_owned(),
            Self::Password(..) | Self::Bearer(_) => String::new(),
        }
    }

    fn from_header(header: &str) -> Option<Self> {
        let (scheme, rest) = header.split_once(' ')?;
        match scheme {
            _ if scheme.eq_ignore_ascii_case("basic") => {
                Self::from_login(&String::from_utf8(STANDARD.decode(rest).ok()?).ok()?)
            }
            // Clients of InfluxDB 2 and 3 can only send a token, so that may be a login.
            "Token" | "Bearer" => Self::from_login(rest)
                .or_else(|| (!rest.contains(' ')).then(|| Self::Bearer(Secret::new(rest)))),
            _ => None,
        }
    }

    /// Parses `USER:PASSWORD`.
    fn from_login(text: &str) -> Option<Self> {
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
            ("Token jörg:pä", "", password("jörg", "pä")),
            ("Basic asO2cmc6cMOk", "", password("jörg", "pä")),
            ("", "?u=j%C3%B6rg&p=p%C3%A4", password("jörg", "pä")),
            ("Bearer adm:pw", "", password("adm", "pw")),
            ("Token abc", "", Some(Credentials::Bearer(Secret::new("abc")))),
            ("Digest adm:pw", "", None),
        ] {
            let mut headers = HeaderMap::new();
            if !header.is_empty() {
                headers
                    .insert(header::AUTHORIZATION, header.as_bytes().try_into().expect("a header"));
            }
            let uri = format!("/kapacitor/v1/tasks{query}").parse().expect("a URI");
            assert_eq!(Credentials::from_request(&headers, &uri), expect, "{header} {query}");
        }
    }

    #[test]
    fn a_login_that_could_not_be_checked_is_not_called_wrong() {
        for (error, reason, status, text) in [
            (Gone.into(), "busy", 503, "this member is shutting down"),
            (Busy.into(), "busy", 503, "too many concurrent login attempts; try again later"),
            (LoginError::NoUser, "none", 401, "username required: log in"),
            (LoginError::WrongPassword, "password", 401, "authorization failed: log in"),
            (JwtError::NoExpiry.into(), "token", 401, "token expiration required: log in"),
        ] {
            let Denied(counted, error) = error.into_denied("log in");
            assert_eq!((counted, error.status.as_u16(), &*error.text), (reason, status, text));
        }
    }

    proptest! {
        #[test]
        fn any_bytes_can_stand_in_a_login(bytes in any::<Vec<u8>>(), noise in any::<String>()) {
            let _ = Credentials::from_header(&noise);
            let read = Credentials::from_header(&format!("Basic {}", STANDARD.encode(&bytes)));
            let text = String::from_utf8(bytes).ok();
            prop_assert_eq!(read.is_some(), text.is_some_and(|text| text.contains(':')));
        }
    }
}
