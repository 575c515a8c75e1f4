//! A shortcut for small writes: one [`framed`] connection to each member.
//!
//! The task of the write uses the socket itself, so no other task has to wake up. Whenever that is
//! not possible at once, or fails, the write takes the way of all other calls, which also reports
//! the errors.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use platform::access::listener::framed;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// A connection that was idle for this long is replaced, before the server or a firewall drops it.
const MAX_IDLE: Duration = Duration::from_secs(framed::IDLE_TIME.as_secs() / 2);
/// A connection that has been in use or opening for this long counts as lost. So this is also the
/// least time between two attempts to connect.
const MAX_BUSY: Duration = Duration::from_secs(5);

type Stream = Box<TlsStream<TcpStream>>;

pub(super) struct WriteConnections {
    tls: TlsConnector,
    by_address: Mutex<BTreeMap<String, Slot>>,
}

struct Slot {
    /// `None` while it is opening or in use, and after it has failed.
    stream: Option<Stream>,
    expires: Instant,
}

impl WriteConnections {
    pub(super) fn new(mut tls: rustls::ClientConfig) -> Self {
        tls.alpn_protocols = vec![framed::PROTOCOL.to_vec()];
        Self { tls: Arc::new(tls).into(), by_address: Mutex::default() }
    }

    /// Sends an encoded write, and returns the response. Returns `None` if the caller must send it
    /// over HTTP. The member may then get it twice, like a write that its writer repeats.
    pub(super) async fn exchange(
        self: &Arc<Self>,
        address: &str,
        request: &[u8],
    ) -> Option<Vec<u8>> {
        if request.len() > framed::MAX_BYTES {
            return None;
        }
        let mut stream = self.take(address)?;
        framed::send(&mut stream, request).await.ok()?;
        let response = framed::receive(&mut stream).await.ok()?;
        self.put(address, stream);
        Some(response)
    }

    /// Takes the idle connection to a member. If it has none at all, opens one for later writes.
    fn take(self: &Arc<Self>, address: &str) -> Option<Stream> {
        let now = Instant::now();
        let busy = Slot { stream: None, expires: now + MAX_BUSY };
        let mut slots = self.by_address.lock();
        slots.retain(|_, slot| now < slot.expires);
        if let Some(slot) = slots.get_mut(address) {
            let stream = slot.stream.take()?;
            *slot = busy;
            return Some(stream);
        }

        slots.insert(address.to_owned(), busy);
        let this = self.clone();
        let address = address.to_owned();
        tokio::spawn(async move {
            if let Ok(Ok(stream)) = timeout(MAX_BUSY, this.connect(&address)).await {
                this.put(&address, stream);
            }
        });
        None
    }

    fn put(&self, address: &str, stream: Stream) {
        if let Some(slot) = self.by_address.lock().get_mut(address) {
            *slot = Slot { stream: Some(stream), expires: Instant::now() + MAX_IDLE };
        }
    }

    async fn connect(&self, address: &str) -> io::Result<Stream> {
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        // A write that has timed out in a partition must not be delivered when that ends.
        socket2::SockRef::from(&socket).set_linger(Some(Duration::ZERO))?;
        // The certificate of a member proves a key, so any name will do.
        let name = socket.peer_addr()?.ip().into();
        Ok(Box::new(self.tls.connect(name, socket).await?))
    }
}
