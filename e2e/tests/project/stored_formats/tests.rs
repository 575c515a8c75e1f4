//! Edits a small project, and checks which edits need a migration.

use super::changes::check;
use super::listing::{Section, render};

const NODE: &str = "
    use model::Reading;
    struct Sum { groups: Vec<Total>, errors: u64 }
    impl RunningNode for Sum { saves!(groups); }
    struct Total { sum: f64, count: u64, last: Option<Reading>, cache: u8 }
    codec!(Total { sum, count, last; ..Total::default() });
    versioned! { Total: \"total\", [read_first]; }
    impl RunningNode for Log {}
    struct Log { lines: u64 }
    impl Transform for Sample { type State = i64; }
    enum Key { Number(u32) }
    impl Codec for Key { fn encode(&self, to: &mut Encoder) { to.plain(&1); } }";

const MODEL: &str = "
    pub use self::inner::Reading;
    mod inner {
        #[derive(Serialize)]
        pub struct Reading { unit: Unit }
        #[derive(Serialize)]
        struct Unit { scale: i8 }
    }
    #[derive(Serialize)]
    struct Unit { is_unrelated: bool }";

const RULES: &str = r#"
    const TASKS: Table<Task> = Table::new("tasks");
    /// A task.
    #[derive(Serialize)]
    pub struct Task { script: String, status: Status, #[serde(flatten)] later: Map }
    #[derive(Serialize)]
    enum Status { Enabled, Disabled, #[serde(other)] Unknown }"#;

/// The list after replacing `from` with `to`, and adding a step to some sections.
fn list(from: &str, to: &str, steps: &[Section]) -> String {
    let files = [
        ("daemon/core/engine/src/node.rs", NODE),
        ("daemon/core/model/src/lib.rs", MODEL),
        ("daemon/server/rules/src/tasks.rs", RULES),
    ];
    assert!(files.iter().any(|(_, text)| text.contains(from)), "no file has {from}");
    let mut files = files.map(|(path, text)| (path.to_owned(), text.replace(from, to))).to_vec();
    for section in steps {
        files.push((format!("{}v1.rs", section.migrations()), "codec!(Old { gone });".to_owned()));
    }
    render(&files, &[])
}

fn unedited() -> String {
    list("", "", &[])
}

#[test]
fn incompatible_edits_need_a_step_in_their_own_section() {
    use Section::{Data, Snapshot};
    for (section, from, to) in [
        (Snapshot, "scale: i8", "scale: i8, #[serde(default)] offset: i8"),
        (Snapshot, "{ sum, count,", "{ count, sum,"),
        (Snapshot, "count: u64", "count: i64"),
        (Snapshot, "saves!(groups)", "saves!(groups, errors)"),
        (Snapshot, "for Log {}", "for Log { saves!(lines); }"),
        (Snapshot, "State = i64", "State = u64"),
        (Snapshot, "Number(u32)", "Number(i32)"),
        (Snapshot, "plain(&1)", "plain(&2)"),
        (Data, "script: String", "text: String"),
        (Data, "script: String", "#[serde(rename = \"text\")] script: String"),
        (Data, "script: String, status: Status", "status: Status, script: String"),
        (Data, "status: Status", "status: Status, owner: String"),
        (Data, "Enabled, Disabled", "Enabled, Paused, Disabled"),
        (Data, "\"tasks\"", "\"rules\""),
    ] {
        let advice = check(&unedited(), &list(from, to, &[])).expect_err(to);
        assert!(advice.contains(section.migrations()), "{to}: {advice}");
        for step in Section::ALL {
            let result = check(&unedited(), &list(from, to, &[step]));
            assert_eq!(result.is_ok(), step == section, "{to}, with a step for {step:?}");
        }
    }
}

#[test]
fn a_recorded_step_allows_no_further_edits() {
    let recorded = list("", "", &[Section::Data]);
    assert!(check(&recorded, &list("script:", "text:", &[Section::Data])).is_err());
    assert!(check(&recorded, &unedited()).is_err(), "the step was deleted");
    assert!(check(&recorded, &recorded.replace("v1.rs", "v2.rs")).is_err(), "it was only renamed");
}

#[test]
fn a_new_reader_in_an_existing_file_is_a_step() {
    let edited = list("[read_first]", "[read_first, read_second]", &[]);
    assert!(edited.contains("\"total\" to version 3"), "{edited}");
    assert_eq!(check(&unedited(), &edited.replace("count: u64", "count: i64")), Ok(()));
}

#[test]
fn additions_change_the_list_but_need_no_step() {
    for (from, to) in [
        ("status: Status", "status: Status, #[serde(default)] owner: String"),
        ("Disabled,", "Disabled, Paused,"),
        ("/// A task.", "const NOTES: Table<String> = Table::new(\"notes\");"),
        ("struct Log", "impl RunningNode for Shift {} struct Log"),
    ] {
        let edited = list(from, to, &[]);
        assert_ne!(edited, unedited(), "{to}");
        assert_eq!(check(&unedited(), &edited), Ok(()), "{to}");
    }
}

#[test]
fn what_is_not_stored_is_not_listed() {
    for (from, to) in [
        ("/// A task.", "/// A rule.\n#[derive(Clone)]"),
        ("script: String, status: Status", "pub(crate) script: String,\n status: Status"),
        ("cache: u8", "cache: u16"),
        ("errors: u64", "warnings: u64"),
        ("is_unrelated: bool", "is_unrelated: u8"),
    ] {
        assert_eq!(list(from, to, &[]), unedited(), "{to}");
    }
}
