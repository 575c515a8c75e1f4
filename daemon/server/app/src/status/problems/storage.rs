//! Problems with the data directory: failing writes, missing files and damaged data.

use platform::store::MissingFile;

use super::REMEMBERED;
use super::observer::Observation;
use super::symptom::{Symptom, symptom};

pub(super) fn disk(seen: &Observation<'_>) -> Vec<Symptom> {
    let Some(why) = seen.app.disk_trouble() else { return Vec::new() };
    let has_peers = seen.member.members.len() > 1;
    let remedy = match seen.app.tasks.store().missing_file() {
        None => "free up space or repair the volume; the member then recovers automatically",
        Some(MissingFile::Database(_)) if has_peers => {
            "move it back if you can; otherwise run `kapacitor backup FILE` as a precaution, \
             restart the member, and add it again with `kapacitorctl member add`"
        }
        Some(MissingFile::Database(_)) => {
            "move it back if you can; otherwise run `kapacitor backup FILE` before the next \
             restart, and rebuild the member from it (docs/backups.md#deleted-data-directory)"
        }
        Some(MissingFile::Journal(_)) => {
            "move it back if you can; otherwise remove what is left of it, and restart the member"
        }
    };
    vec![symptom("disk", format!("cannot write to disk: {why}"), remedy)]
}

pub(super) fn damaged_files(seen: &Observation<'_>) -> Vec<Symptom> {
    let history = seen.app.services.history.damage();
    let all = seen.app.tasks.store().damage().iter().chain(&history);
    let recent = all.filter(|file| seen.now.since(file.noticed).to_std() < REMEMBERED);
    let found = recent
        .map(|file| symptom(file.path.display().to_string(), file.to_string(), file.remedy()));
    found.collect()
}
