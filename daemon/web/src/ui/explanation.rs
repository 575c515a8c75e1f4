//! The card on a task's page that answers "why did it not fire?" for a series.

use app::App;
use app::explain::explain;
use client::explain::{Cause, Explanation, Verdict, split_times};
use maud::{Markup, html};

use super::layout::card;
use super::text::{LINE, PARAGRAPH, address, cut, moment};
use crate::api::explain::{parse_tags, parse_wait};
use crate::api::request::Params;
use crate::api::response::ApiResult;

/// How long the link "Wait for …" waits: longer than Telegraf's default interval, and shorter than
/// the time limit in `page.js`.
const WAIT: &str = "12s";

/// The form, and the answer if there is one.
pub(super) fn explanation_card(params: &Params, answer: &Markup) -> Markup {
    let content = html! {
        form #explain action="explain" {
            input type="hidden" name="id" value=(params.get("id"));
            label {
                span .label { "Tags of a series" }
                input name="tags" value=(cut(params.get("tags"), PARAGRAPH)) placeholder="host=db1, path=/"
                    autocapitalize="off" autocomplete="off";
            }
            p { button .button { "Explain" } }
        }
        (answer)
    };
    card("Why did it fire, or not?", &content)
}

/// Only for callers with the permission `api`.
pub(super) async fn answer(app: &App, params: &Params) -> Markup {
    let Explanation { verdict, series, notes, waits_for, .. } = match ask(app, params).await {
        Ok(explanation) => explanation,
        Err(error) => return html! { p .notice .critical .sentence { (cut(&error.text, LINE)) } },
    };
    let longer = [("id", params.get("id")), ("tags", params.get("tags")), ("wait", WAIT)];
    html! {
        div #explanation {
            @if series.is_empty() { (notice(&verdict)) }
            @for series in series.iter().rev() {
                h3 { (cut(&series.tags, LINE)) }
                (notice(&series.verdict))
                dl .pairs {
                    @for step in &series.steps {
                        dt { (step.place) }
                        dd { code { (cut(&step.subject, LINE)) } " " (with_times(&step.result)) }
                    }
                }
            }
            @for note in &notes { p .meta { (with_times(note)) } }
            @if let Some(missing) = waits_for {
                p { a href=(address("explain", longer)) { "Wait for " (missing) } }
            }
        }
    }
}

async fn ask(app: &App, params: &Params) -> ApiResult<Explanation> {
    let terms = params.get("tags").split(',').map(str::trim).filter(|term| !term.is_empty());
    let selected = parse_tags(terms)?;
    let wait = parse_wait(params.get("wait"))?;
    Ok(explain(app, params.get("id"), selected, wait, None).await?)
}

fn notice(Verdict { cause, answer }: &Verdict) -> Markup {
    let tone = match cause {
        Cause::WithinLimit => "ok",
        Cause::Error | Cause::NotRunning | Cause::NotDelivered | Cause::NoHandler => "critical",
        _ => "warning",
    };
    html! { p .notice .(tone) { (with_times(answer)) } }
}

fn with_times(text: &str) -> Markup {
    let text = cut(text, PARAGRAPH);
    html! {
        @for (piece, time) in split_times(&text) {
            (piece)
            @if let Some(time) = time { (moment(time)) }
        }
    }
}
