//! The writes that InfluxDB has yet to accept, in `data_dir/unwritten-points.json`.
//!
//! The file exists only while there are such writes. It is replaced atomically and synced, because
//! nothing can produce its points again.

use std::borrow::Cow;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use engine::{Destination, Write};
use model::Str;
use platform::store::files::write_whole;
use serde::{Deserialize, Serialize};

use super::write::Item;

const NAME: &str = "unwritten-points.json";
/// An unreadable file gets this name, so that its points can still be recovered by hand.
const DAMAGED: &str = "unwritten-points.damaged";

/// All methods block on the disk.
pub(super) struct SavedWrites {
    path: PathBuf,
}

/// The content of the file. The default has no writes.
#[derive(Default, Serialize, Deserialize)]
struct Content<'a> {
    /// In the order in which they are sent to each database.
    writes: Vec<Entry<'a>>,
}

#[derive(Serialize, Deserialize)]
struct Entry<'a> {
    influxdb: Str,
    database: Str,
    retention_policy: Str,
    consistency: Str,
    precision: Str,
    /// `None` creates the database.
    points: Option<Points<'a>>,
}

#[derive(Serialize, Deserialize)]
struct Points<'a> {
    task: Str,
    node: Str,
    count: u64,
    lines: Cow<'a, str>,
}

/// Returns the content of the file for these items, or `None` if there are none.
pub(super) fn encode<'a>(items: impl Iterator<Item = &'a Item>) -> Option<Vec<u8>> {
    let content = Content { writes: items.map(Entry::from_item).collect() };
    let to_json = || serde_json::to_vec(&content).expect("it has only texts and numbers");
    (!content.writes.is_empty()).then(to_json)
}

impl SavedWrites {
    pub(super) fn new(data_dir: &Path) -> Self {
        Self { path: data_dir.join(NAME) }
    }

    /// Replaces the file with a result of [`encode`].
    pub(super) fn replace(&self, content: Option<&[u8]>) -> io::Result<()> {
        match content {
            Some(bytes) => write_whole(&self.path, bytes),
            None => match std::fs::remove_file(&self.path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
                removed => removed,
            },
        }
    }

    /// A file that can't be read is logged and renamed, and counts as empty.
    pub(super) fn read(&self) -> Vec<Item> {
        let read = || -> io::Result<Content<'static>> {
            match std::fs::read(&self.path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Content::default()),
                file => Ok(serde_json::from_slice(&file?)?),
            }
        };
        match read() {
            Ok(content) => content.writes.into_iter().map(Entry::into_item).collect(),
            Err(error) => {
                let damaged = self.path.with_file_name(DAMAGED);
                let file = std::fs::rename(&self.path, &damaged).map_or(&self.path, |()| &damaged);
                tracing::error!(
                    service = "influxdb", file = %file.display(), %error,
                    "failed to read the saved points, which won't be written to InfluxDB"
                );
                Vec::new()
            }
        }
    }
}

impl<'a> Entry<'a> {
    fn from_item(item: &'a Item) -> Self {
        let Destination { influxdb, database, retention_policy, consistency, precision } =
            Destination::clone(item.destination());
        let points = match item {
            Item::Create(_) => None,
            Item::Lines { task, write, .. } => Some(Points {
                task: task.clone(),
                node: write.node.clone(),
                count: write.points,
                lines: Cow::Borrowed(&write.lines),
            }),
        };
        Self { influxdb, database, retention_policy, consistency, precision, points }
    }

    fn into_item(self) -> Item {
        let Self { influxdb, database, retention_policy, consistency, precision, points } = self;
        let to =
            Arc::new(Destination { influxdb, database, retention_policy, consistency, precision });
        let Some(Points { task, node, count, lines }) = points else { return Item::Create(to) };
        let lines = lines.into_owned();
        let write = Write { node, to, lines, points: count, counters: Arc::default() };
        Item::Lines { task, write, has_failed: false }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Members have stored this format, so it must stay readable.
    const RECORDED: &str = concat!(
        r#"{"writes":[{"influxdb":"far","database":"d","retention_policy":"week","#,
        r#""consistency":"all","precision":"s","points":null},"#,
        r#"{"influxdb":"","database":"d","retention_policy":"","consistency":"","precision":"ns","#,
        r#""points":{"task":"t","node":"out","count":2,"lines":"cpu v=1 1\ncpu v=\"a\" 2\n"}}]}"#,
    );

    #[test]
    fn a_recorded_file_is_read_whole() {
        let dir = tempfile::tempdir().expect("a directory");
        std::fs::write(dir.path().join(NAME), RECORDED).expect("written");
        let items = SavedWrites::new(dir.path()).read();
        assert!(matches!(items[..], [Item::Create(_), Item::Lines { .. }]));
        assert_eq!(encode(items.iter()).as_deref(), Some(RECORDED.as_bytes()));
    }

    #[test]
    fn a_damaged_file_is_kept_under_another_name() {
        let dir = tempfile::tempdir().expect("a directory");
        let damaged = &RECORDED[..RECORDED.len() - 1];
        std::fs::write(dir.path().join(NAME), damaged).expect("written");
        let file = SavedWrites::new(dir.path());
        assert!(file.read().is_empty());
        file.replace(None).expect("nothing to remove");
        assert_eq!(std::fs::read_to_string(dir.path().join(DAMAGED)).expect("kept"), damaged);
    }
}
