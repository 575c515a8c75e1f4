//! Authentication and authorization: every request passes here before a route is chosen, so that unknown paths
//! reveal nothing without a login. With `[http] auth-enabled = false` no login is needed; an admin may log in.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::middleware::Next;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use influx::subscription::SUBSCRIBER;

use super::answer::Refusal;
use super::lists::query_of;
use super::page;
use crate::app::App;
use crate::auth::access::{Caller, Privilege, Resource};
use crate::auth::jwt::Jwt;
use crate::clock;
use crate::logging::Secret;

/// What a request brings to show who asks.
#[derive(Debug, PartialEq, Eq)]
enum Credentials {
    Bearer(Secret),
    Password(String, Secret),
    /// InfluxDB's token.
    Subscriber(Secret),
}

/// With this header a definition gets no permission `exec`, whoever asks: `kapacitor import` sends it.
const DECLINES_EXEC: &str = "x-kapacitor-without-exec";

/// How admin keys sign.
const ADMIN_ALGORITHM: &str = "EdDSA";

/// Why a request is refused, and under which reason it is counted.
struct Denied(&'static str, Refusal);

impl Denied {
    fn unknown(reason: &'static str, text: impl Into<String>) -> Self {
        Self(reason, Refusal::new(StatusCode::UNAUTHORIZED, text))
    }
}

/// Gives the request its [`Caller`], or refuses it.
pub(crate) async fn ask(State(app): State<Arc<App>>, mut request: Request, next: Next) -> Response {
    let (method, uri) = (request.method(), request.uri());
    let from = request.extensions().get::<ConnectInfo<SocketAddr>>();
    let from = from.map_or(Ipv6Addr::UNSPECIFIED.into(), |ConnectInfo(from)| from.ip());
    match admit(&app, method, uri, request.headers(), from).await {
        Ok(caller) => {
            let declines = request.headers().contains_key(DECLINES_EXEC);
            request.extensions_mut().insert(app.host.of(&caller, declines));
            request.extensions_mut().insert(caller);
            next.run(request).await
        }
        Err(Denied(reason, refusal)) => {
            app.auth.note_refusal(reason);
            let asks_again = refusal.status == StatusCode::UNAUTHORIZED && page::is_at(uri.path());
            let mut response = refusal.compact();
            if asks_again {
                // Then a browser lets its user log in. The original never does so for its API.
                let basic = HeaderValue::from_static("Basic realm=\"Kapacitor\"");
                response.headers_mut().insert(header::WWW_AUTHENTICATE, basic);
            }
            response
        }
    }
}

async fn admit(
    app: &App,
    method: &Method,
    uri: &Uri,
    headers: &HeaderMap,
    from: IpAddr,
) -> Result<Caller, Denied> {
    if !app.auth.asks {
        let shown = match Credentials::of(headers, uri) {
            Some(Credentials::Bearer(token)) => {
                bearer(app, token.expose(), privilege(method, uri)).await.ok()
            }
            _ => None,
        };
        return Ok(shown.filter(|by| matches!(by, Caller::Admin)).unwrap_or(Caller::Anyone));
    }
    let resource = match Resource::at(uri.path()) {
        // Whoever may use the API may change the cluster then.
        Resource::Members if app.permission.open => Resource::Api,
        resource => resource,
    };
    // Browsers ask for permission to log in without logging in.
    if method == Method::OPTIONS || resource == Resource::Live {
        return Ok(Caller::Stranger);
    }
    let privilege = privilege(method, uri);
    let caller = match identify(app, uri, headers, from, privilege).await {
        Err(Denied(reason, _)) if resource == Resource::Ready => {
            // Counted all the same: a right password can be told by the answer.
            if reason != "none" {
                app.auth.note_refusal(reason);
            }
            return Ok(Caller::Stranger);
        }
        caller => caller?,
    };
    if caller.may(privilege, resource) {
        return Ok(caller);
    }
    let text = format!(
        "user {} does not have {:?} privilege for API endpoint {:?}",
        caller.name(),
        privilege.as_str(),
        uri.path()
    );
    Err(Denied("permission", Refusal::new(StatusCode::FORBIDDEN, text)))
}

async fn identify(
    app: &App,
    uri: &Uri,
    headers: &HeaderMap,
    from: IpAddr,
    privilege: Privilege,
) -> Result<Caller, Denied> {
    let credentials = Credentials::of(headers, uri)
        .ok_or_else(|| Denied::unknown("none", "unable to parse authentication credentials"))?;
    let failed = |reason| Denied::unknown(reason, "authorization failed");
    match credentials {
        Credentials::Password(name, _) if name.is_empty() => {
            Err(Denied::unknown("none", "username required"))
        }
        Credentials::Password(name, password) => match app.auth.log_in(&name, password, from).await
        {
            Ok(user) => user.map(Caller::User).ok_or_else(|| failed("password")),
            Err(busy) => {
                let refusal = Refusal::new(StatusCode::SERVICE_UNAVAILABLE, busy.to_string());
                Err(Denied("busy", refusal))
            }
        },
        Credentials::Subscriber(token) => {
            let grant = app.auth.subscribers.find(token.expose());
            grant.map(Caller::Subscriber).ok_or_else(|| failed("token"))
        }
        Credentials::Bearer(token) => bearer(app, token.expose(), privilege).await,
    }
}

/// The holder of the member's own token, of an admin key, or of a token that the shared secret signed.
async fn bearer(app: &App, token: &str, privilege: Privilege) -> Result<Caller, Denied> {
    if app.permission.is_own(token) {
        return Ok(Caller::Admin);
    }
    let invalid = |text: String| Denied::unknown("token", text);
    let jwt = Jwt::parse(token).map_err(|e| invalid(e.to_string()))?;
    if jwt.algorithm == ADMIN_ALGORITHM {
        let refuse = |why| invalid(format!("invalid token: {why}"));
        let signed = app.permission.signed(&jwt, clock::now()).map_err(refuse)?;
        // Who looks may not know yet which cluster it is: that is what `GET /cluster` tells.
        if privilege != Privilege::Read {
            let cluster = app.member.look(member::Member::cluster).await;
            let cluster = cluster.map_err(|gone| Denied("busy", gone.into()))?;
            signed.check(cluster).map_err(refuse)?;
        }
        return Ok(Caller::Admin);
    }
    let name = jwt.user(&app.auth.shared_secret, clock::now());
    let name = name.map_err(|e| invalid(e.to_string()))?;
    let user = app.auth.user(&name);
    user.map(Caller::User).ok_or_else(|| invalid("authorization failed".to_owned()))
}

impl Credentials {
    /// The first that is there: a header, then `u` and `p` of the query.
    fn of(headers: &HeaderMap, uri: &Uri) -> Option<Self> {
        let header = headers.get(header::AUTHORIZATION).and_then(|v| v.to_str().ok());
        header.and_then(Self::of_header).or_else(|| Self::of_query(uri))
    }

    fn of_header(header: &str) -> Option<Self> {
        let (scheme, rest) = header.split_once(' ')?;
        match scheme {
            "Bearer" if !rest.contains(' ') => Some(Self::Bearer(Secret::new(rest))),
            _ if scheme.eq_ignore_ascii_case("basic") => {
                let text = String::from_utf8(STANDARD.decode(rest).ok()?).ok()?;
                Self::of_login(&text)
            }
            // How clients of InfluxDB 2 log in.
            "Token" => Self::of_login(rest).or_else(|| Some(Self::Bearer(Secret::new(rest)))),
            _ => None,
        }
    }

    /// `USER:PASSWORD`
    fn of_login(text: &str) -> Option<Self> {
        let (user, password) = text.split_once(':')?;
        let password = Secret::new(password);
        Some(match user {
            SUBSCRIBER => Self::Subscriber(password),
            user => Self::Password(user.to_owned(), password),
        })
    }

    fn of_query(uri: &Uri) -> Option<Self> {
        let query = query_of(uri);
        let first = |name| query.iter().find(|(k, v)| k == name && !v.is_empty()).map(|(_, v)| v);
        Some(Self::Password(first("u")?.clone(), Secret::new(first("p")?)))
    }
}

/// What a request needs. Who has a backup has the cluster's key, and can change all.
fn privilege(method: &Method, uri: &Uri) -> Privilege {
    match *method {
        _ if Resource::at(uri.path()) == Resource::Backup => Privilege::Write,
        // Its length tells what an answer says.
        Method::GET | Method::HEAD => Privilege::Read,
        Method::DELETE => Privilege::Delete,
        _ => Privilege::Write,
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
