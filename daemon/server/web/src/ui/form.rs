//! Forms that change something. Each carries a token, which a page from another site cannot obtain.
//!
//! The token is signed with a key derived from the cluster's key, so any member accepts it, also
//! behind a load balancer. It is valid for one user and a limited time.
//!
//! A browser that has asked for a login sends the form again, with the token of the anonymous
//! user. Anyone can get that token, so it counts for another user only if the request has an
//! `Origin`, which `api::frame` has checked.
//!
//! Each rendering of a page has another token. So two equal submissions are one form that was sent
//! twice, and [`Submission::id`] lets an action recognize that on any member.

use app::App;
use axum::body::Bytes;
use axum::extract::rejection::BytesRejection;
use axum::extract::{FromRequest, Request};
use axum::http::{StatusCode, header};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use maud::{Html, html};
use model::{Duration, Time};
use platform::access::auth::permissions::Caller;
use platform::system::clock;
use ring::{digest, hmac};

use super::PageResult;
use crate::api::acknowledgements;
use crate::api::request::Params;
use crate::api::response::ApiError;

const VALIDITY: Duration = Duration::from_secs(12 * 3600);

/// The request of a submitted form, before its token is checked.
pub(super) struct Submission {
    body: Bytes,
    has_origin: bool,
}

impl<State: Send + Sync> FromRequest<State> for Submission {
    type Rejection = BytesRejection;

    async fn from_request(request: Request, state: &State) -> Result<Self, BytesRejection> {
        let has_origin = request.headers().contains_key(header::ORIGIN);
        Ok(Self { body: Bytes::from_request(request, state).await?, has_origin })
    }
}

impl Submission {
    /// A UUID for the thing with this index that the form creates.
    pub(super) fn id(&self, index: usize) -> String {
        let hash = digest::digest(&digest::SHA256, &[&index.to_le_bytes(), &*self.body].concat());
        let bytes = *hash.as_ref().first_chunk().expect("the hash has 32 bytes");
        uuid::Builder::from_random_bytes(bytes).into_uuid().to_string()
    }
}

pub(super) async fn token(app: &App, caller: &Caller) -> PageResult<String> {
    Ok(sign(&signing_key(app).await?, caller.name(), clock::now().plus(VALIDITY)))
}

pub(super) fn hidden_fields(fields: &[(&str, String)]) -> Html {
    html! { @for (name, value) in fields { input type="hidden" name=(name) value=(value); } }
}

/// The comment of an acknowledgement or a silence.
pub(super) fn comment_field(id: &str) -> Html {
    html! {
        input id=(id) name="comment" maxlength=(acknowledgements::MAX_TEXT) aria-label="Comment" placeholder="Comment (optional)"
            autocomplete="off";
    }
}

/// Returns the fields of a submitted form, if its token is valid.
pub(super) async fn read(app: &App, caller: &Caller, form: &Submission) -> PageResult<Params> {
    let fields = Params(form_urlencoded::parse(&form.body).into_owned().collect());
    let key = signing_key(app).await?;
    let is_for = |user| verify(&key, user, fields.get("token"), clock::now());
    if is_for(caller.name()) || (form.has_origin && is_for("")) {
        return Ok(fields);
    }
    let text =
        "this form has expired or isn't from this cluster: go back, reload the page and try again";
    Err(ApiError::new(StatusCode::FORBIDDEN, text).into())
}

/// When the page of a form was rendered. `fields` are those that [`read`] has returned.
pub(super) fn shown_at(fields: &Params) -> Time {
    let (expiry, _) = fields.get("token").split_once('.').unwrap_or_default();
    Time(expiry.parse().unwrap_or_default()).minus(VALIDITY)
}

async fn signing_key(app: &App) -> PageResult<hmac::Key> {
    let cluster_key = app.member.look(|member| member.key().clone()).await?;
    let cluster_key = hmac::Key::new(hmac::HMAC_SHA256, cluster_key.expose());
    Ok(hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&cluster_key, b"status page forms").as_ref()))
}

fn sign(key: &hmac::Key, user: &str, Time(expiry): Time) -> String {
    let signature = hmac::sign(key, format!("{expiry}.{user}").as_bytes());
    format!("{expiry}.{}", URL_SAFE_NO_PAD.encode(signature))
}

fn verify(key: &hmac::Key, user: &str, token: &str, now: Time) -> bool {
    let (expiry, signature) = token.split_once('.').unwrap_or_default();
    let signature = URL_SAFE_NO_PAD.decode(signature).unwrap_or_default();
    expiry.parse().is_ok_and(|expiry| Time(expiry) > now)
        && hmac::verify(key, format!("{expiry}.{user}").as_bytes(), &signature).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_valid_for_one_cluster_one_user_and_a_limited_time() {
        let [ours, other] = [b"a", b"b"].map(|key| hmac::Key::new(hmac::HMAC_SHA256, key));
        let token = sign(&ours, "ann", Time(10));
        let extended = format!("9{token}");
        for (key, user, token, now, expect) in [
            (&ours, "ann", &*token, 9, true),
            (&ours, "ann", &*token, 10, false),
            (&ours, "ann", &*extended, 9, false),
            (&ours, "bob", &*token, 9, false),
            (&other, "ann", &*token, 9, false),
            (&ours, "ann", "10.", 9, false),
            (&ours, "ann", "", 9, false),
        ] {
            assert_eq!(verify(key, user, token, Time(now)), expect, "{user} {token} {now}");
        }
    }
}
