//! The rules that hold for every step, and the cases of version 3 that need a cluster or a failure.
//! `e2e/released` has whole directories that the releases wrote.

use std::path::Path;

use alert::{HandlerSpec, Management, Owner};
use model::{MemberId, wire};
use rpc::{PastWrite, RegisterKey, RegisterState, Stamp};
use serde_json::{Value, json};

use super::*;
use crate::store::Store;

fn put(table: &'static str, key: &str, value: &str) -> Change {
    Change::Put { table, key: key.into(), value: value.into() }
}

fn register(key: &RegisterKey, text: &str, file: Option<u64>) -> Change {
    let stamp = Stamp {
        version: 5,
        member: "00000000-0000-0000-0000-000000000001".parse::<MemberId>().expect("an id"),
    };
    let past_writes = vec![PastWrite { stamp, file, value: 1 }];
    let state =
        RegisterState { stamp, value: Some(text.into()), written: 9, past_writes, lost: None };
    Change::Put { table: "specs", key: wire::encode(key), value: wire::encode(&(key, state)) }
}

/// Creates a database with these rows and that version.
fn write_database(path: &Path, version: u64, rows: &[Change]) -> Database {
    let database = Database::open(path).expect("created");
    database.write_version(version, rows).expect("written");
    database
}

fn migrated(rows: &[Change]) -> Database {
    let dir = tempfile::tempdir().expect("created");
    let path = dir.path().join("kapacitor.redb");
    drop(write_database(&path, 3, rows));
    Database::open(&path).expect("migrated")
}

fn migrated_register(key: &RegisterKey, text: &str, file: Option<u64>) -> String {
    let rows = migrated(&[register(key, text, file)]).rows("specs").expect("read");
    let (_, state): (RegisterKey, RegisterState) =
        wire::decode_within(alert::MEMORY_FACTOR, &rows[0].1).expect("decoded");
    assert_eq!((state.stamp.version, state.written), (5, 9));
    state.value.expect("not deleted").to_string()
}

#[test]
fn a_converted_register_wins_against_its_old_text_and_is_converted_once() {
    let operator = Owner::Operator(Box::new(Management { revision: "7".into(), ..<_>::default() }));
    let key = RegisterKey::handler("t", "h");
    for (old, file, owner) in [
        (r#"{"id":"h","set":"web"}"#, None, Owner::Set("web".into())),
        (r#"{"id":"h","managed":{"revision":"7"}}"#, None, operator),
        (r#"{"id":"h"}"#, Some(1), Owner::LoadDirectory),
    ] {
        let new = migrated_register(&key, old, file);
        assert!(new.as_str() > old, "{new}");
        assert_eq!(HandlerSpec::from_json(new.as_bytes()).expect("a handler").owner, owner);
        assert!(!new.contains("managed"), "{new}");
        assert_eq!(migrated_register(&key, &new, file), new);
    }
    assert_eq!(migrated_register(&key, r#"{"id":"h"}"#, None), r#"{"id":"h"}"#);
}

#[test]
fn a_task_keeps_its_prefix_for_members_that_are_not_upgraded() {
    let old = r#"{"id":"t","vars":{"b":0.1,"a":1e21},"managed":{"revision":"7","prefix":"ns."}}"#;
    let new = migrated_register(&RegisterKey::task("t"), old, None);
    let mut expected: Value = serde_json::from_str(old).expect("JSON");
    expected["owner"] = json!({"operator": {"revision": "7", "prefix": "ns."}});
    assert_eq!(serde_json::from_str::<Value>(&new).expect("JSON"), expected);
    // The key of a task's state hashes its vars in their order.
    assert!(new.contains(r#""vars":{"b":0.1,"a":"#), "{new}");
}

#[test]
fn the_load_directory_keeps_its_definitions() {
    let loaded = r#"{"templates":[],"tasks":["a"],"handlers":{"t":{"h":"Gone"}}}"#;
    let mut rows = vec![put("loaded", "", loaded)];
    let tables = ["tasks", "replaced_tasks", "templates"];
    rows.extend(tables.map(|table| put(table, "a", r#"{"id":"a"}"#)));
    let database = migrated(&rows);

    let text = |table, key: &str| {
        let row = database.row(table, key.as_bytes()).expect("read");
        row.map_or_default(|row| String::from_utf8(row).expect("text"))
    };
    let owned = r#"{"owner":"load-directory","id":"a"}"#;
    assert_eq!(tables.map(|table| text(table, "a")), [owned, owned, r#"{"id":"a"}"#]);
    assert_eq!(text("handler_files", ""), r#"{"t":{"h":"Gone"}}"#);
    assert_eq!(text("loaded", ""), "");
}

#[test]
fn a_step_that_fails_changes_nothing_and_runs_again() {
    let dir = tempfile::tempdir().expect("created");
    let path = dir.path().join("kapacitor.redb");
    let rows = [put("tasks", "a", r#"{"id":"a","set":"web"}"#), put("tasks", "b", "{")];
    let database = write_database(&path, 3, &rows);

    let error = migrate(&database, 3).expect_err("a row is not JSON").to_string();
    assert!(error.contains(r#"failed to read tasks "b""#), "{error}");
    let task = |database: &Database| database.row("tasks", b"a").expect("read").expect("stored");
    assert_eq!(task(&database), br#"{"id":"a","set":"web"}"#);

    database.write(&[put("tasks", "b", "{}")]).expect("written");
    drop(database);
    let database = Database::open(&path).expect("migrated");
    assert_eq!(task(&database), br#"{"owner":{"set":"web"},"id":"a"}"#);
}

#[test]
fn a_database_that_is_too_old_or_too_new_keeps_every_byte() {
    for (version, advice) in [(OLDEST - 1, "kapacitor import"), (CURRENT + 1, "newer release")] {
        for is_closed in [true, false] {
            let dir = tempfile::tempdir().expect("created");
            let [written, path] = ["written", "kapacitor.redb"].map(|name| dir.path().join(name));
            let mut database = Some(write_database(&written, version, &[]));
            database.take_if(|_| is_closed);
            // A copy of an open database is what `kill -9` leaves.
            std::fs::copy(&written, &path).expect("copied");
            let before = std::fs::read(&path).expect("read");

            let error = Store::open(dir.path(), &path, &mut |_, _, _| {}).expect_err("refused");
            assert!(error.to_string().contains(advice), "{error}");
            assert!(std::fs::read(&path).expect("read") == before, "{version} {is_closed}");
        }
    }
}
