//! The published copy of an alert ends with it, or as soon as it's no longer published.

use super::*;

/// The handler `h` has published the alert `x` to the topic `out`, which has this receiver.
fn published(members: usize, publisher: &str, receiver: &str) -> World {
    let mut world = firing(members, publisher, Level::Ok);
    let spec = Arc::new(spec("out", "r", receiver));
    world.command(0, Command::PutHandler { spec, create: true, file: None }).expect("valid");
    world.run(15 * SECOND);
    raise(&mut world, "x", Critical);
    assert_eq!(sent(&mut world), "x CRITICAL to a", "{publisher}, {receiver}");
    world
}

#[test]
fn a_copy_ends_with_its_alert() {
    for (publisher, receiver, expect) in [
        ("publish out", "post a", "x OK to a"),
        ("publish out level=CRITICAL", "pager a", "x OK to a"),
        ("publish out level=CRITICAL", "post a notify", "x OK to a"),
        // For any other handler, `match` remains a plain filter.
        ("publish out level=CRITICAL", "post a", ""),
    ] {
        for members in [1, 3] {
            let case = format!("{publisher}, {receiver}, {members} members");
            let mut world = published(members, publisher, receiver);
            raise(&mut world, "x", Level::Ok);
            assert_eq!(sent(&mut world), expect, "{case}");
            assert_eq!(world.member(0).firing_alerts(|_| true), [], "{case}");
        }
    }
}

#[test]
fn a_copy_ends_when_its_alert_drops_out_of_the_match() {
    for (publisher, expect) in [
        ("publish out level=CRITICAL", ["x OK to a", "x CRITICAL to a"]),
        ("publish out changed()", ["x WARNING to a", "x CRITICAL to a"]),
    ] {
        for (members, receiver) in [(1, "pager a"), (3, "pager a"), (3, "pager a notify")] {
            let case = format!("{publisher}, {receiver}, {members} members");
            let mut world = published(members, publisher, receiver);
            for (level, expect) in [Warning, Critical].into_iter().zip(expect) {
                raise(&mut world, "x", level);
                raise(&mut world, "x", level);
                world.run(5 * MINUTE);
                assert!(sent(&mut world).starts_with(expect), "{case}, {level}");
            }
        }
    }
}

#[test]
fn a_copy_follows_the_edits_of_its_publish_handler() {
    for edited in ["", "publish elsewhere", "publish out team=db"] {
        for (members, receiver) in [(1, "pager a"), (3, "pager a"), (3, "pager a notify")] {
            let case = format!("{edited}, {receiver}, {members} members");
            let mut world = published(members, "publish out", receiver);
            for _ in 0..2 {
                define(&mut world, 0, "h", edited);
                world.run(5 * MINUTE);
                let message = world.attempts.first().map(|(end, _)| end.body.message.clone());
                assert!(message.is_some_and(|text| text.contains("no longer")), "{case}");
                assert_eq!(sent(&mut world), "x OK to a", "{case}");

                define(&mut world, 0, "h", "publish out");
                world.run(5 * MINUTE);
                assert_eq!(sent(&mut world), "x CRITICAL to a", "{case}");
            }
        }
    }
}

#[test]
fn a_renamed_publish_handler_keeps_its_copies() {
    for members in [1, 3] {
        let mut world = published(members, "publish out", "pager a");
        define(&mut world, 0, "renamed", "publish out");
        define(&mut world, 0, "h", "");
        assert_eq!(sent(&mut world), "", "{members} members");
    }
}

#[test]
fn a_handler_that_moves_behind_a_new_publish_handler_keeps_its_incident() {
    for members in [1, 3] {
        let mut world = firing(members, "pager a", Critical);
        let spec = Arc::new(spec("out", "r", "pager a"));
        world.command(0, Command::PutHandler { spec, create: true, file: None }).expect("valid");
        define(&mut world, 0, "h", "");
        define(&mut world, 0, "p", "publish out");
        assert_eq!(sent(&mut world), "x CRITICAL to a", "{members} members");

        // The topic has the alert already.
        define(&mut world, 0, "p", "publish out level=CRITICAL");
        assert_eq!(sent(&mut world), "", "{members} members");
        raise(&mut world, "x", Level::Ok);
        assert_eq!(sent(&mut world), "x OK to a", "{members} members");
    }
}
