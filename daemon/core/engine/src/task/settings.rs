//! What a task is given when it starts: its configuration, and the sources of its `sideload` nodes.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use jiff::tz::TimeZone;
use model::{Dbrp, Duration, Str, Value};

use crate::memory_budget::Budget;
use crate::node::deadman::DeadmanTexts;
use crate::node::ensure;
use crate::order::DEFAULT_LATENESS;

/// Opens the sources of `sideload` nodes.
pub trait Sideloads: fmt::Debug + Send + Sync {
    /// `source` is the script's `.source()`.
    ///
    /// # Errors
    /// If the source cannot be used. The task then fails to start.
    fn open(&self, source: &str) -> Result<Arc<dyn Sideload>, String>;
}

/// The current contents of a `sideload` source.
pub trait Sideload: Send + Sync {
    /// Returns the value of a key in the file at `path`.
    fn value(&self, path: &str, key: &str) -> Option<Value>;
}

/// Rejects every source.
#[derive(Clone, Copy, Debug)]
pub struct NoSideloads;

impl Sideloads for NoSideloads {
    fn open(&self, source: &str) -> Result<Arc<dyn Sideload>, String> {
        Err(format!("cannot open sideload source {source:?}: sideload is not available here"))
    }
}

/// The configuration that a task starts with.
#[derive(Clone, Debug)]
pub struct Settings {
    pub task_id: Str,
    /// The task's databases and retention policies.
    pub dbrps: Arc<[Dbrp]>,
    /// The member that runs the task.
    pub server: Arc<alert::ServerInfo>,
    /// Align windows even without `.align()`, so that the members of a cluster agree.
    pub align_windows: bool,
    /// `[task] lateness`. With zero, nodes take points in the order of their arrival.
    pub lateness: Duration,
    /// `[task] catch-up`: how far back queries are made up after an outage of InfluxDB.
    pub catch_up: Duration,
    /// True if queries read past data, which is complete, and so needn't wait for the lateness.
    pub queries_past: bool,
    /// Shared by all live tasks of the member.
    pub rollout: crate::Rollout,
    /// The task has run before, here or elsewhere. Its alerts then keep their levels for as long as
    /// it lacks the history to judge them.
    pub has_run: bool,
    /// The handler sections of the configuration, for global handlers and `[[httppost]]` endpoints.
    pub sections: Arc<receiver::Sections>,
    /// Names of the enabled `[[influxdb]]` sections. The default one is also listed as the empty
    /// name.
    pub influxdbs: Box<[Str]>,
    /// The default templates of `deadman` nodes.
    pub deadman: Arc<DeadmanTexts>,
    pub sideloads: Arc<dyn Sideloads>,
    /// Shared by all tasks of the member.
    pub inhibitors: crate::Inhibitors,
    /// Shared by all live tasks of the member.
    pub forgotten: crate::Forgotten,
    /// The id of the replay that the task runs in; `None` for a live task.
    pub replay: Option<Str>,
    /// What a replay adds to the times of the data in InfluxDB.
    pub replay_shift: Duration,
    /// Handler kinds disabled with `-disable-handlers`.
    pub disabled_handlers: Arc<BTreeSet<Str>>,
    /// The zone of `hour()`, `day()` and similar functions.
    pub zone: TimeZone,
    /// The seed of `rand()`.
    pub seed: u64,
    /// The memory for the state of tasks, which all tasks of the member share.
    pub budget: Arc<Budget>,
}

impl Settings {
    /// The settings of a task without any configuration, as in a rule test. Equal points then give
    /// equal results.
    pub fn new(task_id: Str, dbrps: Vec<Dbrp>) -> Self {
        Self {
            task_id,
            dbrps: dbrps.into(),
            server: Arc::default(),
            align_windows: false,
            lateness: DEFAULT_LATENESS,
            catch_up: Duration(0),
            queries_past: false,
            rollout: crate::Rollout::default(),
            has_run: false,
            sections: Arc::default(),
            influxdbs: Box::default(),
            deadman: Arc::default(),
            sideloads: Arc::new(NoSideloads),
            inhibitors: crate::Inhibitors::default(),
            forgotten: crate::Forgotten::default(),
            replay: None,
            replay_shift: Duration(0),
            disabled_handlers: Arc::default(),
            zone: TimeZone::UTC,
            seed: 1,
            budget: Budget::new(usize::MAX),
        }
    }

    /// Bytes that a node may allocate for its result of one message.
    pub(crate) fn max_result_bytes(&self) -> usize {
        self.budget.limit() / 4
    }

    /// Checks that this `[[influxdb]]` is enabled. `if_none` is the error if there is none at all.
    pub(crate) fn check_influxdb(&self, name: &str, if_none: &str) -> Result<(), String> {
        ensure(!self.influxdbs.is_empty(), if_none)?;
        let error = format!("failed to get InfluxDB client: no such InfluxDB config {name}");
        ensure(self.influxdbs.iter().any(|known| **known == *name), error)
    }
}
