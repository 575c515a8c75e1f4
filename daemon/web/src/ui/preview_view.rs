//! `/ui/preview?id=…`: an editor for a task, beside what the change would have done.
//!
//! The response to the form lasts as long as the preview. It begins with comments such as
//! `<!--40%-->`, which `preview.js` shows as progress, and ends with the page. Closing the
//! connection cancels the preview. So no member keeps a job, and any load balancer will do.

mod chart;
mod editor;
mod files;
mod results;
mod vars;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use app::App;
use axum::Extension;
use axum::body::{Body, Bytes, to_bytes};
use axum::response::{IntoResponse as _, Response};
use futures::stream;
use host::access::auth::exec_permission::HostRight;
use host::access::auth::permissions::Caller;
use host::system::audit;
use maud::{Markup, html};
use rules::preview::Preview;
use rules::preview::draft::{Mistake, Place};
use runtime::definition::TaskDefinition;
use tokio::task::block_in_place;
use tokio::time::timeout;

use self::editor::Editor;
use super::layout::{self, Tab, task_address};
use super::text::{LINE, NAME, PARAGRAPH, cut};
use super::{PageResult, form, with_headers};
use crate::api::AppState;
use crate::api::request::Params;
use crate::api::response::{ApiError, Streamed};

const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

struct View {
    app: Arc<App>,
    task: TaskDefinition,
    editor: Editor,
    token: Markup,
}

pub(super) async fn show(app: AppState, caller: Extension<Caller>, params: Params) -> PageResult {
    let hint = html! {
        p .card .empty { "Change a variable or the script, and see what the task would have sent." }
    };
    View::open(app.0, &caller, &params).await?.render(None, hint).await
}

pub(super) async fn run(
    app: AppState,
    caller: Extension<Caller>,
    right: Extension<HostRight>,
    params: Params,
    body: Bytes,
) -> PageResult {
    let fields = form::read(&app, &caller, &body).await?;
    let mut view = View::open(app.0, &caller, &params).await?;
    match view.start(&fields, &right).await {
        Ok((preview, files)) => Ok(view.follow(preview, files)),
        Err(mistake) => view.render_failure(&mistake).await,
    }
}

impl View {
    async fn open(app: Arc<App>, caller: &Caller, params: &Params) -> PageResult<Self> {
        let missing = || ApiError::missing("no such task");
        let (task, _) = app.tasks.task(params.get("id")).ok_or_else(missing)?;
        audit::record_read([rpc::SpecKey::task(&task.id)]);
        let editor = block_in_place(|| Editor::of(&app.tasks, &task));
        let token = form::token_field(&app, caller).await?;
        Ok(Self { app, task, editor, token })
    }

    /// Starts the preview of a submitted form. Also returns the card with the text for Git.
    async fn start(
        &mut self,
        fields: &Params,
        right: &HostRight,
    ) -> Result<(Preview, Markup), Mistake> {
        let Self { app, task, editor, .. } = self;
        let draft = block_in_place(|| editor.read(fields, &app.tasks, task, right))?;
        let files = files::render(task, &draft.task);
        Ok((app.previews.start(task.clone(), draft, editor.length).await?, files))
    }

    fn follow(self, preview: Preview, files: Markup) -> Response {
        let chunks = stream::unfold(Some((self, preview, files)), |running| async {
            let (view, mut preview, files) = running?;
            let Ok(result) = timeout(PROGRESS_INTERVAL, &mut preview.result).await else {
                let comment = format!("<!--{}%-->\n", *preview.progress.borrow());
                return Some((
                    Ok::<_, Infallible>(Bytes::from(comment)),
                    Some((view, preview, files)),
                ));
            };
            let page = match result.map_err(Mistake::general).flatten() {
                Ok(outcome) => {
                    let results = block_in_place(|| results::render(&outcome));
                    let error = results::first_error(&outcome.draft);
                    view.render(error.as_ref(), html! { (results) (files) }).await
                }
                Err(mistake) => view.render_failure(&mistake).await,
            };
            let page = to_bytes(page.into_response().into_body(), usize::MAX).await;
            Some((Ok(page.expect("a page is in memory")), None))
        });
        let response = with_headers("text/html; charset=utf-8", Body::from_stream(chunks));
        // Without this header, nginx would hold back the progress.
        (Extension(Streamed), [("x-accel-buffering", "no")], response).into_response()
    }

    async fn render_failure(&self, mistake: &Mistake) -> PageResult {
        let notice = html! {
            @if mistake.place == Place::General {
                p #mistake .notice .critical .sentence { (cut(&mistake.text, PARAGRAPH)) }
            } @else {
                p .card .empty { "Correct " a href="#mistake" { "the mistake" } ", and try again." }
            }
        };
        self.render(Some(mistake), notice).await
    }

    async fn render(&self, mistake: Option<&Mistake>, results: Markup) -> PageResult {
        let id = &self.task.id;
        let content = html! {
            div .heading {
                div {
                    h1 { "Preview of " (cut(id, LINE)) }
                    p .meta { "It runs on past data from InfluxDB. Nothing is saved or sent." }
                }
                a .button href=(task_address(id)) { "Back to the task" }
            }
            div .columns .editor-first {
                (self.editor.render(&self.task, &self.token, mistake))
                section #results aria-label="Results" tabindex="-1" { (results) }
            }
            script src="preview.js" defer {}
        };
        layout::page(&self.app, Tab::Tasks, &format!("Preview of {}", cut(id, NAME)), content).await
    }
}
