//! All decoders of untrusted input. `make fuzz` feeds them, and `tests/decoders` measures their
//! memory use.

use std::net::SocketAddr;
use std::time::Duration;

use gossip::{
    Addresses, Config, Gossip, Key, KeyRing, Location, PACKET_LIMIT, Roster, SeededNonces,
};
use model::line_protocol::{Interner, Precision};
use model::wire::PROTOCOL;
use model::{BootGeneration, ClusterId, MemberId, Str, Time};
use template::{Mode, Template};

/// A decoder.
pub(crate) struct Decoder {
    /// Name of its fuzz target.
    pub(crate) name: &'static str,
    /// Memory allowed per byte of input.
    pub(crate) factor: usize,
    /// Additional memory allowed for any input.
    pub(crate) allowance: usize,
    /// Returns true if the input was decoded.
    pub(crate) decode: fn(&[u8]) -> bool,
}

impl Decoder {
    /// Messages between members, which [`model::wire`] keeps within a budget.
    const fn wire(name: &'static str, decode: fn(&[u8]) -> bool) -> Self {
        Self { name, factor: model::wire::FACTOR, allowance: model::wire::ALLOWANCE, decode }
    }

    /// User input. A text of one-letter words becomes a tree with one node per word.
    const fn text(name: &'static str, factor: usize, decode: fn(&[u8]) -> bool) -> Self {
        Self { factor, ..Self::wire(name, decode) }
    }
}

/// All decoders.
pub(crate) const DECODERS: &[Decoder] = &[
    Decoder { factor: alert::MEMORY_FACTOR, ..Decoder::wire("request", request) },
    Decoder { factor: alert::MEMORY_FACTOR, ..Decoder::wire("answer", answer) },
    Decoder::wire("roster", roster),
    Decoder { allowance: 64 * 1024, ..Decoder::wire("envelope", envelope) },
    Decoder { allowance: 64 * 1024, ..Decoder::wire("packet", packet) },
    Decoder::wire("digests", digests),
    Decoder { factor: alert::MEMORY_FACTOR, ..Decoder::wire("event", event) },
    Decoder { factor: alert::MEMORY_FACTOR, ..Decoder::wire("record", record) },
    Decoder::text("line", 128, line),
    Decoder::text("script", 512, script),
    Decoder::text("template", 256, template),
    Decoder::text("handler", 128, handler),
    // A few bytes of a regular expression may compile to its whole limit.
    Decoder { allowance: 16 << 20, ..Decoder::text("matchers", 512, matchers) },
];

/// Feeds the named decoder. Returns true if the input was decoded.
pub(crate) fn feed(name: &str, bytes: &[u8]) -> bool {
    let decoder = DECODERS.iter().find(|decoder| decoder.name == name);
    (decoder.expect("a fuzz target has the name of its decoder").decode)(bytes)
}

/// The first byte selects the call.
fn request(bytes: &[u8]) -> bool {
    let Some((which, body)) = bytes.split_first() else { return false };
    let calls = rpc::Call::ALL;
    rpc::decode_request(calls[usize::from(*which) % calls.len()].path(), body).is_ok()
}

/// The first byte selects the call.
fn answer(bytes: &[u8]) -> bool {
    let Some((which, body)) = bytes.split_first() else { return false };
    let calls = rpc::Call::ALL;
    rpc::decode_answer(calls[usize::from(*which) % calls.len()], body).is_ok()
}

fn roster(bytes: &[u8]) -> bool {
    Roster::from_bytes(bytes).is_ok()
}

/// The member's payload in a gossip push/pull.
fn digests(bytes: &[u8]) -> bool {
    member::peer_digests(bytes).is_ok()
}

fn event(bytes: &[u8]) -> bool {
    alert::Event::from_wire(bytes).is_some()
}

/// Records of the journal.
fn record(bytes: &[u8]) -> bool {
    member::Write::Journal(bytes.to_vec()).name() != "damaged"
}

/// The key for all encrypted input.
pub(crate) const KEY: Key = Key::new([7; 32]);

const CLUSTER: ClusterId = ClusterId::from_uuid(uuid::Uuid::from_u128(9));
const LISTENER: MemberId = MemberId::from_uuid(uuid::Uuid::from_u128(1));
pub(crate) const SPEAKER: MemberId = MemberId::from_uuid(uuid::Uuid::from_u128(2));

/// One member of a two-member cluster.
pub(crate) fn gossip(member: MemberId, keys: KeyRing) -> Gossip {
    let address = |port: &str| Str::from(format!("a:{port}"));
    let addresses = Addresses { gossip: address("1"), rpc: address("2"), api: address("3") };
    let mut roster = Roster::new();
    for member in [LISTENER, SPEAKER] {
        roster.update_own(member, &addresses, &[], &Location::default());
    }
    let config = Config { keys, ..Config::new(member, BootGeneration(1), CLUSTER, addresses) };
    Gossip::new(config, roster, 1, Box::new(SeededNonces::new(1)), Duration::ZERO)
}

/// Complete packets and push/pulls from an unknown sender, plain or encrypted.
fn envelope(bytes: &[u8]) -> bool {
    let is_sealed = bytes.get(1).is_some_and(|flags| flags & 1 == 1);
    let keys = if is_sealed { KeyRing::sealed(vec![KEY]) } else { KeyRing::plain() };
    let mut listener = gossip(LISTENER, keys);
    let from = SocketAddr::from(([127, 0, 0, 1], 9090));
    if bytes.len() <= PACKET_LIMIT {
        listener.handle_datagram(Duration::ZERO, from, bytes);
    }
    listener.handle_sync_reply(Duration::ZERO, from, bytes);
    listener.handle_sync(Duration::ZERO, from, bytes).is_some()
}

/// The body of a packet from a cluster member. The first byte selects the kind of packet.
fn packet(bytes: &[u8]) -> bool {
    let Some((kind, body)) = bytes.split_first() else { return false };
    let mut packet = vec![PROTOCOL, (kind % 4) << 1];
    packet.extend_from_slice(SPEAKER.as_uuid().as_bytes());
    // Boot generation and counter
    packet.extend_from_slice(&[1, 1]);
    packet.extend_from_slice(CLUSTER.as_uuid().as_bytes());
    packet.extend_from_slice(body);
    envelope(&packet)
}

fn line(bytes: &[u8]) -> bool {
    let mut interner = Interner::default();
    let database = Str::from("d");
    let policy = Str::from("r");
    model::line_protocol::parse(
        bytes,
        Time(0),
        Precision::default(),
        &mut interner,
        &database,
        &policy,
    )
    .is_ok()
}

fn script(bytes: &[u8]) -> bool {
    std::str::from_utf8(bytes).is_ok_and(|text| tick::parse(text).is_ok())
}

fn template(bytes: &[u8]) -> bool {
    let parses = |text, mode| Template::parse("id", text, mode).is_ok();
    std::str::from_utf8(bytes)
        .is_ok_and(|text| [Mode::Text, Mode::Html].into_iter().all(|mode| parses(text, mode)))
}

fn handler(bytes: &[u8]) -> bool {
    alert::HandlerSpec::from_json(bytes).is_ok()
}

fn matchers(bytes: &[u8]) -> bool {
    std::str::from_utf8(bytes).is_ok_and(|text| notify::Matchers::parse_search(text).is_ok())
}
