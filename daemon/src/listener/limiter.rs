//! Limits the connections of one port, so that one client cannot keep others out.
//!
//! One address has half of the places at most. If none is free, a new connection replaces the one that has been
//! idle longest: one of its own address if that has its share. A connection whose request is being answered
//! keeps its place.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use super::ClosedConnections;
use crate::clock;

/// The places of one port.
pub(crate) struct ConnectionLimiter {
    limit: usize,
    taken: Mutex<Taken>,
    /// Somebody has gone.
    freed: Notify,
    ended: Arc<ClosedConnections>,
}

#[derive(Default)]
struct Taken {
    by_number: BTreeMap<u64, (IpAddr, Arc<Activity>)>,
    next: u64,
}

/// What a connection does.
#[derive(Default)]
pub(crate) struct Activity {
    requests: AtomicUsize,
    /// When it was opened or last answered, in nanoseconds of the process's clock.
    last: AtomicU64,
    lost: Notify,
}

/// The place of one connection, until it is dropped.
pub(crate) struct Permit {
    places: Arc<ConnectionLimiter>,
    number: u64,
    activity: Arc<Activity>,
}

/// A request that is being answered.
pub(crate) struct Request(Arc<Activity>);

impl ConnectionLimiter {
    pub(crate) fn new(limit: usize, ended: Arc<ClosedConnections>) -> Arc<Self> {
        Arc::new(Self { limit, taken: Mutex::default(), freed: Notify::new(), ended })
    }

    /// A place for a connection from there; waits while every one is busy. `None`: its address has its share, and
    /// all of that is busy.
    pub(crate) async fn take(self: &Arc<Self>, from: IpAddr) -> Option<Permit> {
        let from = network(from);
        loop {
            {
                let mut taken = self.taken();
                let own = taken.by_number.values().filter(|(other, _)| *other == from).count();
                let has_share = own >= self.limit.div_ceil(2);
                if !has_share && taken.by_number.len() < self.limit {
                    return Some(self.enter(&mut taken, from));
                }
                let idle = taken.idle(|other| !has_share || other == from);
                if has_share || idle.is_some() {
                    self.ended.evicted.fetch_add(1, Ordering::Relaxed);
                    let (_, activity) = taken.by_number.remove(&idle?)?;
                    activity.lost.notify_one();
                    return Some(self.enter(&mut taken, from));
                }
            }
            self.freed.notified().await;
        }
    }

    /// Returns when all have gone.
    pub(crate) async fn empty(&self) {
        while !self.taken().by_number.is_empty() {
            self.freed.notified().await;
        }
    }

    fn enter(self: &Arc<Self>, taken: &mut Taken, from: IpAddr) -> Permit {
        let (number, activity) = (taken.next, Arc::<Activity>::default());
        activity.note();
        taken.next += 1;
        taken.by_number.insert(number, (from, activity.clone()));
        Permit { places: self.clone(), number, activity }
    }

    fn taken(&self) -> MutexGuard<'_, Taken> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Taken {
    /// The connection of these addresses that has asked for nothing for longest.
    fn idle(&self, is_meant: impl Fn(IpAddr) -> bool) -> Option<u64> {
        self.by_number
            .iter()
            .filter(|(_, (from, of))| is_meant(*from) && of.requests.load(Ordering::Relaxed) == 0)
            .min_by_key(|(_, (_, of))| of.last.load(Ordering::Relaxed))
            .map(|(number, _)| *number)
    }
}

impl Permit {
    pub(crate) fn activity(&self) -> &Arc<Activity> {
        &self.activity
    }

    /// Returns when another connection has got the place: this one must end.
    pub(crate) async fn lost(&self) {
        self.activity.lost.notified().await;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.places.taken().by_number.remove(&self.number);
        self.places.freed.notify_one();
    }
}

impl Activity {
    /// A request has come; it is answered when that is dropped.
    pub(crate) fn request(self: &Arc<Self>) -> Request {
        self.requests.fetch_add(1, Ordering::Relaxed);
        Request(self.clone())
    }

    fn note(&self) {
        self.last.store(clock::elapsed().as_nanos() as u64, Ordering::Relaxed);
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        self.0.note();
        self.0.requests.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Whom an address belongs to: of IPv6 everybody has a network of his own.
pub(crate) fn network(address: IpAddr) -> IpAddr {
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
        let places = ConnectionLimiter::new(4, Arc::default());
        let first = places.take(one).await.expect("free");
        let request = first.activity().request();
        let second = places.take(one).await.expect("free");
        let third = places.take(two).await.expect("free");
        let fourth = places.take(one).await.expect("that of its own that is idle");
        assert!(is_lost(&second).await && !is_lost(&first).await && !is_lost(&third).await);
        let also_busy = fourth.activity().request();
        assert!(places.take(one).await.is_none(), "its share is busy");
        let fifth = places.take(two).await.expect("free");
        drop(request);
        let sixth = places.take(other).await.expect("the idlest of all");
        assert!(is_lost(&third).await, "it was opened before the first was answered");
        let _seventh = places.take("fd00::2".parse().expect("one")).await.expect("of all");
        assert!(is_lost(&fifth).await && !is_lost(&first).await && !is_lost(&sixth).await);
        assert_eq!(places.ended.evicted.load(Ordering::Relaxed), 4);
        drop(also_busy);
    }

    #[tokio::test]
    async fn while_all_are_busy_a_newcomer_waits() {
        let places = ConnectionLimiter::new(2, Arc::default());
        let addresses = ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map(|ip| ip.parse().expect("one"));
        let first = places.take(addresses[0]).await.expect("free");
        let second = places.take(addresses[1]).await.expect("free");
        let _busy = [first.activity().request(), second.activity().request()];
        let newcomer = places.take(addresses[2]);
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
