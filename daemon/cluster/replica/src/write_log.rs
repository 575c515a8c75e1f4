//! The writes of the last minute, as this member and the others got them.
//!
//! Each member numbers its writes ([`own`]), and reads the logs of the members that answer
//! ([`Contact`]). That shows which writes are overdue here ([`overdue_writes`]). Probes of
//! InfluxDB show those that came to no member ([`gaps_of_all_members`]). This file passes each
//! input to the parts it concerns.

mod gaps_of_all_members;
mod overdue_writes;
mod own;
mod polling;

use std::collections::BTreeMap;
use std::time::Duration;

use member::Callee;
use model::{Dbrp, MemberId};
use rpc::{CompareRequest, LogPage, LogPosition, WriteKind};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

pub use self::gaps_of_all_members::Probe;
pub(crate) use self::gaps_of_all_members::Trust;
use self::gaps_of_all_members::Watch;
use self::overdue_writes::KnownWrites;
pub(crate) use self::overdue_writes::Overdue;
pub use self::own::Logged;
use self::own::OwnWrites;
pub(crate) use self::polling::PollProgress;
use self::polling::Polling;
pub use self::polling::{EndedPoll, Polled};
use crate::timing::{GRACE, MAX_WAIT, NO_ANSWER, RETENTION};
use crate::{Contact, Instant};

/// The memory that it takes to remember a write.
const WRITE_BYTES: usize = 256;
/// Maximum number of writes that are remembered. More shorten the retention.
const MAX_WRITES: usize = 200_000;
/// Maximum number of writes in the response to a comparison.
const PAGE_WRITES: usize = 16_384;

/// Identifies a write on all members. `seed` stands for everything else that its points depend on.
pub fn fingerprint(Dbrp { db: database, rp: policy }: &Dbrp, seed: u64, body: &[u8]) -> u64 {
    let target = xxh3_64_with_seed(policy.as_bytes(), xxh3_64(database.as_bytes()));
    xxh3_64_with_seed(body, target ^ seed)
}

/// A summary of the writes to one database and retention policy.
#[derive(Debug, Default)]
struct Database {
    dbrp: Dbrp,
    /// Some writes were meant for all members.
    is_shared: bool,
    /// Another member has got writes by a subscription, which this one may have as well.
    is_logged_elsewhere: bool,
    /// Some writes came here by a subscription.
    is_subscribed: bool,
    /// The number of the last write here that was meant for all members.
    last_shared: u64,
    /// The number of shared writes that came here since the last comparison.
    uncompared: u64,
    /// The number of shared writes that came here while the member was last cut off.
    while_cut_off: u64,
    /// When the last write came here, other than by polling.
    last_write: Option<Instant>,
    /// `None` unless InfluxDB has the writes that tasks get, and gaps are filled.
    watch: Option<Watch>,
}

impl Database {
    /// True if InfluxDB has the writes that come in this way.
    fn stores(&self, kind: WriteKind) -> bool {
        kind == WriteKind::Subscription
            || self.watch.as_ref().is_some_and(|watch| watch.way == kind)
    }
}

/// A state machine without I/O, shared by all tasks of a member.
///
/// Call [`WriteLog::add`] for each write, and pass writes to tasks in that order. Call
/// [`WriteLog::tick`] at every [`crate::COMPARE_INTERVAL`], make the calls that it returns, and
/// report each with [`WriteLog::handle_page`].
#[derive(Debug)]
pub struct WriteLog {
    pub(crate) own: OwnWrites,
    pub(crate) known: KnownWrites,
    pub contact: Contact,
    databases: Vec<Database>,
    /// Indexes into `databases`.
    indexes: BTreeMap<Dbrp, usize>,
    /// The databases that are polled. They have no [`Database::watch`].
    polled: BTreeMap<Dbrp, Polling>,
    max_writes: usize,
}

impl WriteLog {
    /// `id` must differ between members, and between the starts of a member.
    pub fn new(id: u64) -> Self {
        Self {
            own: OwnWrites::new(id),
            known: KnownWrites::default(),
            contact: Contact::default(),
            databases: Vec::new(),
            indexes: BTreeMap::new(),
            polled: BTreeMap::new(),
            max_writes: MAX_WRITES,
        }
    }

    /// Bounds the memory of the log.
    #[must_use]
    pub fn within(self, bytes: usize) -> Self {
        Self { max_writes: MAX_WRITES.min(bytes / WRITE_BYTES), ..self }
    }

    /// Logs a write that some task reads, or whose database [`WriteLog::is_logged`].
    ///
    /// A single member logs its writes, too: one that joins and copies its state must know which
    /// writes that includes.
    pub fn add(&mut self, now: Instant, dbrp: &Dbrp, kind: WriteKind, fingerprint: u64) -> Logged {
        self.expire(now);
        let index = self.index_of(dbrp);
        self.known.add_own(now, index, fingerprint);
        self.databases[index].last_write = Some(now);
        let is_stored = self.databases[index].stores(kind)
            || (kind == WriteKind::Cluster && self.polled.contains_key(dbrp));
        let write = self.own.add(now, index, kind, fingerprint, is_stored);

        if write.is_shared() {
            let database = &mut self.databases[index];
            database.is_shared = true;
            database.last_shared = write.number;
            database.uncompared += 1;
            self.contact.note_write(now);
        }
        if kind == WriteKind::Subscription {
            self.note_subscribed(now, index);
        }

        let ends_gap = match &mut self.databases[index].watch {
            Some(watch) if is_stored => watch.handle_write(now),
            _ => false,
        };
        if ends_gap {
            // This gap is not shown to the other members. Each notices its own, so those that have
            // lost nothing go on.
            self.add_lost(now, index, WriteKind::Gap);
        }
        write
    }

    /// Logs points that a check against InfluxDB has found missing. They must be in order of time.
    pub fn add_recovered(&mut self, now: Instant, dbrp: &Dbrp) -> Logged {
        self.add_read(now, dbrp, None)
    }

    fn add_read(&mut self, now: Instant, dbrp: &Dbrp, polled: Option<Polled>) -> Logged {
        self.expire(now);
        let index = self.index_of(dbrp);
        // No other member has this write, so any unique fingerprint will do.
        let fingerprint = fingerprint(dbrp, self.last().log ^ self.last().number, &[]);
        self.own.add_read(now, index, fingerprint, polled)
    }

    fn note_subscribed(&mut self, now: Instant, index: usize) {
        let database = &mut self.databases[index];
        if !database.is_subscribed {
            database.is_subscribed = true;
            // The other members have probably got writes before the first one here.
            self.contact.be_strict_until(now);
            self.known.expect_subscribed(now, index);
        }
    }

    /// Notes that this member lacks points that other members have produced for themselves.
    pub fn add_missed(&mut self, now: Instant, dbrp: &Dbrp) {
        let index = self.index_of(dbrp);
        self.add_lost(now, index, WriteKind::Local);
    }

    /// Notes that this member lacks some writes. Returns the fingerprint that stands for them.
    fn add_lost(&mut self, now: Instant, index: usize, kind: WriteKind) -> u64 {
        let seed = self.last().log ^ now.since(Instant::START).as_nanos() as u64;
        let database = &mut self.databases[index];
        let fingerprint = fingerprint(&database.dbrp, seed, &[]);
        database.is_shared = true;
        self.known.add_lost(now, index, kind, fingerprint);
        fingerprint
    }

    fn index_of(&mut self, dbrp: &Dbrp) -> usize {
        if let Some(index) = self.indexes.get(dbrp) {
            return *index;
        }
        self.indexes.insert(dbrp.clone(), self.databases.len());
        self.databases.push(Database { dbrp: dbrp.clone(), ..Database::default() });
        self.databases.len() - 1
    }

    fn expire(&mut self, now: Instant) {
        self.own.expire(now, self.max_writes);
        // Another member may have got a write late, and keeps it in its log for that much longer.
        // If this one had forgotten the write by then, it would take it for a missed one.
        self.known.expire(now - RETENTION - MAX_WAIT - GRACE, self.max_writes);
    }

    /// Returns the comparisons to start. An idle member starts none.
    pub fn tick(&mut self, now: Instant) -> Vec<(Callee, CompareRequest)> {
        self.expire(now);
        self.contact.tick(now)
    }

    /// Serves the comparison of another member.
    pub fn serve(&mut self, now: Instant, request: CompareRequest) -> LogPage {
        if request.is_writing {
            self.contact.compare_soon(now);
        }
        self.page(now, request.after, PAGE_WRITES)
    }

    pub(crate) fn page(&self, now: Instant, after: Option<LogPosition>, limit: usize) -> LogPage {
        let page = self.own.page(now, after, limit, |index| self.databases[index].dbrp.clone());
        let resumed =
            if self.contact.stalls.is_overdue(now) { now } else { self.contact.resumed() };
        LogPage {
            uptime: now.since(Instant::START),
            running_for: now.since(resumed),
            is_slow: self.contact.is_slow(),
            ..page
        }
    }

    /// Ends a comparison; `page` is `None` if it failed. `subscribes` is true for the databases
    /// that this member is configured to get from InfluxDB.
    pub fn handle_page(
        &mut self,
        now: Instant,
        from: MemberId,
        page: Option<LogPage>,
        subscribes: impl Fn(&Dbrp) -> bool,
    ) {
        let Some(began) = self.contact.end_comparison(now, from) else { return };
        let Some(page) = page else {
            self.contact.failed(now, from, began);
            return;
        };

        // If the member is cut off, the writes since its last comparison came in that time. They
        // are counted before `succeeded` ends it.
        for database in &mut self.databases {
            let count = std::mem::take(&mut database.uncompared);
            if self.contact.is_cut_off() {
                database.while_cut_off = count;
            }
        }

        // `succeeded` tells a restart of the peer by the position that `merge` then overwrites.
        self.contact.succeeded(now, from, began, &page);
        self.merge(now, from, &page, subscribes);
        let missing = (0..self.databases.len()).map(|index| self.known.last_missing(now, index));
        if let Some(late) = missing.fold(self.known.last_late, Option::max) {
            // The next write may be late or lost, too, and only a comparison would show that.
            self.contact.be_strict_until(late + MAX_WAIT);
        }
    }

    /// Adds a page of another member's log. Pages may overlap.
    pub fn merge(
        &mut self,
        now: Instant,
        from: MemberId,
        page: &LogPage,
        subscribes: impl Fn(&Dbrp) -> bool,
    ) {
        let made = self.contact.made(now, from, page);
        let log = page.last.log;
        let read =
            self.contact.read(from).filter(|read| read.log == log).unwrap_or_default().number;
        let named = page.dbrps.iter().map(|(db, rp)| Dbrp::new(db.clone(), rp.clone()));
        let dbrps: Vec<_> = named.map(|dbrp| (self.index_of(&dbrp), subscribes(&dbrp))).collect();

        // A page numbers only its last write, so the others are counted back from there. The count
        // ends at those that an earlier page has had.
        for (write, number) in page.writes.iter().rev().zip((read + 1..=page.last.number).rev()) {
            let Some(&(index, subscribes)) = dbrps.get(write.dbrp as usize) else { continue };
            let seen = made - Duration::from_millis(write.age_ms.into());
            self.known.add_other(now, seen, index, *write, LogPosition { log, number });
            let database = &mut self.databases[index];
            if let Some(watch) = &mut database.watch {
                watch.handle_other(seen, write.kind);
            }

            // A write can be overdue here only if it was meant for this member, too.
            let is_expected = match write.kind {
                WriteKind::Local => false,
                WriteKind::Cluster => true,
                WriteKind::Gap if database.watch.is_some() => true,
                WriteKind::Subscription | WriteKind::Gap => subscribes || database.is_subscribed,
            };
            database.is_shared |= is_expected;
            database.is_logged_elsewhere |= write.kind == WriteKind::Subscription;
            if is_expected {
                self.known.expect(now, write.fingerprint, seen);
            }
        }

        self.contact.set_read(from, LogPosition { log, number: read.max(page.last.number) });
    }

    /// Sets the databases that tasks read and InfluxDB has, each with the way in which its writes
    /// come here. Returns those to probe now, including those whose probe has not ended yet.
    pub fn watch(&mut self, now: Instant, ways: &[(Dbrp, WriteKind)]) -> Vec<Dbrp> {
        let ways: BTreeMap<_, _> =
            ways.iter().map(|(dbrp, way)| (self.index_of(dbrp), *way)).collect();
        let has_contact = self.contact.has_peers() && !self.contact.is_cut_off();
        let mut due = Vec::new();
        for (index, Database { dbrp, watch, .. }) in self.databases.iter_mut().enumerate() {
            if self.polled.contains_key(dbrp) {
                continue;
            }
            let way = ways.get(&index).copied();
            if way != watch.as_ref().map(|watch| watch.way) {
                *watch = way.map(|way| Watch::new(now, way));
            }
            let Some(watch) = watch else { continue };
            let is_due = watch.poll_probe(now, has_contact);
            if is_due {
                due.push(dbrp.clone());
            }
        }
        due
    }

    /// Carries out [`crate::Output::Probe`].
    pub fn request_probe(&mut self, dbrps: &[Dbrp]) {
        for index in dbrps.iter().filter_map(|dbrp| self.indexes.get(dbrp)) {
            if let Some(watch) = &mut self.databases[*index].watch {
                watch.is_urgent = true;
            }
        }
    }

    /// Ends a probe that [`WriteLog::watch`] has asked for.
    pub fn handle_probe(&mut self, now: Instant, dbrp: &Dbrp, probe: Probe) {
        let index = self.index_of(dbrp);
        let Some(watch) = &mut self.databases[index].watch else { return };
        watch.handle_probe(now, probe);
        if probe == Probe::Gap {
            let fingerprint = self.add_lost(now, index, WriteKind::Gap);
            let gap = self.own.add(now, index, WriteKind::Gap, fingerprint, true);
            self.databases[index].last_shared = gap.number;
            self.contact.note_write(now);
        }
    }

    /// The end of this member's log.
    pub fn last(&self) -> LogPosition {
        self.own.last
    }

    /// True if tasks may have to wait or may be behind, so that each needs a
    /// [`crate::Replica::check`].
    pub fn needs_checks(&self, now: Instant) -> bool {
        let stalled = self.contact.stall.as_ref().map(|stall| stall.times.end);
        let latest = self.known.last_overdue.max(stalled).max(self.contact.returned);
        self.contact.is_cut_off() || latest.is_some_and(|at| now <= at + 2 * GRACE)
    }

    /// True if InfluxDB is known to have the shared writes to all of these databases.
    pub(crate) fn is_stored(&self, dbrps: &[Dbrp]) -> bool {
        self.watches(dbrps).count() + self.pollings(dbrps).count() == dbrps.len()
    }

    /// True if any member logs writes to this database that are meant for all members.
    pub fn is_logged(&self, dbrp: &Dbrp) -> bool {
        let is_logged = |database: &Database| database.is_shared || database.is_logged_elsewhere;
        self.databases(std::slice::from_ref(dbrp)).any(is_logged)
    }

    /// True if members compare the writes to any of these databases.
    pub fn is_shared(&self, dbrps: &[Dbrp]) -> bool {
        self.databases(dbrps).any(|database| database.is_shared)
    }

    /// True if a write to any of these databases has come here since this time.
    pub fn has_write_since(&self, dbrps: &[Dbrp], since: Instant) -> bool {
        self.databases(dbrps).any(|database| database.last_write >= Some(since))
            || self.pollings(dbrps).any(|polling| polling.last_points >= Some(since))
    }

    /// True from the probe that finds a gap until the next write. With a subscription, also from a
    /// probe that does not reach InfluxDB.
    pub fn is_broken(&self, dbrp: &Dbrp) -> bool {
        self.watches(std::slice::from_ref(dbrp)).any(|watch| watch.is_broken)
    }

    /// The time by which the latest write should have come that tasks have to copy or read, if that
    /// is recent.
    pub fn last_missed(&self, now: Instant, dbrp: &Dbrp) -> Option<Instant> {
        if self.is_broken(dbrp) {
            return Some(now);
        }
        let recent = self.overdue(dbrp, now - RETENTION);
        recent.filter(|write| self.is_missed(now, *write)).last().map(|write| write.since + GRACE)
    }

    /// When the last write to a database came here.
    pub fn last_write(&self, dbrp: &Dbrp) -> Option<Instant> {
        self.databases[*self.indexes.get(dbrp)?].last_write
    }

    /// The writes to these databases that came here while this member was last cut off.
    pub(crate) fn got_while_cut_off(&self, dbrps: &[Dbrp]) -> u64 {
        self.databases(dbrps).map(|database| database.while_cut_off).sum()
    }

    /// The last write to these databases that was meant for all members.
    pub(crate) fn last_shared(&self, dbrps: &[Dbrp]) -> LogPosition {
        let number = self.databases(dbrps).map(|database| database.last_shared).max().unwrap_or(0);
        LogPosition { number, ..self.last() }
    }

    /// The writes to a database that have become overdue since that time, oldest first.
    pub(crate) fn overdue(&self, dbrp: &Dbrp, since: Instant) -> impl Iterator<Item = Overdue> {
        self.indexes.get(dbrp).into_iter().flat_map(move |index| self.known.overdue(*index, since))
    }

    /// True if a write is not worth waiting for any longer. While late writes keep arriving, this
    /// member is working off a queue, in which the write probably is.
    pub(crate) fn is_missed(&self, now: Instant, write: Overdue) -> bool {
        if self.known.is_gap(write.fingerprint) {
            // By then all members know of the gap.
            return write.since + GRACE < now;
        }
        let waiting_since = write.since.max(self.contact.resumed());
        let hoping_since = waiting_since.max(self.known.last_late.unwrap_or_default());
        hoping_since + NO_ANSWER.max(self.contact.deadline()) < now || write.since + MAX_WAIT < now
    }

    /// When the last gap in these databases began.
    pub(crate) fn gap_began(&self, dbrps: &[Dbrp]) -> Option<Instant> {
        self.watches(dbrps).filter_map(|watch| watch.gap_began).max()
    }

    pub(crate) fn trust(&self, dbrps: &[Dbrp]) -> Trust {
        self.watches(dbrps).map(Watch::trust).fold(Trust::FULL, Trust::min)
    }

    fn databases<'a>(&'a self, dbrps: &'a [Dbrp]) -> impl Iterator<Item = &'a Database> {
        dbrps.iter().filter_map(|dbrp| Some(&self.databases[*self.indexes.get(dbrp)?]))
    }

    fn watches<'a>(&'a self, dbrps: &'a [Dbrp]) -> impl Iterator<Item = &'a Watch> {
        self.databases(dbrps).filter_map(|database| database.watch.as_ref())
    }
}
