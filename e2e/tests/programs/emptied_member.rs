//! A member loses its data directory, and restarts at its old address.

use e2e::cluster::{add, add_by_address, everyone_lists};
use e2e::{Member, until};

/// The status codes of `/ready`, of a write to all members, and of a write to this one.
fn statuses(member: &Member) -> [u16; 3] {
    let status = |method, path, body: &str| {
        member.ask(method, path, body.as_bytes()).expect("a response").status
    };
    [
        status("GET", "/kapacitor/v1/ready", ""),
        status("POST", "/cluster/write?db=telegraf&rp=autogen", "cpu value=1"),
        status("POST", "/write?db=telegraf&rp=autogen", "cpu value=1"),
    ]
}

fn responds_with(member: &Member, expected: [u16; 3]) {
    until(&format!("it responds with {expected:?}"), || {
        let seen = statuses(member);
        if seen == expected { Ok(()) } else { Err(format!("{seen:?}")) }
    });
}

/// `advice` returns what `doctor` must say, and `add` follows that advice.
fn check(configure: fn(&mut Member), advice: fn(&Member) -> String, add: fn(&Member, &Member)) {
    let [peer, mut emptied] = [(); 2].map(|()| {
        let mut member = Member::prepare_on_localhost();
        configure(&mut member);
        member.run();
        member
    });
    add(&peer, &emptied);
    peer.define("cpu", "stream|from()|httpOut('out')");
    everyone_lists(&[&peer, &emptied], 2);

    emptied.kill();
    std::fs::remove_dir_all(emptied.data_dir()).expect("removed");
    emptied.run();
    responds_with(&emptied, [503, 503, 503]);
    assert_eq!(statuses(&peer), [200, 204, 204]);
    for member in [&emptied, &peer] {
        until("doctor gives the command", || {
            let said = member.ctl(&["doctor"]).out;
            if said.contains(&advice(&emptied)) { Ok(()) } else { Err(said) }
        });
    }

    add(&peer, &emptied);
    everyone_lists(&[&peer, &emptied], 2);
    responds_with(&emptied, [200, 204, 204]);
}

#[test]
fn with_a_configured_key_it_refuses_writes_until_it_is_added() {
    let configure = |member: &mut Member| {
        member.set_shared_key();
    };
    let advice = |member: &Member| format!("kapacitorctl member add {}", member.rpc());
    check(configure, advice, add_by_address);
}

#[test]
fn with_a_generated_key_it_refuses_writes_until_it_is_invited() {
    check(|_| (), |_| "kapacitorctl member invite".to_owned(), add);
}
