//! When the input is checked against InfluxDB, and what becomes of the points that are missing.
//!
//! Each member checks for itself, at the same times as the others. The points that a [`Check`] finds
//! get some time to arrive in the usual way. The rest are *recovered*: they go to the tasks. If
//! their series is not pushed at all, the member also starts polling.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use engine::USUAL_AGE;
use member::{Instant, Now};
use model::{Dbrp, Duration, Point, Str, Time};
use replica::WriteLog;

use super::polls::IN_BUFFER;
use super::{Notice, Output, PollTarget, Sources};
use crate::check::Scope;
use crate::ledger::{Ledger, Origin};
use crate::{Answer, Check, PollError, PollLimits};

const INTERVAL: Duration = Duration::from_secs(60);
/// A check goes back this far. Once in this time, it goes back by all of `[task] catch-up`.
const DEPTH: Duration = Duration::from_secs(900);
/// A pushed database is also checked this long after tasks have begun to read a measurement.
/// Telegraf collects a point within the first of these times, and flushes it within the second.
const FIRST_CHECKS: [Duration; 2] = [Duration::from_secs(10), Duration::from_secs(20)];
/// The pause after a check is this many times as long as its queries took, up to [`MAX_PAUSE`].
/// That spares a large InfluxDB.
const PAUSE_FACTOR: u32 = 4;
const MAX_PAUSE: std::time::Duration = std::time::Duration::from_mins(5);

/// How long a check leaves the points of a database to arrive in the usual way.
#[derive(Clone, Copy)]
struct Patience {
    /// Younger points are not missing.
    age: Duration,
    /// The time for which an older point may still arrive after the check has found it.
    wait: std::time::Duration,
}

impl Patience {
    /// InfluxDB sends a point as it stores it. Telegraf's flush is left out only to keep the counts
    /// stable, and the wait lets members compare their writes.
    const SUBSCRIPTION: Self =
        Self { age: Duration::from_secs(12), wait: std::time::Duration::from_secs(3) };
    const PUSH_OR_POLL: Self = Self { age: USUAL_AGE, wait: IN_BUFFER };
}

/// The checks of one database.
#[derive(Default)]
pub(super) struct Checking {
    pub(super) ledger: Ledger,
    /// When the last check began.
    last: Option<Time>,
    /// The number of InfluxDBs that have yet to answer it.
    open: usize,
    /// No check begins before this time.
    rests_until: Instant,
    /// The findings of each check, with the time of its end.
    missing: VecDeque<(Instant, Vec<Arc<Point>>)>,
    /// The measurements that the last check could not compare. `None` stands for all.
    failed: BTreeSet<Option<Str>>,
}

impl Checking {
    /// The time from which checks find the points that a poll doesn't look for.
    pub(super) fn covers_from(&self) -> Time {
        if self.failed.is_empty() { self.ledger.all_since() } else { Time(i64::MAX) }
    }
}

impl Sources {
    /// Records points that go to the tasks.
    pub(super) fn record(&mut self, now: Time, dbrp: &Dbrp, origin: Origin, points: &[Arc<Point>]) {
        if let Some(limits) = self.limits
            && let Some(database) = self.databases.get_mut(dbrp)
            && !database.servers.is_empty()
        {
            database.checking.ledger.add(now, origin, points);
            database.checking.ledger.make_room(now, limits.ledger_size());
        }
    }

    /// Call this when a task starts that reads a measurement, or all, of which other tasks read only
    /// some series. The earlier points of its own series are not missing.
    pub fn handle_more_series(&mut self, now: Time, dbrp: &Dbrp, measurement: Option<Str>) {
        if let Some(database) = self.databases.get_mut(dbrp) {
            database.checking.ledger.widen(now, measurement);
        }
    }

    fn checking(&mut self, dbrp: &Dbrp) -> &mut Checking {
        &mut self.databases.get_mut(dbrp).expect("only wanted databases are checked").checking
    }

    fn patience(&self, dbrp: &Dbrp) -> Patience {
        if self.has_subscription(dbrp) { Patience::SUBSCRIPTION } else { Patience::PUSH_OR_POLL }
    }

    pub(super) fn update_checks(&mut self, now: Now, limits: PollLimits, log: &mut WriteLog) {
        let dbrps: Vec<_> = self.databases.keys().cloned().collect();
        for dbrp in &dbrps {
            // Tasks make up for a write that is known to be missing, by a copy or a read.
            if let Some(missed) = log.last_missed(now.into(), dbrp) {
                self.checking(dbrp).ledger.skip_until(missed.with_wall(now).wall);
            }
            self.recover(now, dbrp, log);
            self.start_check(now, dbrp, limits);
        }
    }

    fn start_check(&mut self, now: Now, dbrp: &Dbrp, limits: PollLimits) {
        let is_polled = self.polling(dbrp).is_some();
        let seeks_unpushed = !is_polled && !self.has_subscription(dbrp);
        let checking = self.checking(dbrp);
        let last = *checking.last.get_or_insert(now.wall);
        let has_passed = |interval| last.truncate(interval) != now.wall.truncate(interval);
        let first_checks = FIRST_CHECKS.map(|age| checking.ledger.last_wanted().plus(age));
        let is_first = first_checks.into_iter().any(|due| last < due && due <= now.wall);
        let is_due = has_passed(INTERVAL) || (seeks_unpushed && is_first);
        if !is_due || checking.open > 0 || Instant::from(now) < checking.rests_until {
            return;
        }

        // A point may have been stored at its maximum age, right after the previous deep check.
        let oldest = now.wall.minus(limits.catch_up).minus(DEPTH);
        checking.ledger.forget_before(oldest);
        checking.last = Some(now.wall);
        let errors = self.polling(dbrp).into_iter().flat_map(|polling| polling.errors.keys());
        let Some(skipped) = errors.cloned().collect() else {
            self.checking(dbrp).failed.insert(None);
            return;
        };
        if !is_polled && !self.has_subscription(dbrp) && !self.stores(dbrp, &[]) {
            return;
        }

        let is_deep = has_passed(DEPTH);
        let start = if is_deep { oldest } else { now.wall.minus(DEPTH) };
        let scope = Scope {
            times: start..now.wall.minus(self.patience(dbrp).age),
            // Polls rely on checks to find the series that lag, whatever their fields are.
            is_thorough: is_deep || is_polled,
            seeks_unpushed,
            skipped,
            limit: limits.points,
        };
        let mut servers = self.servers_of(dbrp);
        servers.retain(|name| self.servers[name].failure().is_none());
        self.checking(dbrp).open = servers.len();
        for server in servers {
            let check = Check::new(dbrp.clone(), server, now, scope.clone());
            self.outputs.push_back(Output::Check(Box::new(check)));
        }
    }

    /// The state of a check's database, unless tasks have stopped reading it since the check began.
    fn checking_of(&mut self, check: &Check) -> Option<&mut Checking> {
        let checking = &mut self.databases.get_mut(&check.dbrp)?.checking;
        (checking.open > 0 && checking.last == Some(check.began.wall)).then_some(checking)
    }

    /// Handles the result of one query of an [`Output::Check`].
    pub fn handle_counted(&mut self, check: &mut Check, answer: Answer) {
        if let Some(checking) = self.checking_of(check) {
            check.compare(answer, &mut checking.ledger);
        }
    }

    /// Handles the end of an [`Output::Check`].
    pub fn handle_check(&mut self, now: Instant, check: Check) {
        let Some(checking) = self.checking_of(&check) else { return };
        let Check { dbrp, began, missing, errors, .. } = check;
        checking.open -= 1;
        checking.rests_until = now + MAX_PAUSE.min(now.since(began.into()) * PAUSE_FACTOR);
        let had_failed = std::mem::replace(&mut checking.failed, errors.keys().cloned().collect());
        if !missing.is_empty() {
            checking.missing.push_back((now, missing.clone()));
        }
        if let Some(polling) = self.polling_mut(&dbrp) {
            polling.unread.extend(missing);
        }

        for (measurement, error) in errors {
            // An outage has a notice of its own.
            let is_outage = matches!(error, PollError::Query(_)) && !self.unreachable().is_empty();
            if !is_outage && !had_failed.contains(&measurement) {
                let target = PollTarget { dbrp: dbrp.clone(), measurement };
                self.notify(Notice::CheckFailed(target, error));
            }
        }
    }

    /// Passes on the findings of a check that have not arrived in time.
    fn recover(&mut self, now: Now, dbrp: &Dbrp, log: &mut WriteLog) {
        let Some(&(found, _)) = self.checking(dbrp).missing.front() else { return };
        let Patience { age, wait } = self.patience(dbrp);
        let polling = self.polling(dbrp);
        let awaits_poll = polling.is_some_and(|polling| !polling.has_polled_since(found));
        if Instant::from(now) < found + wait || awaits_poll {
            return;
        }

        // Polls make up for their own failures, and in order.
        let failed: Vec<_> =
            polling.into_iter().flat_map(|polling| polling.errors.keys().cloned()).collect();
        let is_readable =
            |name: &Str| !failed.contains(&None) && !failed.contains(&Some(name.clone()));
        let Checking { ledger, missing, .. } = self.checking(dbrp);
        let Some((_, mut points)) = missing.pop_front() else { return };
        points.retain(|point| is_readable(&point.name) && ledger.lacks(point));
        points.sort_by_key(|point| (point.time, point.series_hash()));
        points.dedup_by_key(|point| (point.time, point.series_hash()));

        let is_overdue = |point: &Arc<Point>| point.time < now.wall.minus(age);
        let is_unpushed = |point: &Arc<Point>| {
            ledger.pushed(point).is_none_or(|pushed| pushed < point.time && is_overdue(point))
        };
        if points.iter().any(is_unpushed) && !self.has_subscription(dbrp) && !log.is_polled(dbrp) {
            log.start_polling(dbrp);
        }

        points.retain(is_overdue);
        if !points.is_empty() {
            self.record(now.wall, dbrp, Origin::Read, &points);
            self.notify(Notice::Recovered { dbrp: dbrp.clone(), points: points.len() });
            self.outputs.push_back(Output::Recover { dbrp: dbrp.clone(), points });
        }
    }
}
