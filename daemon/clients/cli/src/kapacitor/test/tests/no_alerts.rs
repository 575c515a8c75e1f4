//! Tests that expect no alerts, or whose rules receive no data, pass only for the right reason.

use expect_test::expect;

use super::check_script;

/// Otherwise the test would always pass.
#[test]
fn a_test_without_alerts_fails_if_the_alert_has_no_handler() {
    check_script(
        "stream|from().measurement('cpu')|alert().crit(lambda: \"v\" > 90)",
        "
- name: high
  points: [cpu v=95i]
- name: low
  points: [cpu v=5i]",
        expect![[r#"
            ok      m.test.yaml:6: low
            FAILED  m.test.yaml:4: high
              alert2 raised alerts, but has nowhere to send them: add a handler, such as .log('/tmp/alerts.log'), or a .topic('NAME')
            1 failed, 1 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn a_test_without_alerts_passes_if_they_are_held_back() {
    check_script(
        "stream|from()|alert().crit(lambda: TRUE).log('/tmp/a.log')",
        "
- name: silenced
  points: ['m,host=a v=9']
  silences: [{match: [team!=db], for: 1h}]",
        expect![[r#"
            ok      m.test.yaml:4: silenced
            1 passed in 0.00 s
            exit 0
        "#]],
    );
}

/// Otherwise a test that expects no alerts would always pass.
#[test]
fn a_test_fails_if_no_data_reach_the_alert() {
    let script = "stream|from().measurement('cpu').where(lambda: \"cpu\" == 'all').groupBy('host')\
                  |window().period(5m).every(5m)|mean('usage_idle').as('idle')\
                  |alert().crit(lambda: \"idle\" < 10.0).log('/tmp/a.log')";
    check_script(
        script,
        "
- name: the data come to the alert
  points: ['cpu,cpu=all usage_idle=50 every 1m for 6m']
- {name: no points on purpose, until: 1h}
- name: nothing at all
- name: wrong measurement
  points: ['cpuu,cpu=all usage_idle=5 every 1m for 9m']
- name: wrong database
  points: {other.autogen: ['cpu,cpu=all usage_idle=5 every 1m for 9m']}
- name: wrong field
  points: ['cpu,cpu=all usage_idel=5 every 1m for 9m']
- name: wrong tag
  points: ['cpu,cpu=al usage_idle=5 every 1m for 9m']
- name: too short for the window
  points: ['cpu,cpu=all usage_idle=5 every 1m for 3m']
- name: wrong time
  points: ['cpu,cpu=all usage_idle=5 every 1m for 6m']
  alerts: [CRITICAL at 4m]
- name: no query
  answers: ['cpu,cpu=all usage_idle=5 every 1m for 3m']",
        expect![[r#"
            ok      m.test.yaml:4: the data come to the alert
            ok      m.test.yaml:6: no points on purpose
            FAILED  m.test.yaml:7: nothing at all
              the test has neither `points` nor `alerts`: add one of them, or `until`
            FAILED  m.test.yaml:8: wrong measurement
              no point reached the rule: it reads `cpu`, but the points are in `cpuu`
            FAILED  m.test.yaml:10: wrong database
              no point reached the rule: it reads `cpu` in telegraf.autogen, but the points are in `cpu` in other.autogen
            FAILED  m.test.yaml:12: wrong field
              `usage_idle` is missing from the points that mean3 receives: did you mean `usage_idel`?
              Log, 5m: mean3: line 1: field usage_idle missing from point cannot aggregate (did you mean "usage_idel"?) (5 times)

            FAILED  m.test.yaml:14: wrong tag
              alert4 received no data: from1 filtered out all points: add one that matches its measurement and `where`
            FAILED  m.test.yaml:16: too short for the window
              alert4 received no data: window2 hasn't closed: add a point after its end, or a later `until` if the points come at irregular times
            FAILED  m.test.yaml:18: wrong time

                    expected  got
              > 4m  CRITICAL  -
              > 5m  -         CRITICAL cpu:host=
                              message: cpu:host= is CRITICAL
                              to: log:/tmp/a.log

              Note: a window with a `period` emits after its end, and emits partial windows unless the script uses .fillPeriod()

            FAILED  m.test.yaml:21: no query
              a stream task doesn't run queries: put its data under `points`
            8 failed, 2 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn a_count_without_rows_is_zero_unless_the_test_has_the_points_of_a_host() {
    let script = "batch|query('SELECT count(v) AS n FROM telegraf.autogen.m').period(1m).every(1m)\
                  .groupBy('host')|alert().crit(lambda: \"n\" > 3).stateChangesOnly().topic('t')";
    check_script(
        script,
        "
- name: regular results are no regular points
  answers: ['m,host=a n=6 every 1m for 5m']
  alerts: [CRITICAL at 1m, OK at 6m]
- name: nor are those with a key
  answers: {'count(v)': ['m,host=a n=6 every 1m for 5m']}
  alerts: [CRITICAL at 1m, OK at 6m]
- name: a host stops
  answers:
    count(v): ['m,host=a n=6 every 1m for 5m']
    SELECT *: ['m,host=a v=1 every 10s for 5m']
  until: 10m
  alerts: [CRITICAL at 1m]",
        expect![[r#"
            ok      m.test.yaml:4: regular results are no regular points
            ok      m.test.yaml:7: nor are those with a key
            ok      m.test.yaml:10: a host stops
            3 passed in 0.00 s
            exit 0
        "#]],
    );
}

#[test]
fn a_batch_test_in_which_no_query_finds_a_line_fails() {
    let script = "batch|query('SELECT v FROM telegraf.autogen.m').period(1m).every(1m)\
                  |alert().crit(lambda: \"v\" > 5.0).log('/tmp/a.log')";
    check_script(
        script,
        "
- name: a line is found
  answers: [m v=1 every 10s for 3m]
- name: InfluxDB has nothing
  until: 5m
- name: wrong measurement
  answers: [n v=9 every 10s for 3m]
- name: points for a batch
  points: [m v=9 every 10s for 3m]",
        expect![[r#"
            ok      m.test.yaml:4: a line is found
            ok      m.test.yaml:6: InfluxDB has nothing
            FAILED  m.test.yaml:8: wrong measurement
              no query matched a line in `answers`: a query runs once per `every`, and returns the lines for its measurement that fall within the last `period`
              Log, 1m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:00:00Z' AND time < '2024-01-01T00:01:00Z'
              Log, 2m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:01:00Z' AND time < '2024-01-01T00:02:00Z'
              Log, 3m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:02:00Z' AND time < '2024-01-01T00:03:00Z'

            FAILED  m.test.yaml:10: points for a batch
              a batch task doesn't receive points: put the query results under `answers`
              Log, 1m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:00:00Z' AND time < '2024-01-01T00:01:00Z'
              Log, 2m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:01:00Z' AND time < '2024-01-01T00:02:00Z'
              Log, 3m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:02:00Z' AND time < '2024-01-01T00:03:00Z'

            2 failed, 2 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn a_dead_man_switch_alerts_without_data() {
    let script = "stream|from().measurement('m').groupBy('host')|deadman(0.0, 10m).id('x').log('/tmp/a.log')";
    check_script(
        script,
        "
- name: nothing ever comes
  alerts: [CRITICAL x at 20m]
- name: a host writes
  points: ['m,host=a v=1 every 1m for 30m']
- name: too short
  points: ['m,host=a v=1 every 1m for 15m']
- name: wrong measurement
  points: ['n,host=a v=1 every 1m for 9m']",
        expect![[r#"
            ok      m.test.yaml:4: nothing ever comes
            ok      m.test.yaml:6: a host writes
            FAILED  m.test.yaml:8: too short
              alert5 received no data: points are counted from one multiple of the interval to the next: add `until`
            FAILED  m.test.yaml:10: wrong measurement
              no point reached the rule: it reads `m`, but the points are in `n`
            2 failed, 2 passed in 0.00 s
            exit 1
        "#]],
    );
}
