//! The recorded cases that need no server. The others are in `processes`.

use e2e::Member;
use e2e::corpus::{self, API_DIFFERENCES, passes};
use e2e::program::need;

/// The engine's tests run these cases with the default lateness, too, where waiting takes no time.
#[test]
fn the_stream_corpus_passes_except_for_the_listed_cases() {
    let mut member = Member::prepare_on_localhost();
    // The original waits for no late point, and needs no login.
    member.set("[task]", "lateness", "\"0s\"").set("[auth]", "anonymous", "[\"all\"]").run();
    passes(&mut corpus::stream(&member.url()));
}

#[test]
fn the_api_corpus_passes_except_for_the_listed_cases() {
    passes(corpus::api(&need("kapacitor"), &[], API_DIFFERENCES).args(["--needs", "nothing"]));
}

#[test]
fn logins_are_required_as_recorded_when_the_users_exist() {
    let dir = tempfile::tempdir().expect("a directory");
    let users = dir.path().join("users.yaml");
    let text = "- {name: adm, password: pw, type: admin}\n- {name: a, password: b, type: admin}\n";
    std::fs::write(&users, text).expect("written");
    // The case requires logins but configures no users, so environment variables supply them.
    let users = users.to_string_lossy();
    let environment = [("KAPACITOR_AUTH_ENABLED", "true"), ("KAPACITOR_AUTH_USERS_FILE", &*users)];
    passes(corpus::api(&need("kapacitor"), &environment, &[]).args(["--filter", "^auth__"]));
}
