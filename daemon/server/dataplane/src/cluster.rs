//! Networking between members: gossip packets and streams on port 9090, calls on port 9091, and
//! probes of a joining member's addresses.

pub mod ask;
pub mod call;
pub mod credentials;
pub mod forward_writes;
pub mod gossip_tcp;
pub mod gossip_udp;
pub mod keys;
pub mod logins;
pub mod member_handle;
pub mod overrides;
pub mod probe;
pub mod remote_log;
pub mod seeds;
mod write_connections;

use std::io;
use std::net::SocketAddr;

/// Resolves `host:port` to its first address, preferring IPv4. The result is not cached.
///
/// # Errors
/// If the address is malformed, or its name does not resolve.
pub async fn resolve(address: &str) -> io::Result<SocketAddr> {
    if let Ok(address) = address.parse() {
        return Ok(address);
    }
    let mut found: Vec<SocketAddr> = tokio::net::lookup_host(address).await?.collect();
    found.sort_by_key(SocketAddr::is_ipv6);
    found
        .first()
        .copied()
        .ok_or_else(|| io::Error::other(format!("{address} did not resolve to an IP address")))
}
