//! Brings the database of an earlier release up to the current data version. Each file is one step,
//! and the rest of the code knows only the current format.
//!
//! A step only plans its changes. They are committed together with the next version, so a process
//! that is killed at any moment leaves a database that is whole in one version or the other.

#[cfg(test)]
mod tests;
mod version_3;

use super::database::Database;
use super::error::{DatabaseError, StoreError};
use super::table::Change;

/// Returns the changes that turn one data version into the next.
type Step = fn(&Database) -> Result<Vec<Change>, StoreError>;

/// The oldest data version that a release has written.
pub(super) const OLDEST: u64 = 3;

/// The step from each version to the next, beginning with [`OLDEST`].
const STEPS: &[Step] = &[version_3::plan];

/// The data version that this release writes. It covers the database and the journal, and changes
/// only if the previous release would misread them: see `docs/formats.md`.
pub(super) const CURRENT: u64 = OLDEST + STEPS.len() as u64;

/// Fails unless this release can open data of that version.
pub(super) fn check_version(version: u64) -> Result<(), DatabaseError> {
    match version {
        ..OLDEST => Err(DatabaseError::TooOld { version }),
        OLDEST..=CURRENT => Ok(()),
        _ => Err(DatabaseError::TooNew { version }),
    }
}

/// Runs the steps that a database of this version lacks.
pub(super) fn migrate(database: &Database, version: u64) -> Result<(), DatabaseError> {
    check_version(version)?;
    for (from, plan) in (OLDEST..).zip(STEPS).filter(|(from, _)| *from >= version) {
        let to = from + 1;
        let committed = plan(database).and_then(|changes| database.write_version(to, &changes));
        committed.map_err(|error| match error {
            StoreError::Read(error) | StoreError::Write(error) => error,
            StoreError::Row { .. } => {
                DatabaseError::Unconvertible { version: from, source: Box::new(error) }
            }
        })?;
        tracing::info!(service = "storage", from, to, "migrated to a new data version");
    }
    Ok(())
}
