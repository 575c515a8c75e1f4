//! When to ask the InfluxDBs which databases and measurements they have.
//!
//! They are surveyed once a minute, when one is back, and when they or the needs of tasks change.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use member::{Instant, Now};
use model::{Dbrp, Str, Time};

use super::{Notice, Output, Sources};
use crate::{Catalog, SurveyError};

/// While surveys fail or miss something, the interval between them doubles within these bounds.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_mins(1);
/// Surveys are at least this far apart, however often the needs of tasks change.
const MIN_PAUSE: Duration = Duration::from_millis(500);
/// A database counts as new for this long after a survey has found it.
const NEW_FOR: Duration = Duration::from_mins(1);

/// The measurements that have to be stored for each database that has no subscription.
type Needs = BTreeMap<Dbrp, Vec<Str>>;

/// What the surveys have shown of a database that tasks read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Listing {
    /// No survey has missed it.
    Usual,
    Missing,
    /// It was missing until this time.
    Appeared(Instant),
}

/// The latest survey of all InfluxDBs.
#[derive(Default)]
pub(super) struct Survey {
    needs: Needs,
    /// The number of InfluxDBs that have yet to respond.
    open: usize,
    has_failed: bool,
    ended: Option<Instant>,
    /// The time from `ended` until the next survey.
    interval: Duration,
    /// True if something has changed since the survey began.
    is_outdated: bool,
}

impl Survey {
    pub(super) fn repeat_soon(&mut self) {
        self.is_outdated = true;
    }

    fn has_rested(&self, now: Now, time: Duration) -> bool {
        self.open == 0 && self.ended.is_none_or(|ended| ended + time <= now.into())
    }
}

impl Sources {
    pub(super) fn start_survey(&mut self, now: Now) {
        if self.servers.is_empty() || !self.survey.has_rested(now, MIN_PAUSE) {
            return;
        }
        let needs = self.needs();
        let interval = if self.survey.is_outdated || needs != self.survey.needs {
            MIN_INTERVAL
        } else if self.survey.has_rested(now, self.survey.interval) {
            MAX_INTERVAL.min(2 * self.survey.interval)
        } else {
            return;
        };

        let databases: BTreeSet<Str> = needs.keys().map(|dbrp| dbrp.db.clone()).collect();
        for server in self.servers.keys().cloned() {
            self.outputs.push_back(Output::Survey { server, databases: databases.clone() });
        }
        self.survey = Survey { needs, open: self.servers.len(), interval, ..Survey::default() };
    }

    fn needs(&self) -> Needs {
        let dbrps = self.databases.keys().filter(|dbrp| !self.subscribes(dbrp));
        dbrps.map(|dbrp| (dbrp.clone(), self.shared_measurements(dbrp))).collect()
    }

    /// Handles the result of an [`Output::Survey`].
    pub fn handle_survey(&mut self, now: Now, name: &Str, result: Result<Catalog, SurveyError>) {
        self.survey.open -= 1;
        self.survey.has_failed |= result.is_err();
        self.survey.ended = Some(now.into());
        self.store_survey(now.wall, name, result);

        let is_complete = self.survey.open == 0 && !self.survey.has_failed;
        self.update_listings(now.into(), is_complete);
        if is_complete && self.survey.needs.iter().all(|(dbrp, names)| self.stores(dbrp, names)) {
            self.survey.interval = MAX_INTERVAL;
        }
    }

    /// Only a complete survey shows that a database is missing.
    fn update_listings(&mut self, now: Instant, is_complete: bool) {
        for dbrp in self.survey.needs.keys() {
            let is_stored = self.stores(dbrp, &[]);
            let Some(database) = self.databases.get_mut(dbrp) else { continue };
            if !is_stored && is_complete {
                database.listing = Listing::Missing;
            } else if is_stored && database.listing == Listing::Missing {
                database.listing = Listing::Appeared(now);
            }
        }
    }

    /// True if InfluxDB has only just got this database.
    pub(super) fn has_just_appeared(&self, now: Instant, dbrp: &Dbrp) -> bool {
        let listing = self.databases.get(dbrp).map(|database| database.listing);
        matches!(listing, Some(Listing::Appeared(at)) if now < at + NEW_FOR)
    }

    fn store_survey(&mut self, now: Time, name: &Str, result: Result<Catalog, SurveyError>) {
        let Some(server) = self.servers.get_mut(name) else { return };
        let was_rejected = server.rejection.take().is_some();
        if let Err(SurveyError::Credentials(error)) = result {
            server.begin_lockout(now, error.as_str().into());
            server.rejection = Some(error.clone());
            if !was_rejected {
                self.notify(Notice::CredentialsRejected { server: name.clone(), error });
            }
            return;
        }

        if let Ok(catalog) = result {
            server.catalog = Some(catalog);
        }
        if let Some(lockout) = server.lockout.as_mut().filter(|lockout| lockout.end.is_none()) {
            // Unless a survey was rejected too, one query only lacked a privilege, and the others
            // have no reason to wait.
            lockout.end = Some(if was_rejected { now } else { lockout.since });
        }
    }

    /// The error of each InfluxDB that rejects the credentials, by name.
    pub fn rejections(&self) -> BTreeMap<Str, String> {
        let servers = self.servers.iter();
        servers
            .filter_map(|(name, server)| Some((name.clone(), server.rejection.clone()?)))
            .collect()
    }
}
