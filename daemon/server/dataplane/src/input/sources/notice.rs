//! The log lines for the [`Notice`]s about InfluxDB.

use model::Dbrp;
use sources::{Notice, PollTarget};
use tracing::{info, warn};

pub(super) fn log(notice: Notice) {
    let service = "influxdb";
    match notice {
        Notice::Unreachable { server, error } => {
            let text = "InfluxDB is unreachable: deadman alerts are suspended until it is back";
            warn!(service, cluster = %server, error = &*error, "{text}");
        }
        Notice::Reachable { server } => {
            info!(service, cluster = %server, "InfluxDB is reachable again");
        }
        Notice::CredentialsRejected { server, error } => {
            let text = "InfluxDB rejected the credentials: check them in [[influxdb]]";
            warn!(service, cluster = %server, %error, "{text}");
        }
        Notice::Gap(Dbrp { db: database, rp: policy }) => {
            let text = "InfluxDB has points that this member did not receive: reading from \
                        InfluxDB until points arrive again";
            warn!(service, %database, retention_policy = %policy, "{text}");
        }
        Notice::PollingStarted(Dbrp { db: database, rp: policy }) => {
            let text = "polling InfluxDB for new points";
            info!(service, %database, retention_policy = %policy, "{text}");
        }
        Notice::PollingFailed(
            PollTarget { dbrp: Dbrp { db: database, rp: policy }, measurement },
            error,
        ) => {
            let measurement = measurement.as_deref();
            let text = "failed to poll InfluxDB";
            warn!(service, %database, retention_policy = %policy, measurement, %error, "{text}");
        }
        Notice::Recovered { dbrp: Dbrp { db: database, rp: policy }, points } => {
            let text = "InfluxDB has points that this member did not receive: passing them to \
                        tasks late";
            warn!(service, %database, retention_policy = %policy, points, "{text}");
        }
        Notice::CheckFailed(
            PollTarget { dbrp: Dbrp { db: database, rp: policy }, measurement },
            error,
        ) => {
            let measurement = measurement.as_deref();
            let text = "failed to check InfluxDB for points that this member did not receive";
            warn!(service, %database, retention_policy = %policy, measurement, %error, "{text}");
        }
        Notice::PollingEnded(Dbrp { db: database, rp: policy }) => {
            let text = "stopped polling because all series are being pushed";
            info!(service, %database, retention_policy = %policy, "{text}");
        }
    }
}
