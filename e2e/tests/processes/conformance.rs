//! The recorded cases that need a server, or a machine that keeps up with the clock. The others are
//! in `programs`.

use std::path::Path;
use std::process::Command;

use e2e::corpus::{self, API_DIFFERENCES, passes};
use e2e::program::{need, root};

#[test]
fn the_api_corpus_passes_except_for_the_listed_cases() {
    let mut replay = corpus::api(&need("kapacitor"), &[], API_DIFFERENCES);
    passes(with_influxdb(&mut replay).args(["--needs", "more", "--filter", "^(?!batch__live_)"]));
}

#[test]
fn without_lateness_barriers_and_live_queries_work_as_recorded() {
    let environment = [("KAPACITOR_TASK_LATENESS", "0s")];
    let mut replay = corpus::api(&need("kapacitor"), &environment, &["wanted.txt"]);
    passes(with_influxdb(&mut replay).args(["--filter", "^(barrier__|batch__live_)"]));
}

#[test]
#[ignore = "builds the original's command line with Go, a minute"]
fn the_original_command_line_works_against_us() {
    let build =
        Command::new(root().join("e2e/install/original_cli.sh")).output().expect("bash runs");
    assert!(build.status.success(), "{}", String::from_utf8_lossy(&build.stderr));
    let cli = String::from_utf8_lossy(&build.stdout);
    let mut replay = corpus::api(Path::new(cli.trim()), &[], &[]);
    // A recording of the wrong kind is refused at once, so the original CLI prints no replay id.
    let cases = "^cli__(?!record_query_to_stream)|by_cli$";
    passes(with_influxdb(&mut replay).args(["--filter", cases]));
}

fn with_influxdb(replay: &mut Command) -> &mut Command {
    replay.arg("--influxd").arg(need("influxd"))
}
