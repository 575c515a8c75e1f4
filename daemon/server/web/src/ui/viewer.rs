//! The person who looks at a page, and the actions that the page may offer them.

use std::sync::Arc;

use app::App;
use axum::Extension;
use axum::extract::FromRequestParts;
use axum::http::header;
use axum::http::request::Parts;
use maud::{Html, html};
use platform::access::auth::permissions::{Caller, Needs};

use super::{PageError, form};

pub(super) struct Viewer {
    pub(super) caller: Caller,
    /// For the forms of this page: see [`form`].
    pub(super) token: String,
    /// True if the member refuses all forms that come from the address of this page.
    pub(super) is_at_unknown_address: bool,
}

impl FromRequestParts<Arc<App>> for Viewer {
    type Rejection = PageError;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, PageError> {
        let caller = Extension::<Caller>::from_request_parts(parts, app).await;
        let Extension(caller) = caller.expect("every routed request has a caller");
        let host = parts.headers.get(header::HOST).and_then(|host| host.to_str().ok());
        Ok(Self {
            is_at_unknown_address: host.is_some_and(|host| app.origins.refuses_pages_of(host)),
            token: form::token(app, &caller).await?,
            caller,
        })
    }
}

impl Viewer {
    /// True if a form that needs this permission would be accepted.
    pub(super) fn may(&self, needs: Needs) -> bool {
        self.caller.has(needs) && !self.is_at_unknown_address
    }

    pub(super) fn is_anonymous(&self) -> bool {
        self.caller.name().is_empty()
    }

    pub(super) fn token_field(&self) -> Html {
        html! { input type="hidden" name="token" value=(self.token); }
    }

    /// `Log in to PURPOSE`, in place of an action that a login may allow.
    pub(super) fn login_link(&self, needs: Needs, purpose: &str) -> Html {
        let may_help =
            self.is_anonymous() && !self.caller.has(needs) && !self.is_at_unknown_address;
        html! { @if may_help { a .button href="login" { "Log in to " (purpose) } } }
    }
}
