//! The tags that a window passes on to the events of later nodes.

use model::Time;

use super::{Bench, point, settings};
use crate::Effect;

#[test]
fn an_event_has_the_tags_that_all_points_of_its_window_share() {
    let points = ["m,k=a,dc=n,cpu=0 v=1 0", "m,k=a,dc=n,cpu=1 v=1 1", "m,k=a,dc=s v=1 10000000000"];
    for (nodes, expect) in [
        ("|window().period(10s).every(10s)|mean('v')", "dc=n"),
        ("|window().period(10s).every(10s)", "dc=n"),
        ("|window().periodCount(2).everyCount(2)|mean('v')|window().period(1s)", "dc=n"),
        ("|window().period(10s).every(10s)|mean('v')|default().tag('dc', 'x')", ""),
        ("|window().period(10s).every(10s)|mean('v')|groupBy()", ""),
        ("", ""),
    ] {
        let script =
            format!("stream|from().groupBy('k'){nodes}|alert().crit(lambda: TRUE).topic('x')");
        let mut bench = Bench::start(&script, &settings()).expect("starts");
        bench.task.handle_points(Time(10_000_000_000), &points.map(point), &super::Nowhere);
        let mut effects = std::iter::from_fn(|| bench.task.poll_effect());
        let tags = effects.find_map(|effect| match effect {
            Effect::Raise { body, .. } => Some(body.data.gained_tags.clone()),
            _ => None,
        });
        let tags: String =
            tags.expect("an event").iter().map(|(k, v)| [&**k, "=", &**v].concat()).collect();
        assert_eq!(tags, expect, "{nodes}");
    }
}
