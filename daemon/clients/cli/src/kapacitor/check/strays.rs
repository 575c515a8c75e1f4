//! Adds the files that `kapacitor apply` would refuse as [strays](folder::strays) to the results of
//! a check.

use std::collections::BTreeSet;
use std::path::{self, PathBuf};

use client::folder::{self, Stray};

use super::Checked;
use crate::kapacitor::find_files;

/// Searches each folder of definitions that a checked file belongs to, but only within `dirs`.
pub(super) fn add(dirs: &[PathBuf], checked: &mut Vec<Checked>) {
    let located = checked.iter().filter_map(|(path, _)| folder::locate(path));
    let roots: BTreeSet<PathBuf> = located.map(|(root, _)| root).collect();
    for Stray { path, reason, .. } in roots.iter().flat_map(|root| folder::strays(root)) {
        // The roots are absolute, but results have the paths of the command line.
        let as_given = |dir: &PathBuf| {
            let within = path.strip_prefix(path::absolute(dir).ok()?).ok()?;
            Some(dir.join(within))
        };
        let Some(file) = dirs.iter().find_map(as_given) else { continue };
        let error = Err(format!("{}: {reason}", find_files::shown(&file)));

        // A script has been checked wherever it is, and keeps its first error.
        match checked.iter().position(|(other, _)| *other == file) {
            Some(index) if checked[index].1.is_ok() => checked[index].1 = error,
            Some(_) => {}
            None => checked.push((file, error)),
        }
    }
}
