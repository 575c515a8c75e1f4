//! Reads measurements from one InfluxDB, and finds out which of them is the cause of a failure.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use engine::LAST_POINTS;
use influx::Client;
use influx::stored_points::{IntegerFields, Measurements, QUICK_LIMIT};
use model::{Extent, Point, Time};
use platform::system::clock;
use tokio::time::{Instant, sleep};

/// On a new installation, InfluxDB may start later than this member. So the first query of a
/// history is retried for this long.
const BOOT_TIME: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Once this many measurements have timed out, their InfluxDB is taken for the cause.
const MAX_HANGING_MEASUREMENTS: usize = 3;

/// The queries that have timed out. Live points wait for a read, so each cause is waited for only
/// once.
#[derive(Default)]
pub(super) struct Hanging(Vec<Timeout>);

struct Timeout {
    client: Arc<Client>,
    /// `None` if the InfluxDB as a whole does not respond.
    measurements: Option<Measurements>,
    error: String,
}

impl Hanging {
    /// Fails with the error of an earlier timeout that this read would run into again.
    fn check(&self, client: &Arc<Client>, wanted: &Measurements) -> Result<(), String> {
        let timeouts = || self.0.iter().filter(|timeout| Arc::ptr_eq(&timeout.client, client));
        let is_wanted = |slow: &Measurements| {
            slow.dbrp == wanted.dbrp && (wanted.name.is_none() || slow.name == wanted.name)
        };
        let cause = timeouts().find(|timeout| timeout.measurements.as_ref().is_none_or(is_wanted));
        match cause.or_else(|| timeouts().nth(MAX_HANGING_MEASUREMENTS - 1)) {
            Some(timeout) => Err(timeout.error.clone()),
            None => Ok(()),
        }
    }

    /// Notes a query that has failed, if it took long.
    fn note(
        &mut self,
        client: &Arc<Client>,
        measurements: Option<&Measurements>,
        began: Instant,
        error: &str,
    ) {
        if began.elapsed() >= QUICK_LIMIT {
            let measurements = measurements.cloned();
            self.0.push(Timeout { client: client.clone(), measurements, error: error.to_owned() });
        }
    }
}

/// One or all measurements of a database, in one InfluxDB.
pub(super) struct Source {
    client: Arc<Client>,
    measurements: Measurements,
    integers: IntegerFields,
}

impl Source {
    /// Lists the fields.
    pub(super) async fn open(
        client: Arc<Client>,
        measurements: Measurements,
        hanging: &mut Hanging,
    ) -> Result<Self, String> {
        hanging.check(&client, &measurements)?;
        let began = Instant::now();
        loop {
            match measurements.integer_fields(&client).await {
                Ok(integers) => return Ok(Self { client, measurements, integers }),
                Err(_) if clock::elapsed() < BOOT_TIME => sleep(RETRY_DELAY).await,
                Err(error) => {
                    // Listing the fields of one measurement is slow only if every query is.
                    let cause = measurements.name.is_none().then_some(&measurements);
                    hanging.note(&client, cause, began, &error);
                    return Err(error);
                }
            }
        }
    }

    /// As [`Measurements::read`]. The error names the measurement.
    pub(super) async fn read(
        &self,
        extent: Extent<'_>,
        limit: usize,
        hanging: &mut Hanging,
    ) -> Result<Vec<Arc<Point>>, String> {
        let Self { client, measurements, integers } = self;
        let mut points = Vec::new();
        if measurements.name.is_none() {
            if measurements.read(client, extent, integers, limit, &mut points).await.is_ok() {
                return Ok(points);
            }
            // Separate queries may pass the limits of InfluxDB, or else show the cause.
            points.clear();
        }

        for one in integers.each(&measurements.dbrp) {
            let began = Instant::now();
            if let Err(error) = one.read(client, extent, integers, limit, &mut points).await {
                let error = format!("measurement {:?}: {error}", one.name.as_deref().unwrap_or(""));
                hanging.note(client, Some(&one), began, &error);
                return Err(error);
            }
        }
        Ok(points)
    }

    /// Appends the [`LAST_POINTS`] of each series, until there are more than `limit` points.
    pub(super) async fn read_last(
        &self,
        times: &Range<Time>,
        limit: usize,
        points: &mut Vec<Arc<Point>>,
        hanging: &mut Hanging,
    ) -> Result<(), String> {
        let Self { client, measurements, integers } = self;
        for one in integers.each(&measurements.dbrp) {
            let began = Instant::now();
            one.read_last(client, times, LAST_POINTS, integers, limit, points)
                .await
                .inspect_err(|error| hanging.note(client, Some(&one), began, error))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use influx::Settings;

    use super::*;

    fn client() -> Arc<Client> {
        let settings = Settings { urls: vec!["http://127.0.0.1:1".into()], ..Settings::default() };
        Arc::new(Client::new(settings).expect("valid settings"))
    }

    /// `*` stands for all measurements.
    fn measurements(name: char) -> Measurements {
        let name = (name != '*').then(|| name.to_string().into());
        Measurements { dbrp: model::Dbrp::new("d", "r"), name }
    }

    #[tokio::test]
    async fn a_timeout_fails_only_the_reads_with_the_same_cause() {
        // The queries that have timed out, with `!` for the InfluxDB, and the reads that fail.
        for (timeouts, expected) in
            [("", ""), ("a", "a*"), ("*", "*"), ("ab", "ab*"), ("abc", "abcd*"), ("!", "abcd*")]
        {
            let (slow, other) = (client(), client());
            let mut hanging = Hanging::default();
            hanging.note(&slow, Some(&measurements('d')), Instant::now(), "refused at once");
            for name in timeouts.chars() {
                let cause = (name != '!').then(|| measurements(name));
                hanging.note(&slow, cause.as_ref(), Instant::now() - QUICK_LIMIT, "late");
            }
            let failing = |client| -> String {
                let fails = |name: &char| hanging.check(client, &measurements(*name)).is_err();
                "abcd*".chars().filter(fails).collect()
            };
            assert_eq!(failing(&slow), expected, "{timeouts}");
            assert_eq!(failing(&other), "");
        }
    }
}
