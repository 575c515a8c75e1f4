//! Rule tests with points that come in parts.

use expect_test::expect;

use super::{check, check_script};

#[test]
fn a_point_may_come_in_parts() {
    check(
        "- {name: parts, points: ['m,host=a uptime=1 every 2h for 6h', 'm,host=a v=1 every 2h for 6h']}",
        expect![[r#"
            ok      m.test.yaml:3: parts
            1 passed in 0.00 s
            exit 0
        "#]],
    );
}

#[test]
fn a_condition_can_read_fields_of_several_parts() {
    check_script(
        "stream|from().measurement('m')|alert().id('a').crit(lambda: \"v\" > 5 AND \"uptime\" > 600).topic('t')",
        "- {name: parts, points: ['m uptime=900 at 1m', 'm v=9 at 1m'], alerts: [CRITICAL a at 1m]}",
        expect![[r#"
            ok      m.test.yaml:3: parts
            1 passed in 0.00 s
            exit 0
        "#]],
    );
}
