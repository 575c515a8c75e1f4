//! The way of a request to its handler: the stages that all pass, and the router.
//!
//! Writes pass the same stages, but not the router. A fleet sends them hundreds of times a second,
//! and the router's layers would cost more than their points.

use std::future::ready;
use std::sync::Arc;

use app::App;
use app::status::problems::Problems;
use axum::extract::{DefaultBodyLimit, MatchedPath, Request, State};
use axum::http::{Extensions, HeaderMap, Method, Uri};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::{Extension, Router};
use futures::future::BoxFuture;
use platform::access::auth::permissions::{Caller, Needs};
use platform::access::listener::{BODY_LIMIT, Responder, bodies, unread_responses};
use tower_http::CompressionLevel;
use tower_http::compression::CompressionLayer;
use tower_http::compression::predicate::{Predicate as _, SizeAbove};

use super::external_path::{ExternalPath, Target};
use super::request::Params;
use super::response::{ApiError, Streamed};
use super::routes::{self, Route, RouteRules};
use super::{ErrorPage, alertmanager, frame, login, write};

/// With this header, a definition never gets the permission `exec`. `kapacitor import` sends it.
const DECLINES_EXEC: &str = "x-kapacitor-without-exec";

/// Serves the API, and the routes of the status page behind the same logins.
pub struct Api {
    external_path: ExternalPath,
    stages: Arc<Stages>,
    router: Arc<Router>,
}

impl Api {
    pub fn new(
        app: Arc<App>,
        problems: Arc<Problems>,
        page_routes: Vec<Route>,
        error_page: ErrorPage,
    ) -> Self {
        let is_buffered =
            |_, _, _: &HeaderMap, marks: &Extensions| marks.get::<Streamed>().is_none();
        let has_body = SizeAbove::new(1);
        let gzip = CompressionLayer::new().gzip(true).quality(CompressionLevel::Fastest);
        let mut all = routes::all();
        all.extend(page_routes);
        let paths = all.iter().map(|route| &*route.path);
        let external_path = ExternalPath::new(&app.config.http.external_path, paths);
        let stages =
            Arc::new(Stages { app: app.clone(), rules: RouteRules::from_routes(&all), error_page });
        let router = all
            .into_iter()
            .fold(Router::new(), |router, route| router.route(&route.path, route.handler))
            .fallback(async |method: Method, uri: Uri| alertmanager::no_route(&method, &uri))
            .method_not_allowed_fallback(frame::other_method)
            .layer(Extension(problems))
            .layer(DefaultBodyLimit::max(BODY_LIMIT))
            .layer(from_fn_with_state(stages.clone(), routed))
            .layer(gzip.compress_when(has_body.and(is_buffered)))
            .with_state(app);
        Self { external_path, stages, router: Arc::new(router) }
    }
}

impl Responder for Api {
    fn respond(self: Arc<Self>, mut request: Request) -> BoxFuture<'static, Response> {
        match self.external_path.target(request.uri()) {
            Target::Unchanged => {}
            Target::Stripped(uri) => *request.uri_mut() = uri,
            // A browser that logged in here would send its password to all paths of the host.
            Target::Redirect(location) => {
                let handler = move |_, _| ready(Redirect::temporary(&location).into_response());
                return Box::pin(
                    async move { self.stages.run(Needs::Nothing, request, handler).await },
                );
            }
        }

        let Some(needs) = routes::needs_of_write(request.method(), request.uri().path()) else {
            return self.router.clone().respond(frame::without_preview(request));
        };
        Box::pin(async move {
            let app = State(self.stages.app.clone());
            let handler = |caller, request| write::write(app, Extension(caller), request);
            self.stages.run(needs, request, handler).await
        })
    }
}

struct Stages {
    app: Arc<App>,
    rules: RouteRules,
    error_page: ErrorPage,
}

impl Stages {
    /// Each stage may refuse the request, or change the response of the stages inside it.
    fn run<F: Future<Output = Response>>(
        &self,
        needs: Needs,
        request: Request,
        handler: impl FnOnce(Caller, Request) -> F,
    ) -> impl Future<Output = Response> {
        let app = &*self.app;
        frame::frame(app, self.error_page, request, move |request| {
            login::authorize(app, self.error_page, needs, request, move |caller, request| {
                unread_responses::limit(&app.unread, request, move |request| {
                    bodies::charge(&app.bodies, request, move |request| handler(caller, request))
                })
            })
        })
    }
}

/// Runs the stages once the router has chosen a route. Its handler can extract the [`Caller`], and
/// that caller's right to run programs.
async fn routed(State(stages): State<Arc<Stages>>, request: Request, next: Next) -> Response {
    let route = request.extensions().get::<MatchedPath>();
    let (needs, accepted) = stages.rules.find(request.method(), route.map(MatchedPath::as_str));
    let handler = |caller: Caller, mut request: Request| {
        let declines = request.headers().contains_key(DECLINES_EXEC);
        request.extensions_mut().insert(stages.app.exec_right.for_caller(&caller, declines));
        request.extensions_mut().insert(caller);
        let is_page = routes::is_page(request.uri().path()) && request.method() != Method::OPTIONS;
        let checked = match accepted {
            Some(accepted) => Params::from_uri(request.uri()).check(accepted),
            // This may be the address that a form is sent to.
            None if is_page => Err(ApiError::no_page()),
            None => Ok(()),
        };
        let error_page = stages.error_page;
        async move {
            match checked {
                Ok(()) => next.run(request).await,
                Err(error) if is_page => error_page(error),
                Err(error) => error.into_response(),
            }
        }
    };
    stages.run(needs, request, handler).await
}
