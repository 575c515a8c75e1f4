//! A proxy in front of a member. It forwards and records incoming traffic, and can be made
//! unresponsive.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::watch;

use crate::daemon::{Daemon, LISTENERS};

/// The member's real addresses: gossip, rpc, api.
type Ports = Option<[SocketAddr; 3]>;

/// The recorded traffic.
#[derive(Clone, Debug, Default)]
pub(crate) struct Heard {
    /// Packets of gossip.
    pub(crate) packets: Vec<Vec<u8>>,
    /// The bytes received on each connection, by port.
    pub(crate) streams: [Vec<Vec<u8>>; 3],
}

/// Proxies a member's three ports. While silent, it still accepts connections and keeps them open,
/// but forwards only gossip packets.
pub(crate) struct Front {
    silent: watch::Sender<bool>,
    behind: watch::Sender<Ports>,
    at: [SocketAddr; 3],
    heard: Arc<Mutex<Heard>>,
}

impl Front {
    pub(crate) async fn new() -> Self {
        let (silent, hears) = watch::channel(false);
        let (behind, member) = watch::channel(None);
        let (gossip, packets) = loop {
            let tcp = TcpListener::bind("127.0.0.1:0").await.expect("a port");
            if let Ok(udp) = UdpSocket::bind(tcp.local_addr().expect("bound")).await {
                break (tcp, udp);
            }
        };
        let rpc = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let api = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let ports = [gossip, rpc, api];
        let at = ports.each_ref().map(|port| port.local_addr().expect("bound"));
        let heard = Arc::<Mutex<Heard>>::default();
        tokio::spawn(pass_packets(packets, member.clone(), heard.clone()));
        for (n, port) in ports.into_iter().enumerate() {
            tokio::spawn(pass_streams(port, n, member.clone(), hears.clone(), heard.clone()));
        }
        Self { silent, behind, at, heard }
    }

    /// Starts a member that advertises the proxy's addresses.
    pub(crate) async fn run(&self, member: &mut Daemon) {
        for (section, at) in LISTENERS.into_iter().zip(self.at) {
            member.set(section, "advertise-address", &format!("\"{at}\""));
        }
        member.run().await;
        let addrs = member.handle().addrs();
        self.behind.send_replace(Some([addrs.gossip, addrs.rpc, addrs.http]));
    }

    /// Where the others find the member's RPC port.
    pub(crate) fn rpc(&self) -> SocketAddr {
        self.at[1]
    }

    pub(crate) fn falls_silent(&self, silent: bool) {
        self.silent.send_replace(silent);
    }

    /// All traffic so far.
    pub(crate) fn heard(&self) -> Heard {
        self.heard.lock().expect("whole").clone()
    }
}

async fn ports(member: &mut watch::Receiver<Ports>) -> [SocketAddr; 3] {
    member.wait_for(Option::is_some).await.expect("the test runs").expect("just seen")
}

async fn pass_packets(
    port: UdpSocket,
    mut member: watch::Receiver<Ports>,
    heard: Arc<Mutex<Heard>>,
) {
    let mut packet = [0; 2048];
    loop {
        let Ok((length, _)) = port.recv_from(&mut packet).await else { continue };
        let to = ports(&mut member).await[0];
        heard.lock().expect("whole").packets.push(packet[..length].to_vec());
        let _ = port.send_to(&packet[..length], to).await;
    }
}

async fn pass_streams(
    port: TcpListener,
    n: usize,
    member: watch::Receiver<Ports>,
    silent: watch::Receiver<bool>,
    heard: Arc<Mutex<Heard>>,
) {
    loop {
        let (near, _) = port.accept().await.expect("a connection");
        let mut member = member.clone();
        let mut silent = silent.clone();
        let heard = heard.clone();
        tokio::spawn(async move {
            let Ok(far) = TcpStream::connect(ports(&mut member).await[n]).await else { return };
            let (mut asks, mut hears) = near.into_split();
            let (mut answers, mut to) = far.into_split();
            let answering = async {
                let _ = copy(&mut answers, &mut hears).await;
                let _ = hears.shutdown().await;
            };
            let asking = async {
                let nth = {
                    let streams = &mut heard.lock().expect("whole").streams[n];
                    streams.push(Vec::new());
                    streams.len() - 1
                };
                let mut chunk = [0; 4096];
                while let Ok(length @ 1..) = asks.read(&mut chunk).await {
                    let said = &chunk[..length];
                    heard.lock().expect("whole").streams[n][nth].extend_from_slice(said);
                    if to.write_all(said).await.is_err() {
                        break;
                    }
                }
                let _ = to.shutdown().await;
            };
            tokio::select! {
                biased;
                _ = silent.wait_for(|silent| *silent) => {}
                _ = async { tokio::join!(answering, asking) } => return,
            }
            // Both ends stay open for as long as it is silent.
            let _ = silent.wait_for(|silent| !*silent).await;
        });
    }
}
