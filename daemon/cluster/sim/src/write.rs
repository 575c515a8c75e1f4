//! A write on its way to the members.

use std::sync::Arc;
use std::time::Duration;

use rpc::WriteKind;

use crate::fleet::Batch;

/// The values of [`crate::Settings::spread`]. With the second, members get their writes in
/// different orders, and take many for late.
pub(crate) const SPREADS: [Duration; 2] = [Duration::from_millis(50), Duration::from_millis(900)];
/// The longest delay of a member that gets its writes late.
pub(crate) const MAX_DATA_LAG: Duration = Duration::from_secs(30);

/// Where the writers send their points.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Destination {
    /// InfluxDB, to which all members subscribe.
    #[default]
    Influxdb,
    /// `/cluster` on any member. There is no InfluxDB.
    Cluster,
    /// Both `/cluster` and InfluxDB, which has no subscriptions.
    Both,
    /// InfluxDB, which has no subscriptions, so that members poll it.
    Polled,
}

impl Destination {
    pub(crate) fn outputs(self) -> &'static [Output] {
        match self {
            Self::Influxdb | Self::Polled => &[Output::Influxdb],
            Self::Cluster => &[Output::Cluster],
            Self::Both => &[Output::Influxdb, Output::Cluster],
        }
    }
}

/// An output of a writer. Each has a buffer of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Output {
    Influxdb,
    Cluster,
}

/// A batch that InfluxDB or a member has accepted.
#[derive(Clone, Debug)]
pub(crate) struct Write {
    pub(crate) kind: WriteKind,
    pub(crate) batch: Arc<Batch>,
}

/// The way in which writes reach one member from InfluxDB and from other members.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Inflow {
    #[default]
    Well,
    /// This share of them is lost, in percent.
    Lost(u32),
    /// Half of them arrive again some seconds later.
    Repeated,
    /// They are late by this time.
    Late(Duration),
    /// They arrive, but the queues of the tasks are full.
    Dropped,
}
