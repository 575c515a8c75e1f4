//! Makes the inhibition rules of a set match its files.

use std::collections::BTreeMap;

use client::apply::{Applied, Change};
use notify::InhibitionRule;

use super::folder_plan::{FolderPlan, prunes};
use super::render;
use crate::deploy::folder::{Errors, Folder};

impl FolderPlan<'_> {
    /// `current` has the rules of the cluster, by ID.
    pub(super) fn add_inhibitions(
        &mut self,
        files: &Folder,
        current: &BTreeMap<String, InhibitionRule>,
        applied: &mut Applied,
        errors: &mut Errors,
    ) {
        let title = |id: &str| format!("inhibition {id}");
        for (id, (path, rule)) in &files.inhibitions.by_id {
            let old = current.get(id);
            let planned = self.plan.define_inhibition(old, rule.clone(), None);
            let Some(Some(new)) = errors.check(path, planned) else { continue };
            let before = old.map(render::inhibition);
            let after = Some(render::inhibition(&new));
            applied.changes.push(Change { name: title(id), before, after });
            applied.notes.extend(new.advice().map(|note| format!("{}: {note}", title(id))));
        }

        for (id, old) in current.iter().filter(|(id, _)| files.inhibitions.lacks(id)) {
            if prunes(self.request, &title(id), &old.owner, applied) {
                errors.check(&title(id), self.plan.delete_inhibition(old));
                let before = Some(render::inhibition(old));
                applied.changes.push(Change { name: title(id), before, after: None });
            }
        }
    }
}
