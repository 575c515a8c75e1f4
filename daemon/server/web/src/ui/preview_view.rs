//! `/ui/preview?id=…`: an editor for a task, beside what the change would have done.
//! Without an id, it is the editor for a new rule.
//!
//! The response to the form lasts as long as the preview. It begins with comments such as
//! `<!--40%-->`, which `preview.js` shows as progress, and ends with the page. Closing the
//! connection cancels the preview. So no member keeps a job, and any load balancer will do.

pub(super) mod chart;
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
use dataplane::definition::TaskDefinition;
use futures::stream;
use maud::{Html, html};
use platform::access::auth::exec_permission::ExecRight;
use platform::system::audit;
use rules::preview::Preview;
use rules::preview::draft::{Mistake, Place};
use tokio::task::block_in_place;
use tokio::time::timeout;

use self::editor::Editor;
use super::layout::{self, Tab, task_address};
use super::text::{LINE, NAME, PARAGRAPH, cut};
use super::viewer::Viewer;
use super::{PageResult, form, with_headers};
use crate::api::AppState;
use crate::api::request::Params;
use crate::api::response::{ApiError, Streamed};

const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

struct View {
    app: Arc<App>,
    /// `None` for a new rule.
    task: Option<TaskDefinition>,
    editor: Editor,
    viewer: Viewer,
}

pub(super) async fn show(app: AppState, viewer: Viewer, params: Params) -> PageResult {
    let view = View::open(app.0, viewer, &params)?;
    let hint = match view.task {
        Some(_) => "Edit a variable or the script to see what the task would have sent.",
        None => "Write or paste a script to see what it would have sent.",
    };
    view.render(None, html! { p .card .empty { (hint) } }).await
}

pub(super) async fn run(
    app: AppState,
    viewer: Viewer,
    right: Extension<ExecRight>,
    params: Params,
    body: form::Submission,
) -> PageResult {
    let fields = form::read(&app, &viewer.caller, &body).await?;
    let mut view = View::open(app.0, viewer, &params)?;
    match view.start(&fields, &right).await {
        Ok((preview, files)) => Ok(view.follow(preview, files)),
        Err(mistake) => view.render_failure(&mistake).await,
    }
}

impl View {
    fn open(app: Arc<App>, viewer: Viewer, params: &Params) -> PageResult<Self> {
        let task = match params.get("id") {
            "" => None,
            id => Some(app.tasks.task(id).ok_or_else(|| ApiError::missing("no such task"))?.0),
        };
        audit::record_read(task.as_ref().map(|task| rpc::RegisterKey::task(&task.id)));
        let editor = block_in_place(|| Editor::new(&app.tasks, task.as_ref()));
        Ok(Self { app, task, editor, viewer })
    }

    /// Starts the preview of a submitted form. Also returns the card with the text for Git.
    async fn start(
        &mut self,
        fields: &Params,
        right: &ExecRight,
    ) -> Result<(Preview, Html), Mistake> {
        let Self { app, task, editor, .. } = self;
        let draft = block_in_place(|| editor.read(fields, &app.tasks, task.as_ref(), right))?;
        let files = files::render(task.as_ref(), &draft.task);
        let databases: Vec<_> = draft.task.dbrps.iter().map(|dbrp| &*dbrp.db).collect();
        audit::record("preview", format_args!("a rule on {}", databases.join(", ")));
        // A new rule is its own current version, so that it runs only once.
        let current = task.as_ref().unwrap_or(&draft.task).clone();
        Ok((app.previews.start(current, draft, editor.length).await?, files))
    }

    fn follow(self, preview: Preview, files: Html) -> Response {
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
                p .card .empty { "Fix " a href="#mistake" { "the error" } " and try again." }
            }
        };
        self.render(Some(mistake), notice).await
    }

    async fn render(&self, mistake: Option<&Mistake>, results: Html) -> PageResult {
        let task = self.task.as_ref();
        let title = |most| match task {
            Some(task) => format!("Preview of {}", cut(&task.id, most)),
            None => "Preview of a new rule".to_owned(),
        };
        let content = html! {
            div .heading {
                div {
                    h1 { (title(LINE)) }
                    p .meta { "The preview runs on historical data from InfluxDB. Nothing is saved or sent." }
                }
                @if let Some(task) = task { a .button href=(task_address(&task.id)) { "Back to task" } }
            }
            div .columns .editor-first {
                (self.editor.render(task, &self.viewer.token_field(), mistake))
                section #results aria-label="Results" tabindex="-1" { (results) }
            }
            script src="preview.js" defer {}
        };
        layout::page(&self.app, &self.viewer, Tab::Tasks, &title(NAME), content).await
    }
}
