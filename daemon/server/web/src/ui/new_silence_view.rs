//! `/ui/new-silence`: shows what a silence would match, and creates, edits or renews it.
//!
//! One form has the matchers and the times. It is sent with GET for a preview, and with POST to
//! save it. A form that can't be saved comes back as it was entered, with the error.

mod entered;
mod fields;

use app::App;
use app::status::alerts::{AlertSnapshot, ListedAlert};
use axum::response::{IntoResponse as _, Redirect};
use maud::{Html, html};
use notify::{Field, Selector, Silence};
use platform::access::auth::permissions::Needs;
use platform::system::clock;

use self::entered::{Entered, Mistake, Place};
pub(super) use self::fields::durations;
use self::fields::{Fields, matcher_fields};
use super::filter::parse_selector;
use super::layout::{self, Tab, first_row, paged};
use super::linked_alerts::{self, FALLBACK, Fit};
use super::rows::{alert_row, incomplete_notice, level_counts};
use super::text::{LINE, PARAGRAPH, count, cut, term};
use super::viewer::Viewer;
use super::{PageResult, form};
use crate::api::request::Params;
use crate::api::response::ApiResult;
use crate::api::{AppState, silences};

/// Characters of a parameter that an address keeps: more than a valid matcher has.
const MAX_PARAMETER: usize = 4 * PARAGRAPH;

/// The silence that the page is about.
struct Draft {
    snapshot: AlertSnapshot,
    /// The silence as it is now, if it exists already.
    edited: Option<Silence>,
    entered: Entered,
    scope: Result<Scope, Mistake>,
}

/// The alerts that a draft is for.
struct Scope {
    selector: Selector,
    fit: Fit,
    /// See [`linked_alerts::fallback`].
    fallback: Option<String>,
}

/// `GET /ui/new-silence?SELECTOR`, also with `edit=ID`, `renew=ID`, the fields of the form, or the
/// parameters of [`linked_alerts`].
pub(super) async fn preview(app: AppState, viewer: Viewer, params: Params) -> PageResult {
    let draft = Draft::read(&app, &params).await?;
    if draft.edited.as_ref().is_some_and(|silence| silence.end <= draft.snapshot.now) {
        let title = "This silence has ended";
        let content = html! {
            h1 { (title) }
            p { "It can no longer be edited. If its matchers or periods were changed, a new silence has replaced it." }
            p .buttons { a .button href="silences" { "View silences" } }
        };
        return layout::page(&app, &viewer, Tab::Silences, title, content).await;
    }
    draft.page(&app, &viewer, &params, None).await
}

/// `POST /ui/new-silence`
pub(super) async fn save(app: AppState, viewer: Viewer, body: form::Submission) -> PageResult {
    let fields = form::read(&app, &viewer.caller, &body).await?;
    let draft = Draft::read(&app, &fields).await?;
    let saved_as = draft.edited.as_ref().map_or(body.id(0), |old| old.successor_id(body.id(0)));
    let is_repeated = silences::look_up(&app, saved_as).await?.is_some();
    if !is_repeated && let Err(mistake) = draft.save(&app, &viewer, body.id(0)).await {
        let page = draft.page(&app, &viewer, &fields, Some(&mistake)).await?;
        return Ok((mistake.status, page).into_response());
    }
    Ok(Redirect::to("silences").into_response())
}

impl Draft {
    async fn read(app: &App, params: &Params) -> ApiResult<Self> {
        let find = async |name| match params.get(name) {
            "" => Ok(None),
            id => silences::find(app, id.to_owned()).await.map(Some),
        };
        let edited = find("edit").await?;
        let renewed = find("renew").await?;
        let snapshot = AlertSnapshot::take(app).await?;
        let (entered, original) = match (&edited, &renewed) {
            _ if Entered::is_in(params) => (Entered::from_params(params), None),
            (Some(silence), _) => (Entered::for_edit(silence, snapshot.now), Some(silence)),
            (None, Some(silence)) => (Entered::for_renewal(silence), Some(silence)),
            (None, None) => (Entered::from_params(params), None),
        };
        let scope = Scope::read(app, &snapshot, params, original).await;
        let scope = scope.map_err(|error| Mistake::new(Place::Matchers, error.text));
        Ok(Self { snapshot, edited, entered, scope })
    }

    /// `new_id` is for the silence that this creates, if any.
    async fn save(&self, app: &App, viewer: &Viewer, new_id: String) -> Result<(), Mistake> {
        let selector = self.scope.as_ref().map_err(Mistake::clone)?.selector.clone();
        selector.validate().map_err(|error| Mistake::new(Place::Matchers, error))?;
        if let Some(old) = &self.edited {
            let author = viewer.caller.author_claiming("");
            let edit = self.entered.to_edit(old, selector, &author, clock::now())?;
            silences::edit(app, &viewer.caller, old.id.clone(), edit, new_id).await?;
        } else {
            let silence = self.entered.to_silence(selector, clock::now())?;
            silences::add(app, &viewer.caller, vec![Silence { id: new_id, ..silence }]).await?;
        }
        Ok(())
    }

    /// `rejected` says why the form wasn't saved.
    async fn page(
        &self,
        app: &App,
        viewer: &Viewer,
        params: &Params,
        rejected: Option<&Mistake>,
    ) -> PageResult {
        let title = if self.edited.is_some() { "Edit silence" } else { "New silence" };
        let content = tokio::task::block_in_place(|| {
            let scope = self.scope.as_ref().ok();
            let previewed =
                scope.filter(|scope| !scope.selector.is_empty() && scope.fit != Fit::Ended);
            let alerts =
                previewed.map_or_default(|scope| self.snapshot.matching(scope.selector.matcher()));
            let form = self.form(viewer, params, previewed, alerts.len(), rejected);
            html! {
                @if viewer.is_at_unknown_address { p #refused .notice .critical { (layout::unknown_address_note()) } }
                h1 { (title) }
                @if !viewer.is_anonymous() && !viewer.caller.has(Needs::Silence) {
                    p #read-only .notice { "You can preview a silence, but saving it requires the " code { "silence" } " permission." }
                }
                (incomplete_notice(&self.snapshot))
                @if let Some(scope) = scope { (scope.notices()) }
                div #draft-columns .columns .form-first {
                    div .card .padded { (form) }
                    @if let Some(scope) = previewed { (self.alert_list(scope, &alerts, params)) }
                }
            }
        });
        layout::page(app, viewer, Tab::Silences, title, content).await
    }

    /// The Enter key presses the first button. That is Preview until there has been one.
    fn form(
        &self,
        viewer: &Viewer,
        params: &Params,
        previewed: Option<&Scope>,
        alerts: usize,
        rejected: Option<&Mistake>,
    ) -> Html {
        let mistake = rejected.or(self.scope.as_ref().err());
        let fields = Fields { entered: &self.entered, caller: &viewer.caller, mistake };
        html! {
            form #confirm method="post" action="new-silence" data-posted[rejected.is_some()] {
                @if let Some(silence) = &self.edited { input type="hidden" name="edit" value=(silence.id); }
                @if let Some(scope) = previewed { (scope.summary()) }
                @else { div #matchers .fields { (matcher_fields(params, mistake)) } }
                @if let Some(silence) = &self.edited { (fields.for_edit(silence, self.snapshot.now)) }
                @else { (fields.for_new()) }
                (self.buttons(viewer, alerts))
                @if let Some(scope) = previewed {
                    details #editor .editor open[mistake.is_some_and(|mistake| mistake.place == Place::Matchers)] {
                        summary { "Edit matchers" }
                        div #matchers .fields { (matcher_fields(&scope.to_params(), mistake)) }
                    }
                }
            }
        }
    }

    fn buttons(&self, viewer: &Viewer, alerts: usize) -> Html {
        let is_edit = self.edited.is_some();
        html! {
            p #save .buttons {
                @if viewer.may(Needs::Silence) {
                    // Only this button sends the token, so it isn't in the address of a preview.
                    button .button .primary name="token" value=(viewer.token) {
                        @if is_edit { "Save" }
                        @else if alerts == 0 { "Create silence" }
                        @else { span .previewed { "Silence " (count(alerts, "alert")) } span .edited { "Create silence" } }
                    }
                } @else {
                    (viewer.login_link(Needs::Silence, "save"))
                }
                a .button href=(if is_edit { "silences" } else { "alerts" }) { "Cancel" }
            }
        }
    }

    fn alert_list(&self, scope: &Scope, alerts: &[ListedAlert<'_>], params: &Params) -> Html {
        let from = first_row(params, alerts.len());
        let mut parameters = scope.selector.parameters();
        parameters.extend(self.edited.iter().map(|silence| ("edit", silence.id.clone())));
        parameters.extend(self.entered.parameters());
        html! {
            section #preview {
                h2 { "Will be silenced " (level_counts(alerts)) }
                @if alerts.is_empty() {
                    p .card .empty { "No firing alerts match. If that's unexpected, check the matchers." }
                } @else {
                    @let rows = alerts[from..].iter().map(|listed| alert_row(listed, self.snapshot.now));
                    (paged(rows, from, alerts.len(), &address_with(&parameters)))
                }
            }
        }
    }
}

impl Scope {
    /// Without a selector in the parameters, it is that of the `original` silence.
    async fn read(
        app: &App,
        snapshot: &AlertSnapshot,
        params: &Params,
        original: Option<&Silence>,
    ) -> ApiResult<Self> {
        let mut selector = parse_selector(params)?;
        linked_alerts::apply_fallback(params, &mut selector)?;
        let fit = linked_alerts::narrow(app, snapshot, params, &mut selector).await?;
        if let Some(silence) = original
            && selector.is_empty()
        {
            selector = silence.selector.clone();
        }
        let fallback = linked_alerts::fallback(app, snapshot, &selector).await?;
        Ok(Self { selector, fit, fallback })
    }

    fn to_params(&self) -> Params {
        let fallback = self.fallback.clone().map(|text| (FALLBACK, text));
        let all = self.selector.parameters().into_iter().chain(fallback);
        Params(all.map(|(name, value)| (name.to_owned(), value)).collect())
    }

    fn notices(&self) -> Html {
        html! {
            @if !self.selector.is_empty() && self.selector.matches_all() {
                p #muting .notice .warning { "This silence matches every rule, so the heartbeat stops while it is active." }
            }
            @match self.fit {
                Fit::Exact => {}
                Fit::Wider => p #wider .notice .warning {
                    "The notification has too many alerts to silence by ID. This silence matches all alerts with the tags they have in common, so review the list."
                },
                Fit::Ended => p #ended .notice {
                    "The alerts in this notification have ended. You can still silence all alerts with the same tags."
                },
            }
        }
    }

    fn summary(&self) -> Html {
        let Self { selector, fit, fallback } = self;
        let names_alerts = selector.matchers.iter().any(|matcher| *matcher.field() == Field::Alert);
        html! {
            p .label { "All alerts matching" }
            p .tags .large { (patterns(selector)) }
            p .meta {
                @if names_alerts && *fit == Fit::Exact {
                    "Applies to the whole cluster. To cover "
                    @if fallback.is_some() { "all alerts with the same tags" } @else { "other alerts too" }
                    ", remove the " code { "alert" } " matcher."
                }
                @else { "Applies to the whole cluster, including alerts that fire later." }
            }
        }
    }
}

/// The address of the preview of a silence.
pub(super) fn preview_address(selector: &Selector) -> String {
    address_with(&selector.parameters())
}

/// Unlike [`super::text::address`], it keeps a matcher that names hundreds of alerts.
fn address_with(parameters: &[(&str, String)]) -> String {
    let pairs = parameters.iter().map(|(name, value)| (name, cut(value, MAX_PARAMETER)));
    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish();
    format!("new-silence?{query}")
}

/// The matchers and patterns of a selector.
pub(super) fn patterns(selector: &Selector) -> Html {
    html! {
        @for (name, value) in selector.parameters() { span .tag { (term(name, &value, LINE)) } " " }
    }
}
