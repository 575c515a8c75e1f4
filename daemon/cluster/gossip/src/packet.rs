//! The envelope around every gossip message: a cleartext header, then a sealed (encrypted) or plain
//! body.
//!
//! ```text
//! header       version 1 | flags 1 | sender 16 | boot ≤ 10 | counter ≤ 10
//! then sealed  random 8 | ciphertext | tag 16
//! or plain     cluster id 16 | body
//! ```
//! The numbers are sizes in bytes. The header is postcard. Boot generation, counter and random
//! bytes form the nonce. The header and the cluster id are associated data, so a packet for another
//! cluster fails to decrypt. One counter numbers all packets since the start.

mod keys;
mod replay_window;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use chacha20poly1305::aead::{Aead, Payload};
use chacha20poly1305::{KeyInit, XChaCha20Poly1305, XNonce};
use model::wire::{PROTOCOL, PROTOCOLS};
use model::{BootGeneration, ClusterId, MemberId};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

pub use keys::{Key, KeyRing, NonceSource, RANDOM_LEN, SeededNonces};
pub(crate) use replay_window::Window;

/// Longest datagram, in bytes. It fits the usual MTU with IP and UDP headers.
pub const PACKET_LIMIT: usize = 1400;
/// Longest header, in bytes. A typical header has 27.
const HEADER_LIMIT: usize = 38;
const TAG_LEN: usize = 16;
const CLUSTER_LEN: usize = 16;
/// Longest body of a datagram, sealed or plain.
pub(crate) const BODY_LIMIT: usize = PACKET_LIMIT - HEADER_LIMIT - RANDOM_LEN - TAG_LEN;

const SEALED: u8 = 1;
const KIND_SHIFT: u8 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PacketKind {
    /// A packet of the failure detector.
    Gossip,
    SyncRequest,
    SyncReply,
    /// Explains why a packet was refused.
    Notice,
}

impl PacketKind {
    /// Indexed by the number in the flags.
    const ALL: [Self; 4] = [Self::Gossip, Self::SyncRequest, Self::SyncReply, Self::Notice];
}

/// The part that is readable without a key. Unlike the bodies, it cannot grow.
#[derive(Serialize, Deserialize)]
struct Header {
    version: u8,
    flags: u8,
    sender: [u8; 16],
    boot: u64,
    counter: u64,
}

impl Header {
    /// Never repeats under one key. Each sender counts its packets, and the random bytes separate
    /// senders with the same boot generation and counter, such as copies of one virtual machine.
    fn nonce(&self, random: [u8; RANDOM_LEN]) -> XNonce {
        let parts = [self.boot.to_le_bytes(), self.counter.to_le_bytes(), random];
        let nonce: [u8; 24] = parts.as_flattened().try_into().expect("three times eight bytes");
        XNonce::from(nonce)
    }
}

/// The reason why a packet is not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    TooLong,
    /// This member has stopped, or is saving a new boot generation.
    Silent,
    Malformed,
    Version(u8),
    Own,
    Cluster,
    Key,
    Unsealed,
    Removed {
        epoch: u32,
    },
    UnknownSender,
    OldBoot {
        known: BootGeneration,
    },
    Replay,
    Misdirected,
}

/// An authentic packet for this cluster. [`Envelope::accept`] checks that it is not a replay.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Opened {
    pub(crate) kind: PacketKind,
    pub(crate) sender: MemberId,
    pub(crate) boot: BootGeneration,
    pub(crate) counter: u64,
    pub(crate) body: Vec<u8>,
}

/// Counters received from one sender since its latest start. Streams have a separate window,
/// because they can arrive much later than datagrams.
#[derive(Debug, Default)]
struct Heard {
    boot: BootGeneration,
    datagrams: Window,
    streams: Window,
}

/// Wraps outgoing packets and opens incoming ones.
pub(crate) struct Envelope {
    pub(crate) member: MemberId,
    pub(crate) boot: BootGeneration,
    pub(crate) cluster: ClusterId,
    pub(crate) keys: KeyRing,
    nonces: Box<dyn NonceSource>,
    counter: u64,
    heard: BTreeMap<MemberId, Heard>,
}

impl Envelope {
    pub(crate) fn new(
        member: MemberId,
        boot: BootGeneration,
        cluster: ClusterId,
        keys: KeyRing,
        nonces: Box<dyn NonceSource>,
    ) -> Self {
        let heard = BTreeMap::new();
        Self { member, boot, cluster, keys, nonces, counter: 0, heard }
    }

    /// Wraps `body` in a packet, sealed with the first key if there is one.
    pub(crate) fn wrap(&mut self, kind: PacketKind, body: &[u8]) -> Vec<u8> {
        self.counter += 1;
        let key = self.keys.all().first();
        let header = Header {
            version: PROTOCOL,
            flags: (kind as u8) << KIND_SHIFT | if key.is_some() { SEALED } else { 0 },
            sender: *self.member.as_uuid().as_bytes(),
            boot: self.boot.0,
            counter: self.counter,
        };
        let head = postcard::to_vec(&header).expect("plain data");
        let Some(key) = key else {
            return [&head[..], self.cluster.as_uuid().as_bytes(), body].concat();
        };
        let aad = self.associated_data(&head);
        let random = self.nonces.random();
        let sealed = XChaCha20Poly1305::new(&key.0.into())
            .encrypt(&header.nonce(random), Payload { msg: body, aad: &aad })
            .expect("bodies are far below the cipher's limit of 256 GiB");
        [&head[..], &random, &sealed].concat()
    }

    /// Returns the sender in the header, without authenticating it.
    pub(crate) fn claimed_sender(packet: &[u8]) -> Option<MemberId> {
        let bytes = packet.get(2..18)?.try_into().ok()?;
        Some(MemberId::from_uuid(Uuid::from_bytes(bytes)))
    }

    /// Checks version, cluster and key.
    pub(crate) fn open(&self, packet: &[u8]) -> Result<Opened, Refusal> {
        let version = *packet.first().ok_or(Refusal::Malformed)?;
        if !PROTOCOLS.contains(version) {
            return Err(Refusal::Version(version));
        }
        let (header, rest) =
            postcard::take_from_bytes::<Header>(packet).map_err(|_| Refusal::Malformed)?;
        let kind = PacketKind::ALL.get(usize::from(header.flags >> KIND_SHIFT));
        let kind = *kind.ok_or(Refusal::Malformed)?;
        let sender = MemberId::from_uuid(Uuid::from_bytes(header.sender));
        if sender == self.member {
            return Err(Refusal::Own);
        }
        let body = if header.flags & SEALED == 0 {
            self.plain(rest)?
        } else {
            let aad = self.associated_data(&packet[..packet.len() - rest.len()]);
            self.unseal(&header, &aad, rest)?
        };
        let boot = BootGeneration(header.boot);
        let counter = header.counter;
        Ok(Opened { kind, sender, boot, counter, body })
    }

    fn plain(&self, rest: &[u8]) -> Result<Vec<u8>, Refusal> {
        if !self.keys.all().is_empty() {
            return Err(Refusal::Unsealed);
        }
        let (cluster, body) = rest.split_at_checked(CLUSTER_LEN).ok_or(Refusal::Malformed)?;
        if cluster != self.cluster.as_uuid().as_bytes() {
            return Err(Refusal::Cluster);
        }
        Ok(body.to_vec())
    }

    fn unseal(&self, header: &Header, aad: &[u8], rest: &[u8]) -> Result<Vec<u8>, Refusal> {
        let (random, sealed) = rest.split_first_chunk().ok_or(Refusal::Malformed)?;
        if sealed.len() < TAG_LEN {
            return Err(Refusal::Malformed);
        }
        let nonce = header.nonce(*random);
        let payload = || Payload { msg: sealed, aad };
        self.keys
            .all()
            .iter()
            .find_map(|key| XChaCha20Poly1305::new(&key.0.into()).decrypt(&nonce, payload()).ok())
            .ok_or(Refusal::Key)
    }

    fn associated_data(&self, header: &[u8]) -> Vec<u8> {
        [header, self.cluster.as_uuid().as_bytes()].concat()
    }

    /// Accepts each packet of a sender once, and none from before its latest start. `known` is the
    /// sender's boot generation according to the detector.
    pub(crate) fn accept(
        &mut self,
        opened: &Opened,
        known: Option<BootGeneration>,
    ) -> Result<(), Refusal> {
        let heard = self.heard.entry(opened.sender).or_default();
        let known = heard.boot.max(known.unwrap_or_default());
        if opened.boot < known {
            return Err(Refusal::OldBoot { known });
        }
        if opened.boot > heard.boot {
            *heard = Heard { boot: opened.boot, ..Heard::default() };
        }
        let is_stream = matches!(opened.kind, PacketKind::SyncRequest | PacketKind::SyncReply);
        let window = if is_stream { &mut heard.streams } else { &mut heard.datagrams };
        if window.accept(opened.counter) { Ok(()) } else { Err(Refusal::Replay) }
    }

    /// Forgets senders that are not `kept`, so that the table never outgrows the roster.
    pub(crate) fn retain(&mut self, kept: impl Fn(&MemberId) -> bool) {
        self.heard.retain(|sender, _| kept(sender));
    }

    /// Switches to another cluster. The counter is not reset.
    pub(crate) fn change_cluster(&mut self, cluster: ClusterId) {
        self.cluster = cluster;
        self.heard.clear();
    }
}
