//! A body of line protocol, plain or in gzip: written to the HTTP API, or forwarded by another member.

use std::io::{self, Read as _};
use std::sync::Arc;

use model::line::LineErrors;
use rpc::{Write, WriteKind};

use super::ingest::Ingest;
use crate::access::listener::BODY_LIMIT;
use crate::access::listener::bodies::{Bodies, MAX_LINES, OVERLOADED};

/// A write that was refused as a whole.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteError {
    #[error("{OVERLOADED}")]
    Overloaded,
    #[error("more than {MAX_LINES} lines; send less at once")]
    TooManyLines,
    #[error("the unpacked body is larger than {BODY_LIMIT} bytes; send less at once")]
    TooLarge,
    #[error("gzip: {0}")]
    Gzip(io::Error),
    #[error(transparent)]
    Lines(#[from] LineErrors),
    #[error("database is required")]
    NoDatabase,
}

/// Passes the points of a write to the tasks of this member. Returns the number of points.
pub(crate) async fn take(
    bodies: &Arc<Bodies>,
    ingest: &Ingest,
    kind: WriteKind,
    write: Write,
) -> Result<usize, WriteError> {
    let Write { database, retention_policy, precision, time, packed, mut lines } = write;
    let mut _reserved = None;
    if packed {
        lines = decompress(&lines)?.into();
        _reserved = Some(bodies.reserve(lines.len()).ok_or(WriteError::Overloaded)?);
    }
    let _permit = bodies.admit_lines(&lines).await.ok_or(WriteError::TooManyLines)?;
    if database.is_empty() {
        Ingest::check(&lines)?;
        return Err(WriteError::NoDatabase);
    }
    Ok(ingest.write(kind, &database, &retention_policy, precision, time, lines).await?)
}

/// Decompresses gzip up to the body limit, because a small body can expand enormously.
fn decompress(body: &[u8]) -> Result<Vec<u8>, WriteError> {
    let mut lines = Vec::with_capacity(body.len().saturating_mul(4).min(BODY_LIMIT));
    let mut decoder = flate2::read::MultiGzDecoder::new(body).take(BODY_LIMIT as u64 + 1);
    decoder.read_to_end(&mut lines).map_err(WriteError::Gzip)?;
    if lines.len() > BODY_LIMIT {
        return Err(WriteError::TooLarge);
    }
    Ok(lines)
}
