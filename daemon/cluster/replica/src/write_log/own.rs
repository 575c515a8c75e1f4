//! The writes that this member has got, in order, and the pages in which others read them.

use std::collections::VecDeque;

use model::Dbrp;
use rpc::{LogPage, LogPosition, LoggedWrite, WriteKind};
use rustc_hash::FxHashMap;

use super::Polled;
use crate::Instant;
use crate::timing::RETENTION;

/// A write in the log of this member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Logged {
    pub(crate) number: u64,
    pub(crate) fingerprint: u64,
    pub(crate) arrived: Instant,
    pub(crate) kind: WriteKind,
    /// InfluxDB has its points, too.
    pub(crate) is_stored: bool,
    /// Set if this member has polled its points.
    pub polled: Option<Polled>,
    /// A check against InfluxDB has found its points missing.
    pub(crate) is_recovered: bool,
}

impl Logged {
    /// True if it is meant for all members.
    pub(crate) fn is_shared(self) -> bool {
        self.kind != WriteKind::Local
    }

    /// True if this member has read its points from InfluxDB.
    pub(crate) fn was_read(self) -> bool {
        self.polled.is_some() || self.is_recovered
    }
}

#[derive(Debug)]
pub(crate) struct OwnWrites {
    /// The position of the newest write.
    pub(super) last: LogPosition,
    /// The recent writes, each with the index of its database. Their numbers are consecutive.
    recent: VecDeque<(Logged, usize)>,
}

impl OwnWrites {
    pub(super) fn new(log: u64) -> Self {
        Self { last: LogPosition { log, number: 0 }, recent: VecDeque::new() }
    }

    pub(super) fn add(
        &mut self,
        now: Instant,
        database: usize,
        kind: WriteKind,
        fingerprint: u64,
        is_stored: bool,
    ) -> Logged {
        self.push(
            database,
            Logged { fingerprint, arrived: now, kind, is_stored, ..Logged::default() },
        )
    }

    /// Adds points that were read from InfluxDB: by a poll, or else by a check.
    pub(super) fn add_read(
        &mut self,
        now: Instant,
        database: usize,
        fingerprint: u64,
        polled: Option<Polled>,
    ) -> Logged {
        let write = Logged {
            fingerprint,
            arrived: now,
            kind: WriteKind::Local,
            is_stored: true,
            polled,
            is_recovered: polled.is_none(),
            ..Logged::default()
        };
        self.push(database, write)
    }

    /// Gives a write the next number.
    fn push(&mut self, database: usize, mut write: Logged) -> Logged {
        self.last.number += 1;
        write.number = self.last.number;
        self.recent.push_back((write, database));
        write
    }

    pub(super) fn expire(&mut self, now: Instant, max_writes: usize) {
        while let Some((oldest, _)) = self.recent.front()
            && (oldest.arrived + RETENTION < now || self.recent.len() > max_writes)
        {
            self.recent.pop_front();
        }
    }

    /// The writes after the one with this number, each with the index of its database.
    pub(crate) fn after(&self, number: u64) -> impl Iterator<Item = &(Logged, usize)> {
        let newer = self.last.number.saturating_sub(number) as usize;
        self.recent.range(self.recent.len().saturating_sub(newer)..)
    }

    /// The writes after a position, or from the beginning if that is in another log.
    pub(super) fn page(
        &self,
        now: Instant,
        after: Option<LogPosition>,
        limit: usize,
        name: impl Fn(usize) -> Dbrp,
    ) -> LogPage {
        let after = after.filter(|after| after.log == self.last.log).unwrap_or_default();
        let mut page = LogPage { last: self.last, ..LogPage::default() };
        let mut listed = FxHashMap::default();
        for &(write, database) in self.after(after.number).take(limit) {
            let dbrp = *listed.entry(database).or_insert_with(|| {
                let Dbrp { db, rp } = name(database);
                page.dbrps.push((db, rp));
                page.dbrps.len() as u32 - 1
            });
            let Logged { number, fingerprint, arrived, kind, .. } = write;
            let age_ms = now.since(arrived).as_millis() as u32;
            page.writes.push(LoggedWrite { fingerprint, dbrp, kind, age_ms });
            page.last.number = number;
        }
        page
    }
}
