//! A body that was written with `Content-Encoding: gzip`.

use std::io::{self, Read as _};

use flate2::read::MultiGzDecoder;

use crate::access::listener::BODY_LIMIT;

#[derive(Debug, thiserror::Error)]
pub(crate) enum GzipError {
    #[error("the unpacked body is larger than {BODY_LIMIT} bytes; send less at once")]
    TooLarge,
    #[error("gzip: {0}")]
    Damaged(#[from] io::Error),
}

/// Decompresses up to the body limit, because a small body can expand enormously.
pub(super) fn decompress(body: &[u8]) -> Result<Vec<u8>, GzipError> {
    let mut lines = Vec::with_capacity(body.len().saturating_mul(4).min(BODY_LIMIT));
    MultiGzDecoder::new(body).take(BODY_LIMIT as u64 + 1).read_to_end(&mut lines)?;
    if lines.len() > BODY_LIMIT {
        return Err(GzipError::TooLarge);
    }
    Ok(lines)
}
