//! History files: one JSON line per record, each file named after the time of its first record.
//! The oldest file is deleted when the total size or its age exceeds the limit.

use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use model::Time;
use notify::{History, HistoryQuery};
use platform::store::{FILE_MODE, create_dir};
use serde::de::DeserializeOwned;

use super::lines::{DamageLog, Lines};

/// The size and time limits are divided among this many files.
const PARTS: u32 = 16;

/// Maximum bytes per write.
const MAX_BATCH: u64 = 1 << 20;

pub(super) struct Files {
    dir: PathBuf,
    /// Maximum total bytes; 0 disables the history.
    size: u64,
    /// How long a record is kept.
    time: Duration,
    current: Option<Current>,
}

struct Current {
    file: File,
    began: Time,
    size: u64,
}

struct HistoryFile {
    began: Time,
    path: PathBuf,
}

impl Files {
    pub(super) fn new(dir: PathBuf, size: u64, time: Duration) -> Self {
        Self { dir, size, time, current: None }
    }

    /// Bytes that should be written at once.
    pub(super) fn batch(&self) -> usize {
        self.part().min(MAX_BATCH) as usize
    }

    /// Maximum bytes per file.
    fn part(&self) -> u64 {
        self.size / u64::from(PARTS)
    }

    /// Appends whole lines.
    pub(super) fn write(&mut self, lines: &[u8], now: Time) -> io::Result<()> {
        if self.size == 0 {
            return Ok(());
        }
        let size = lines.len() as u64;
        let part = self.part();
        let time = self.time / PARTS;
        let has_room = |current: &Current| {
            current.size + size <= part && now.since(current.began).to_std() <= time
        };
        // Writes to a deleted file would succeed, but no query would find them.
        let exists = |current: &Current| current.file.metadata().is_ok_and(|file| file.nlink() > 0);
        let current = match self.current.take().filter(has_room).filter(exists) {
            Some(current) => current,
            None => self.begin(now)?,
        };
        let current = self.current.insert(current);
        let written = current.file.write_all(lines);
        if written.is_ok() {
            current.size += size;
        } else {
            // A partial line would corrupt the next one.
            let _ = current.file.set_len(current.size);
        }
        written
    }

    /// Starts a new file, and deletes those beyond the limits.
    fn begin(&self, now: Time) -> io::Result<Current> {
        for dir in self.dir.parent().into_iter().chain([&*self.dir]) {
            if !dir.is_dir() {
                create_dir(dir)?;
            }
        }
        let found = find(&self.dir)?;
        let last = found.last().map_or(Time(i64::MIN), |found| found.began);
        let mut room = self.size - self.part();
        let mut ended = now;
        for HistoryFile { began, path } in found.into_iter().rev() {
            let is_expired = now.since(ended).to_std() > self.time;
            let rest = room.checked_sub(path.metadata()?.len());
            room = if is_expired { 0 } else { rest.unwrap_or(0) };
            if is_expired || rest.is_none() {
                std::fs::remove_file(path)?;
            }
            ended = began;
        }
        // The clock may have been set back.
        let began = now.max(Time(last.0.saturating_add(1)));
        let path = self.dir.join(format!("{:019}.jsonl", began.0));
        let file = OpenOptions::new().create_new(true).append(true).mode(FILE_MODE).open(path)?;
        Ok(Current { file, began, size: 0 })
    }
}

/// All files, oldest first.
fn find(dir: &Path) -> io::Result<Vec<HistoryFile>> {
    let mut all = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        let began = path.file_stem().and_then(|name| name.to_str()?.parse().ok());
        all.extend(began.map(|began| HistoryFile { began: Time(began), path }));
    }
    all.sort_by_key(|found| found.began);
    Ok(all)
}

/// Returns the alerts that match the query.
pub(super) fn read(dir: &Path, query: &HistoryQuery, damage: &DamageLog) -> History {
    // JSON does not escape these parts of the id.
    let words = query.selector.alert.split(|c: char| !c.is_ascii_alphanumeric());
    let words: Vec<_> = words.map(str::to_owned).collect();
    History::collect(query, parse(dir, query.since, &words, damage))
}

/// The lines that contain all words, starting with the file that was written at `since`. Unreadable
/// lines and files are noted in `damage`.
pub(super) fn parse<'a, Line: DeserializeOwned>(
    dir: &Path,
    since: Time,
    words: &'a [String],
    damage: &'a DamageLog,
) -> impl Iterator<Item = Line> + use<'a, Line> {
    let files = find(dir).unwrap_or_default();
    // Earlier files hold only older records.
    let first = files.iter().rposition(|file| file.began <= since).unwrap_or(0);
    let count = files.len();
    files.into_iter().enumerate().skip(first).flat_map(move |(index, file)| {
        let mut lines = Lines::open(file.path, index + 1 == count, damage);
        std::iter::from_fn(move || lines.next_with(words))
    })
}

/// The time since which files with these limits have lost no line. `None` if they are disabled.
pub(super) fn complete_since(dir: &Path, size: u64, time: Duration, now: Time) -> Option<Time> {
    let files = find(dir).unwrap_or_default();
    let taken: u64 = files.iter().filter_map(|file| Some(file.path.metadata().ok()?.len())).sum();
    match files.first() {
        _ if size == 0 => None,
        // The oldest file is deleted only when there is little room left.
        Some(oldest) if taken > size / 2 => Some(oldest.began),
        _ => Some(now.minus(model::Duration::from_secs(time.as_secs() as i64))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_hours(1);

    fn at(second: i64) -> Time {
        Time(second * 1_000_000_000)
    }

    /// A record of an alert that was raised then.
    fn line(second: i64) -> Vec<u8> {
        let time = at(second);
        let line = format!(
            r#"{{"raised":"{time}","time":"{time}","level":"CRITICAL","id":"a","task":"t","message":"","tags":{{}},"fields":{{}},"deliveries":[{{"topic":"x","state":"unhandled","at":"{time}"}}]}}"#
        );
        (line + "\n").into_bytes()
    }

    /// The seconds of all alerts that are found.
    fn found(dir: &Path, since: i64) -> Vec<i64> {
        let since = at(since);
        let until = Time(i64::MAX);
        let query = HistoryQuery { since, until, limit: 10_000, ..HistoryQuery::default() };
        let history = read(dir, &query, &DamageLog::default()).history;
        history.into_iter().map(|record| record.time.0 / 1_000_000_000).collect()
    }

    #[test]
    fn the_oldest_records_go_when_there_are_too_many_or_they_are_too_old() {
        let dir = tempfile::tempdir().expect("a folder");
        let dir = dir.path().join("history");
        let size = 16 * 1024;
        let mut files = Files::new(dir.clone(), size, HOUR);
        for second in 0..200 {
            files.write(&line(second), at(second)).expect("written");
        }
        let all = || find(&dir).expect("found");
        let taken: u64 = all().iter().map(|file| file.path.metadata().expect("there").len()).sum();
        assert!(taken <= size && taken > size / 2, "{taken}");
        let kept = found(&dir, 0);
        assert_eq!(kept, (kept[0]..200).collect::<Vec<_>>(), "the newest, with none missing");
        assert_eq!(found(&dir, 190), (190..200).collect::<Vec<_>>());
        assert_eq!(complete_since(&dir, size, HOUR, at(200)), Some(at(kept[0])));
        assert_eq!(complete_since(&dir, 10 * size, HOUR, at(200)), Some(at(-3400)));
        // After a restart.
        let mut files = Files::new(dir.clone(), size, HOUR);
        files.write(&line(3700), at(3700)).expect("written");
        assert_eq!(found(&dir, 0).last(), Some(&3700));
        files.write(&line(9000), at(9000)).expect("written");
        assert_eq!(found(&dir, 0), [3700, 9000]);
    }

    #[test]
    fn a_damaged_line_costs_no_other_one_and_a_clock_may_go_back() {
        let dir = tempfile::tempdir().expect("a folder");
        let write = |lines: &[u8], now| {
            let mut files = Files::new(dir.path().to_owned(), 1 << 20, HOUR);
            files.write(lines, now).expect("written");
        };
        write(&[&line(1)[..], b"\xff{]\n", &line(2), &line(3)[..20]].concat(), at(10));
        write(&line(4), at(5));
        std::fs::write(dir.path().join("notes"), "x").expect("written");
        assert_eq!(found(dir.path(), 0), [1, 2, 4]);
    }

    #[test]
    fn records_are_kept_after_the_directory_was_deleted() {
        let dir = tempfile::tempdir().expect("a directory");
        let dir = dir.path().join("history");
        let mut files = Files::new(dir.clone(), 1 << 20, HOUR);
        files.write(&line(1), at(1)).expect("written");
        std::fs::remove_dir_all(&dir).expect("deleted");
        files.write(&line(2), at(2)).expect("written");
        assert_eq!(found(&dir, 0), [2]);
    }

    #[test]
    fn without_room_nothing_is_written() {
        let dir = tempfile::tempdir().expect("a folder");
        Files::new(dir.path().to_owned(), 0, HOUR).write(&line(1), at(1)).expect("ignored");
        assert!(find(dir.path()).expect("found").is_empty());
    }
}
