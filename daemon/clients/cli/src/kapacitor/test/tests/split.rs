//! Rule tests with points that come in parts.

use expect_test::expect;

use super::check;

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
