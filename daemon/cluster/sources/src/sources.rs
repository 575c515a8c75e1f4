//! The state machine, and its inputs and outputs. Each submodule answers one question.

mod arrival;
mod checks;
mod local_failure;
mod outages;
mod polls;
mod probes;
mod surveys;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use engine::LastData;
use member::{Instant, Now};
use model::line_protocol::Selection;
use model::{Dbrp, Point, Str, Time};
use replica::{COMPARE_INTERVAL, WriteLog};
use rpc::WriteKind;

pub use self::arrival::Arrival;
use self::checks::Checking;
use self::local_failure::LocalFailure;
pub use self::polls::PollTarget;
use self::polls::Polling;
use self::probes::Probing;
use self::surveys::{Listing, Survey};
use crate::ledger::Origin;
use crate::received::{Received, Transport};
use crate::server::Server;
use crate::{Check, NewestPoints, PointCounts, Poll, PollError, PollLimits, Probe};

/// The measurements that tasks name in each database, and `None` if any task reads all of them.
pub type Wanted = BTreeMap<Dbrp, BTreeSet<Option<Str>>>;

/// Something for the driver to do. Each request must get its response, even if it fails.
pub enum Output {
    /// Ping this InfluxDB, and call [`Sources::handle_ping`].
    Ping(Str),
    /// List the databases of an InfluxDB and the contents of the given ones, and call
    /// [`Sources::handle_survey`].
    Survey {
        server: Str,
        databases: BTreeSet<Str>,
    },
    /// Run the probe, and call [`Sources::handle_probe`].
    Probe(Probe),
    /// Run the poll, and call [`Sources::handle_poll`].
    Poll(Box<Poll>),
    /// Run the check, and call [`Sources::handle_check`].
    Check(Box<Check>),
    /// Pass these points to the tasks, as a write from [`WriteLog::add_recovered`].
    Recover {
        dbrp: Dbrp,
        points: Vec<Arc<Point>>,
    },
    /// An outage has begun or ended, or InfluxDB has turned out to store a database. Pass each task
    /// its [`Sources::status`] and check it, even if it is idle.
    CheckTasks,
    /// [`Sources::fails_alone`] has changed. Pass it to the member.
    TellMember,
    Notice(Notice),
}

/// A change that is worth a line in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    Unreachable {
        server: Str,
        error: Str,
    },
    Reachable {
        server: Str,
    },
    CredentialsRejected {
        server: Str,
        error: String,
    },
    /// InfluxDB has stored points that haven't arrived.
    Gap(Dbrp),
    PollingStarted(Dbrp),
    PollingFailed(PollTarget, PollError),
    /// All series are pushed, so polling is no longer needed.
    PollingEnded(Dbrp),
    /// A check has found this many stored points that hadn't arrived.
    Recovered {
        dbrp: Dbrp,
        points: usize,
    },
    CheckFailed(PollTarget, PollError),
}

/// A database that tasks read.
struct Database {
    measurements: BTreeSet<Option<Str>>,
    /// When tasks began to read it. Older points are not missing.
    wanted_since: Time,
    /// The value of [`Sources::servers_of`] at the last tick.
    servers: Vec<Str>,
    /// When InfluxDB was last known to have all pushed measurements, unless that is long ago.
    last_stored: Option<Instant>,
    listing: Listing,
    probing: Probing,
    polling: Option<Polling>,
    checking: Checking,
}

/// A member's InfluxDBs and the databases that its tasks read, as a state machine without I/O.
///
/// Call [`Sources::tick`] at the times that [`Sources::next_tick`] gives, and the `handle_` and
/// `set_` methods as things happen. Then carry out all of [`Sources::poll_output`]. The other
/// methods only read.
#[derive(Default)]
pub struct Sources {
    /// `None` if `[task] catch-up` is off, and with it probes, polls and checks.
    limits: Option<PollLimits>,
    servers: BTreeMap<Str, Server>,
    /// The name of the default InfluxDB.
    default: Str,
    survey: Survey,
    databases: BTreeMap<Dbrp, Database>,
    newest: NewestPoints,
    received: Received,
    /// For each audience, the id of the alert that reports the latest outage.
    outage_alerts: BTreeMap<Str, Str>,
    /// This member is short of CPU, so a timeout says nothing about InfluxDB.
    is_member_slow: bool,
    /// The [`Sources::up_for`] of the member that has had the longest, and when it was reported.
    up_elsewhere: Option<(Instant, Duration)>,
    /// Set while this member can't use an InfluxDB that another member can.
    local_failure: Option<LocalFailure>,
    /// The start and end of the outages that tasks were last told to look at.
    announced: Vec<(Time, [Option<Time>; 2])>,
    /// The databases that InfluxDB was known to store at the last tick, and how they arrive.
    ways: Vec<(Dbrp, WriteKind)>,
    last_tick: Option<Time>,
    outputs: VecDeque<Output>,
}

impl Sources {
    /// Without `limits`, nothing is probed, polled or checked.
    pub fn new(limits: Option<PollLimits>) -> Self {
        Self { limits, ..Self::default() }
    }

    /// Sets the enabled InfluxDBs. Call it whenever their configuration changes.
    pub fn set_servers(&mut self, names: &[Str], default: Str) {
        self.servers.retain(|name, _| names.contains(name));
        for name in names {
            self.servers.entry(name.clone()).or_default();
        }
        self.default = default;
        self.survey.repeat_soon();
    }

    /// Makes the requests that are due. `log` learns which databases are probed and polled.
    pub fn tick(&mut self, now: Now, wanted: Wanted, log: &mut WriteLog) {
        // A task that is new now may have started right after the previous tick.
        let previous_tick = self.last_tick.replace(now.wall).unwrap_or(now.wall);
        self.set_wanted(now.wall, wanted, previous_tick);
        self.is_member_slow = log.contact.is_slow();

        self.start_pings(now);
        self.start_survey(now);
        self.note_writes(now, log);
        self.note_stored(now.into());
        self.announce_outages();
        self.check_local_failure(now.into(), &mut log.contact);
        if let Some(limits) = self.limits {
            self.update_checks(now, limits, log);
            self.update_polling(now, limits, log);
            self.update_probes(now, log);
        }
    }

    fn set_wanted(&mut self, now: Time, wanted: Wanted, since: Time) {
        self.databases.retain(|dbrp, _| wanted.contains_key(dbrp));
        for (dbrp, measurements) in wanted {
            let servers = self.servers_of(&dbrp);
            let database = self.databases.entry(dbrp).or_insert_with(|| Database {
                measurements: BTreeSet::new(),
                wanted_since: since,
                servers: Vec::new(),
                last_stored: None,
                listing: Listing::Usual,
                probing: Probing::default(),
                polling: None,
                checking: Checking::default(),
            });
            database.checking.ledger.set_wanted(now, &measurements);
            database.measurements = measurements;
            database.servers = servers;
        }
    }

    /// The time until the next call of [`Sources::tick`].
    pub fn next_tick(&self, now: Instant) -> Duration {
        let pings = self.servers.values().map(|server| server.next_ping);
        let probes = self.databases.values().filter_map(|database| database.probing.next_check());
        let polls = self.pollings().filter_map(|(_, polling)| polling.next_poll());
        pings.chain(probes).chain(polls).fold(now + COMPARE_INTERVAL, Instant::min).since(now)
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    fn notify(&mut self, notice: Notice) {
        self.outputs.push_back(Output::Notice(notice));
    }

    /// Records a write. Its points are those that tasks want.
    pub fn handle_write(&mut self, now: Now, dbrp: &Dbrp, kind: WriteKind, write: &Selection) {
        if kind != WriteKind::Local {
            self.newest.note(dbrp, &write.measurements, now.wall);
        }
        let origin =
            if write.uses_default_time { Origin::PushedWithoutTimes } else { Origin::Pushed };
        self.record(now.wall, dbrp, origin, &write.points);
    }

    /// Counts the points of a write by measurement. `is_wanted` is true if a task reads the
    /// database.
    pub fn count_write<'a>(
        &mut self,
        now: Instant,
        dbrp: &Dbrp,
        is_wanted: bool,
        counts: impl Iterator<Item = (&'a Str, usize)>,
    ) {
        self.received.add(dbrp, is_wanted, now, Transport::Push, counts);
    }

    /// True if any point of a measurement has arrived since the member started.
    pub fn has_received(&self, dbrp: &Dbrp, measurement: &Str) -> bool {
        self.received.has(dbrp, measurement)
    }

    /// When points of a measurement last arrived, and how often they do. Without a measurement,
    /// there is one entry for each measurement in the database.
    pub fn last_data(&self, now: Now, dbrp: &Dbrp, measurement: Option<&Str>) -> Vec<LastData> {
        self.received.last_data(now, dbrp, measurement)
    }

    pub fn received(&self) -> PointCounts {
        self.received.all()
    }

    pub fn newest(&self) -> &NewestPoints {
        &self.newest
    }
}
