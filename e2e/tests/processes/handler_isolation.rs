//! A handler that hangs, refuses, returns 500 or never finishes does not delay the others. Its
//! effect on the others is measured by `e2e/bench/isolation.py`.

use std::time::Duration;

use e2e::{Behaviour, Member, Receiver, until, within};
use serde_json::json;

use crate::single_member::EVERY;

/// The total number of alerts, and the number per request.
const ALERTS: usize = 1000;
const PART: usize = 20;

/// A hanging attempt ends after 30 s, so a handler that waited for one would take longer than this.
const BEFORE_A_HANG_ENDS: Duration = Duration::from_secs(25);

#[test]
fn bad_handlers_do_not_hold_up_the_good_one() {
    let mut member = Member::prepare();
    member.set("[logging]", "level", "\"ERROR\"").set("[http]", "log-enabled", "false").run();
    let good = Receiver::start();
    let hanging = Receiver::start();
    let failing = Receiver::start();
    hanging.behave(Behaviour::Hang);
    failing.behave(Behaviour::Answer(500, Duration::ZERO));
    member.define("every", EVERY);
    let sleeps = json!({
        "id": "sleeps", "kind": "exec", "options": {"prog": "/bin/sleep", "args": ["1000"]},
    });
    member.send("POST", "/alerts/topics/cpu/handlers", &sleeps).expect("defined");
    for (id, url) in [
        ("fails", failing.url("/")),
        ("hangs", hanging.url("/")),
        ("refuses", "http://127.0.0.1:1/".to_owned()),
        ("serves", good.url("/")),
    ] {
        member.define_post_handler("cpu", id, &url).expect("defined");
    }
    for part in 0..ALERTS / PART {
        let lines: Vec<String> =
            (0..PART).map(|n| format!("cpu,host=r{part}_{n} value=99")).collect();
        member.write(&lines.join("\n")).expect("accepted");
    }
    within(BEFORE_A_HANG_ENDS, || {
        until("the good receiver has them all", || match good.count() {
            ALERTS => Ok(()),
            n => Err(n),
        });
    });
    let hung = hanging.count();
    let failed = failing.count();
    assert!((1..ALERTS).contains(&hung), "{hung} attempts that hang");
    assert!(failed > 0, "the others were tried as well");
}

#[test]
fn a_receiver_outage_logs_one_error_for_each_handler() {
    let member = Member::start();
    let failing = Receiver::start();
    failing.behave(Behaviour::Answer(500, Duration::ZERO));
    member.define("every", EVERY);
    for id in ["first", "second"] {
        member.define_post_handler("cpu", id, &failing.url("/")).expect("defined");
    }
    let lines: Vec<String> = (0..PART).map(|n| format!("cpu,host=h{n} value=99")).collect();
    member.write(&lines.join("\n")).expect("accepted");

    until("several attempts have failed", || match failing.count() {
        10.. => Ok(()),
        count => Err(count.to_string()),
    });
    for id in ["first", "second"] {
        member.wait_for_log(&format!("handler={id} event="));
    }
    let log = member.log();
    assert_eq!(log.matches("failed to deliver the event").count(), 2, "{log}");
}
