//! Sends de-duplication messages to a peer in batches (frames), one frame at a time, and resends
//! lost frames.

use std::collections::VecDeque;
use std::time::Duration;

use dedup::Message;
use model::MemberId;
use rpc::{Frame, Request};

use super::Member;
use super::calls::Purpose;
use super::peers::Peer;

/// Maximum number of messages queued for one peer.
const MAX_QUEUED: usize = 100_000;
/// Maximum size of a frame. A larger message is sent alone.
const FRAME_BYTES: usize = 256 << 10;
/// Minimum time between frames, because a call costs more than its content. The first frame is sent
/// at once.
const FRAME_INTERVAL: Duration = Duration::from_millis(100);
/// Time before a lost or refused frame is sent again.
const RETRY: Duration = Duration::from_millis(200);

/// The messages for one peer. They stay here until the peer has them.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    /// Each message with the time at which it was queued.
    messages: VecDeque<(Duration, Message)>,
    bytes: usize,
    /// The number of messages at the front that are in flight.
    in_flight: usize,
    not_before: Duration,
}

impl Outbox {
    /// Returns false if the outbox is full.
    fn push(&mut self, now: Duration, message: Message, max_bytes: usize) -> bool {
        let fits = self.messages.len() < MAX_QUEUED && self.bytes < max_bytes;
        if fits {
            self.bytes += message.weight();
            self.messages.push_back((now, message));
        }
        fits
    }

    /// True if the peer has all messages that were queued until this time.
    pub(super) fn has_sent_until(&self, time: Duration) -> bool {
        self.messages.front().is_none_or(|(queued, _)| time < *queued)
    }

    /// The time of the next frame.
    pub(super) fn due(&self) -> Option<Duration> {
        (!self.messages.is_empty() && self.in_flight == 0).then_some(self.not_before)
    }

    fn next_frame(&mut self, now: Duration) -> Vec<Message> {
        let mut bytes = 0;
        let fits = |(_, message): &&(Duration, Message)| {
            bytes += message.weight();
            bytes <= FRAME_BYTES
        };
        self.in_flight = self.messages.iter().take_while(fits).count().max(1);
        self.not_before =
            if self.in_flight < self.messages.len() { now } else { now + FRAME_INTERVAL };
        self.messages.iter().take(self.in_flight).map(|(_, message)| message.clone()).collect()
    }

    fn frame_ended(&mut self, now: Duration, arrived: bool) {
        let count = std::mem::take(&mut self.in_flight);
        if arrived {
            self.bytes -=
                self.messages.drain(..count).map(|(_, message)| message.weight()).sum::<usize>();
        } else if count > 0 {
            self.not_before = now + RETRY;
        }
    }
}

impl Member {
    pub(super) fn queue_message(&mut self, to: MemberId, message: Message) {
        *self.counters.messages.entry(message.name()).or_default() += 1;
        let outbox = &mut self.peers.entry(to).or_default().outbox;
        let fits = outbox.push(self.now.elapsed, message, self.config.limits.waiting_bytes);
        self.counters.messages_dropped += u64::from(!fits);
    }

    pub(super) fn send_frame(&mut self, to: MemberId) {
        let Some(peer) = self.peers.get_mut(&to) else { return };
        let mut messages = peer.outbox.next_frame(self.now.elapsed);
        // While the peer did not answer, others may have sent the events that it was offered. It
        // would send them again before it gets to the reports.
        messages.retain(|message| match message {
            Message::Offer(offer) => !self.events.dedup().is_done(&offer.event, &offer.handler),
            Message::Progress(_) | Message::Probe(_) | Message::Unknown => true,
        });
        let frame = Frame { messages, is_handover: self.membership.is_handing_over() };
        self.call(to, Request::Frame(frame), Purpose::Frame);
    }

    pub(super) fn frame_ended(&mut self, to: MemberId, arrived: bool) {
        if let Some(peer) = self.peers.get_mut(&to) {
            peer.outbox.frame_ended(self.now.elapsed, arrived);
        }
        self.forget_known_deliveries();
    }

    pub(super) fn handle_message(&mut self, from: MemberId, message: Message) {
        if let Message::Progress(progress) = &message
            && self.peers.get(&from).is_some_and(Peer::is_in_contact)
        {
            self.events.forget_delivery_before(progress);
        }
        self.events.handle_message(from, message);
    }

    /// Forgets the deliveries whose reports have reached all other members.
    pub(super) fn forget_known_deliveries(&mut self) {
        if self.peers.values().all(Peer::is_in_contact) {
            let unsent = self.peers.values().filter_map(|peer| peer.outbox.messages.front());
            let oldest = unsent.map(|(queued, _)| *queued).min();
            self.events.forget_deliveries_until(oldest.unwrap_or(Duration::MAX));
        }
    }

    /// Drops the messages for a peer that is gone. Positions are synced when it returns.
    pub(super) fn drop_messages(&mut self, id: MemberId) {
        self.calls.cancel(|to, purpose| to == Some(id) && purpose == Purpose::Frame);
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.outbox = Outbox::default();
            peer.lacks_messages = true;
            peer.positions_synced = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use alert::Position;
    use dedup::{Offer, Progress, QueueId};

    use super::*;
    use crate::tests::world::event;

    const BYTES: usize = 256 << 20;
    const NOW: Duration = Duration::from_secs(1);

    fn progress(n: usize) -> Message {
        let queue = QueueId(n as u128);
        Message::Progress(Progress {
            queue,
            position: Position::FIRST,
            worker: None,
            is_passed_on: false,
            level: None,
        })
    }

    fn offer(bytes: usize) -> Message {
        let mut event = event("t", "a", 1);
        Arc::make_mut(&mut event.body).message = "x".repeat(bytes).into();
        Message::Offer(Offer { event: event.into(), handler: "h".into(), is_sending: false })
    }

    /// Sends all messages, and returns the number in each frame.
    fn drain(outbox: &mut Outbox) -> Vec<usize> {
        let mut frames = Vec::new();
        while outbox.due().is_some() {
            frames.push(outbox.next_frame(NOW).len());
            outbox.frame_ended(NOW, true);
        }
        frames
    }

    #[test]
    fn the_first_frame_is_sent_at_once_and_the_next_one_after_an_interval() {
        let mut outbox = Outbox::default();
        assert_eq!(outbox.due(), None);
        assert!(outbox.push(NOW, progress(0), BYTES));
        assert!(outbox.due().is_some_and(|at| at <= NOW));
        assert_eq!(outbox.next_frame(NOW).len(), 1);
        assert!(outbox.push(NOW, progress(1), BYTES) && outbox.push(NOW, progress(2), BYTES));
        assert_eq!(outbox.due(), None, "one frame at a time");
        outbox.frame_ended(NOW, true);
        assert_eq!(outbox.due(), Some(NOW + FRAME_INTERVAL));
        assert_eq!(drain(&mut outbox), [2]);
    }

    #[test]
    fn a_lost_frame_is_resent_before_newer_messages() {
        let mut outbox = Outbox::default();
        assert!(outbox.push(NOW, progress(0), BYTES) && outbox.push(NOW, progress(1), BYTES));
        outbox.next_frame(NOW);
        assert!(outbox.push(NOW, progress(2), BYTES));
        outbox.frame_ended(NOW, false);
        assert_eq!(outbox.due(), Some(NOW + RETRY));
        assert_eq!(outbox.next_frame(NOW), [progress(0), progress(1), progress(2)]);
    }

    #[test]
    fn the_messages_for_an_unresponsive_peer_are_limited() {
        let mut outbox = Outbox::default();
        assert_eq!(
            (0..MAX_QUEUED + 3).filter(|n| outbox.push(NOW, progress(*n), BYTES)).count(),
            MAX_QUEUED
        );
        drain(&mut outbox);
        let large = offer(1 << 20);
        let mut count = 0;
        for _ in 0..400 {
            if outbox.push(NOW, large.clone(), BYTES) {
                count += 1;
            }
        }
        assert!((200..=256).contains(&count), "limited by size: {count}");
        drain(&mut outbox);
        assert_eq!(outbox.bytes, 0);
    }

    #[test]
    fn frames_have_a_size_limit_and_a_larger_message_is_sent_alone() {
        let mut outbox = Outbox::default();
        for bytes in [FRAME_BYTES * 3, 100, FRAME_BYTES / 2, FRAME_BYTES] {
            assert!(outbox.push(NOW, offer(bytes), BYTES));
        }
        assert_eq!(drain(&mut outbox), [1, 2, 1]);
    }
}
