//! A cluster that watches nothing. That is not a problem, because every cluster begins so, but no
//! one should be told that all is well.

/// The reason why no task can have raised an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Idle {
    NoTasks,
    /// Tasks count from their last start, so this also follows a restart of all members.
    NoData,
}

impl Idle {
    pub fn text(self) -> &'static str {
        match self {
            Self::NoTasks => "no task is enabled, so nothing is watched",
            Self::NoData => "no task has had a point or a query result since it started",
        }
    }

    pub fn remedy(self) -> &'static str {
        match self {
            Self::NoTasks => "define and enable a task, or install the library of rules",
            Self::NoData => {
                "if that lasts, check that Telegraf or InfluxDB sends points, and that the tasks \
                 name their database, retention policy and measurement"
            }
        }
    }
}
