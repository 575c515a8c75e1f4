//! The writes of the last minute, as this member and the others got them.
//!
//! Each member numbers its writes, and reads the logs of the others four times a second. A write that another member
//! got first is *overdue* until it arrives here. If that takes longer than [`GRACE`], it is *missed*.

mod gaps;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use model::{MemberId, Str};
use rpc::{CompareRequest, LogPage, LogPosition, LoggedWrite, WriteKind};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

pub use self::gaps::Probe;
use self::gaps::Watch;
use crate::contact::{Clearance, Contact, Peer};

/// A write reaches all healthy members within this time.
pub(crate) const GRACE: Duration = Duration::from_secs(1);
/// Writes are remembered for this long, which is twice as long as InfluxDB tries to send one.
pub const RETENTION: Duration = Duration::from_mins(1);
/// Maximum number of writes that are remembered, at about 200 bytes each. More shorten the retention.
const MAX_WRITES: usize = 200_000;
/// Maximum number of writes in the response to a comparison.
const PAGE_WRITES: usize = 16_384;

/// A database and one of its retention policies.
pub type Dbrp = (Str, Str);

/// Identifies a write on all members. `seed` stands for everything else that its points depend on.
pub fn fingerprint((database, policy): &Dbrp, seed: u64, body: &[u8]) -> u64 {
    let target = xxh3_64_with_seed(policy.as_bytes(), xxh3_64(database.as_bytes()));
    xxh3_64_with_seed(body, target ^ seed)
}

/// A write in the log of this member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Logged {
    pub(crate) number: u64,
    pub(crate) fingerprint: u64,
    pub(crate) arrived: Duration,
    pub(crate) kind: WriteKind,
}

impl Logged {
    /// True if it is meant for all members.
    pub(crate) fn is_shared(self) -> bool {
        self.kind != WriteKind::Local
    }
}

/// A write that this member or another one has logged.
#[derive(Debug)]
struct Known {
    dbrp: usize,
    /// When it arrived at the first member.
    first_seen: Duration,
    /// When it first arrived here, if it has.
    arrived: Option<Duration>,
    /// When it arrived at the first other member, if it is overdue or missed here.
    overdue_since: Option<Duration>,
    /// Another member got it by a subscription.
    is_subscribed_elsewhere: bool,
    /// See [`WriteKind::Gap`].
    is_gap: bool,
    /// Its places in the logs of other members.
    places: SmallVec<[LogPosition; 2]>,
}

/// The writes to one database and retention policy.
#[derive(Debug, Default)]
struct Writes {
    dbrp: Dbrp,
    /// Some of them were meant for all members.
    is_shared: bool,
    /// Some of them came here by a subscription.
    is_subscribed: bool,
    /// The number of the last one here that was meant for all members.
    last_shared: u64,
    /// Of those, the number since the last comparison, and the number while this member was last cut off.
    uncompared: u64,
    while_cut_off: u64,
    /// Those that are overdue or missed, by [`Known::overdue_since`] and fingerprint.
    overdue: BTreeSet<(Duration, u64)>,
    /// `None` unless tasks get them by a subscription, and gaps are filled.
    watch: Option<Watch>,
}

/// A state machine without I/O, shared by all tasks of a member.
///
/// Call [`WriteLog::add`] for each write, and pass writes to tasks in that order. Call [`WriteLog::tick`] at every
/// [`crate::COMPARE_INTERVAL`], make the calls that it returns, and report each with [`WriteLog::handle_page`]. Times
/// are monotonic.
#[derive(Debug)]
pub struct WriteLog {
    /// The end of this member's log.
    last: LogPosition,
    own: VecDeque<(Logged, usize)>,
    known: FxHashMap<u64, Known>,
    /// The keys of `known`, each with the time at which it was added.
    expiry: VecDeque<(Duration, u64)>,
    writes: Vec<Writes>,
    /// Indexes into `writes`.
    indexes: BTreeMap<Dbrp, usize>,
    /// The last time at which a write was overdue.
    last_overdue: Option<Duration>,
    pub(crate) contact: Contact,
}

impl WriteLog {
    /// `id` must differ between members, and between the starts of a member.
    pub fn new(id: u64) -> Self {
        let (own, known, expiry, writes, indexes, last_overdue, contact) = Default::default();
        let last = LogPosition { log: id, number: 0 };
        Self { last, own, known, expiry, writes, indexes, last_overdue, contact }
    }

    /// Sets the other members of the cluster.
    pub fn set_peers(&mut self, now: Duration, peers: &[Peer]) {
        self.contact.set_peers(now, peers);
    }

    /// Logs a write that some task reads, or whose database [`WriteLog::is_shared`].
    ///
    /// A single member logs its writes, too: one that joins and copies its state must know which writes that includes.
    pub fn add(&mut self, now: Duration, dbrp: &Dbrp, kind: WriteKind, fingerprint: u64) -> Logged {
        let is_shared = kind != WriteKind::Local;
        self.expire(now);
        let index = self.index_of(dbrp);
        if kind == WriteKind::Subscription {
            self.note_heard(now, index);
        }
        let known = self.remember(now, index, fingerprint);
        known.arrived.get_or_insert(now);
        let in_time = known.overdue_since.take_if(|since| now <= *since + GRACE);
        self.last.number += 1;
        let writes = &mut self.writes[index];
        if let Some(since) = in_time {
            writes.overdue.remove(&(since, fingerprint));
        }
        if is_shared {
            writes.is_shared = true;
            writes.last_shared = self.last.number;
            writes.uncompared += 1;
            self.contact.note_write(now);
        }
        if kind == WriteKind::Subscription && !std::mem::replace(&mut writes.is_subscribed, true) {
            self.begin_subscription(now, index);
        }
        let logged = Logged { number: self.last.number, fingerprint, arrived: now, kind };
        self.own.push_back((logged, index));
        logged
    }

    /// The other members have probably got the writes before the first one here. So that one waits for a comparison.
    fn begin_subscription(&mut self, now: Duration, dbrp: usize) {
        self.contact.hold_from(now);
        let is_expected = |it: &Known| it.dbrp == dbrp && it.is_subscribed_elsewhere;
        let earlier =
            self.expiry.iter().filter(|(_, it)| self.known.get(it).is_some_and(is_expected));
        for (since, fingerprint) in earlier.copied().collect::<Vec<_>>() {
            self.set_overdue(now, fingerprint, since);
        }
    }

    /// Notes that this member lacks points that other members have produced for themselves.
    pub fn add_missed(&mut self, now: Duration, dbrp: &Dbrp) {
        let index = self.index_of(dbrp);
        let fingerprint = fingerprint(dbrp, now.as_nanos() as u64, &[]);
        self.writes[index].is_shared = true;
        self.remember(now, index, fingerprint);
        self.set_overdue(now, fingerprint, now);
    }

    fn index_of(&mut self, dbrp: &Dbrp) -> usize {
        if let Some(index) = self.indexes.get(dbrp) {
            return *index;
        }
        self.indexes.insert(dbrp.clone(), self.writes.len());
        self.writes.push(Writes { dbrp: dbrp.clone(), ..Writes::default() });
        self.writes.len() - 1
    }

    fn remember(&mut self, now: Duration, dbrp: usize, fingerprint: u64) -> &mut Known {
        self.known.entry(fingerprint).or_insert_with(|| {
            self.expiry.push_back((now, fingerprint));
            let (arrived, overdue_since, is_subscribed_elsewhere, is_gap, places) =
                Default::default();
            Known {
                dbrp,
                first_seen: now,
                arrived,
                overdue_since,
                is_subscribed_elsewhere,
                is_gap,
                places,
            }
        })
    }

    /// Notes that another member got a write at `since`, unless it was here soon enough after that.
    fn set_overdue(&mut self, now: Duration, fingerprint: u64, since: Duration) {
        let Some(known) = self.known.get_mut(&fingerprint) else { return };
        if known.overdue_since.is_none() && known.arrived.is_none_or(|at| at > since + GRACE) {
            known.overdue_since = Some(since);
            self.writes[known.dbrp].overdue.insert((since, fingerprint));
            self.last_overdue = Some(now);
        }
    }

    fn expire(&mut self, now: Duration) {
        let is_old = |at: Duration, count: usize| count > MAX_WRITES || at + RETENTION < now;
        while self.own.front().is_some_and(|(write, ..)| is_old(write.arrived, self.own.len())) {
            self.own.pop_front();
        }
        // The logs that it cannot read now may have these writes as late ones. They would then seem to be missed here.
        let extension = if self.is_cut_off() { RETENTION } else { Duration::ZERO };
        while let Some(&(at, fingerprint)) = self.expiry.front()
            && is_old(at + extension, self.expiry.len())
        {
            self.expiry.pop_front();
            self.forget(fingerprint);
        }
    }

    fn forget(&mut self, fingerprint: u64) {
        if let Some(Known { dbrp, overdue_since: Some(since), .. }) =
            self.known.remove(&fingerprint)
        {
            self.writes[dbrp].overdue.remove(&(since, fingerprint));
        }
    }

    /// Returns the comparisons to start. An idle member starts none.
    pub fn tick(&mut self, now: Duration) -> Vec<(MemberId, CompareRequest)> {
        self.expire(now);
        self.contact.tick(now)
    }

    /// Notes that the process has not stalled, even if it is so busy that the next tick is late.
    pub fn note_running(&mut self, now: Duration) {
        self.contact.note_running(now);
    }

    /// Makes even an idle member compare for a while, to find out which members answer.
    pub fn compare_soon(&mut self, now: Duration) {
        self.contact.request(now);
    }

    /// Serves the comparison of another member.
    pub fn serve(&mut self, now: Duration, request: CompareRequest) -> LogPage {
        if request.is_writing {
            self.contact.request(now);
        }
        self.page(now, request.after, PAGE_WRITES)
    }

    /// The writes after a position, or all if that is in another log.
    pub(crate) fn page(&self, now: Duration, after: Option<LogPosition>, limit: usize) -> LogPage {
        let after = after.filter(|after| after.log == self.last.log).map_or(0, |it| it.number);
        let first = self.own.partition_point(|(write, ..)| write.number <= after);
        let mut page = LogPage { last: self.last, ..LogPage::default() };
        let mut listed = FxHashMap::default();
        for (write, index) in self.own.range(first..).take(limit) {
            let dbrp = *listed.entry(*index).or_insert_with(|| {
                page.dbrps.push(self.writes[*index].dbrp.clone());
                page.dbrps.len() as u32 - 1
            });
            let age_ms = now.saturating_sub(write.arrived).as_millis() as u32;
            page.writes.push(LoggedWrite {
                fingerprint: write.fingerprint,
                dbrp,
                kind: write.kind,
                age_ms,
            });
            page.last.number = write.number;
        }
        page
    }

    /// Ends a comparison; `page` is `None` if it failed. `subscribes` is true for the databases that this member is
    /// configured to get from InfluxDB.
    pub fn handle_page(
        &mut self,
        now: Duration,
        from: MemberId,
        page: Option<LogPage>,
        subscribes: impl Fn(&Dbrp) -> bool,
    ) {
        let Some(began) = self.contact.end_comparison(now, from) else { return };
        let Some(page) = page else { return self.contact.failed(now, from, began) };
        for writes in &mut self.writes {
            let count = std::mem::take(&mut writes.uncompared);
            if self.contact.is_cut_off() {
                writes.while_cut_off = count;
            }
        }
        self.contact.succeeded(now, from, began, page.last.log);
        self.merge(now, from, &page, subscribes);
    }

    /// Ends a comparison that was refused because this member has been removed. That is not a failure: the others are
    /// there, so nothing may go on as if they were down. Tasks wait until the member has left. Waiting deliveries fail,
    /// because it cannot leave before they have ended.
    pub fn handle_removal(&mut self, now: Duration, from: MemberId) {
        self.contact.end_comparison(now, from);
        self.contact.refused(now);
    }

    /// Adds a page of another member's log. Pages may overlap.
    pub fn merge(
        &mut self,
        now: Duration,
        from: MemberId,
        page: &LogPage,
        subscribes: impl Fn(&Dbrp) -> bool,
    ) {
        let log = page.last.log;
        let read = self.contact.read(from).filter(|read| read.log == log).map_or(0, |it| it.number);
        let dbrps: Vec<_> =
            page.dbrps.iter().map(|it| (self.index_of(it), subscribes(it))).collect();
        for (write, number) in page.writes.iter().rev().zip((read + 1..=page.last.number).rev()) {
            let Some(&(index, subscribes)) = dbrps.get(write.dbrp as usize) else { continue };
            let age = Duration::from_millis(write.age_ms.into());
            let since = now.saturating_sub(age);
            let known = self.remember(now, index, write.fingerprint);
            known.first_seen = known.first_seen.min(since);
            known.places.push(LogPosition { log, number });
            known.is_subscribed_elsewhere |= write.kind == WriteKind::Subscription;
            known.is_gap = write.kind == WriteKind::Gap;
            self.note_heard_elsewhere(since, index, write.kind);
            let writes = &mut self.writes[index];
            let is_expected = match write.kind {
                WriteKind::Local => false,
                WriteKind::Cluster => true,
                WriteKind::Subscription | WriteKind::Gap => subscribes || writes.is_subscribed,
            };
            if is_expected {
                writes.is_shared = true;
                // A log that is read anew may have old writes that came late, which this member has forgotten.
                if read > 0 || age <= RETENTION / 2 {
                    self.set_overdue(now, write.fingerprint, since);
                }
            }
        }
        self.contact.set_read(from, LogPosition { log, number: read.max(page.last.number) });
    }

    /// The end of this member's log.
    pub fn last(&self) -> LogPosition {
        self.last
    }

    /// How far this member has read the log of another one.
    pub fn read(&self, member: MemberId) -> Option<LogPosition> {
        self.contact.read(member)
    }

    /// True if the last comparison with that member failed.
    pub fn is_silent(&self, member: MemberId) -> bool {
        self.contact.is_silent(member)
    }

    /// The last time at which this member ceased to be cut off.
    pub fn reconnected(&self) -> Option<Duration> {
        self.contact.reconnected
    }

    /// True if some other member answers comparisons, even if gossip has it down.
    pub fn has_contact(&self) -> bool {
        !self.contact.answering().is_empty()
    }

    /// True while no other member answers.
    pub fn is_cut_off(&self) -> bool {
        self.contact.is_cut_off()
    }

    /// True if this member is cut off, and has not reached a receiver since. Deliveries then need new connections,
    /// because a request on an open one would go through unchecked when the network returns.
    pub fn may_be_offline(&self) -> bool {
        self.contact.may_be_offline()
    }

    /// Decides if a delivery that has failed before may be tried again. It has been due since that time.
    pub fn clear_retry(&self, due: Duration) -> Clearance {
        self.contact.clear(due, due)
    }

    /// Decides if a new connection to a receiver may be used. It was opened between these two times.
    pub fn clear_connection(&mut self, began: Duration, connected: Duration) -> Clearance {
        self.contact.clear_connection(began, connected)
    }

    /// True if tasks may have to wait or may be behind, so that each needs a [`crate::Replica::check`].
    pub fn is_in_doubt(&self, now: Duration) -> bool {
        let Contact { stalled, returned, .. } = self.contact;
        let latest = self.last_overdue.max(stalled).max(returned);
        self.is_cut_off()
            || self.awaits_probe(now)
            || self.contact.cleared_until() <= now
            || latest.is_some_and(|at| now <= at + 2 * GRACE)
    }

    fn writes_to<'a>(&'a self, dbrps: &'a [Dbrp]) -> impl Iterator<Item = &'a Writes> {
        dbrps.iter().filter_map(|dbrp| Some(&self.writes[*self.indexes.get(dbrp)?]))
    }

    /// True if members compare the writes to any of these databases.
    pub fn is_shared(&self, dbrps: &[Dbrp]) -> bool {
        self.writes_to(dbrps).any(|writes| writes.is_shared)
    }

    /// The writes to these databases that came here while this member was last cut off.
    pub(crate) fn got_while_cut_off(&self, dbrps: &[Dbrp]) -> u64 {
        self.writes_to(dbrps).map(|writes| writes.while_cut_off).sum()
    }

    /// The last write to these databases that was meant for all members.
    pub(crate) fn last_shared(&self, dbrps: &[Dbrp]) -> LogPosition {
        let number = self.writes_to(dbrps).map(|writes| writes.last_shared).max().unwrap_or(0);
        LogPosition { number, ..self.last }
    }

    /// For each database, the writes that have become overdue since `settled`, oldest first.
    pub(crate) fn overdue<'a>(
        &'a self,
        dbrps: &'a [Dbrp],
        settled: Duration,
    ) -> impl Iterator<Item = (&'a Dbrp, impl Iterator<Item = (Duration, u64)>)> {
        let all = self.writes_to(dbrps).filter(|writes| !writes.overdue.is_empty());
        all.map(move |it| (&it.dbrp, it.overdue.range((settled, 0)..).copied()))
    }

    /// The writes of this member after the one with this number.
    pub(crate) fn fingerprints_after(&self, number: u64) -> impl Iterator<Item = u64> {
        let first = self.own.partition_point(|(write, _)| write.number <= number);
        self.own.range(first..).map(|(write, _)| write.fingerprint)
    }

    /// When a write of this member arrived at the first member.
    pub(crate) fn first_seen(&self, write: Logged) -> Duration {
        self.known.get(&write.fingerprint).map_or(write.arrived, |known| known.first_seen)
    }

    /// True if another member had logged the write by one of these positions.
    pub(crate) fn is_before(&self, fingerprint: u64, positions: &[LogPosition]) -> bool {
        let is_before = |place: &LogPosition| {
            positions.iter().any(|end| end.log == place.log && place.number <= end.number)
        };
        !positions.is_empty()
            && self.known.get(&fingerprint).is_some_and(|known| known.places.iter().any(is_before))
    }
}
