//! `GET /logs`: lines of the log as they are written, until the client leaves.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, Uri, header};
use hyper::body::{Body, Frame};
use tokio::sync::mpsc;

use super::answer::{Refusal, Reply, stream};
use super::lists::query_of;
use crate::app::App;
use crate::logging::{Filter, Format};

/// `GET /logs?FIELD=VALUE…`
pub(crate) async fn follow(State(app): State<Arc<App>>, headers: HeaderMap, uri: Uri) -> Reply {
    let query = query_of(&uri);
    let is_repeated = |(n, (name, _)): (usize, &(String, String))| {
        query[..n].iter().any(|(before, _)| before == name)
    };
    if query.iter().enumerate().any(is_repeated) {
        return Err(Refusal::bad("query params cannot contain duplicate params"));
    }
    // Those are a login.
    let fields = query.into_iter().filter(|(name, _)| !matches!(name.as_str(), "u" | "p"));
    let accepted = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok());
    let (format, content_type) = match accepted {
        Some("application/json") => (Format::Json, "application/json; charset=utf-8"),
        _ => (Format::Logfmt, "application/logfmt; charset=utf-8"),
    };
    let filter = Filter::new(fields.collect());
    Ok(stream(content_type, Lines(app.log.follow(format, filter))))
}

/// Lines as they come.
struct Lines(mpsc::Receiver<String>);

impl Body for Lines {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, io::Error>>> {
        let frame = |line: String| Ok(Frame::data(Bytes::from(line)));
        self.0.poll_recv(cx).map(|line| line.map(frame))
    }
}
