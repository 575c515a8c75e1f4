//! `/ui/login`: makes the browser ask for a login, and then returns to the page that linked here.

use axum::Extension;
use axum::http::{HeaderMap, Uri, header};
use axum::response::Redirect;
use platform::access::auth::permissions::Caller;

use super::PageResult;
use crate::api::{AppState, login};

pub(super) async fn show(
    app: AppState,
    caller: Extension<Caller>,
    headers: HeaderMap,
) -> PageResult<Redirect> {
    if caller.name().is_empty() {
        return Err(login::prompt(&app).into());
    }
    let referrer = headers.get(header::REFERER).and_then(|value| value.to_str().ok());
    Ok(Redirect::to(&referrer.and_then(view_address).unwrap_or_else(|| "alerts".to_owned())))
}

/// The relative address of the view at a URL, so that the redirect stays on this site.
fn view_address(url: &str) -> Option<String> {
    let url: Uri = url.parse().ok()?;
    let (_, view) = url.path().rsplit_once("/ui/")?;
    let is_view = view.chars().all(|letter| letter.is_ascii_lowercase() || letter == '-');
    let query = url.query().map_or_default(|query| format!("?{query}"));
    (is_view && !matches!(view, "" | "login")).then(|| format!("{view}{query}"))
}
