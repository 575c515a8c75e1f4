//! The store on a real directory: restarts, damage, a second process.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use redb::{ReadableDatabase as _, ReadableTable as _};
use serde::{Deserialize, Serialize};

use super::damage::Lost;
use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Task {
    script: String,
}

const TASKS: Table<Task> = Table::new("tasks");

fn open(dir: &Path) -> Result<Store, OpenError> {
    Store::open(dir, &dir.join("kapacitor.redb"), &mut |_, _, _| {})
}

fn task(script: &str) -> Task {
    Task { script: script.to_owned() }
}

fn data_dir() -> (tempfile::TempDir, PathBuf) {
    let dir = tempfile::tempdir().expect("temp dir");
    let path = dir.path().join("data");
    (dir, path)
}

#[test]
fn definitions_survive_a_restart_and_a_crash() {
    let (_keep, dir) = data_dir();
    let store = open(&dir).expect("created");
    store.put(TASKS, "b", &task("two")).expect("stored");
    store.put(TASKS, "a", &task("one")).expect("stored");
    store.put(TASKS, "c", &task("three")).expect("stored");
    store.delete(TASKS, "c").expect("deleted");
    store.close().expect("closed");
    let store = open(&dir).expect("opened");
    assert_eq!(
        store.list(TASKS).expect("read"),
        vec![("a".into(), task("one")), ("b".into(), task("two"))]
    );
    assert_eq!(store.get(TASKS, "b").expect("read"), Some(task("two")));
    assert_eq!(store.get(TASKS, "c").expect("read"), None);
    assert_eq!(store.tables().expect("read"), vec!["tasks".to_owned()]);
    assert_eq!(store.list(Table::<Task>::new("none")).expect("read"), vec![]);
    // Not closed, so the next start checks the file as it would after a crash.
    drop(store);
    assert_eq!(open(&dir).expect("checked").list(TASKS).expect("read").len(), 2);
}

#[test]
fn a_second_daemon_on_the_same_directory_is_refused() {
    let (_keep, dir) = data_dir();
    let store = open(&dir).expect("created");
    let text = open(&dir).expect_err("in use").to_string();
    assert!(
        text.contains(&format!("in use by another kapacitord (process {})", std::process::id())),
        "{text}"
    );
    drop(store);
    open(&dir).expect("free again");
}

#[test]
fn the_data_directory_is_made_but_not_its_parents() {
    let keep = tempfile::tempdir().expect("temp dir");
    let error = open(&keep.path().join("a/b")).expect_err("no parent");
    assert!(matches!(error, OpenError::File(_)), "{error}");
}

#[test]
fn a_truncated_or_corrupt_database_is_an_error_that_says_how_to_restore() {
    let (_keep, dir) = data_dir();
    let path = dir.join("kapacitor.redb");
    let store = open(&dir).expect("created");
    for n in 0..200 {
        store.put(TASKS, &format!("task{n}"), &task(&"x".repeat(500))).expect("stored");
    }
    store.close().expect("closed");
    let whole = std::fs::read(&path).expect("a file");
    let check = |bytes: &[u8], what: &str, may_open: bool| {
        std::fs::write(&path, bytes).expect("written");
        match open(&dir) {
            Ok(store) => {
                let tasks = store.list(TASKS).map(|t| t.len()).ok();
                assert!(may_open && tasks == Some(200), "{what}: opened with {tasks:?}");
                store.close().expect("closed");
            }
            Err(e) => {
                let text = e.to_string();
                for advice in ["gets their data", "only member, rebuild it from a backup"] {
                    assert!(text.contains(advice), "{what}: {text}");
                }
                let (_, reason) = text.split_once("kapacitor.redb: ").expect("the file is named");
                assert!(reason.starts_with("it is "), "{what}: a library's wording: {text}");
            }
        }
    };
    for length in [0, 1, 100, 512, 4096, 5000, 65_536, whole.len() / 2, whole.len() - 1] {
        check(&whole[..length], &format!("cut at {length}"), false);
    }
    check(b"this is no database at all", "text", false);
    check(&vec![0; whole.len()], "zeros", false);
    for at in (0..whole.len()).step_by(whole.len() / 40) {
        let mut bytes = whole.clone();
        let end = (at + 64).min(bytes.len());
        bytes[at..end].fill(0xa5);
        // Corruption in unused pages is harmless.
        check(&bytes, &format!("overwritten at {at}"), true);
    }
    let mut bolt = vec![0; 4096];
    bolt[16..20].copy_from_slice(&0xED0C_DAED_u32.to_le_bytes());
    check(&bolt, "BoltDB", false);
}

#[test]
fn a_database_of_a_newer_release_is_refused_and_keeps_its_data() {
    let (_keep, dir) = data_dir();
    let store = open(&dir).expect("created");
    let newer =
        Change::Put { table: "meta", key: b"schema".to_vec(), value: 99u64.to_le_bytes().to_vec() };
    store.write(&[newer]).expect("stored");
    store.put(TASKS, "t", &task("stream")).expect("stored");
    store.journal().append([(1, &b"pending"[..])]).expect("written");
    store.close().expect("closed");
    let journal = || std::fs::read(dir.join("journal/0000000000000001.segment")).expect("readable");
    // redb rewrites its own bookkeeping whenever it opens a file, so the test compares the rows.
    let rows = |table| {
        let redb = redb::ReadOnlyDatabase::open(dir.join("kapacitor.redb")).expect("opened");
        let read = redb.begin_read().expect("readable");
        let table = read.open_table(redb::TableDefinition::<&[u8], &[u8]>::new(table));
        let table = table.expect("exists");
        let rows = table.iter().expect("readable").map(|row| row.expect("readable"));
        rows.map(|(key, value)| (key.value().to_vec(), value.value().to_vec())).collect::<Vec<_>>()
    };
    let contents = || (journal(), rows("meta"), rows("tasks"));
    let before = contents();
    let text = open(&dir).expect_err("newer").to_string();
    assert!(text.contains("written by a newer release: its data version is 99"), "{text}");
    assert!(text.ends_with("or restore a backup taken before the upgrade"), "{text}");
    assert!(contents() == before, "the data has changed");
}

#[test]
fn changes_of_one_call_are_made_together() {
    let (_keep, dir) = data_dir();
    let store = open(&dir).expect("created");
    let row = |table, key: &[u8]| Change::Put { table, key: key.to_vec(), value: b"v".to_vec() };
    store
        .write(&[row("roster", b""), row("specs", b"\x00\xff"), Change::delete(TASKS, "none")])
        .expect("stored");
    assert_eq!(store.rows("roster").expect("read"), vec![(vec![], b"v".to_vec())]);
    assert_eq!(store.rows("specs").expect("read"), vec![(vec![0, 255], b"v".to_vec())]);
}

#[test]
fn a_journal_that_lost_its_newest_segment_is_seen_after_a_clean_stop() {
    let (_keep, dir) = data_dir();
    for text in ["one", "two"] {
        let store = open(&dir).expect("opened");
        store.journal().append([(1, text.as_bytes())]).expect("written");
        store.close().expect("closed");
    }
    // The previous segment is intact, so only the saved position reveals the loss.
    std::fs::remove_file(dir.join("journal/0000000000000002.segment")).expect("removed");
    let text = open(&dir).expect_err("cut").to_string();
    assert!(
        text.contains("ends with record 1, but the member had written up to record 2"),
        "{text}"
    );
    std::fs::remove_dir_all(dir.join("journal")).expect("moved away");
    for start in ["without its events", "after a crash of that one"] {
        drop(open(&dir).expect(start));
    }
}

#[test]
fn identity_files_are_adopted_written_and_checked() {
    let (_keep, dir) = data_dir();
    let store = open(&dir).expect("created");
    let files = store.identity();
    assert_eq!(files.member().expect("absent"), None);
    let member = "f74f3547-efaf-4e6e-8b05-fb12b19f8287".parse().expect("a UUID");
    let cluster = "876ddfb4-1879-4f40-87e2-4080c04d3096".parse().expect("a UUID");
    files.write(member, cluster, &gossip::Key::new([1; 32])).expect("written");
    assert_eq!(
        std::fs::read_to_string(dir.join("server.id")).expect("there"),
        "f74f3547-efaf-4e6e-8b05-fb12b19f8287"
    );
    assert_eq!(files.cluster().expect("there"), Some(cluster));
    std::fs::write(dir.join("cluster.id"), "not an id\n").expect("written");
    let text = files.cluster().expect_err("no UUID").to_string();
    assert!(text.contains("invalid UUID \"not an id\\n\" in"), "{text}");
    std::fs::write(dir.join("server.id"), format!("{member}\n")).expect("written");
    assert_eq!(files.member().expect("there"), Some(member));
}

#[test]
fn the_admin_token_is_made_once_and_only_for_its_owner() {
    let (_keep, dir) = data_dir();
    let store = open(&dir).expect("created");
    let token = store.identity().admin_token().expect("made");
    assert_eq!(token.expose().len(), 43);
    assert_eq!(store.identity().admin_token().expect("read").expose(), token.expose());
    let mode = std::fs::metadata(dir.join("admin.token")).expect("there").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn a_start_that_cannot_save_its_identity_fails() {
    let (_keep, dir) = data_dir();
    let store = open(&dir).expect("created");
    std::fs::create_dir(dir.join("server.id")).expect("in the way");
    let member = "f74f3547-efaf-4e6e-8b05-fb12b19f8287".parse().expect("a UUID");
    let cluster = "876ddfb4-1879-4f40-87e2-4080c04d3096".parse().expect("a UUID");
    let text = store
        .identity()
        .write(member, cluster, &gossip::Key::new([1; 32]))
        .expect_err("a directory")
        .to_string();
    assert!(text.starts_with("failed to write "), "{text}");
}

#[test]
fn a_backup_brings_the_rows_back_and_replaces_the_journal() {
    let (_keep, dir) = data_dir();
    let store = open(&dir).expect("created");
    store.put(TASKS, "a", &task("one")).expect("stored");
    store.journal().append([(7, &b"pending"[..])]).expect("written");
    store.close().expect("closed");
    let store = open(&dir).expect("opened");
    let backup = store.back_up().expect("made");
    store.put(TASKS, "b", &task("later")).expect("stored");
    assert!(!store.is_backup().expect("read"));
    store.close().expect("closed");

    // Restore onto a new disk, and over existing data.
    let (_keep, fresh) = data_dir();
    std::fs::create_dir(&fresh).expect("made");
    for dir in [&fresh, &dir] {
        std::fs::write(dir.join("kapacitor.redb"), &backup).expect("written");
        let store = open(dir).expect("opened");
        assert_eq!(store.list(TASKS).expect("read"), [("a".into(), task("one"))]);
        assert_eq!(store.journal().position(), Position(0));
        assert_eq!(lost(&store), [], "the older data is no damage");
        drop(store);

        let store = open(dir).expect("opened after a crash");
        assert!(store.is_backup().expect("read"));
        store.adopt_backup(&[]).expect("adopted");
        store.journal().append([(7, &b"new"[..])]).expect("written");
        drop(store);

        let store = open(dir).expect("opened");
        assert!(!store.is_backup().expect("read"));
        assert_eq!(store.journal().position(), Position(1));
    }
}

fn lost(store: &Store) -> Vec<Lost> {
    store.damage().iter().map(|file| file.lost).collect()
}

/// Returns the content of a file with the first byte of each `word` zeroed.
fn with_damaged(file: &Path, word: &str) -> Vec<u8> {
    let mut bytes = std::fs::read(file).expect("readable");
    let windows = bytes.windows(word.len()).enumerate();
    let found: Vec<_> = windows.filter(|(_, at)| *at == word.as_bytes()).map(|(n, _)| n).collect();
    assert!(!found.is_empty(), "{word} is in {}", file.display());
    for at in found {
        bytes[at] = 0;
    }
    bytes
}

#[test]
fn damage_to_the_newest_commit_is_reported_once() {
    let (_keep, dir) = data_dir();
    let database = dir.join("kapacitor.redb");
    let segment = dir.join("journal/0000000000000001.segment");
    let store = open(&dir).expect("created");
    for word in ["older", "newest"] {
        store.put(TASKS, word, &task(word)).expect("stored");
        store.journal().append([(1, word.as_bytes()), (1, &b""[..])]).expect("written");
    }
    // The files are read while they are open, as a crash leaves them.
    let damaged = [&database, &segment].map(|file| (file, with_damaged(file, "newest")));
    drop(store);
    for (file, bytes) in damaged {
        std::fs::write(file, bytes).expect("written");
    }

    let store = open(&dir).expect("opened");
    assert_eq!(store.list(TASKS).expect("read"), [("older".into(), task("older"))]);
    assert_eq!(lost(&store), [Lost::Commits(1), Lost::JournalRecords(2)]);
    drop(store);
    assert_eq!(lost(&open(&dir).expect("opened")), []);
}

#[test]
fn an_interrupted_commit_is_no_damage() {
    let (_keep, dir) = data_dir();
    let store = open(&dir).expect("created");
    store.put(TASKS, "older", &task("older")).expect("stored");
    let read = |name| (name, std::fs::read(dir.join(name)).expect("readable"));
    let marks = ["kapacitor.redb.commit", "journal/.position"].map(read);
    store.put(TASKS, "newest", &task("newest")).expect("stored");
    store.journal().append([(1, &b"newest"[..])]).expect("written");
    let tear = |name| (name, with_damaged(&dir.join(name), "newest"));
    let torn = ["kapacitor.redb", "journal/0000000000000001.segment"].map(tear);
    drop(store);
    for (name, bytes) in marks.into_iter().chain(torn) {
        std::fs::write(dir.join(name), bytes).expect("written");
    }

    let store = open(&dir).expect("opened");
    assert_eq!(store.list(TASKS).expect("read").len(), 1);
    assert_eq!(lost(&store), []);
}

#[test]
fn nothing_is_written_to_a_file_that_the_next_start_would_not_find() {
    // What is moved away, and whether rows and records can still be written.
    for (moved, expect) in [
        ("data", (false, false)),
        ("data/kapacitor.redb", (false, true)),
        ("data/journal", (true, false)),
        ("data/journal/0000000000000001.segment", (true, false)),
    ] {
        let (keep, dir) = data_dir();
        let store = open(&dir).expect("created");
        let write = || {
            let row = store.put(TASKS, "a", &task("one"));
            (row.is_ok(), store.journal().append([(1, &b"a"[..])]).is_ok())
        };
        assert_eq!(write(), (true, true));
        let (path, away) = (keep.path().join(moved), keep.path().join("away"));
        std::fs::rename(&path, &away).expect("moved");
        assert_eq!(write(), expect, "{moved}");
        let missing = store.check_files().expect_err(moved);
        assert_eq!(matches!(missing, MissingFile::Journal(_)), expect.0, "{moved}");

        std::fs::write(&path, "something else").expect("replaced");
        assert_eq!(write(), expect, "{moved} was replaced");
        std::fs::remove_file(&path).expect("removed");

        std::fs::rename(&away, &path).expect("moved back");
        assert_eq!(store.check_files(), Ok(()));
        assert_eq!(write(), (true, true), "{moved} is back");
    }
}

#[test]
fn a_byte_order_mark_is_not_part_of_the_admin_token() {
    let (_keep, dir) = data_dir();
    let store = open(&dir).expect("created");
    let text = "\u{feff}secret\r\n";
    for content in [text.into(), text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()]
    {
        std::fs::write(dir.join("admin.token"), content).expect("written");
        assert_eq!(store.identity().admin_token().expect("read").expose(), "secret");
    }
}

#[test]
fn a_damaged_identity_file_is_named_along_with_a_remedy_that_works() {
    type Read = fn(&IdentityFiles) -> Result<(), IdentityError>;
    let readers: [(&str, Read); 4] = [
        ("admin.token", |files| files.admin_token().map(drop)),
        ("server.id", |files| files.member().map(drop)),
        ("cluster.id", |files| files.cluster().map(drop)),
        ("cluster.key", |files| files.key().map(drop)),
    ];
    let (_keep, dir) = data_dir();
    let store = open(&dir).expect("created");
    for (name, read) in readers {
        for content in [&b"abc\xff\xfedef\n"[..], &[0; 44]] {
            std::fs::write(dir.join(name), content).expect("written");
            let text = read(store.identity()).expect_err(name).to_string();
            assert!(text.contains(name) && text.contains("remove the file"), "{text}");
            std::fs::remove_file(dir.join(name)).expect("removed");
            read(store.identity()).expect(name);
        }
    }
}

#[test]
fn a_database_or_a_journal_that_is_missing_at_startup_is_listed_as_damage() {
    use super::damage::Lost;

    for (name, lost) in [("kapacitor.redb", Lost::Database), ("journal", Lost::Journal)] {
        let (keep, dir) = data_dir();
        let store = open(&dir).expect("created");
        assert_eq!(store.damage(), []);
        store.close().expect("closed");
        // Every member that has run has written its key.
        std::fs::write(dir.join("cluster.key"), "").expect("written");
        std::fs::rename(dir.join(name), keep.path().join("away")).expect("moved");

        let store = open(&dir).expect("opened");
        let listed: Vec<_> = store.damage().iter().map(|file| file.lost).collect();
        assert_eq!(listed, [lost]);
    }
}
