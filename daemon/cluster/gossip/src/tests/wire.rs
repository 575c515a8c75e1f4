//! The bodies inside the envelope: they survive damage, and those of earlier releases are still
//! read.

use expect_test::expect_file;
use foca::{Codec as _, Member, PostcardCodec, State};
use model::wire::{Recording, decode, encode};
use model::{BootGeneration, MemberId};
use proptest::prelude::*;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::world::{addresses, id};
use crate::broadcast::{Item, Message};
use crate::identity::Identity;
use crate::machine::wire::{Notice, PushPull};
use crate::roster::{Location, Roster};

fn roster() -> Roster {
    let mut roster = Roster::new();
    let location = Location { zone: "a".into(), node: "n".into() };
    roster.update_own(id(0), &addresses(0), &["worker".into()], &location);
    roster
}

fn member() -> Member<Identity> {
    let identity = Identity { id: id(1), boot: BootGeneration(300), renewals: 2 };
    Member::new(identity, 3, State::Suspect)
}

fn push_pull() -> (MemberId, PushPull) {
    let roster_digest = roster().digest();
    let entries = roster().to_records();
    (id(1), PushPull { roster_digest, entries, members: vec![member()], digests: vec![9] })
}

/// Changes some bytes of a body. If it still decodes, returns its first and its second re-encoding.
fn twice<T: Serialize + DeserializeOwned>(
    body: &T,
    changes: &[(prop::sample::Index, u8)],
) -> Option<[Vec<u8>; 2]> {
    let mut bytes = encode(body);
    for (at, byte) in changes {
        let at = at.index(bytes.len());
        bytes[at] = *byte;
    }
    let first = encode(&decode::<T>(&bytes).ok()?);
    let again = decode::<T>(&first).expect("it was written by us");
    Some([first, encode(&again)])
}

proptest! {
    #[test]
    fn every_decoded_body_survives_a_round_trip(
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..4)
    ) {
        let notice = (id(1), Notice::Removed { epoch: 2 });
        let message = Message::Data(vec![7, 8]);
        let item = Item { origin: id(1), boot: BootGeneration(300), number: 4, message };
        let written = [
            twice(&push_pull(), &changes),
            twice(&notice, &changes),
            twice(&item, &changes),
        ];
        for [first, again] in written.into_iter().flatten() {
            prop_assert_eq!(first, again);
        }
    }
}

#[test]
fn what_earlier_releases_wrote_means_the_same() {
    let mut recording = Recording::new(include_str!("recorded.txt"));
    recording.check("roster", &roster().to_records());
    recording.check_hash("roster digest", roster().digest());
    recording.check("push/pull", &push_pull());
    recording.check("notice removed", &(id(1), Notice::Removed { epoch: 2 }));
    recording.check("notice old boot", &(id(1), Notice::OldBoot { known: BootGeneration(300) }));
    recording.check("notice unknown", &(id(1), Notice::Unknown));
    let item = |message| Item { origin: id(1), boot: BootGeneration(300), number: 4, message };
    recording.check("broadcast leaving", &item(Message::Leaving));
    recording.check("broadcast data", &item(Message::Data(vec![7, 8])));
    recording.check_bytes("foca", &foca_messages());
    expect_file!["recorded.txt"].assert_eq(recording.text());
}

/// One header of each kind and an update, which a new version of foca might encode differently.
fn foca_messages() -> Vec<u8> {
    use foca::Message::{
        Ack, Announce, Broadcast, Feed, ForwardedAck, Gossip, IndirectAck, IndirectPing, Ping,
        PingReq, TurnUndead,
    };
    let other = Identity::any(id(2));
    let mut bytes = Vec::new();
    for message in [
        Ping(1),
        Ack(2),
        PingReq { target: other, probe_number: 3 },
        IndirectPing { origin: other, probe_number: 4 },
        IndirectAck { target: other, probe_number: 5 },
        ForwardedAck { origin: other, probe_number: 6 },
        Announce,
        Feed,
        Gossip,
        Broadcast,
        TurnUndead,
    ] {
        let header = foca::Header { src: *member().id(), src_incarnation: 7, dst: other, message };
        PostcardCodec.encode_header(&header, &mut bytes).unwrap();
    }
    PostcardCodec.encode_member(&member(), &mut bytes).unwrap();
    bytes
}

#[test]
fn machine_can_be_moved_to_a_task() {
    fn is_send<T: Send>() {}
    is_send::<crate::Gossip>();
}
