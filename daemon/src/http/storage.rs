//! `/storage`: a copy of all that the member keeps, made while it runs; and its stores, as the original lists them.

use std::fs::File;
use std::io::{self, Read as _};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::Extension;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderValue, header};
use hyper::body::{Body, Frame, SizeHint};
use serde::Deserialize;
use serde_json::json;

use super::answer::{Refusal, Reply, no_content, ok, stream};
use super::cluster;
use super::recordings::decode;
use crate::app::App;
use crate::auth::access::Caller;
use crate::link::Link;

/// Bytes that are read at once.
const CHUNK: usize = 64 << 10;

const STORES: [&str; 6] = ["handler-specs", "load", "overrides", "recordings", "replays", "tasks"];

/// `GET /storage/backup`
pub(crate) async fn backup(
    State(app): State<Arc<App>>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
) -> Reply {
    // It holds the keys and passwords of the cluster.
    cluster::check(&app, &caller, &headers).await?;
    let failed = |error: &dyn std::fmt::Display| Refusal::failed(format!("no backup: {error}"));
    let file = tokio::task::block_in_place(|| app.tasks.store().back_up());
    let file = file.map_err(|e| failed(&e))?;
    let left = file.metadata().map_err(|e| failed(&e))?.len();
    let mut response = stream("application/octet-stream", FileBody { file, left });
    let name = HeaderValue::from_static("attachment; filename=\"kapacitor.redb\"");
    response.headers_mut().insert(header::CONTENT_DISPOSITION, name);
    Ok(response)
}

/// `GET /storage/stores`
pub(crate) async fn stores() -> Reply {
    let store = |name: &&str| json!({"link": Link::to(format_args!("/storage/stores/{name}")), "name": name});
    let stores: Vec<_> = STORES.iter().map(store).collect();
    Ok(ok(&json!({"link": Link::to("/storage/stores"), "storage": stores})))
}

#[derive(Deserialize)]
struct Change {
    action: String,
}

/// `POST /storage/stores/NAME {"action": "rebuild"}`: recordings are looked for again; the others have no index that
/// could be wrong.
pub(crate) async fn change(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    body: Bytes,
) -> Reply {
    if !STORES.contains(&name.as_str()) {
        return Err(Refusal::missing(format!("unknown storage {name:?}")));
    }
    let wrong = |why| Refusal::bad(format!("failed to unmarshal storage action {why}"));
    let Change { action } = decode(&body).map_err(wrong)?;
    if action != "rebuild" {
        return Err(wrong(format!("unknown StorageAction {action}")));
    }
    if name == "recordings" {
        tokio::task::block_in_place(|| app.recordings.look_for_files())
            .map_err(crate::tasks::Refused::from)?;
    }
    Ok(no_content())
}

/// A file that is sent as it is read.
struct FileBody {
    file: File,
    left: u64,
}

impl Body for FileBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, io::Error>>> {
        if self.left == 0 {
            return Poll::Ready(None);
        }
        let mut chunk = vec![0; CHUNK];
        // It was written a moment ago, so that memory still has it.
        Poll::Ready(Some(self.file.read(&mut chunk).and_then(|n| {
            if n == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            self.left -= (n as u64).min(self.left);
            chunk.truncate(n);
            Ok(Frame::data(chunk.into()))
        })))
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left)
    }
}
