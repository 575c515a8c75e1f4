//! Connections that carry small messages without HTTP: a request, its response, the next request.
//!
//! Members forward small writes in this way, because HTTP/2 would cost more than their points. A
//! message is its length in four bytes, big-endian, and then its content.

use std::io::{self, ErrorKind};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// Selects such a connection in the TLS handshake (ALPN). Only the RPC port offers it.
pub const PROTOCOL: &[u8] = b"kapacitor-write";

/// Maximum size of the content of a message.
pub const MAX_BYTES: usize = 64 << 10;

/// The server closes a connection on which no request comes for this long.
pub const IDLE_TIME: Duration = Duration::from_mins(1);

/// Sends a message in one piece, so that it usually takes one packet.
///
/// # Errors
/// The stream's error. Part of the message may have been sent, so the stream cannot be used again.
pub async fn send(stream: &mut (impl AsyncWrite + Unpin), content: &[u8]) -> io::Result<()> {
    let length = (content.len() as u32).to_be_bytes();
    stream.write_all(&[&length, content].concat()).await?;
    stream.flush().await
}

/// Reads the next message.
///
/// # Errors
/// [`ErrorKind::InvalidData`] if the message exceeds [`MAX_BYTES`], or the stream's error if the
/// connection ends.
pub async fn receive(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let length = stream.read_u32().await? as usize;
    if length > MAX_BYTES {
        return Err(ErrorKind::InvalidData.into());
    }
    let mut content = vec![0; length];
    stream.read_exact(&mut content).await?;
    Ok(content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_message_that_is_too_large_or_cut_off_is_an_error() {
        for (mut bytes, expect) in [
            (&b"\0\0\0\x02abc"[..], Ok(b"ab".to_vec())),
            (b"\0\0\0\x04abc", Err(ErrorKind::UnexpectedEof)),
            (b"\0\x01\0\x01abc", Err(ErrorKind::InvalidData)),
        ] {
            assert_eq!(receive(&mut bytes).await.map_err(|error| error.kind()), expect);
        }
    }
}
