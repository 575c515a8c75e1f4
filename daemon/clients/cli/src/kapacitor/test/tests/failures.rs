//! How results are shown: the time line, the advice, and the line of each test.

use expect_test::expect;

use super::{check, check_script};

#[test]
fn a_failure_shows_both_sides_on_a_time_line() {
    check(
        "
- name: all is wrong
  points:
  - m,host=a v=9 every 1m for 3m
  - m,host=a v=1 at 3m
  - m,host=b v=7 at 2m
  alerts:
  - alert: CRITICAL a at 0s
    message: v is 8
    to: slack
  - alert: CRITICAL a at 1m
    message: it goes on
  - alert: OK a at 3m
    to: [log:/tmp/a.log, topic:t]
  written:
  - out,host=a double=18 at 1m
  - out,host=a double=19 at 2m
  - out,host=c double=1 at 2m
  httpOut:
    now:
    - m,host=a v=9 at 2m
    - m,host=a v=2",
        expect![[r#"
            FAILED  m.test.yaml:4: all is wrong

                    expected                       got
              > 0s  CRITICAL a                     CRITICAL a
                    message: v is 8                message: v is 9
                    to: slack                      to: log:/tmp/a.log, topic:t
              > 1m  CRITICAL a                     -
                    message: it goes on
                1m  written: out,host=a double=18  written: out,host=a double=18
                2m  now: m,host=a v=9              now: m,host=a v=9
              > 2m  -                              CRITICAL b
                                                   message: v is 7
                                                   to: log:/tmp/a.log, topic:t
              > 2m  written: out,host=a double=19  written: out,host=a double=18,v=9
              > 2m  written: out,host=c double=1   -
              > 3m  now: m,host=a v=2              now: m,host=a double=2,v=1
                3m  OK a                           OK a
                    to: log:/tmp/a.log, topic:t    to: log:/tmp/a.log, topic:t

            1 failed, 0 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn a_repeated_alert_comes_with_advice() {
    check_script(
        "stream|from('m')|alert().crit(lambda: TRUE).topic('t')",
        "- {name: once, points: [m v=1 every 1m for 2m], alerts: [CRITICAL at 0s]}",
        expect![[r#"
            FAILED  m.test.yaml:3: once

                    expected  got
                0s  CRITICAL  CRITICAL m:nil
              > 1m  -         CRITICAL m:nil
                              message: m:nil is CRITICAL
                              to: topic:t

              Note: an alert is repeated for every point, unless it uses .stateChangesOnly() or .for(), or its handler has `notify`

            1 failed, 0 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn failures_come_with_explanations() {
    check(
        "
- name: another measurement
  points: [n v=9]
  alerts: [CRITICAL at 0s]
- name: no such field
  points: [m w=9 every 1s for 9s]
  alerts: [CRITICAL at 0s]
- name: no such output
  httpOut: {nov: []}
- name: sent once
  points: [m v=9 every 1m for 3m]
  alerts: [CRITICAL every 1m for 3m]
- name: no alert
  points: [m v=1]",
        expect![[r#"
            ok      m.test.yaml:15: no alert
            FAILED  m.test.yaml:4: another measurement
              no point reached the rule: it reads `m`, but the points are in `n`

                    expected  got
              > 0s  CRITICAL  -

            FAILED  m.test.yaml:7: no such field
              `v` is missing from the points that eval2 receives

                    expected  got
              > 0s  CRITICAL  -

              Log, 0s: eval2: line 1: error evaluating expression: left reference value "v" is missing value (the point has w) (9 times)

            FAILED  m.test.yaml:10: no such output
              the script has no httpOut('nov'): did you mean now?
            FAILED  m.test.yaml:12: sent once

                    expected         got
                0s  CRITICAL         CRITICAL m:host=
              > 1m  CRITICAL         -
                    once more at 2m

            4 failed, 1 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn a_mistake_in_a_file_is_a_failure_with_its_line() {
    check(
        "- name: x\n  point: [m v=1]",
        expect![[r#"
        FAILED  m.test.yaml:4
          tests[0]: unknown key `point`: did you mean `points`?
        1 failed, 0 passed in 0.00 s
        exit 1
    "#]],
    );
    check(
        "- name: x\nhandlers:\n- none.yaml",
        expect![[r#"
        FAILED  m.test.yaml:5
          open none.yaml: no such file or directory
        1 failed, 0 passed in 0.00 s
        exit 1
    "#]],
    );
}

#[test]
fn a_test_is_shown_with_its_line_however_its_name_is_written() {
    check(
        "
- name: 'it isn''t busy' # a comment
  until: 1m
- name: \"a \\\"b\\\"\"
  until: 1m
- {name: between braces, until: 1m}
- name: \"over
    two lines\"
  until: 1m
- until: 1m
  name: last",
        expect![[r#"
            ok      m.test.yaml:4: it isn't busy
            ok      m.test.yaml:6: a "b"
            ok      m.test.yaml:8: between braces
            ok      m.test.yaml: over two lines
            ok      m.test.yaml:13: last
            5 passed in 0.00 s
            exit 0
        "#]],
    );
}
