//! The published copy of an alert ends with it, whatever has become of the `publish` handler.

use super::*;

#[test]
fn a_copy_ends_with_its_alert() {
    for (publisher, is_deleted, receiver, expect) in [
        ("publish out", false, "post a", "x OK to a"),
        ("publish out", true, "pager a", "x OK to a"),
        ("publish out", true, "post a notify", "x OK to a"),
        ("publish out level=CRITICAL", false, "pager a", "x OK to a"),
        ("publish out level=CRITICAL", false, "post a notify", "x OK to a"),
        // For any other handler, `match` remains a plain filter.
        ("publish out level=CRITICAL", false, "post a", ""),
    ] {
        for members in [1, 3] {
            let case = format!("{publisher}, {receiver}, {members} members");
            let mut world = firing(members, publisher, Level::Ok);
            let spec = Arc::new(spec("out", "r", receiver));
            world
                .command(0, Command::PutHandler { spec, create: true, file: None })
                .expect("valid");
            world.run(15 * SECOND);
            raise(&mut world, "x", Critical);
            assert_eq!(sent(&mut world), "x CRITICAL to a", "{case}");

            if is_deleted {
                define(&mut world, 0, "h", "");
            }
            assert_eq!(sent(&mut world), "", "{case}");
            raise(&mut world, "x", Level::Ok);
            assert_eq!(sent(&mut world), expect, "{case}");
            assert_eq!(world.member(0).firing_alerts(|_| true), [], "{case}");
        }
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
