//! The tasks that are connected, and the databases, measurements and series that they read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use engine::{Index, TaskKey};
use model::line_protocol::Wanted;
use model::{Dbrp, Str, Tags};
use platform::system::clock;
use sources::Found;

use super::{Ingest, Target};

/// A reader of points that is not a task. It is disconnected when this is dropped.
pub struct Tap {
    ingest: Arc<Ingest>,
    key: TaskKey,
}

impl Drop for Tap {
    fn drop(&mut self) {
        self.ingest.disconnect(self.key);
    }
}

#[derive(Default)]
pub(super) struct Routes {
    pub(super) index: Index,
    pub(super) targets: BTreeMap<TaskKey, Target>,
}

impl Ingest {
    /// Starts routing matching points to a task.
    pub(crate) fn connect(
        &self,
        key: TaskKey,
        dbrps: &[Dbrp],
        wanted: &[engine::Filter],
        target: Target,
    ) {
        let mut routes = self.routes.write();
        let mut partly_read = Vec::new();
        for dbrp in dbrps {
            let Some(read) = routes.index.matches(&dbrp.db, &dbrp.rp) else { continue };
            let names = wanted.iter().map(|filter| &filter.measurement);
            let names = names.filter(|name| read.measurement(name).is_none());
            partly_read.extend(names.map(|name| (dbrp, (!name.is_empty()).then(|| name.clone()))));
        }
        routes.index.insert(key, dbrps, wanted);
        routes.targets.insert(key, target);
        drop(routes);

        for (dbrp, measurement) in partly_read {
            self.sources.write().handle_more_series(clock::now(), dbrp, measurement);
        }
    }

    /// Like `connect`, for as long as the result lives.
    pub fn tap(
        self: &Arc<Self>,
        key: TaskKey,
        dbrps: &[Dbrp],
        wanted: &[engine::Filter],
        target: Target,
    ) -> Tap {
        self.connect(key, dbrps, wanted, target);
        Tap { ingest: self.clone(), key }
    }

    /// Stops routing points to a task.
    pub(crate) fn disconnect(&self, key: TaskKey) {
        let mut routes = self.routes.write();
        routes.index.remove(key);
        routes.targets.remove(&key);
    }

    /// The tag conditions under which the task is indexed.
    pub(crate) fn conditions(&self, key: TaskKey) -> BTreeSet<String> {
        self.routes.read().index.conditions(key)
    }

    /// True if any task reads this database and retention policy.
    pub fn is_wanted(&self, database: &Str, policy: &Str) -> bool {
        let routes = self.routes.read();
        routes.index.matches(database, policy).is_some()
    }

    /// True if any task reads this series.
    pub(crate) fn is_series_wanted(
        &self,
        Dbrp { db: database, rp: policy }: &Dbrp,
        name: &Str,
        tags: &Tags,
    ) -> bool {
        let routes = self.routes.read();
        routes.index.matches(database, policy).is_some_and(|wanted| wants(wanted, name, tags))
    }

    /// Drops the points of a poll that no task reads.
    pub(crate) fn keep_wanted(&self, Dbrp { db: database, rp: policy }: &Dbrp, found: &mut Found) {
        let routes = self.routes.read();
        let wanted = routes.index.matches(database, policy);
        found.retain(|point| wanted.is_some_and(|wanted| wants(wanted, &point.name, &point.tags)));
    }

    /// The series of a measurement that tasks read, as in [`model::Extent::series`].
    pub(crate) fn wanted_series(&self, dbrp: &Dbrp, name: &Str) -> Vec<Tags> {
        let routes = self.routes.read();
        routes.index.matches(&dbrp.db, &dbrp.rp).map_or_default(|wanted| wanted.wanted_series(name))
    }

    /// The databases and retention policies that tasks read.
    pub fn wanted_dbrps(&self) -> Vec<Dbrp> {
        self.routes.read().index.pairs().cloned().collect()
    }

    /// The measurements that tasks read.
    pub(crate) fn wanted(&self) -> sources::Wanted {
        let index = &self.routes.read().index;
        index.pairs().map(|dbrp| (dbrp.clone(), index.wanted(dbrp))).collect()
    }
}

fn wants(wanted: &impl Wanted, name: &Str, tags: &Tags) -> bool {
    wanted.measurement(name).unwrap_or_else(|| wanted.series(name, tags))
}
