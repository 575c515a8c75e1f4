//! Networking between members: gossip packets and streams on port 9090, calls on port 9091, and
//! probes of a joining member's addresses.

pub(crate) mod ask;
pub(crate) mod call;
pub(crate) mod credentials;
pub(crate) mod forward_writes;
pub(crate) mod gossip_tcp;
pub(crate) mod gossip_udp;
pub(crate) mod keys;
pub(crate) mod member_handle;
pub(crate) mod overrides;
pub(crate) mod probe;
pub(crate) mod remote_log;
pub(crate) mod seeds;

use std::io;
use std::net::SocketAddr;

/// Resolves `host:port` to its first address, preferring IPv4. The result is not cached.
pub(crate) async fn resolve(address: &str) -> io::Result<SocketAddr> {
    if let Ok(address) = address.parse() {
        return Ok(address);
    }
    let mut found: Vec<SocketAddr> = tokio::net::lookup_host(address).await?.collect();
    found.sort_by_key(SocketAddr::is_ipv6);
    found.first().copied().ok_or_else(|| io::Error::other(format!("{address} has no address")))
}
