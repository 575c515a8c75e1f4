//! Which edits before a running total keep it.

use model::Time;

use super::{Bench, ordered_settings, settings};
use crate::Settings;

const FROM: &str = "stream|from('m').groupBy('host')";

/// Each counts the points that it has had.
const TOTALS: [&str; 2] =
    ["|cumulativeSum('v')", r#"|eval(lambda: float(count()) + 0.0 * sigma("v")).as('n')"#];

/// Writes a point in each of three seconds, edits the script, and writes three more. Returns the
/// values of the results after the edit.
fn values_after_edit(old: &str, new: &str, settings: &Settings) -> Vec<i64> {
    let start =
        |script: &str| Bench::start(&format!("{script}|httpPost('x/o')"), settings).expect(script);
    let write = |bench: &mut Bench, second: i64| {
        let time = Time(second * 1_000_000_000);
        bench.write_at(time, &[format!("m,host=a,dc=x v=1,w=1 {}", time.0)]);
    };
    let mut before = start(old);
    (0..3).for_each(|second| write(&mut before, second));
    let mut after = start(new);
    after.task.inherit(&before.task, before.clock);
    (3..6).for_each(|second| write(&mut after, second));

    let value = |(_, body): &(String, String)| {
        let json: serde_json::Value = serde_json::from_str(body).expect(body);
        json["series"][0]["values"][0][1].as_f64().expect(body) as i64
    };
    after.posts.iter().map(value).collect()
}

fn check(edits: &[(&str, &str)], settings: &Settings, expected: [i64; 3]) {
    for (old, new) in edits {
        for total in TOTALS {
            let [old, new] = [old, new].map(|nodes| format!("{FROM}{nodes}{total}"));
            assert_eq!(values_after_edit(&old, &new, settings), expected, "{old} -> {new}");
        }
    }
}

#[test]
fn a_total_goes_on_if_an_edit_concerns_only_other_fields_or_other_groups() {
    let edits = [
        ("", "|default().field('other', 0.0).tag('env', 'prod')"),
        ("", "|delete().field('w')"),
        ("", r#"|eval(lambda: "v" * 2.0).as('twice').keep()"#),
        (
            r#"|eval(lambda: "w", lambda: "w" * 2.0).as('v', 'x')"#,
            r#"|eval(lambda: "w" * 3.0, lambda: "w").as('y', 'v')"#,
        ),
        ("", r#".where(lambda: "host" != 'b')"#),
        (r#".where(lambda: "w" > 0)"#, r#"|where(lambda: "host" =~ /a/ AND "w" > 0)"#),
        ("|groupBy('dc')", r#"|where(lambda: "dc" != 'y')|log()|groupBy('dc')"#),
    ];
    check(&edits, &ordered_settings(), [4, 5, 6]);
}

#[test]
fn a_total_starts_over_if_its_input_may_have_changed() {
    let edits = [
        ("", "|default().field('v', 0.0)"),
        ("", r#"|eval(lambda: "w").as('v')"#),
        ("", r#"|where(lambda: "w" > 0)"#),
        ("", r#".where(lambda: "dc" == 'x')"#),
        ("", ".truncate(1s)"),
        // It drops the points that lack the field.
        ("", r#"|eval(lambda: "w").as('other').keep()"#),
        (r#"|where(lambda: "w" > 0)"#, r#"|default().field('w', 1.0)|where(lambda: "w" > 0)"#),
        (
            r#"|eval(lambda: 2.0, lambda: "x" / "x").as('x', 'v')"#,
            r#"|eval(lambda: 3.0, lambda: "x" / "x").as('x', 'v')"#,
        ),
        ("|groupBy('dc')", r#".where(lambda: "host" != 'b')|groupBy('dc')"#),
        ("|groupBy('dc')", "|default().tag('dc', 'y')|groupBy('dc')"),
        (
            "|groupBy()|sample(1)|groupBy('host')",
            r#".where(lambda: "host" != 'b')|groupBy()|sample(1)|groupBy('host')"#,
        ),
    ];
    check(&edits, &ordered_settings(), [1, 2, 3]);
}

#[test]
fn a_total_of_windows_and_the_nodes_after_it_go_on_too() {
    let window = "|window().period(1s).every(1s)|sum('v')|cumulativeSum('sum')";
    for (nodes, expected) in
        [(window, &[3, 4][..]), ("|cumulativeSum('v')|difference('cumulativeSum')", &[1, 1, 1])]
    {
        let [old, new] = ["", "|delete().field('w')"].map(|edit| format!("{FROM}{edit}{nodes}"));
        assert_eq!(values_after_edit(&old, &new, &ordered_settings()), expected, "{nodes}");
    }
}

#[test]
fn totals_that_differ_only_in_their_groups_keep_their_own_state() {
    let [a, b] = ["a", "b"]
        .map(|host| format!(r#"{FROM}.where(lambda: "host" == '{host}')|cumulativeSum('v')"#));
    let values = values_after_edit(
        &format!("{b}\n{a}"),
        &format!("{a}|httpPost('x/a')\n{b}"),
        &ordered_settings(),
    );
    assert_eq!(values, [4, 5, 6]);
}

#[test]
fn with_older_members_or_a_lateness_of_zero_any_edit_restarts_a_total() {
    let upgrading = ordered_settings();
    upgrading.rollout.set_complete(false);
    for settings in [upgrading, settings()] {
        check(&[("", "|delete().field('w')")], &settings, [1, 2, 3]);
        check(&[("", "|log()")], &settings, [4, 5, 6]);
    }
}
