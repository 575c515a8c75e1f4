//! Gossip push/pull over TCP: each side sends one length-prefixed message.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use platform::access::listener::{ClosedConnections, ConnectionLimiter};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::member_handle::MemberHandle;
use super::resolve;

/// Maximum message size, the same as in memberlist.
const MESSAGE_BYTES: usize = 20 << 20;

/// Larger messages are read one at a time, because the sender is not authenticated yet.
const SMALL_MESSAGE_BYTES: usize = 1 << 20;
static LARGE_MESSAGE: Semaphore = Semaphore::const_new(1);

/// Time limit from connecting to the end of the response.
const EXCHANGE_LIMIT: Duration = Duration::from_secs(10);

/// Maximum concurrent exchanges, the same as in memberlist. A new exchange evicts the oldest.
const MAX_EXCHANGES: usize = 128;

/// Serves push/pulls forever.
pub async fn serve(listener: TcpListener, member: MemberHandle, ended: Arc<ClosedConnections>) {
    let permits = ConnectionLimiter::new(MAX_EXCHANGES, ended);
    loop {
        let (stream, from) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(service = "gossip", %error, "failed to accept a stream");
                tokio::time::sleep(Duration::from_millis(50)).await;
                continue;
            }
        };
        let Some(permit) = permits.take(from.ip()).await else { continue };
        let member = member.clone();
        tokio::spawn(async move {
            let exchange = async {
                let mut stream = stream;
                let question = read(&mut stream).await?;
                // Close the stream if the member does not respond.
                let Ok(answer) = member.sync(from, question).await else { return Ok(()) };
                write(&mut stream, &answer).await
            };
            tokio::select! {
                done = timeout(EXCHANGE_LIMIT, exchange) => if let Ok(Err(error)) = done {
                    tracing::debug!(service = "gossip", %from, %error, "push/pull failed");
                },
                () = permit.lost() => {}
            }
        });
    }
}

/// Performs a push/pull. Returns the peer's address and its response.
///
/// # Errors
/// If the peer cannot be reached or breaks off, with [`io::ErrorKind::TimedOut`] if it takes too
/// long.
pub async fn exchange(address: &str, question: &[u8]) -> io::Result<(SocketAddr, Vec<u8>)> {
    let exchange = async {
        let peer = resolve(address).await?;
        let mut stream = TcpStream::connect(peer).await?;
        write(&mut stream, question).await?;
        Ok((peer, read(&mut stream).await?))
    };
    timeout(EXCHANGE_LIMIT, exchange).await?
}

async fn read(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let length = stream.read_u32().await? as usize;
    if length > MESSAGE_BYTES {
        let text = format!("message too large: {length} bytes, the limit is {MESSAGE_BYTES}");
        return Err(io::Error::new(io::ErrorKind::InvalidData, text));
    }
    let _turn = match length {
        ..=SMALL_MESSAGE_BYTES => None,
        _ => LARGE_MESSAGE.acquire().await.ok(),
    };
    // The length is untrusted, so allocate as the bytes arrive.
    let mut message = Vec::with_capacity(length.min(64 << 10));
    stream.take(length as u64).read_to_end(&mut message).await?;
    if message.len() < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(message)
}

async fn write(stream: &mut TcpStream, message: &[u8]) -> io::Result<()> {
    let length = u32::try_from(message.len()).map_err(|_| io::ErrorKind::InvalidInput)?;
    stream.write_u32(length).await?;
    stream.write_all(message).await?;
    stream.flush().await
}
