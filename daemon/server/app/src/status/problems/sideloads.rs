//! Finds the `sideload` files whose values differ between members.
//!
//! A member's summary has one hash for each source. Only if that differs is the member asked for the
//! hashes of its files, once for each version.

use std::collections::{BTreeMap, BTreeSet};

use dataplane::cluster::ask::ask;
use dataplane::runner::sideload::{Digest, FileHashes};
use member::Member;
use model::{MemberId, Str};
use rpc::{Call, Question};

use super::Problems;
use super::list::ProblemList;
use super::observer::Observation;
use super::symptom::{Symptom, symptom};
use crate::App;

/// The value of [`Question::about`] for the [`FileHashes`] of a source. The request is the source's
/// key in `Sideloads::digests`.
pub const SIDELOAD_FILES: &str = "sideload-files";

/// Maximum number of files that a problem names.
const MAX_FILES: usize = 3;

/// Compares this member's sources with those of the others.
#[derive(Default)]
pub(super) struct SideloadWatch {
    /// The files behind each hash of a source that differs from this member's.
    fetched: BTreeMap<u64, FileHashes>,
}

/// A source whose values differ between members.
pub(super) struct Difference {
    source: String,
    /// Names the files and the members.
    details: String,
}

/// The address of a member, and its hash of a source.
type Holders = BTreeMap<MemberId, (Str, u64)>;

impl SideloadWatch {
    pub(super) async fn check(&mut self, app: &App, problems: &Problems) -> Vec<Difference> {
        let own = app.sideloads.digests();
        problems.lock().sideloads = own.iter().map(|(key, digest)| (*key, digest.hash)).collect();
        let mut before = std::mem::take(&mut self.fetched);
        let mut found = Vec::new();
        for (key, digest) in own {
            let holders = problems.lock().holders_of(key);
            if holders.values().all(|(_, hash)| *hash == digest.hash) {
                continue;
            }
            for (member, (_, hash)) in holders.iter().filter(|(_, (_, hash))| *hash != digest.hash)
            {
                let known = before.remove(hash).or_else(|| self.fetched.remove(hash));
                let files = if known.is_some() { known } else { fetch(app, *member, key).await };
                self.fetched.extend(files.map(|files| (*hash, files)));
            }
            let details = self.describe(&digest, &holders);
            found.push(Difference { source: digest.source.clone(), details });
        }
        found
    }

    fn describe(&self, own: &Digest, holders: &Holders) -> String {
        let files_of = |(name, hash): &(Str, u64)| {
            let files = if *hash == own.hash { &own.files } else { self.fetched.get(hash)? };
            Some((name.clone(), files))
        };
        match holders.values().map(files_of).collect::<Option<Vec<_>>>() {
            Some(members) => describe_files(&members),
            None => sides(holders.values().map(|(name, hash)| (name, Some(*hash)))),
        }
    }
}

impl ProblemList {
    /// The members that are up and use a source.
    fn holders_of(&self, source: u64) -> Holders {
        let holder = |(id, name): (&MemberId, &Str)| {
            let is_me = self.me == Some(*id);
            let hashes = if is_me { &self.sideloads } else { &self.others.get(id)?.sideloads };
            Some((*id, (name.clone(), *hashes.get(&source)?)))
        };
        self.members.iter().filter_map(holder).collect()
    }
}

async fn fetch(app: &App, member: MemberId, source: u64) -> Option<FileHashes> {
    let others = app.member.look(Member::others).await.ok()?;
    let other = others.iter().find(|other| other.member == member)?;
    let question = Question { about: SIDELOAD_FILES.into(), json: source.to_string().into() };
    let answer = ask(&app.dialer.caller, other, question, Call::Ask.deadline()).await.ok()?;
    serde_json::from_str(&answer).ok()?
}

/// `db1.yml (one version on a:9092 and b:9092, missing on c:9092)`
fn describe_files(members: &[(Str, &FileHashes)]) -> String {
    let paths: BTreeSet<&String> = members.iter().flat_map(|(_, files)| files.keys()).collect();
    let differs = |path: &&String| {
        members.windows(2).any(|pair| pair[0].1.get(*path) != pair[1].1.get(*path))
    };
    let differing: Vec<_> = paths.into_iter().filter(differs).collect();
    let describe = |path: &&String| {
        let versions = members.iter().map(|(name, files)| (name, files.get(*path).copied()));
        format!("{path} ({})", sides(versions))
    };
    let mut parts: Vec<_> = differing.iter().take(MAX_FILES).map(describe).collect();
    if differing.len() > MAX_FILES {
        parts.push(format!("and {} more", differing.len() - MAX_FILES));
    }
    parts.join(", ")
}

/// Groups members by their version, the largest group first. `None` stands for a missing file.
fn sides<'a>(versions: impl Iterator<Item = (&'a Str, Option<u64>)>) -> String {
    let mut groups = BTreeMap::<Option<u64>, BTreeSet<&str>>::new();
    for (name, version) in versions {
        groups.entry(version).or_default().insert(name);
    }
    let missing = groups.remove(&None);
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by(|a, b| b.len().cmp(&a.len()).then_with(|| a.cmp(b)));

    let side = |label: &str, names: BTreeSet<&str>| {
        format!("{label} on {}", Vec::from_iter(names).join(" and "))
    };
    let labels = std::iter::once("one version").chain(std::iter::repeat("another"));
    let present = labels.zip(groups).map(|(label, names)| side(label, names));
    present.chain(missing.map(|names| side("missing", names))).collect::<Vec<_>>().join(", ")
}

pub(super) fn find(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "give every member the same files, or replace sideload with overrides, which all \
        members share (docs/deploying-rules.md#overrides)";
    let found = seen.sideloads.iter().map(|Difference { source, details }| {
        let text = format!("members have different sideload values from {source}: {details}");
        symptom(format!("sideload {source}"), text, remedy)
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_names_its_files_and_members() {
        let files = |entries: &[(&str, u64)]| -> FileHashes {
            entries.iter().map(|(path, hash)| ((*path).to_owned(), *hash)).collect()
        };
        let usual = files(&[("db1.yml", 7), ("db2.yml", 2), ("same.yml", 3)]);
        let stale = files(&[("db1.yml", 1), ("same.yml", 3)]);
        assert_eq!(
            describe_files(&[("a".into(), &stale), ("b".into(), &usual), ("c".into(), &usual)]),
            "db1.yml (one version on b and c, another on a), \
             db2.yml (one version on b and c, missing on a)"
        );
    }
}
