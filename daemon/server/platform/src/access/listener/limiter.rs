//! Limits the connections of one port, so that one client cannot lock others out.
//!
//! One address gets at most half of the permits. If none is free, a new connection replaces the one
//! that has been idle longest: one from the same address, if that address has its half. A
//! connection with a request in flight is never replaced.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::ClosedConnections;
use crate::system::clock;

pub struct ConnectionLimiter {
    limit: usize,
    open: Mutex<Vec<(IpAddr, Arc<Activity>)>>,
    freed: Notify,
    closed_connections: Arc<ClosedConnections>,
}

#[derive(Default)]
struct Activity {
    requests: AtomicUsize,
    /// Time of the last response, or of the connect, in nanoseconds since the process started.
    last: AtomicU64,
    evicted: Notify,
}

/// Permits one connection until it is dropped.
pub struct Permit {
    limiter: Arc<ConnectionLimiter>,
    activity: Arc<Activity>,
}

/// Marks a connection as busy until it is dropped.
pub(super) struct RequestInFlight(Arc<Activity>);

impl ConnectionLimiter {
    pub fn new(limit: usize, closed_connections: Arc<ClosedConnections>) -> Arc<Self> {
        Arc::new(Self { limit, open: Mutex::default(), freed: Notify::new(), closed_connections })
    }

    /// Gets a permit, and waits while all connections are busy. Returns `None` if the address has
    /// its half and all of those connections are busy.
    pub async fn take(self: &Arc<Self>, from: IpAddr) -> Option<Permit> {
        let from = network(from);
        let mut open = loop {
            {
                let mut open = self.open.lock();
                let own = open.iter().filter(|(address, _)| *address == from).count();
                let has_half = own >= self.limit.div_ceil(2);
                if !has_half && open.len() < self.limit {
                    break open;
                }
                let idle = (0..open.len())
                    .filter(|&n| !has_half || open[n].0 == from)
                    .filter(|&n| open[n].1.requests.load(Relaxed) == 0)
                    .min_by_key(|&n| open[n].1.last.load(Relaxed));
                if has_half || idle.is_some() {
                    self.closed_connections.evicted.fetch_add(1, Relaxed);
                    open.remove(idle?).1.evicted.notify_one();
                    break open;
                }
            }
            self.freed.notified().await;
        };
        let activity = Arc::new(Activity { last: now().into(), ..Activity::default() });
        open.push((from, activity.clone()));
        Some(Permit { limiter: self.clone(), activity })
    }

    pub(super) async fn until_empty(&self) {
        while !self.open.lock().is_empty() {
            self.freed.notified().await;
        }
    }
}

impl Permit {
    pub(super) fn begin_request(&self) -> RequestInFlight {
        self.activity.requests.fetch_add(1, Relaxed);
        RequestInFlight(self.activity.clone())
    }

    /// Completes when another connection has replaced this one, which must then close.
    pub async fn lost(&self) {
        self.activity.evicted.notified().await;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.limiter.open.lock().retain(|(_, activity)| !Arc::ptr_eq(activity, &self.activity));
        self.limiter.freed.notify_one();
    }
}

impl Drop for RequestInFlight {
    fn drop(&mut self) {
        self.0.last.store(now(), Relaxed);
        self.0.requests.fetch_sub(1, Relaxed);
    }
}

fn now() -> u64 {
    clock::elapsed().as_nanos() as u64
}

/// Identifies a client: by its IPv4 address, or by its IPv6 /64, because one client has a whole
/// /64.
pub fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn is_lost(place: &Permit) -> bool {
        tokio::select! {
            biased;
            () = place.lost() => true,
            () = std::future::ready(()) => false,
        }
    }

    #[tokio::test]
    async fn who_comes_gets_the_place_of_the_connection_that_is_idle_longest() {
        let [one, two, other]: [IpAddr; 3] =
            ["10.0.0.1", "10.0.0.2", "fd00::1"].map(|ip| ip.parse().expect("an address"));
        let limiter = ConnectionLimiter::new(4, Arc::default());
        let first = limiter.take(one).await.expect("free");
        let request = first.begin_request();
        let second = limiter.take(one).await.expect("free");
        let third = limiter.take(two).await.expect("free");
        let fourth = limiter.take(one).await.expect("replaces an idle one of the same address");
        assert!(is_lost(&second).await && !is_lost(&first).await && !is_lost(&third).await);
        let also_busy = fourth.begin_request();
        assert!(limiter.take(one).await.is_none(), "its share is busy");
        let fifth = limiter.take(two).await.expect("free");
        drop(request);
        let sixth = limiter.take(other).await.expect("the idlest of all");
        assert!(is_lost(&third).await, "it was opened before the first was answered");
        let _seventh = limiter.take("fd00::2".parse().expect("one")).await.expect("of all");
        assert!(is_lost(&fifth).await && !is_lost(&first).await && !is_lost(&sixth).await);
        assert_eq!(limiter.closed_connections.evicted.load(Relaxed), 4);
        drop(also_busy);
    }

    #[tokio::test]
    async fn while_all_are_busy_a_newcomer_waits() {
        let limiter = ConnectionLimiter::new(2, Arc::default());
        let addresses = ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map(|ip| ip.parse().expect("one"));
        let first = limiter.take(addresses[0]).await.expect("free");
        let second = limiter.take(addresses[1]).await.expect("free");
        let _busy = [first.begin_request(), second.begin_request()];
        let newcomer = limiter.take(addresses[2]);
        tokio::pin!(newcomer);
        tokio::select! {
            biased;
            _ = &mut newcomer => panic!("there is no place"),
            () = std::future::ready(()) => {}
        }
        drop(first);
        assert!(newcomer.await.is_some());
    }
}
