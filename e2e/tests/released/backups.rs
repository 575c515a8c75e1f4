//! The backup of a released server restores definitions, and rebuilds a member.

use e2e::until;
use serde_json::{Value as Json, json};

use crate::definitions::set_owns_its_definitions;
use crate::responses::{contains, repeats_all};
use crate::sample::{self, Sample, items, text};

#[test]
fn a_backup_restores_the_definitions_that_were_deleted_after_it() {
    sample::for_each(|mut sample| {
        sample.run();
        assert_eq!(restore(&sample), ["handler api/deleted", "task deleted", "template deleted"]);
        sample.write(&["deleted v=1 0"]);
        sample.shows("deleted", &json!([{"cumulativeSum": 1}]));
    });
}

#[test]
fn a_backup_restores_the_definitions_of_the_api_and_of_sets_to_an_empty_member() {
    sample::for_each(|mut sample| {
        std::fs::remove_dir_all(sample.path("data")).expect("removed");
        sample.member.set("[load]", "enabled", "false");
        sample.run();
        let script = json!({"id": "agent", "type": "stream", "script": "stream|from()@count()"});
        until("the UDF is available", || {
            sample.member.send("POST", "/templates?dry-run=true", &script)
        });
        restore(&sample);

        for (path, recorded) in sample.manifest["backup-responses"].as_object().expect("responses")
        {
            let actual = sample.member.json(path).unwrap_or_default();
            for list in ["tasks", "templates", "handlers", "silences", "elements"] {
                let expected = items(&recorded[list]).iter().filter_map(as_restored).collect();
                let actual = items(&actual[list]).into();
                assert_eq!(contains(&actual, &expected), Ok(()), "{path}");
            }
        }
        set_owns_its_definitions(&sample);
    });
}

#[test]
fn a_member_that_is_rebuilt_from_a_backup_has_its_contents_after_each_of_two_starts() {
    sample::for_each(|mut sample| {
        std::fs::remove_dir_all(sample.path("data")).expect("removed");
        std::fs::create_dir(sample.path("data")).expect("created");
        std::fs::copy(sample.path("backup.redb"), sample.path("data/kapacitor.redb"))
            .expect("copied");
        // Even the definitions of the load directory must come from the backup.
        sample.member.set("[load]", "enabled", "false");
        sample.spawn();
        sample.member.send("POST", "/cluster/confirmation", &json!({})).expect("confirmed");
        repeats_all(&sample, "backup-responses");
        sample.restart();
        repeats_all(&sample, "backup-responses");
        set_owns_its_definitions(&sample);
    });
}

/// Restores the backup into the running member, and returns what that has added.
fn restore(sample: &Sample) -> Vec<String> {
    let backup = std::fs::read(sample.path("backup.redb")).expect("readable");
    let response = sample.member.ask("POST", "/kapacitor/v1/storage/restore", &backup);
    let restored = response.expect("a response").success().expect("restored").json();
    let mut added: Vec<_> =
        items(&restored["added"]).iter().map(|name| text(name).into()).collect();
    added.sort();
    added
}

/// What a restore makes of a definition. It skips those that have another source, and counts as an
/// edit of the others.
fn as_restored(definition: &Json) -> Option<Json> {
    let id = definition["id"].as_str().unwrap_or_default();
    if id.starts_with("load-") || id.starts_with("team.") {
        return None;
    }
    let mut definition = definition.as_object()?.clone();
    definition
        .retain(|field, _| !["created", "modified", "last-enabled"].contains(&field.as_str()));
    Some(definition.into())
}
