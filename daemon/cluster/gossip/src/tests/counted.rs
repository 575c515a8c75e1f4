//! The effects of each kind of packet: counters, responses and log events.

use std::fmt::Write as _;

use expect_test::expect;
use model::wire::encode;
use model::{BootGeneration, MemberId};

use super::world::{World, addresses, cluster, id, secs, socket};
use crate::machine::wire::{Notice, PushPull};
use crate::packet::{Envelope, PacketKind};
use crate::roster::MAX_TEXT;
use crate::{
    DIGESTS_LIMIT, Entry, Event, Gossip, Key, KeyRing, Location, Output, PACKET_LIMIT, Roster,
    SYNC_LIMIT, SeededNonces,
};

/// Later than the boot generation of any member in a test.
pub(super) const LATER: BootGeneration = BootGeneration(1_800_000_000_000);
const EARLIER: BootGeneration = BootGeneration(1);
const STRANGER: usize = 7;

/// Members 0 and 1; 2 was removed.
fn pair() -> World {
    let mut world = World::formed(1, 3, |_| {});
    world.remove(0, 2);
    world.run(secs(2));
    world
}

/// Writes packets as a member with this boot generation would.
pub(super) fn writer(
    from: usize,
    boot: BootGeneration,
    cluster_number: u128,
    keys: KeyRing,
) -> Envelope {
    let nonces = Box::new(SeededNonces::new(1));
    Envelope::new(id(from), boot, cluster(cluster_number), keys, nonces)
}

fn packet(from: usize, kind: PacketKind, body: &[u8]) -> Vec<u8> {
    writer(from, LATER, 1, KeyRing::plain()).wrap(kind, body)
}

fn notice(to: usize, notice: Notice) -> Vec<u8> {
    encode(&(id(to), notice))
}

fn request(to: usize, roster: &Roster) -> Vec<u8> {
    push_pull(to, roster.to_records(), 1)
}

fn reply(to: usize, digests: usize) -> Vec<u8> {
    push_pull(to, vec![], digests)
}

/// Its roster digest differs from that of every member.
fn push_pull(to: usize, entries: Vec<(MemberId, Entry)>, digests: usize) -> Vec<u8> {
    let digests = vec![5; digests];
    encode(&(id(to), PushPull { roster_digest: 0, entries, members: vec![], digests }))
}

/// Returns a roster with only the entry of `member`.
fn entry_of(member: usize) -> Roster {
    let mut roster = Roster::new();
    roster.update_own(id(member), &addresses(member), &[], &Location::default());
    roster
}

/// Describes a packet from a member of the cluster.
fn read(bytes: &[u8]) -> String {
    let reader = writer(8, LATER, 1, KeyRing::plain());
    let opened = reader.open(bytes).expect("members write what members read");
    match opened.kind {
        PacketKind::Notice => {
            let (_, notice): (MemberId, Notice) = model::wire::decode(&opened.body).unwrap();
            format!("{notice:?}")
        }
        kind => format!("{kind:?}"),
    }
}

/// Describes the effects of one input on member 0: the counters that rose, then the outputs.
fn consequences(
    world: &mut World,
    input: impl FnOnce(&mut Gossip, std::time::Duration) -> Option<Vec<u8>>,
) -> String {
    let now = world.now;
    let before = world.counts(0);
    let answer = input(world.gossip(0), now);
    let mut text = String::new();
    for (name, count) in world.counts(0) {
        let more = count - before[&name];
        // Its bytes are counted with each packet.
        if more > 0 && !name.starts_with("bytes") {
            let _ = write!(text, " {name}+{more}");
        }
    }
    while let Some(output) = world.gossip(0).poll_output() {
        let _ = match output {
            Output::Datagram { to, bytes } => write!(text, "; {} to {}", read(&bytes), to.address),
            Output::Sync { to, bytes } => write!(text, "; {} to {}", read(&bytes), to.address),
            Output::Digests { bytes, .. } => write!(text, "; {} bytes of digests", bytes.len()),
            Output::Event(Event::Refused { reason, .. }) => write!(text, "; logged: {reason}"),
            output => write!(text, "; {output:?}"),
        };
    }
    if let Some(answer) = answer {
        let _ = write!(text, "; answered: {}", read(&answer));
    }
    for member in 0..=STRANGER {
        text = text.replace(&id(member).to_string(), &format!("m{member}"));
    }
    text
}

/// Gives each input to a fresh cluster.
fn table<const N: usize>(
    rows: [(&str, Vec<u8>); N],
    input: fn(&mut Gossip, std::time::Duration, &[u8]) -> Option<Vec<u8>>,
) -> String {
    let mut text = String::new();
    for (what, bytes) in rows {
        let consequences = consequences(&mut pair(), |gossip, now| input(gossip, now, &bytes));
        let _ = writeln!(text, "{what}:{consequences}");
    }
    text
}

#[test]
fn each_datagram_is_counted_as_what_it_is() {
    let plain = KeyRing::plain;
    let sealed = KeyRing::sealed(vec![Key::new([1; 32])]);
    let unknown = |to| notice(to, Notice::Unknown);
    let mut unknown_version = packet(1, PacketKind::Gossip, b"");
    unknown_version[0] = 99;
    let rows = [
        ("too long", packet(1, PacketKind::Gossip, &[0; PACKET_LIMIT])),
        ("just not too long", vec![1; PACKET_LIMIT]),
        ("empty", vec![]),
        ("unknown version", unknown_version),
        ("another cluster", writer(1, LATER, 9, plain()).wrap(PacketKind::Gossip, b"")),
        ("sealed", writer(1, LATER, 1, sealed).wrap(PacketKind::Gossip, b"")),
        ("from ourselves", packet(0, PacketKind::Gossip, b"")),
        ("of an earlier boot", writer(1, EARLIER, 1, plain()).wrap(PacketKind::Gossip, b"")),
        ("notice of an earlier boot", writer(1, EARLIER, 1, plain()).wrap(PacketKind::Notice, b"")),
        ("of a removed member", packet(2, PacketKind::Gossip, b"")),
        ("notice of a removed member", packet(2, PacketKind::Notice, &unknown(0))),
        ("of a stranger", packet(STRANGER, PacketKind::Gossip, b"")),
        ("notice of a stranger", packet(STRANGER, PacketKind::Notice, &unknown(0))),
        ("what belongs on a stream", packet(1, PacketKind::SyncRequest, &request(0, &entry_of(1)))),
        ("gossip that does not decode", packet(1, PacketKind::Gossip, b"")),
        ("notice that does not decode", packet(1, PacketKind::Notice, b"")),
        ("notice to another member", packet(1, PacketKind::Notice, &unknown(1))),
        ("you are unknown", packet(1, PacketKind::Notice, &unknown(0))),
        (
            "you were removed",
            packet(1, PacketKind::Notice, &notice(0, Notice::Removed { epoch: 2 })),
        ),
        (
            "before you came",
            packet(1, PacketKind::Notice, &notice(0, Notice::Removed { epoch: 1 })),
        ),
        ("you lived", packet(1, PacketKind::Notice, &notice(0, Notice::OldBoot { known: LATER }))),
        ("earlier", packet(1, PacketKind::Notice, &notice(0, Notice::OldBoot { known: EARLIER }))),
    ];
    expect![[r#"
        too long: dropped_too_long+1
        just not too long: dropped_key+1; logged: key
        empty: dropped_malformed+1; logged: malformed
        unknown version: dropped_version+1; Event(UnknownVersion { from: 10.0.0.9, version: 99 })
        another cluster: dropped_cluster+1; logged: cluster
        sealed: dropped_key+1; logged: key
        from ourselves: dropped_own+1
        of an earlier boot: dropped_old_boot+1; OldBoot { known: BootGeneration(1790000000001) } to 10.0.0.9:9090
        notice of an earlier boot: dropped_old_boot+1
        of a removed member: dropped_notices+1 dropped_removed+1
        notice of a removed member: dropped_removed+1
        of a stranger: dropped_unknown_sender+1; Unknown to 10.0.0.9:9090
        notice of a stranger: dropped_unknown_sender+1
        what belongs on a stream: dropped_malformed+1; logged: malformed
        gossip that does not decode: dropped_malformed+1
        notice that does not decode: dropped_malformed+1; logged: malformed
        notice to another member: dropped_not_for_us+1
        you are unknown:; SyncRequest to m1:9090
        you were removed:; Event(OwnRemoval { epoch: 2, by: Some(m1) })
        before you came:
        you lived:; PersistBoot(BootGeneration(1800000000001))
        earlier:
    "#]].assert_eq(&table(rows, |gossip, now, bytes| {
        gossip.handle_datagram(now, socket(9), bytes);
        None
    }));
}

#[test]
fn each_request_for_a_sync_is_counted_as_what_it_is() {
    let strangers = entry_of(STRANGER);
    let (_, entry) = strangers.live_members().next().expect("its own");
    let long = Entry { roles: vec!["x".repeat(MAX_TEXT + 1).into()], ..entry.clone() };
    let oversized = push_pull(0, vec![(id(STRANGER), long)], 1);
    let mut two_members = entry_of(1);
    two_members.update_own(id(STRANGER), &addresses(STRANGER), &[], &Location::default());
    let rows = [
        ("too long", vec![1; SYNC_LIMIT + 1]),
        ("just not too long", vec![1; SYNC_LIMIT]),
        ("not a request", packet(1, PacketKind::Gossip, b"")),
        ("does not decode", packet(1, PacketKind::SyncRequest, b"")),
        ("to another member", packet(1, PacketKind::SyncRequest, &request(1, &entry_of(1)))),
        ("of a removed member", packet(2, PacketKind::SyncRequest, &request(0, &entry_of(2)))),
        ("of a member", packet(1, PacketKind::SyncRequest, &request(0, &Roster::new()))),
        (
            "that has heard of another one",
            packet(1, PacketKind::SyncRequest, &request(0, &two_members)),
        ),
        (
            "of a stranger that does not say who it is",
            packet(STRANGER, PacketKind::SyncRequest, &request(0, &entry_of(6))),
        ),
        (
            "of one that does",
            packet(STRANGER, PacketKind::SyncRequest, &request(0, &entry_of(STRANGER))),
        ),
        (
            "of one whose entry is over a limit",
            packet(STRANGER, PacketKind::SyncRequest, &oversized),
        ),
    ];
    expect![[r#"
        too long: dropped_too_long+1
        just not too long: dropped_key+1; logged: key
        not a request: dropped_malformed+1; logged: malformed
        does not decode: dropped_malformed+1; logged: malformed
        to another member: dropped_not_for_us+1
        of a removed member: dropped_removed+1; answered: Removed { epoch: 2 }
        of a member:; 1 bytes of digests; answered: SyncReply
        that has heard of another one:; RosterChanged; Event(Added(m7)); Gossip to m7:9090; 1 bytes of digests; answered: SyncReply
        of a stranger that does not say who it is: dropped_unknown_sender+1
        of one that does:; RosterChanged; Event(Added(m7)); Gossip to m7:9090; Gossip to m7:9090; 1 bytes of digests; answered: SyncReply
        of one whose entry is over a limit: dropped_entries+1 dropped_unknown_sender+1
    "#]]
        .assert_eq(&table(rows, |gossip, now, bytes| gossip.handle_sync(now, socket(9), bytes)));
}

#[test]
fn each_answer_to_a_sync_is_counted_as_what_it_is() {
    let rows = [
        ("too long", vec![1; SYNC_LIMIT + 1]),
        ("just not too long", vec![1; SYNC_LIMIT]),
        ("not an answer", packet(1, PacketKind::SyncRequest, &request(0, &entry_of(1)))),
        ("does not decode", packet(1, PacketKind::SyncReply, b"")),
        ("to another member", packet(1, PacketKind::SyncReply, &reply(1, 1))),
        ("of a stranger", packet(STRANGER, PacketKind::SyncReply, &reply(0, 1))),
        ("that lacks what we have", packet(1, PacketKind::SyncReply, &reply(0, 1))),
        ("with the longest digests", packet(1, PacketKind::SyncReply, &reply(0, DIGESTS_LIMIT))),
        ("with longer ones", packet(1, PacketKind::SyncReply, &reply(0, DIGESTS_LIMIT + 1))),
        ("with a notice", packet(1, PacketKind::Notice, &notice(0, Notice::Unknown))),
    ];
    expect![[r#"
        too long: dropped_too_long+1
        just not too long: dropped_key+1; logged: key
        not an answer: dropped_malformed+1; logged: malformed
        does not decode: dropped_malformed+1; logged: malformed
        to another member: dropped_not_for_us+1
        of a stranger: dropped_unknown_sender+1
        that lacks what we have:; 1 bytes of digests; SyncRequest to m1:9090
        with the longest digests:; 4194304 bytes of digests; SyncRequest to m1:9090
        with longer ones: dropped_too_long+1; SyncRequest to m1:9090
        with a notice:; SyncRequest to m1:9090
    "#]]
    .assert_eq(&table(rows, |gossip, now, bytes| {
        gossip.handle_sync_reply(now, socket(9), bytes);
        None
    }));
}

#[test]
fn input_after_the_stop_changes_nothing() {
    let mut world = pair();
    world.command(0, Gossip::stop);
    let bytes = packet(1, PacketKind::Notice, &notice(0, Notice::Removed { epoch: 2 }));
    for _ in 0..2 {
        let said = consequences(&mut world, |gossip, now| {
            gossip.handle_datagram(now, socket(1), &bytes);
            gossip.handle_sync_reply(now, socket(1), &bytes);
            gossip.handle_sync_failed();
            gossip.leave(now);
            gossip.stop(now);
            gossip.handle_timeout(now + secs(100));
            gossip.handle_sync(now, socket(1), &bytes)
        });
        assert_eq!(said.trim_start(), "syncs_failed+1");
    }
}

#[test]
fn unscheduled_push_pulls_with_one_member_start_at_most_once_a_second() {
    let mut world = pair();
    // The notices arrive half a second apart.
    let syncs = [1, 2, 3, 4, 5, 6].map(|number| {
        world.run(secs(1) / 2);
        let before = world.syncs;
        let mut sender = writer(1, BootGeneration(LATER.0 + number), 1, KeyRing::plain());
        let packet = sender.wrap(PacketKind::Notice, &notice(0, Notice::Unknown));
        world.command(0, |gossip, now| gossip.handle_datagram(now, socket(1), &packet));
        world.syncs - before
    });
    assert_eq!(syncs, [1, 0, 1, 0, 1, 0]);
}
