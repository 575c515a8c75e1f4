//! A level that only one member has sent is corrected.

use e2e::cluster::{all_warm, cluster_of, define};
use e2e::{Member, Receiver, until};

const SCRIPT: &str = r#"stream|from().measurement('cpu').groupBy('host')
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "v" > 90).stateChangesOnly().topic('cpu')"#;

#[test]
fn the_wrong_levels_of_a_member_that_is_gone_are_corrected() {
    let prepare = |member: &mut Member| {
        member.set("[alert]", "full-sync-interval", "\"1s\"");
    };
    let mut members = cluster_of(3, prepare);
    let receiver = Receiver::start();
    members[0].define_post_handler("cpu", "post", &receiver.url("/")).expect("defined");
    define(&members, "t", SCRIPT);
    all_warm(&members, 1, 3);
    let mut time = 0;
    let mut send_true_points = |members: &[Member]| {
        time += 2;
        let lines = format!("cpu,host=cold v=1 {time}\ncpu,host=hot v=99 {time}");
        for member in members {
            member.write_as_subscription(&lines).expect("accepted");
        }
    };
    send_true_points(&members);
    receiver.wait_for(1);

    members[2].write("cpu,host=hot v=1 3\ncpu,host=cold v=99 3").expect("accepted");
    receiver.wait_for(3);
    until("another member knows of the false alerts", || {
        let states = members[0].events("cpu")?;
        if states.len() == 2 { Ok(()) } else { Err(format!("{states:?}")) }
    });
    members[2].kill();
    until("the receiver has the true levels", || {
        send_true_points(&members[..2]);
        let alerts = receiver.alerts();
        let last = ["cold", "hot"].map(|id| alerts.iter().rfind(|alert| alert.id == id));
        let levels = last.map(|alert| alert.map(|alert| alert.level.as_str()));
        if levels == [Some("OK"), Some("CRITICAL")] { Ok(()) } else { Err(format!("{alerts:?}")) }
    });
}
