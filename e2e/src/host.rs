//! Addresses on loopback for the processes under test.
//!
//! Linux responds on all of 127.0.0.0/8, so each process can be a separate host: members keep their
//! usual ports, and a restart finds its port free. macOS has only 127.0.0.1, so the tests that run
//! everywhere use free ports instead.

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::atomic::{AtomicU16, Ordering};

/// Number of hosts that this test process has used.
static NEXT: AtomicU16 = AtomicU16::new(0);

/// Addresses that differ in their last byte only.
const ROW: u16 = 254;

/// Returns an address that no other test process and no earlier call has used.
pub fn fresh() -> Ipv4Addr {
    let pid = std::process::id();
    let n = NEXT.fetch_add(1, Ordering::Relaxed);
    let row = n / ROW;
    let last = n % ROW + 1;
    assert!(row < 3, "762 hosts are enough for one test process");
    // 127.0.x.y is left to the system and to manual use.
    let second = (pid / 250 % 80) as u8 * 3 + 1 + row as u8;
    Ipv4Addr::new(127, second, (pid % 250) as u8 + 1, last as u8)
}

/// Ports that neither the system nor `e2e/harness/ports.py` hands out meanwhile.
const PORTS: Range<u16> = 2_000..9_000;

/// Number of ports that this test process has tried.
static TRIED: AtomicU16 = AtomicU16::new(0);

/// Returns a port of 127.0.0.1 that is free for TCP and UDP, and that no earlier call has returned.
pub(crate) fn free_port() -> u16 {
    // Test processes that run at the same time begin far apart.
    let first = std::process::id() as usize * 100;
    let next = |_| {
        let offset = first + usize::from(TRIED.fetch_add(1, Ordering::Relaxed));
        PORTS.start + (offset % PORTS.len()) as u16
    };
    let is_free = |port: &u16| {
        let address = (Ipv4Addr::LOCALHOST, *port);
        TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok()
    };
    PORTS.map(next).find(is_free).expect("a port is free")
}
