//! Chooses the retention policy of a write that names none, and warns if tasks read another one.

use model::{Dbrp, Str};

use super::Ingest;

impl Ingest {
    /// The destination of a write, whose retention policy may be empty.
    pub(super) fn dbrp(&self, database: &str, retention_policy: &str) -> Dbrp {
        let policy = match retention_policy {
            "" => self.default_retention_policy.as_str(),
            given => given,
        };
        let dbrp = Dbrp::new(database, policy);
        // In Kapacitor 1.8, a task can read the empty retention policy.
        if !policy.is_empty() || self.is_wanted(&dbrp.db, &dbrp.rp) {
            return dbrp;
        }
        Dbrp::new(dbrp.db, self.sources.read().default_policy(database).unwrap_or("autogen"))
    }

    /// Returns a warning, once per database, if points without a retention policy reach no task
    /// because the tasks use a different policy.
    pub(super) fn missed(&self, database: &Str, policy: &Str) -> Option<String> {
        let routes = self.routes.read();
        if routes.index.matches(database, policy).is_some() {
            return None;
        }
        let wanted: Vec<&str> = routes.index.policies(database).into_iter().map(|p| &**p).collect();
        let one = wanted.first()?;
        if !self.logged.lock().insert(database.clone()) {
            return None;
        }
        Some(format!(
            "points for database {database:?} have no retention policy and default to {policy:?}, but its tasks \
             only read {wanted:?}. Write with rp={one}, or set \
             default-retention-policy = {one:?} at the top of kapacitor.conf"
        ))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use engine::TaskKey;

    use super::*;

    #[test]
    fn a_missing_retention_policy_is_reported_once_per_database() {
        let ingest = Ingest::new("", Arc::default());
        let pair = |db: &str, policy: &str| Dbrp::new(db, policy);
        let wanted = [engine::Filter::default()];
        let tasks = [[pair("lab", "autogen")], [pair("here", "")], [pair("lab", "week")]];
        for (key, dbrps) in (1..).map(TaskKey).zip(&tasks) {
            ingest.routes.write().index.insert(key, dbrps, &wanted);
        }
        let missed = |db: &str| ingest.missed(&db.into(), &"".into());
        let text = missed("lab").expect("its points reach no task");
        assert!(text.contains("its tasks only read [\"autogen\", \"week\"]. Write"), "{text}");
        for database in ["lab", "here", "nobody's"] {
            assert_eq!(missed(database), None, "{database}");
        }
    }
}
