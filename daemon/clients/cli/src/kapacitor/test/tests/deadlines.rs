//! Alerts that are expected `by` a time.

use expect_test::expect;

use super::{check_script, run};

const SCRIPT: &str = "stream|from('m').groupBy('host')|alert().id('{{ .Tags.host }}')\
                      .crit(lambda: \"v\" > 5.0).stateChangesOnly().topic('t')";

#[test]
fn each_deadline_takes_one_alert_at_or_before_its_time() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("m.tick"), SCRIPT).expect("written");
    for (alerts, passes) in [
        ("CRITICAL a by 1m, CRITICAL b by 2m", true),
        ("CRITICAL a by 1h, {alert: CRITICAL b, by: 1h}", true),
        ("CRITICAL by 5m, CRITICAL by 1m", true),
        ("CRITICAL by 5m, CRITICAL a by 9m", true),
        ("CRITICAL by 5m, CRITICAL at 1m", true),
        ("CRITICAL a by 59s, CRITICAL b by 2m", false),
        ("CRITICAL by 5m", false),
        ("CRITICAL a by 5m, CRITICAL a by 5m", false),
    ] {
        let points = "'m,host=a v=9 at 1m', 'm,host=b v=9 at 2m'";
        let test = format!("{{name: x, points: [{points}], alerts: [{alerts}]}}");
        let suite = format!("script: m.tick\ntests: [{test}]");
        std::fs::write(folder.path().join("m.test.yaml"), suite).expect("written");
        let outcome = run(folder.path(), &["test", "m.test.yaml"]);
        assert_eq!(outcome.code == 0, passes, "{alerts}: {}{}", outcome.out, outcome.err);
    }
}

#[test]
fn a_failure_shows_whether_the_alert_was_late_or_missing() {
    check_script(
        SCRIPT,
        "
- name: slow
  points:
  - m,host=a v=9 at 1m
  - m,host=b v=9 at 7m
  alerts: [CRITICAL a by 5m, CRITICAL b by 5m, CRITICAL c by 5m]",
        expect![[r#"
            FAILED  m.test.yaml:4: slow

                    expected          got
                1m  CRITICAL a by 5m  CRITICAL a
              > 5m  CRITICAL c by 5m  -
              > 7m  CRITICAL b by 5m  CRITICAL b
                                      2m too late

            1 failed, 0 passed in 0.00 s
            exit 1
        "#]],
    );
}
