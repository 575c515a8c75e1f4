//! A local SOCKS5 proxy (RFC 1928) that enforces a [`Guard`] for the Kafka client, which
//! connects to any address that a broker advertises.

use std::io;

use connect::Guard;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// Runs until it is dropped.
pub(super) struct Relay {
    pub(super) address: String,
    _listener: JoinSet<()>,
}

impl Relay {
    /// Connects only to addresses that `guard` permits.
    pub(super) async fn start(guard: Guard) -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?.to_string();
        let mut task = JoinSet::new();
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                let guard = guard.clone();
                connections.spawn(async move { connect(client, &guard).await });
            }
        });
        Ok(Self { address, _listener: task })
    }
}

async fn connect(mut client: TcpStream, guard: &Guard) -> io::Result<()> {
    // Version, number of methods, and the only method: no authentication.
    client.read_exact(&mut [0; 3]).await?;
    client.write_all(&[5, 0]).await?;
    // Version, CONNECT, reserved, address type "domain name", and its length.
    let mut request = [0; 5];
    client.read_exact(&mut request).await?;
    let mut host = vec![0; usize::from(request[4])];
    client.read_exact(&mut host).await?;
    let port = client.read_u16().await?;
    let server = guard.connect(&format!("{}:{port}", String::from_utf8_lossy(&host))).await;
    if let Err(error) = &server {
        tracing::warn!(service = "kafka", %error, "failed to connect to a broker");
    }
    // Version, success or "not allowed", reserved, and an unused IPv4 address and port.
    let answer = [5, if server.is_ok() { 0 } else { 2 }, 0, 1, 0, 0, 0, 0, 0, 0];
    client.write_all(&answer).await?;
    copy_bidirectional(&mut client, &mut server?).await.map(drop)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rskafka::BackoffConfig;
    use rskafka::client::ClientBuilder;

    use super::*;

    /// The first byte that a local broker receives from a client when these networks are blocked.
    async fn asked(refused: &str) -> Option<u8> {
        let broker = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = broker.local_addr().expect("bound").to_string();
        let guard = Guard::parse(refused).expect("networks");
        let relay = Relay::start(guard).await.expect("it listens");
        let backoff = BackoffConfig { deadline: Some(Duration::ZERO), ..BackoffConfig::default() };
        let client = ClientBuilder::new(vec![address])
            .socks5_proxy(relay.address.clone())
            .backoff_config(backoff)
            .build();
        let request = async { broker.accept().await.expect("a connection").0.read_u8().await };
        tokio::select! {
            _ = client => None,
            first = request => first.ok(),
        }
    }

    #[tokio::test]
    async fn brokers_in_refused_networks_are_not_connected_to() {
        assert_eq!(asked("10.0.0.0/8").await, Some(0), "the length of a request");
        assert_eq!(asked("127.0.0.0/8").await, None);
    }
}
