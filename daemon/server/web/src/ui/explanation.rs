//! The card on a task's page that answers "why did it fire, or not?" for a series or an alert.

use app::App;
use client::explain::{Cause, Explanation, Verdict, split_times};
use maud::{Html, html};
use platform::access::auth::permissions::{Caller, Needs};

use super::layout::card;
use super::text::{LINE, PARAGRAPH, address, cut, moment};
use super::time_field;
use super::viewer::Viewer;
use crate::api::explain::{self, parse_at};
use crate::api::request::Params;
use crate::api::response::ApiResult;

/// How long the link "Wait for …" waits: longer than Telegraf's default interval, and shorter than
/// the time limit in `page.js`.
const WAIT: &str = "12s";

/// How a field of the type `datetime-local` holds a time.
const FIELD_FORMAT: &str = "%Y-%m-%dT%H:%M:%S";

/// The form, and the answer if there is one.
pub(super) fn explanation_card(
    caller: &Caller,
    task: &str,
    params: &Params,
    answer: &Html,
) -> Html {
    let at = parse_at(&asked_time(params)).ok().flatten();
    let at = at.map(|at| at.to_timestamp().strftime(FIELD_FORMAT).to_string());
    let may_see_series = caller.has(Needs::Api);
    let content = html! {
        (answer)
        form #explain action="explain" {
            input type="hidden" name="task" value=(task);
            @if may_see_series {
                label {
                    span .label { "Matchers" }
                    input name="tags" value=(cut(params.get("tags"), PARAGRAPH)) placeholder="host=db1 path=/var*"
                        autocapitalize="off" autocomplete="off";
                }
            }
            label {
                span .label { @if may_see_series { "Or an alert ID" } @else { "Alert ID" } }
                input name="alert" value=(cut(params.get("alert"), PARAGRAPH)) required[!may_see_series]
                    autocapitalize="off" autocomplete="off";
            }
            label {
                span .label { "Time in the past (optional)" (time_field::zone_note()) }
                input type="datetime-local" step="1" name="at" data-time value=[at];
            }
            p { button .button { "Explain" } }
        }
    };
    card("Why did or didn't it fire?", &content)
}

pub(super) async fn ask(app: &App, caller: &Caller, params: &Params) -> ApiResult<Explanation> {
    let matchers = Some(params.get("tags").trim()).filter(|text| !text.is_empty());
    let matchers = Vec::from_iter(matchers.map(|text| ("match", text)));
    explain::ask(app, caller, params, matchers, &asked_time(params)).await
}

/// The time that the date picker has sent, or else the text of the address, such as `3h`.
fn asked_time(params: &Params) -> String {
    let text = params.get("at");
    time_field::parse(text).map_or_else(|| text.to_owned(), |time| time.to_string())
}

pub(super) fn answer(viewer: &Viewer, params: &Params, result: &ApiResult<Explanation>) -> Html {
    let Explanation { task, verdict, series, notes, waits_for } = match result {
        Ok(explanation) => explanation,
        Err(error) => {
            return html! { p #explanation .notice .critical .sentence { (cut(&error.text, LINE)) } };
        }
    };
    let longer = [
        ("task", &**task),
        ("tags", params.get("tags")),
        ("alert", params.get("alert")),
        ("wait", WAIT),
    ];
    html! {
        div #explanation {
            (notice(verdict))
            @for (index, series) in series.iter().enumerate() {
                h3 { (cut(&series.tags, LINE)) }
                @if index > 0 { (notice(&series.verdict)) }
                dl .pairs {
                    @for step in &series.steps {
                        dt { (step.place) }
                        dd { code { (cut(&step.subject, LINE)) } " " (with_times(&step.result)) }
                    }
                }
            }
            @for note in notes { p .meta .sentence { (with_times(note)) } }
            @if let Some(missing) = waits_for {
                p { a href=(address("explain", longer)) { "Wait for " (missing) } }
            }
            @if !viewer.caller.has(Needs::Api) { p { (viewer.login_link(Needs::Api, "see the cause")) } }
        }
    }
}

fn notice(Verdict { cause, answer, details, .. }: &Verdict) -> Html {
    let tone = match cause {
        Cause::WithinLimit => "ok",
        Cause::Error | Cause::NotRunning | Cause::NotDelivered | Cause::NoHandler => "critical",
        _ => "warning",
    };
    html! {
        p .notice .(tone) { (with_times(answer)) }
        @for detail in details { p { (with_times(detail)) } }
    }
}

fn with_times(text: &str) -> Html {
    let text = cut(text, PARAGRAPH);
    html! {
        @for (piece, time) in split_times(&text) {
            (piece)
            @if let Some(time) = time { (moment(time)) }
        }
    }
}
