//! Reads the lines of a history file, and reports those that are damaged.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader, ErrorKind};
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use platform::store::damage::{DamagedFile, Lost};
use serde::de::DeserializeOwned;

/// The files in which queries have found damage since the member started.
#[derive(Default)]
pub(super) struct DamageLog(Mutex<BTreeMap<PathBuf, DamagedFile>>);

impl DamageLog {
    pub(super) fn files(&self) -> Vec<DamagedFile> {
        self.0.lock().values().cloned().collect()
    }

    /// Notes that a file has at least `count` damaged lines. Each file is logged once.
    fn note(&self, path: &Path, count: u64) {
        let mut files = self.0.lock();
        let report = || DamagedFile::report(path.to_owned(), Lost::HistoryLines(count));
        if let Lost::HistoryLines(known) =
            &mut files.entry(path.to_owned()).or_insert_with(report).lost
        {
            *known = count.max(*known);
        }
    }
}

/// One pass over one file.
pub(super) struct Lines<'a> {
    path: PathBuf,
    /// `None` after the last line.
    reader: Option<BufReader<File>>,
    /// True if the file may be growing, so that its last line may be incomplete.
    is_newest: bool,
    damaged_count: u64,
    damage: &'a DamageLog,
}

impl<'a> Lines<'a> {
    pub(super) fn open(path: PathBuf, is_newest: bool, damage: &'a DamageLog) -> Self {
        let file = File::open(&path);
        // The oldest file may have been deleted since it was listed.
        if file.as_ref().is_err_and(|error| error.kind() != ErrorKind::NotFound) {
            damage.note(&path, 1);
        }
        Self { path, reader: file.ok().map(BufReader::new), is_newest, damaged_count: 0, damage }
    }

    /// The next intact line that contains all words.
    pub(super) fn next_with<Line: DeserializeOwned>(&mut self, words: &[String]) -> Option<Line> {
        let mut bytes = Vec::new();
        loop {
            bytes.clear();
            let is_read = self.reader.as_mut()?.read_until(b'\n', &mut bytes).is_ok();
            let is_complete = bytes.ends_with(b"\n");
            if !is_complete {
                self.reader = None;
            }

            // Zeros are the usual damage, and may have replaced one of the words.
            if !is_read || bytes.contains(&0) {
                self.count_damaged_line();
                continue;
            }
            if bytes.is_empty() || (self.is_newest && !is_complete) {
                return None;
            }

            // Parsing is slow, so first look for the words.
            let line = match str::from_utf8(&bytes) {
                Ok(text) if !words.iter().all(|word| text.contains(word)) => continue,
                Ok(text) => serde_json::from_str(text).ok(),
                Err(_) => None,
            };
            if line.is_some() {
                return line;
            }
            self.count_damaged_line();
        }
    }

    fn count_damaged_line(&mut self) {
        self.damaged_count += 1;
        self.damage.note(&self.path, self.damaged_count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_is_either_returned_filtered_out_or_reported() {
        // The content, whether it is the newest file, and the numbers of found and damaged lines.
        let cases: [(&[u8], bool, usize, u64); 9] = [
            (b"[\"web\"]\n[\"db\"]\n[\"web\"]\n", false, 2, 0),
            (b"", false, 0, 0),
            (b"[\"web\"\n[\"web\"]\n", true, 1, 1),
            (b"{\"web\":1}\n", true, 0, 1),
            (b"[\"\0eb\"]\n[\"\xffeb\"]\n[\"web\"]\n", true, 1, 2),
            (b"[\"web\"]\n[\"web", true, 1, 0),
            (b"[\"web\"]\n[\"web", false, 1, 1),
            (b"[\"web\"]\n\0\0\0", true, 1, 1),
            (b"[\"web\"]\0[\"web\"]\n", true, 0, 1),
        ];
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("1.jsonl");
        let words = ["web".to_owned()];
        for (content, is_newest, found, damaged) in cases {
            std::fs::write(&path, content).expect("written");
            let damage = DamageLog::default();
            let content = content.escape_ascii();
            for _ in 0..2 {
                let mut lines = Lines::open(path.clone(), is_newest, &damage);
                let all = std::iter::from_fn(|| lines.next_with::<Vec<String>>(&words));
                assert_eq!(all.count(), found, "{content}");
            }
            let lost: Vec<_> = damage.files().iter().map(|file| file.lost).collect();
            let expect = Vec::from_iter((damaged > 0).then_some(Lost::HistoryLines(damaged)));
            assert_eq!(lost, expect, "{content}");
        }
    }
}
