//! Golden bytes of the bodies inside the envelope.

use expect_test::expect;
use foca::{Member, State};
use model::{BootGeneration, MemberId};
use proptest::prelude::*;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::hex;
use super::world::{addresses, id};
use crate::broadcast::{Item, Message};
use crate::identity::Identity;
use crate::machine::wire::{Notice, PushPull};
use crate::roster::{Roster, decode, encode};

fn roster() -> Roster {
    let mut roster = Roster::new();
    roster.update_own(id(0), &addresses(0), &["worker".into()]);
    roster
}

fn member() -> Member<Identity> {
    let identity = Identity { id: id(1), boot: BootGeneration(300), renewals: 2 };
    Member::new(identity, 3, State::Suspect)
}

fn push_pull() -> (MemberId, PushPull) {
    let (roster_digest, entries) = (roster().digest(), roster().to_records());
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
fn push_pull_bytes_stay_as_they_are() {
    expect!["011000000000000000000000000000000002ebb68a87ebb9e7bdafcbf8bfd5c38ebbed8f03011000000000000000000000000000000001010001100000000000000000000000000000000101076d303a39303930076d303a39303931076d303a393039320106776f726b65720100000000000000000000000000000002ac020203010109"].assert_eq(&hex(&encode(&push_pull())));
}

#[test]
fn notice_bytes_stay_as_they_are() {
    let notice = |notice: Notice| hex(&encode(&(id(1), notice)));
    expect!["0110000000000000000000000000000000020002"]
        .assert_eq(&notice(Notice::Removed { epoch: 2 }));
    expect!["01100000000000000000000000000000000201ac02"]
        .assert_eq(&notice(Notice::OldBoot { known: BootGeneration(300) }));
    expect!["01100000000000000000000000000000000202"].assert_eq(&notice(Notice::Unknown));
}

#[test]
fn broadcast_bytes_stay_as_they_are() {
    let item = |message| {
        hex(&encode(&Item { origin: id(1), boot: BootGeneration(300), number: 4, message }))
    };
    expect!["011000000000000000000000000000000002ac020400"].assert_eq(&item(Message::Leaving));
    expect!["011000000000000000000000000000000002ac020401020708"]
        .assert_eq(&item(Message::Data(vec![7, 8])));
}

#[test]
fn machine_can_be_moved_to_a_task() {
    fn is_send<T: Send>() {}
    is_send::<crate::Gossip>();
}
