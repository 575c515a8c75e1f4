//! Unique loopback addresses, so that every process under test is a separate host.
//!
//! Linux responds on all of 127.0.0.0/8, so members keep their usual ports, and a restart finds its
//! port free.

use std::net::Ipv4Addr;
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
    assert!(row < 2, "508 hosts are enough for one test process");
    // 127.0.x.y is left to the system and to manual use.
    let second = (pid / 250 % 120) as u8 * 2 + 1 + row as u8;
    Ipv4Addr::new(127, second, (pid % 250) as u8 + 1, last as u8)
}
