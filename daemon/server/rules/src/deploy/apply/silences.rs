//! Makes the silences of a set match its files. Unlike other definitions, a silence whose file is
//! gone ends without `-prune`, because it would keep muting alerts.

use std::collections::BTreeMap;

use client::apply::{Applied, Change};
use client::folder::NEEDS_SET;
use model::Time;
use notify::{Matcher, Silence};

use super::folder_plan::FolderPlan;
use super::render;
use crate::deploy::folder::{Errors, Folder};

impl FolderPlan<'_> {
    /// `current` has the silences of the set that haven't ended, by name.
    pub(super) fn add_silences(
        &mut self,
        files: &Folder,
        mut current: BTreeMap<String, Vec<Silence>>,
        now: Time,
        applied: &mut Applied,
        errors: &mut Errors,
    ) {
        let set = &self.request.set;
        let title = |name: &str| format!("silence {name}");
        let shown = |silence: &Silence| render::silence(silence, now);
        for (name, (path, file)) in &files.silences.by_id {
            if set.is_empty() {
                errors.fail(path, NEEDS_SET);
                continue;
            }
            if file.silence.next_active(now).is_none() {
                applied.notes.push(format!("{} is over: you can delete {path}", title(name)));
                continue;
            }

            let old = current.get_mut(name).and_then(Vec::pop);
            let planned = self.plan.define_silence(set, file, old.as_ref(), now);
            let Some(Some(new)) = errors.check(path, planned) else { continue };
            let before = old.as_ref().map(shown);
            applied.changes.push(Change { name: title(name), before, after: Some(shown(&new)) });
            applied.notes.extend(notes(&new).map(|note| format!("{}: {note}", title(name))));
        }

        for (name, silences) in &current {
            for old in silences {
                self.plan.end_silence(old, now);
                let before = Some(shown(old));
                applied.changes.push(Change { name: title(name), before, after: None });
            }
        }
    }
}

fn notes(silence: &Silence) -> impl Iterator<Item = String> {
    let mutes_all = silence.selector.matches_all();
    let warning = "it mutes all rules, so the heartbeat stops while it is active";
    let advice = silence.selector.matchers.iter().filter_map(Matcher::advice);
    advice.chain(mutes_all.then(|| warning.to_owned()))
}
