//! The sockets of a member, bound before anything else starts.

use std::sync::Arc;

use anyhow::Context as _;
use gossip::Addresses;
use model::{ClusterId, MemberId};
use platform::config::Config;
use platform::config::address::Listen;
use rpc::ClusterState;
use tokio::net::{TcpListener, UdpSocket};

use super::Addrs;

/// Attempts to find a gossip port when the configured port is 0.
const PORT_TRIES: usize = 16;

pub(super) struct Sockets {
    pub(super) udp: Arc<UdpSocket>,
    pub(super) gossip: TcpListener,
    pub(super) rpc: TcpListener,
    pub(super) http: TcpListener,
}

impl Addrs {
    /// The addresses under which other members reach this one.
    pub(super) fn advertised(&self, config: &Config) -> Addresses {
        let host = &config.hostname;
        let gossip = &config.cluster;
        let rpc = &config.rpc;
        let api = &config.http;
        Addresses {
            gossip: gossip.bind.advertised(&gossip.advertise, host, self.gossip.port()).into(),
            rpc: rpc.bind.advertised(&rpc.advertise, host, self.rpc.port()).into(),
            api: api.bind.advertised(&api.advertise, host, self.http.port()).into(),
        }
    }

    /// Logs the addresses.
    pub(super) fn announce(&self, member: MemberId, cluster: ClusterId, state: ClusterState) {
        tracing::info!(
            service = "run",
            http = %self.http,
            rpc = %self.rpc,
            gossip = %self.gossip,
            %member,
            %cluster,
            %state,
            "listening"
        );
    }
}

impl Sockets {
    /// Binds all configured addresses. An error names the option.
    pub(super) async fn bind(config: &Config) -> anyhow::Result<Self> {
        let (gossip, udp) = bind_both(&config.cluster.bind).await?;
        Ok(Self {
            udp: Arc::new(udp),
            gossip,
            rpc: bind("[rpc] bind-address", &config.rpc.bind).await?,
            http: bind("[http] bind-address", &config.http.bind).await?,
        })
    }

    pub(super) fn addrs(&self) -> anyhow::Result<Addrs> {
        Ok(Addrs {
            gossip: self.gossip.local_addr()?,
            rpc: self.rpc.local_addr()?,
            http: self.http.local_addr()?,
        })
    }
}

/// Binds the same port for TCP and UDP. With port 0, retries if the chosen TCP port is in use for
/// UDP.
async fn bind_both(listen: &Listen) -> anyhow::Result<(TcpListener, UdpSocket)> {
    let mut tries = if listen.port == 0 { PORT_TRIES } else { 1 };
    loop {
        let tcp = bind("[cluster] bind-address", listen).await?;
        let at = tcp.local_addr()?;
        tries -= 1;
        match UdpSocket::bind(at).await {
            Ok(udp) => return Ok((tcp, udp)),
            Err(_) if tries > 0 => {}
            Err(error) => {
                let text = format!("[cluster] bind-address: failed to listen on UDP {at}");
                return Err(error).context(text);
            }
        }
    }
}

async fn bind(option: &str, listen: &Listen) -> anyhow::Result<TcpListener> {
    let mut last = None;
    for candidate in listen.candidates() {
        match TcpListener::bind(&candidate).await {
            Ok(listener) => return Ok(listener),
            Err(error) => last = Some((candidate, error)),
        }
    }
    let (candidate, error) = last.context("no address to listen on")?;
    anyhow::bail!("{option}: failed to listen on {candidate}: {error}")
}
