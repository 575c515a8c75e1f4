//! Incoming packets: the checks that they must pass, and the counters and notices for refusals.

use std::net::SocketAddr;
use std::time::Duration;

use model::MemberId;
use model::wire::{decode, encode};
use serde::de::DeserializeOwned;

use super::Gossip;
use super::wire::Notice;
use crate::identity::Identity;
use crate::output::{Destination, Event};
use crate::packet::{Envelope, Opened, PACKET_LIMIT, PacketKind, Refusal};

/// Minimum time between two notices to one member, and between two unscheduled push/pulls with it.
pub(super) const NOTICE_INTERVAL: Duration = Duration::from_secs(1);
/// Most members that get a notice within one interval.
const MAX_NOTICES: usize = 1024;
/// Most addresses for which an unknown version is logged.
const MAX_UNKNOWN_VERSIONS: usize = 256;

impl Gossip {
    /// Reads one datagram. Invalid or hostile input is counted and dropped.
    pub fn handle_datagram(&mut self, now: Duration, from: SocketAddr, bytes: &[u8]) {
        self.counters.bytes_in += bytes.len() as u64;
        if let Err(refusal) = self.read_datagram(now, from, bytes) {
            self.refuse(now, from, refusal);
        }
    }

    fn read_datagram(
        &mut self,
        now: Duration,
        from: SocketAddr,
        bytes: &[u8],
    ) -> Result<(), Refusal> {
        let packet = self.open(bytes, PACKET_LIMIT, &[PacketKind::Gossip, PacketKind::Notice])?;
        if packet.kind == PacketKind::Notice {
            return self.read_notice(now, &packet);
        }
        if let Err(refusal) = self.check_sender(&packet) {
            self.send_notice(now, from, packet.sender, refusal);
            return Err(refusal);
        }
        if let Some(seen) = self.presence.get_mut(&packet.sender) {
            seen.heard = now;
        }
        let data = [Identity::prefix(packet.sender, packet.boot), packet.body].concat();
        self.detect(now, |detector, effects| detector.handle_data(&data, effects));
        Ok(())
    }

    /// Checks the length, version, cluster, key and kind of a packet.
    pub(super) fn open(
        &self,
        bytes: &[u8],
        limit: usize,
        kinds: &[PacketKind],
    ) -> Result<Opened, Refusal> {
        if bytes.len() > limit {
            return Err(Refusal::TooLong);
        }
        if self.is_silent() {
            return Err(Refusal::Silent);
        }
        let packet = self.envelope.open(bytes).map_err(|refusal| {
            // A removed member soon has a different key. Report its removal rather than the key.
            let epoch = Envelope::claimed_sender(bytes).and_then(|id| self.roster.removed(&id));
            epoch.map_or(refusal, |epoch| Refusal::Removed { epoch })
        })?;
        if kinds.contains(&packet.kind) { Ok(packet) } else { Err(Refusal::Malformed) }
    }

    /// Checks that the sender is a member, and that the packet is neither outdated nor a replay.
    pub(super) fn check_sender(&mut self, packet: &Opened) -> Result<(), Refusal> {
        let entry = self.roster.get(&packet.sender).ok_or(Refusal::UnknownSender)?;
        if entry.removed {
            return Err(Refusal::Removed { epoch: entry.epoch });
        }
        self.envelope.accept(packet, self.boot_of(&packet.sender))
    }

    /// Decodes a body and checks that it is addressed to this member.
    pub(super) fn body<T: DeserializeOwned>(&self, packet: &Opened) -> Result<T, Refusal> {
        let (to, body): (MemberId, T) = decode(&packet.body).map_err(|_| Refusal::Malformed)?;
        if to == self.config.member { Ok(body) } else { Err(Refusal::Misdirected) }
    }

    /// Counts a refusal, and reports those that may be an attack.
    pub(super) fn refuse(&mut self, now: Duration, from: SocketAddr, refusal: Refusal) {
        let counters = &mut self.counters;
        let (counter, reason) = match refusal {
            Refusal::Silent => return,
            Refusal::TooLong => (&mut counters.dropped_too_long, None),
            Refusal::Malformed => (&mut counters.dropped_malformed, Some("malformed")),
            Refusal::Version(_) => (&mut counters.dropped_version, None),
            Refusal::Own => (&mut counters.dropped_own, None),
            Refusal::Cluster => (&mut counters.dropped_cluster, Some("cluster")),
            Refusal::Key => (&mut counters.dropped_key, Some("key")),
            Refusal::Unsealed => (&mut counters.dropped_unsealed, Some("unsealed")),
            Refusal::Removed { .. } => (&mut counters.dropped_removed, Some("removed")),
            Refusal::UnknownSender => (&mut counters.dropped_unknown_sender, None),
            Refusal::OldBoot { .. } => (&mut counters.dropped_old_boot, None),
            Refusal::Replay => (&mut counters.dropped_replay, Some("replay")),
            Refusal::Misdirected => (&mut counters.dropped_not_for_us, None),
        };
        *counter += 1;
        if let Some(reason) = reason
            && let Some(count) = self.refused.note(now, reason)
        {
            self.event(Event::Refused { reason, from, count });
        }
        if let Refusal::Version(version) = refusal
            && self.unknown_versions.len() < MAX_UNKNOWN_VERSIONS
            && !self.unknown_versions.contains(&from.ip())
        {
            self.unknown_versions.insert(from.ip());
            self.event(Event::UnknownVersion { from: from.ip(), version });
        }
    }

    fn send_notice(&mut self, now: Duration, from: SocketAddr, to: MemberId, refusal: Refusal) {
        let Some(notice) = Notice::for_refusal(refusal) else { return };
        let recent = self.noticed.get(&to).is_some_and(|at| now < *at + NOTICE_INTERVAL);
        let full = self.noticed.len() >= MAX_NOTICES && !self.noticed.contains_key(&to);
        if recent || full {
            self.counters.dropped_notices += 1;
            return;
        }
        self.noticed.insert(to, now);
        // Use the source address, because the roster may have an old address or none.
        let destination = Destination { member: to, address: from.to_string().into() };
        self.send(destination, PacketKind::Notice, &encode(&(to, notice)));
    }

    /// A refused notice never gets a notice in return. Otherwise two members that have removed each
    /// other would exchange notices forever.
    pub(super) fn read_notice(&mut self, now: Duration, packet: &Opened) -> Result<(), Refusal> {
        self.check_sender(packet)?;
        match self.body(packet)? {
            Notice::Removed { epoch } => {
                if epoch > self.roster.get(&self.config.member).map_or(0, |entry| entry.epoch) {
                    self.event(Event::OwnRemoval { epoch, by: Some(packet.sender) });
                }
            }
            Notice::OldBoot { known } => self.adopt_boot_above(known),
            Notice::Unknown => self.sync_roster(now, packet.sender),
        }
        Ok(())
    }
}

impl Notice {
    /// Returns the notice for a refusal, if the sender can act on it.
    pub(super) fn for_refusal(refusal: Refusal) -> Option<Self> {
        match refusal {
            Refusal::Removed { epoch } => Some(Self::Removed { epoch }),
            Refusal::OldBoot { known } => Some(Self::OldBoot { known }),
            Refusal::UnknownSender => Some(Self::Unknown),
            _ => None,
        }
    }
}
