//! Detects subscriptions whose points do not reach this member. Only InfluxDB's statistics show that.

use std::collections::BTreeMap;

use influx::{Client, Series};

/// InfluxDB's counters for one of this member's subscriptions, since InfluxDB started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Transfer {
    written: u64,
    failed: u64,
    /// There have been failures since the last successful write.
    fails: bool,
}

/// By database and retention policy.
#[derive(Debug, Default)]
pub(super) struct Transfers(BTreeMap<String, Transfer>);

impl Transfers {
    /// Returns the databases and retention policies whose recent writes all failed. The result is empty if
    /// InfluxDB provides no statistics.
    pub(super) async fn failing(&mut self, client: &Client, subscription: &str) -> Vec<String> {
        let series = client.query("", "SHOW STATS FOR 'subscriber'").await.unwrap_or_default();
        self.compare(&series, subscription)
    }

    fn compare(&mut self, series: &[Series], subscription: &str) -> Vec<String> {
        let tag = |series: &Series, name| series.tags.get(name).cloned().unwrap_or_default();
        let own = series.iter().filter(|series| tag(series, "name") == subscription);
        let read = |series: &Series| {
            let value = |name: &str| {
                let at = series.columns.iter().position(|column| column == name)?;
                series.values.first()?.get(at)?.as_u64()
            };
            let source = format!("{}.{}", tag(series, "database"), tag(series, "retention_policy"));
            let (written, failed) = (value("pointsWritten")?, value("writeFailures")?);
            let fails = match self.0.get(&source) {
                // Ignore failures from before this member started.
                None => false,
                Some(before) if written != before.written => false,
                Some(before) => before.fails || failed > before.failed,
            };
            Some((source, Transfer { written, failed, fails }))
        };
        self.0 = own.filter_map(read).collect();
        let failing = self.0.iter().filter(|(_, transfer)| transfer.fails);
        failing.map(|(source, _)| source.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subscription_is_failing_while_all_its_writes_fail() {
        let series = |name: &str, written: u64, failed: u64| {
            let tags = [("database", "lab"), ("retention_policy", "autogen"), ("name", name)];
            Series {
                name: "subscriber".to_owned(),
                tags: tags.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
                columns: ["pointsWritten", "writeFailures"].map(str::to_owned).into(),
                values: vec![vec![written.into(), failed.into()]],
            }
        };
        let mut transfers = Transfers::default();
        for (written, failed, fails) in [
            (0, 7, false),
            (0, 7, false),
            (0, 9, true),
            (0, 9, true),
            (1, 9, false),
            (5, 10, false),
            (5, 11, true),
            // InfluxDB was restarted.
            (0, 0, false),
        ] {
            let seen =
                [series("kapacitor-other", 0, written + failed), series("own", written, failed)];
            let failing = transfers.compare(&seen, "own");
            assert_eq!(failing == ["lab.autogen"], fails, "{written} written, {failed} failed");
        }
    }
}
