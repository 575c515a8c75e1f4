//! Acknowledges or unacknowledges the alerts that a form has selected. Every such form ends here.
//!
//! Acknowledgements and silences go by an alert's ID, which two rules may share. So no other firing
//! alert is affected without a question.

use std::collections::BTreeSet;

use app::App;
use app::status::alerts::{AlertSnapshot, ListedAlert};
use axum::response::{IntoResponse as _, Redirect};
use maud::{Html, html};
use member::Member;
use model::Str;
use notify::Acknowledgement;
use platform::system::clock;

use super::layout::{self, PAGE_ROWS, Tab};
use super::rows::alert_row;
use super::text::{LINE, NAME, count, cut};
use super::viewer::Viewer;
use super::{PageResult, form};
use crate::api::acknowledgements;
use crate::api::request::Params;

/// A form that someone has submitted.
pub(super) struct Submitted<'a> {
    pub(super) viewer: &'a Viewer,
    pub(super) fields: &'a Params,
    /// The relative address that it was sent to.
    pub(super) action: &'static str,
    /// The address of the page that follows.
    pub(super) back: String,
}

/// The field `change` is `unacknowledge` to remove acknowledgements.
pub(super) async fn submit(
    app: &App,
    form: Submitted<'_>,
    snapshot: &AlertSnapshot,
    selected: &[ListedAlert<'_>],
) -> PageResult {
    let is_undo = form.fields.get("change") == "unacknowledge";
    let (ids, others) =
        tokio::task::block_in_place(|| plan(selected, &snapshot.matching(|_| true), is_undo));
    if form.needs_question(&others) {
        return form.question(app, &others).await;
    }
    if is_undo {
        acknowledgements::remove(app, ids).await?;
        return Ok(Redirect::to(&form.back).into_response());
    }

    let comment = form.fields.get("comment").trim();
    acknowledgements::add(app, &form.viewer.caller, ids, "", comment).await?;
    let quicker = quicker_colleagues(app, &form, selected, comment).await?;
    if quicker.is_empty() {
        return Ok(Redirect::to(&form.back).into_response());
    }
    let content = html! {
        @for Acknowledgement { alert, author, comment: theirs, .. } in quicker.iter().take(PAGE_ROWS) {
            p .notice {
                (cut(alert, LINE)) " is already acknowledged by " (cut(author, NAME))
                @if !theirs.is_empty() { ": " (theirs) }
            }
        }
        @if quicker.len() < selected.len() { p { "The other alerts are acknowledged too." } }
        @if !comment.is_empty() { p { "Your comment wasn't added to the alerts above: " (comment) } }
    };
    form.notice(app, "Already acknowledged", content).await
}

/// The acknowledgements that others have given the `selected` alerts since the form was shown.
async fn quicker_colleagues(
    app: &App,
    form: &Submitted<'_>,
    selected: &[ListedAlert<'_>],
    comment: &str,
) -> PageResult<Vec<Acknowledgement>> {
    let ids: BTreeSet<Str> = selected.iter().map(|listed| listed.alert.id.clone()).collect();
    let look = move |member: &Member| -> Vec<Acknowledgement> {
        ids.iter().filter_map(|id| member.acknowledgements().get(id).cloned()).collect()
    };
    let mut found = app.member.look(look).await?;
    let author = form.viewer.caller.author_claiming("");
    let shown_at = form::shown_at(form.fields);
    found.retain(|one| {
        let is_own = *one.author == *author && *one.comment == *comment;
        one.at >= shown_at && !is_own
    });
    Ok(found)
}

/// Returns the IDs to change, and the `firing` alerts that have one of them but aren't selected.
pub(super) fn plan<'a>(
    selected: &[ListedAlert<'_>],
    firing: &[ListedAlert<'a>],
    is_undo: bool,
) -> (BTreeSet<Str>, Vec<ListedAlert<'a>>) {
    let changing = selected.iter().filter(|listed| listed.acknowledged_by.is_some() == is_undo);
    let ids: BTreeSet<Str> = changing.map(|listed| listed.alert.id.clone()).collect();
    let keys: BTreeSet<_> = selected.iter().map(|listed| listed.alert.key()).collect();
    let is_other = |listed: &&ListedAlert<'_>| {
        ids.contains(&listed.alert.id) && !keys.contains(&listed.alert.key())
    };
    let others = firing.iter().filter(is_other).copied().collect();
    (ids, others)
}

impl Submitted<'_> {
    pub(super) fn needs_question(&self, others: &[ListedAlert<'_>]) -> bool {
        !others.is_empty() && self.fields.get("confirmed").is_empty()
    }

    /// A page that says why the form didn't have its full effect.
    pub(super) async fn notice(&self, app: &App, title: &str, reason: Html) -> PageResult {
        let content = html! {
            h1 { (title) }
            (reason)
            p .buttons data-posted { a .button .primary href=(self.back) { "Continue" } }
        };
        layout::page(app, self.viewer, Tab::Alerts, title, content).await
    }

    /// A page that offers to send the form again, and to include these alerts.
    pub(super) async fn question(&self, app: &App, others: &[ListedAlert<'_>]) -> PageResult {
        let again = self.fields.pairs().map(|(name, value)| (name, value.to_owned()));
        let title = format!("This also affects {}", count(others.len(), "other alert"));
        let content = html! {
            h1 { (title) }
            p { "These alerts have the same ID as one you selected. To tell them apart, give each rule its own " code { ".id()" } "." }
            ul .rows .card { @for listed in others.iter().take(PAGE_ROWS) { (alert_row(listed, clock::now())) } }
            form .buttons method="post" action=(self.action) data-posted {
                (form::hidden_fields(&again.collect::<Vec<_>>()))
                button .button .primary name="confirmed" value="true" { "Include them" }
                a .button href=(self.back) { "Cancel" }
            }
        };
        layout::page(app, self.viewer, Tab::Alerts, &title, content).await
    }
}
