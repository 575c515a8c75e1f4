//! Networks that this process must not connect to (`-blacklist-cidrs`).

use std::io;
use std::net::SocketAddr;

use ipnet::IpNet;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use tokio::net::{TcpStream, lookup_host};

/// The meaning of `private`: loopback, link-local, private, shared and unique-local ranges, and the unspecified
/// addresses.
const PRIVATE: &str = "0.0.0.0/8,100.64.0.0/10,::/128,127.0.0.0/8,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,\
                       169.254.0.0/16,::1/128,fe80::/10,fc00::/7";

/// Blocks connections to some networks. The check runs after name resolution. Callers can also check an address in
/// advance, to report that a request will never succeed.
#[derive(Clone, Debug, Default)]
pub struct Guard(Vec<IpNet>);

impl Guard {
    /// Parses a comma-separated list of ranges such as `10.0.0.0/8`. The word `private` stands for all private ranges.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.replace("private", PRIVATE);
        let ranges = text.split(',').map(str::trim).filter(|range| !range.is_empty());
        let parse =
            |range: &str| range.parse().map_err(|_| format!("invalid CIDR address: {range}"));
        Ok(Self(ranges.map(parse).collect::<Result<_, _>>()?))
    }

    /// True if no network is blocked.
    pub fn is_open(&self) -> bool {
        self.0.is_empty()
    }

    /// Fails if the URL's host is in a blocked network.
    pub async fn check_url(&self, url: &str) -> Result<(), String> {
        if self.is_open() {
            return Ok(());
        }
        let url = Url::parse(url).map_err(|e| format!("invalid URL: {e}"))?;
        let port = url.port_or_known_default().unwrap_or_default();
        self.check_address(&format!("{}:{port}", url.host_str().unwrap_or_default())).await
    }

    /// Fails if any address of `host:port` is in a blocked network, because the connection could use any of them.
    pub async fn check_address(&self, address: &str) -> Result<(), String> {
        if self.is_open() {
            return Ok(());
        }
        match self.look_up(address).await {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Err(error.to_string()),
            // A name that does not resolve now may resolve later, or at a proxy.
            _ => Ok(()),
        }
    }

    /// Resolves `host:port`. Fails if any of its addresses is blocked.
    pub async fn look_up(&self, address: &str) -> io::Result<Vec<SocketAddr>> {
        let found: Vec<SocketAddr> = lookup_host(address).await?.collect();
        let is_blocked = |to: &&SocketAddr| {
            let ip = to.ip().to_canonical();
            self.0.iter().any(|network| network.contains(&ip))
        };
        match found.iter().find(is_blocked) {
            None => Ok(found),
            Some(to) => {
                let text =
                    format!("{address} ({}) is in a network blocked by -blacklist-cidrs", to.ip());
                Err(io::Error::new(io::ErrorKind::PermissionDenied, text))
            }
        }
    }

    /// Connects to `host:port`.
    pub async fn connect(&self, address: &str) -> io::Result<TcpStream> {
        TcpStream::connect(&*self.look_up(address).await?).await
    }
}

/// Resolves names for HTTP clients.
impl Resolve for Guard {
    fn resolve(&self, name: Name) -> Resolving {
        let guard = self.clone();
        Box::pin(async move {
            let found = guard.look_up(&format!("{}:0", name.as_str())).await?;
            let found: Addrs = Box::new(found.into_iter());
            Ok(found)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn refused_networks_are_not_connected_to() {
        let guard = Guard::parse("private, 8.8.8.0/24").expect("networks");
        for host in [
            "0.0.0.0",
            "[::]",
            "[::ffff:0.0.0.0]",
            "100.64.1.1",
            "127.1.2.3",
            "2130706433",
            "10.1.2.3",
            "172.31.0.1",
            "[::1]",
            "[fd00::1]",
            "8.8.8.8",
            "[::ffff:10.0.0.1]",
            "localhost",
        ] {
            let refused = guard.check_url(&format!("http://{host}/x")).await.expect_err(host);
            assert!(refused.contains("-blacklist-cidrs"), "{refused}");
        }
        for host in ["1.1.1.1", "172.32.0.1", "[2001:db8::1]", "8.8.9.8"] {
            assert_eq!(guard.check_url(&format!("http://{host}/x")).await, Ok(()), "{host}");
        }
        let looked_up = guard.resolve("localhost".parse().expect("a name")).await;
        assert!(looked_up.err().expect("refused").to_string().contains("-blacklist-cidrs"));
        assert!(guard.connect("127.0.0.1:9").await.is_err_and(|e| e.to_string().contains("cidrs")));
        assert_eq!(Guard::default().check_address("127.1.2.3:7").await, Ok(()));
        for range in ["10.0.0.0/33", "10/8", "10.0.0.1"] {
            assert_eq!(Guard::parse(range).err(), Some(format!("invalid CIDR address: {range}")));
        }
    }
}
