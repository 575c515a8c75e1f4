//! `/ui/new-silence?edit=ID`: the fields that extend or edit a silence, and saving them.

use axum::Extension;
use axum::response::Redirect;
use maud::{Html, html};
use model::{Duration, Time};
use notify::{Silence, SilenceEdit};
use platform::access::auth::permissions::Caller;

use super::filter::parse_selector;
use super::new_silence_view::{parse_periods, parse_time};
use super::text::moment;
use super::{PageResult, form};
use crate::api::{AppState, silences};

/// The choices of the form, as hours and label.
const EXTENSIONS: [(i64, &str); 5] =
    [(0, "Keep"), (2, "2 hours"), (8, "8 hours"), (24, "1 day"), (7 * 24, "1 week")];

/// The fields for the times and the comment.
pub(super) fn fields(silence: &Silence, now: Time) -> Html {
    html! {
        input type="hidden" name="edit" value=(silence.id);
        fieldset {
            legend .label { "Ends " (moment(silence.end)) ". Extend by" }
            div .choices {
                @for (hours, label) in EXTENSIONS {
                    // The value is a time, so that a form that is sent twice extends only once.
                    @let end = silence.end.plus(Duration::from_secs(hours * 3600));
                    label {
                        input type="radio" name="end" value=(end.to_string()) checked[hours == 0];
                        span { (label) }
                    }
                }
            }
        }
        details #schedule {
            summary { "Edit schedule" }
            @if silence.begin > now {
                label { span .label { "Start (delay or time)" } input name="from" data-time placeholder=(silence.begin.to_string()) autocomplete="off"; }
            }
            label { span .label { "Only during" } input name="during" value=(silence.during.join("; ")) placeholder="Sun 02:00-04:00 Europe/Berlin" autocomplete="off"; }
            label { span .label { "End (delay or time)" } input name="until" data-time placeholder="30m or 2026-01-31T22:00:00Z" autocomplete="off"; }
        }
        label { span .label { "Reason (optional)" } input name="comment" value=(silence.comment) maxlength="250" autocomplete="off"; }
    }
}

/// `POST /ui/edit-silence`
pub(super) async fn save(
    app: AppState,
    caller: Extension<Caller>,
    body: form::Submission,
) -> PageResult<Redirect> {
    let fields = form::read(&app, &caller, &body).await?;
    let edit = SilenceEdit {
        selector: parse_selector(&fields)?,
        begin: parse_time(fields.get("from"))?,
        end: parse_time(fields.get("until"))?.or(parse_time(fields.get("end"))?),
        during: Some(parse_periods(fields.get("during"))),
        author: String::new(),
        comment: Some(fields.get("comment").trim().to_owned()),
    };
    silences::edit(&app, &caller, fields.get("edit").to_owned(), edit).await?;
    Ok(Redirect::to("silences"))
}
