//! A cluster of three loses a member.

use e2e::cluster::{all_warm, has_status, join};
use e2e::{Events, Load, Member, Receiver, until};

/// Enough that each member is the first to send for some of them.
const TOPICS: u64 = 24;

#[test]
fn every_alert_arrives_although_a_member_is_killed() {
    let mut members: Vec<Member> = (0..3).map(|_| Member::prepare_on_localhost()).collect();
    join(&mut members);
    let receiver = Receiver::start();
    for topic in 0..TOPICS {
        let name = format!("t{topic}");
        members[0].define_post_handler(&name, "post", &receiver.url("/")).expect("defined");
        members[0].define(&name, &Load::script(topic));
    }
    all_warm(&members, TOPICS as usize, members.len());
    for member in &members {
        until("the handlers are everywhere", || {
            let count = member.metric("kapacitor_alert_handlers")?;
            if count == TOPICS as f64 { Ok(()) } else { Err(count.to_string()) }
        });
    }

    let events = Events::default();
    let raise_on = |members: &[Member]| {
        let addresses: Vec<_> = members.iter().map(Member::http).collect();
        events.write(&addresses, TOPICS, TOPICS);
        events.all_taken();
    };
    raise_on(&members);
    events.all_received(&receiver);

    // One round of alerts is under way at the kill. The next comes before the others have noticed.
    raise_on(&members);
    let mut lost = members.remove(0);
    lost.kill();
    raise_on(&members);
    events.all_received(&receiver);

    for member in &members {
        has_status(member, &lost, "failed");
    }
    raise_on(&members);
    events.all_received(&receiver);
}
