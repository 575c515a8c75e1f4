//! Asks members what they can read from InfluxDB, to compare new settings with the old ones.

use std::collections::BTreeSet;

use client::task::{Arrival, Task};
use futures::future::join_all;

use super::canary::SettingsVersion;
use super::influxdbs;
use super::snapshot::Snapshot;
use crate::crd::Influxdb;

/// The most test queries in one check of a member.
const MAX_READS: usize = 100;
/// The kinds of problems that a member reports if it can't read from InfluxDB.
const READ_PROBLEMS: [&str; 2] = ["influxdb", "polling"];

impl Snapshot {
    /// Fails if the canary can't read a database that tasks name and a member with other settings
    /// can read. A database that none can read may be one whose points are only pushed.
    pub(super) async fn check_read_access(
        &self,
        influxdb: &Influxdb,
        canary: i32,
        version: SettingsVersion,
    ) -> Result<(), String> {
        let former: Vec<i32> = self.members_without(version).collect();
        let Some(&first) = former.first() else {
            let mut pods = self.pods.iter();
            let silent = pods.find(|(_, pod)| pod.is_ready && pod.settings != Some(version));
            return silent.map_or(Ok(()), |(ordinal, _)| {
                let pod = self.names.pod(*ordinal);
                Err(format!("they can't be compared with those of {pod}, which isn't responding"))
            });
        };
        let tasks = self.enabled_tasks(first).await.map_err(|error| {
            format!("failed to list the tasks on {}: {error}", self.names.pod(first))
        })?;
        let databases: BTreeSet<&str> =
            tasks.iter().flat_map(|task| &task.dbrps).map(|dbrp| &*dbrp.db).collect();

        for database in databases.into_iter().take(MAX_READS) {
            let read = |ordinal| influxdbs::ask(self, ordinal, &influxdb.name, database);
            let Err(error) = read(canary).await else { continue };
            if join_all(former.iter().copied().map(read)).await.iter().any(Result::is_ok) {
                return Err(format!(
                    "it can't read database {database}, which the previous settings can: {error}"
                ));
            }
        }
        Ok(())
    }

    /// The members with other settings than `version` that can't alert: they can use no InfluxDB,
    /// and no subscription or client sends them points.
    pub(super) async fn locked_out(
        &self,
        influxdbs: &[Influxdb],
        version: SettingsVersion,
    ) -> BTreeSet<i32> {
        let suspects = self.members_without(version).filter(|ordinal| {
            self.problems.iter().flatten().any(|problem| {
                READ_PROBLEMS.contains(&&*problem.kind)
                    && problem.members.contains(&self.members[ordinal].api_address)
            })
        });
        let checks = suspects.map(|ordinal| async move {
            self.is_locked_out(ordinal, influxdbs).await.then_some(ordinal)
        });
        join_all(checks.collect::<Vec<_>>()).await.into_iter().flatten().collect()
    }

    async fn is_locked_out(&self, ordinal: i32, influxdbs: &[Influxdb]) -> bool {
        let Ok(tasks) = self.enabled_tasks(ordinal).await else { return false };
        let mut arrivals = tasks.iter().flat_map(|task| task.arrivals.values());
        if arrivals.any(|arrival| !matches!(arrival, Arrival::Polled | Arrival::None)) {
            return false;
        }

        let databases: BTreeSet<&str> =
            tasks.iter().flat_map(|task| &task.dbrps).map(|dbrp| &*dbrp.db).collect();
        // The empty name is the member's default InfluxDB, which the spec may have renamed.
        let names = influxdbs.iter().map(|influxdb| &*influxdb.name).chain([""]);
        let mut reads = Vec::new();
        for name in names {
            for database in &databases {
                reads.push(influxdbs::ask(self, ordinal, name, database));
            }
        }
        // In doubt, the member counts as working.
        reads.len() <= MAX_READS && join_all(reads).await.iter().all(Result::is_err)
    }

    fn members_without(&self, version: SettingsVersion) -> impl Iterator<Item = i32> {
        let responding = self.members.keys().copied();
        responding.filter(move |ordinal| self.pods[ordinal].settings != Some(version))
    }

    async fn enabled_tasks(&self, ordinal: i32) -> Result<Vec<Task>, client::Error> {
        let client = self.apis[&ordinal].reader()?;
        let mut tasks: Vec<Task> =
            client.list_with("tasks", "", &["dbrps", "status"], &[("arrivals", "true")]).await?;
        tasks.retain(|task| task.status == "enabled");
        Ok(tasks)
    }
}
