//! Sends data over a new TCP connection.

use connect::Guard;
use notify::Outcome;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{ATTEMPT_LIMIT, retryable, within};

/// Bytes of an unexpected response to include in the error.
const RESPONSE_LIMIT: usize = 512;

/// Connects, writes the data and closes. If `answer` is given, the peer must respond with it.
pub(super) async fn attempt(
    address: &str,
    guard: &Guard,
    data: &[u8],
    answer: Option<&str>,
) -> Outcome {
    let failed = |e: std::io::Error| retryable(format!("failed to send event to {address}: {e}"));
    within(ATTEMPT_LIMIT, async {
        let mut stream = guard.connect(address).await.map_err(failed)?;
        stream.write_all(data).await.map_err(failed)?;
        stream.flush().await.map_err(failed)?;
        if let Some(answer) = answer {
            // The peer may keep the connection open after its response.
            let mut response = vec![0; answer.len()];
            stream.read_exact(&mut response).await.map_err(failed)?;
            if response != answer.as_bytes() {
                let mut more = [0; RESPONSE_LIMIT];
                let read = stream.read(&mut more).await.map_err(failed)?;
                response.extend_from_slice(&more[..read]);
                let response = String::from_utf8_lossy(&response);
                let text = format!("{address} responded {:?}, expected {answer}", response.trim());
                return Err(retryable(text));
            }
        }
        stream.shutdown().await.map_err(failed)
    })
    .await
}
