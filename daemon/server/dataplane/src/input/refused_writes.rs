//! Writes that were refused for lack of permission. They are a problem, and they show that their
//! hosts aren't down.
//!
//! A writer may reach only one member, so members tell each other about them. All of it comes from
//! clients without a login, so every part has a limit, and no point reaches a task.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use engine::TaskInput;
use model::line_protocol::{self, Interner, Precision};
use model::{Str, Tags, Time};
use parking_lot::Mutex;
use rpc::{Call, Question};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3Default;

use super::gzip;
use crate::cluster::ask::ask_others;
use crate::cluster::call::Caller;
use crate::cluster::member_handle::MemberHandle;

/// The value of [`Question::about`] for [`Refusals`].
pub const REFUSED_WRITES: &str = "refused-writes";

/// Maximum size of a body whose series are noted, after decompression.
pub const MAX_BODY_BYTES: usize = 8 << 20;

/// A body is parsed in parts of this many lines, so that few points exist at a time.
const LINES_PER_PART: usize = 1_000;

/// A writer is listed for this long after its last refused write.
const WRITER_SHOWN: model::Duration = model::Duration::from_secs(600);

const MAX_WRITERS: usize = 10_000;

/// Maximum number of keys in one generation. A key takes about 30 bytes.
const MAX_KEYS: usize = 100_000;

/// Maximum number of keys in one message to the other members.
const MAX_SENT_KEYS: usize = 20_000;

const SHARE_INTERVAL: Duration = Duration::from_secs(1);

/// The hash of a database, a measurement, a tag and its value. An empty part stands for any.
type Key = u64;

/// Some refused writes, as members send them to each other.
#[derive(Default, Serialize, Deserialize)]
pub struct Refusals {
    /// Databases, and the addresses that wrote to them.
    writers: BTreeSet<(Str, IpAddr)>,
    keys: BTreeSet<Key>,
}

impl Refusals {
    /// Describes one write. A body that is invalid or too large counts as empty.
    pub fn from_write(database: &Str, writer: IpAddr, body: &[u8], is_packed: bool) -> Self {
        let unpacked =
            is_packed.then(|| gzip::decompress(body, MAX_BODY_BYTES).unwrap_or_default());
        let mut lines = unpacked.as_deref().unwrap_or(body).split_inclusive(|byte| *byte == b'\n');
        let mut keys = BTreeSet::new();
        while keys.len() < MAX_KEYS {
            let part = lines.by_ref().take(LINES_PER_PART).collect::<Vec<_>>().concat();
            if part.is_empty() {
                break;
            }
            keys.extend(keys_in(database, &part));
        }
        Self { writers: [(database.clone(), writer)].into(), keys }
    }
}

/// What all members have refused recently.
#[derive(Default)]
pub struct RefusedWrites(Mutex<State>);

#[derive(Default)]
struct State {
    /// The time of the last refusal of each writer.
    writers: BTreeMap<(Str, IpAddr), Time>,
    /// The time of the last refusal of each key. Once this is full, it replaces `older`.
    recent: HashMap<Key, Time>,
    older: HashMap<Key, Time>,
    /// This member's refusals that the others don't have yet.
    unsent: Refusals,
}

impl RefusedWrites {
    /// Records a write that this member has refused.
    pub fn add(&self, now: Time, refusals: Refusals) {
        self.merge(now, &refusals);
        let unsent = &mut self.0.lock().unsent;
        let room = MAX_WRITERS.saturating_sub(unsent.writers.len());
        unsent.writers.extend(refusals.writers.into_iter().take(room));
        let room = MAX_KEYS.saturating_sub(unsent.keys.len());
        unsent.keys.extend(refusals.keys.into_iter().take(room));
    }

    /// Records the writes that another member has refused.
    pub fn merge(&self, now: Time, refusals: &Refusals) {
        let state = &mut *self.0.lock();
        for writer in &refusals.writers {
            if state.writers.len() < MAX_WRITERS || state.writers.contains_key(writer) {
                state.writers.insert(writer.clone(), now);
            }
        }
        for key in &refusals.keys {
            if state.recent.len() >= MAX_KEYS {
                state.older = std::mem::take(&mut state.recent);
            }
            state.recent.insert(*key, now);
        }
    }

    /// The databases and addresses of the writers that were refused recently.
    pub fn writers(&self, now: Time) -> Vec<(Str, IpAddr)> {
        let writers = &mut self.0.lock().writers;
        writers.retain(|_, last| now.since(*last) < WRITER_SHOWN);
        writers.keys().cloned().collect()
    }

    /// See [`engine::World::has_refused_points`].
    pub(crate) fn has_points(&self, input: &TaskInput, tags: &Tags, since: Time) -> bool {
        let TaskInput::Writes(dbrps) = input else { return false };
        let State { recent, older, .. } = &*self.0.lock();
        if recent.is_empty() {
            return false;
        }
        let is_refused =
            |key: Key| recent.get(&key).or_else(|| older.get(&key)).is_some_and(|at| since <= *at);
        dbrps.iter().any(|(dbrp, names)| {
            let has = |name: &str| keys_of(&dbrp.db, name, tags).all(is_refused);
            names.iter().any(|name| has(name.as_deref().unwrap_or("")))
                || (names.is_empty() && has(""))
        })
    }

    /// Sends this member's refusals to the others. A lost message isn't repeated, because writers
    /// keep writing.
    pub async fn share(self: Arc<Self>, member: MemberHandle, caller: Caller) {
        loop {
            tokio::time::sleep(SHARE_INTERVAL).await;
            while let Some(refusals) = self.take_unsent() {
                let json = serde_json::json!(refusals).to_string().into();
                let question = Question { about: REFUSED_WRITES.into(), json };
                ask_others(&member, &caller, question, Call::Ask.deadline()).await;
            }
        }
    }

    fn take_unsent(&self) -> Option<Refusals> {
        let unsent = &mut self.0.lock().unsent;
        let writers = std::mem::take(&mut unsent.writers);
        let keys: BTreeSet<_> =
            std::iter::from_fn(|| unsent.keys.pop_first()).take(MAX_SENT_KEYS).collect();
        (!writers.is_empty() || !keys.is_empty()).then_some(Refusals { writers, keys })
    }
}

/// The keys of all valid lines, with their measurement and with any.
fn keys_in(database: &Str, lines: &[u8]) -> BTreeSet<Key> {
    let all = |_: &Str| true;
    let precision = Precision::default();
    let interner = &mut Interner::new();
    let policy = &Str::default();
    let parsed = line_protocol::select(lines, Time(0), precision, interner, database, policy, &all);
    let mut keys = BTreeSet::new();
    for point in &parsed.points {
        keys.extend(keys_of(database, &point.name, &point.tags));
        keys.extend(keys_of(database, "", &point.tags));
    }
    keys
}

/// The key of the measurement, and that of each tag in it. A group has an empty value for a tag that
/// its points lack.
fn keys_of(database: &str, measurement: &str, tags: &Tags) -> impl Iterator<Item = Key> {
    let tags = tags.iter().filter(|(_, value)| !value.is_empty());
    tags.map(|(tag, value)| [&**tag, &**value]).chain([["", ""]]).map(move |[tag, value]| {
        let mut hasher = Xxh3Default::new();
        for part in [database, measurement, tag, value] {
            hasher.update(part.as_bytes());
            hasher.update(b"\n");
        }
        hasher.digest()
    })
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;
    use std::io::Write as _;

    use model::Dbrp;

    use super::*;

    const WRITER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));

    /// `measurement` is empty for a task that reads all of them.
    fn has(refused: &RefusedWrites, database: &str, measurement: &str, host: Option<&str>) -> bool {
        let name = Some(Str::from(measurement)).filter(|name| !name.is_empty());
        let input = TaskInput::Writes(vec![(Dbrp::new(database, "r"), vec![name])]);
        let tags = host.map(|host| ("host".into(), host.into())).into_iter().collect();
        refused.has_points(&input, &tags, Time(5))
    }

    #[test]
    fn only_the_groups_in_a_refused_write_are_excused_also_on_other_members() {
        let here = RefusedWrites::default();
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packed.write_all(b"cpu,cpu=0,host=a v=1\nnonsense\nmem,host=b v=1").expect("packed");
        let packed = packed.finish().expect("packed");
        let database = &"d".into();
        here.add(Time(4), Refusals::from_write(database, WRITER, b"cpu,host=old v=1", false));
        here.take_unsent();
        here.add(Time(5), Refusals::from_write(database, WRITER, &packed, true));
        let there = RefusedWrites::default();
        there.merge(Time(5), &here.take_unsent().expect("news"));
        assert!(here.take_unsent().is_none() && there.take_unsent().is_none());

        for (database, measurement, host, expect) in [
            ("d", "cpu", Some("a"), true),
            ("d", "cpu", None, true),
            ("d", "cpu", Some(""), true),
            ("d", "", Some("b"), true),
            ("d", "cpu", Some("b"), false),
            ("d", "cpu", Some("old"), false),
            ("d", "backup", None, false),
            ("other", "cpu", Some("a"), false),
        ] {
            let found = [&here, &there].map(|refused| has(refused, database, measurement, host));
            assert_eq!(found, [expect; 2], "{database} {measurement} {host:?}");
        }
        assert_eq!(there.writers(Time(6)), [("d".into(), WRITER)]);
        assert_eq!(there.writers(Time(5).plus(WRITER_SHOWN)), []);
    }

    #[test]
    fn a_flood_of_series_takes_limited_memory_and_leaves_room_for_later_ones() {
        let refused = RefusedWrites::default();
        for round in 0..3 {
            let keys = (0..MAX_KEYS as u64).map(|n| n * 3 + round).collect();
            refused.add(Time(5), Refusals { writers: BTreeSet::new(), keys });
        }
        let mut body = String::new();
        for host in 0..=LINES_PER_PART {
            writeln!(body, "cpu,host={host} v=1").expect("written");
        }
        refused.add(Time(5), Refusals::from_write(&"d".into(), WRITER, body.as_bytes(), false));
        assert!(has(&refused, "d", "cpu", Some(&LINES_PER_PART.to_string())));
        let State { recent, older, unsent, .. } = &*refused.0.lock();
        assert!([recent.len(), older.len(), unsent.keys.len()].iter().all(|n| *n <= MAX_KEYS));
    }
}
