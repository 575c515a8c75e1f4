//! Small broadcasts that piggyback on the detector's packets. Each is delivered at most once.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use model::wire::decode;
use model::{BootGeneration, MemberId};
use serde::{Deserialize, Serialize};

use crate::identity::Identity;
use crate::packet::Window;
use crate::roster::MAX_MEMBERS;

/// Longest payload, in bytes (Serf's limit for a user event).
pub const BROADCAST_LIMIT: usize = 512;
/// Most broadcasts that may wait for retransmission. Further ones are refused or not forwarded.
pub const MAX_QUEUED_BROADCASTS: usize = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BroadcastError {
    /// Send such data by RPC instead.
    #[error("longer than {BROADCAST_LIMIT} bytes")]
    TooLong,
    /// A later sync repairs the loss.
    #[error("{MAX_QUEUED_BROADCASTS} broadcasts are already waiting to be sent")]
    Full,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    /// The origin is about to stop.
    Leaving,
    /// A payload from [`crate::Gossip::broadcast`].
    Data(Vec<u8>),
}

/// One broadcast on the wire.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Item {
    pub(crate) origin: MemberId,
    pub(crate) boot: BootGeneration,
    /// Numbers the broadcasts since the origin's start, from 1.
    pub(crate) number: u64,
    pub(crate) message: Message,
}

/// Identifies a broadcast. A newer broadcast never replaces an older one.
#[derive(PartialEq, Eq)]
pub(crate) struct ItemKey(MemberId, BootGeneration, u64);

impl foca::Invalidates for ItemKey {
    fn invalidates(&self, other: &Self) -> bool {
        self == other
    }
}

#[derive(Default)]
struct Inbox {
    seen: BTreeMap<MemberId, (BootGeneration, Window)>,
    arrived: Vec<Item>,
    /// The number of broadcasts that wait in the detector, including those of the current packet.
    queued: usize,
    dropped: u64,
}

impl Inbox {
    /// Returns true if the broadcast is new.
    fn note_seen(&mut self, item: &Item) -> bool {
        if !self.seen.contains_key(&item.origin) && self.seen.len() >= MAX_MEMBERS {
            self.dropped += 1;
            return false;
        }
        let (boot, window) = self.seen.entry(item.origin).or_default();
        if item.boot < *boot {
            return false;
        }
        if item.boot > *boot {
            *boot = item.boot;
            *window = Window::default();
        }
        window.accept(item.number)
    }
}

/// Collects broadcasts from packets. The detector owns its handler and gives no access to it, so
/// the inbox is shared through a second handle. There is only one thread, so the lock is never
/// contended.
#[derive(Clone, Default)]
pub(crate) struct Broadcasts(Arc<Mutex<Inbox>>);

impl Broadcasts {
    fn inbox(&self) -> MutexGuard<'_, Inbox> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Call this before each packet, so that the detector's queue stays bounded.
    pub(crate) fn note_queued(&self, queued: usize) {
        self.inbox().queued = queued;
    }

    /// Returns the broadcasts that arrived and the number that were dropped since the last call.
    pub(crate) fn take(&self) -> (Vec<Item>, u64) {
        let mut inbox = self.inbox();
        (std::mem::take(&mut inbox.arrived), std::mem::take(&mut inbox.dropped))
    }

    /// Forgets origins that are not `kept`.
    pub(crate) fn retain(&self, kept: impl Fn(&MemberId) -> bool) {
        self.inbox().seen.retain(|origin, _| kept(origin));
    }
}

impl foca::BroadcastHandler<Identity> for Broadcasts {
    type Key = ItemKey;
    type Error = Infallible;

    fn receive_item(
        &mut self,
        data: &[u8],
        sender: Option<&Identity>,
    ) -> Result<Option<ItemKey>, Infallible> {
        let mut inbox = self.inbox();
        let Ok(item) = decode::<Item>(data) else {
            inbox.dropped += 1;
            return Ok(None);
        };
        let is_new = inbox.note_seen(&item);
        if !is_new {
            return Ok(None);
        }
        let key = ItemKey(item.origin, item.boot, item.number);
        let is_ours = sender.is_none();
        if !is_ours {
            inbox.arrived.push(item);
            inbox.queued += 1;
            if inbox.queued > MAX_QUEUED_BROADCASTS {
                inbox.dropped += 1;
                return Ok(None);
            }
        }
        Ok(Some(key))
    }
}

#[cfg(test)]
mod tests {
    use foca::BroadcastHandler as _;
    use uuid::Uuid;

    use super::*;
    use model::wire::encode;

    fn member(number: usize) -> MemberId {
        MemberId::from_uuid(Uuid::from_u128(number as u128))
    }

    /// Returns true if the broadcast is forwarded.
    fn receive(broadcasts: &mut Broadcasts, origin: usize, boot: u64, number: u64) -> bool {
        let origin = member(origin);
        let boot = BootGeneration(boot);
        let item = Item { origin, boot, number, message: Message::Leaving };
        let sender = Identity { id: member(9999), boot, renewals: 0 };
        let Ok(key) = broadcasts.receive_item(&encode(&item), Some(&sender));
        key.is_some()
    }

    #[test]
    fn each_broadcast_of_the_latest_boot_is_accepted_once() {
        let mut broadcasts = Broadcasts::default();
        let cases =
            [(5, 2, true), (5, 2, false), (5, 1, true), (4, 3, false), (6, 2, true), (5, 3, false)];
        for (row, (boot, number, expected)) in cases.into_iter().enumerate() {
            assert_eq!(receive(&mut broadcasts, 1, boot, number), expected, "row {row}");
        }
        let taken: Vec<_> =
            broadcasts.take().0.iter().map(|item| (item.boot.0, item.number)).collect();
        assert_eq!(taken, [(5, 2), (5, 1), (6, 2)]);
        broadcasts.retain(|id| *id == member(1));
        assert!(!receive(&mut broadcasts, 1, 6, 2), "remembered");
        broadcasts.retain(|id| *id != member(1));
        assert!(receive(&mut broadcasts, 1, 6, 2), "forgotten");
    }

    #[test]
    fn a_broadcast_replaces_itself_and_no_other() {
        let key = |number| ItemKey(member(1), BootGeneration(1), number);
        assert!(foca::Invalidates::invalidates(&key(1), &key(1)));
        assert!(!foca::Invalidates::invalidates(&key(2), &key(1)));
    }

    #[test]
    fn malformed_broadcasts_are_counted_and_not_forwarded() {
        let mut broadcasts = Broadcasts::default();
        let key = foca::BroadcastHandler::receive_item(&mut broadcasts, b"", None);
        assert!(key.is_ok_and(|key| key.is_none()));
        assert_eq!(broadcasts.take(), (vec![], 1));
    }

    #[test]
    fn broadcasts_beyond_the_limit_are_read_but_not_forwarded() {
        let mut broadcasts = Broadcasts::default();
        broadcasts.note_queued(MAX_QUEUED_BROADCASTS - 2);
        let passed_on: Vec<_> =
            (1..=4).map(|number| receive(&mut broadcasts, 1, 1, number)).collect();
        assert_eq!(passed_on, [true, true, false, false]);
        let (taken, dropped) = broadcasts.take();
        assert_eq!((taken.len(), dropped), (4, 2));
        assert_eq!(broadcasts.take(), (vec![], 0));
    }

    #[test]
    fn no_more_origins_are_remembered_than_there_can_be_members() {
        let mut broadcasts = Broadcasts::default();
        for origin in 0..=MAX_MEMBERS {
            broadcasts.note_queued(0);
            assert_eq!(receive(&mut broadcasts, origin, 1, 1), origin < MAX_MEMBERS);
        }
        assert!(receive(&mut broadcasts, 0, 1, 2), "known origins are still accepted");
        assert_eq!(broadcasts.take().1, 1);
    }
}
