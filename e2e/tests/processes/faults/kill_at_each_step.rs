//! kill -9 of a member at each step of an alert, a sync, a join and a removal. Nothing may be lost,
//! and only alerts that the killed member may have sent can arrive twice. The programs under test
//! are built with debug assertions, which enable fault points (`fault_injection.rs` in the daemon).

use std::time::{Duration, Instant};

use e2e::cluster::{
    add, add_by_address, all_received, all_warm, everyone_lists, holds_nothing, join, prepare,
};
use e2e::http::Answer;
use e2e::program::need;
use e2e::{Events, Member, Receiver, copies, until};

use super::{addresses, all, received_once, states_are_equal, watch};
use crate::cluster::take_over_sooner;

/// An action that has killed no member is repeated after this time.
const AGAIN: Duration = Duration::from_millis(3_600);

/// Enough that each member is the first to send for some of them.
const TOPICS: u64 = 24;

/// Steps of an alert that every member has raised.
const ALERT: &[&str] = &[
    "raise",
    "write:event",
    "written:event",
    "attempt",
    "attempted",
    "write:done",
    "written:done",
    "send:progress",
    "sent:progress",
    "recv:progress",
];

/// Steps of a sync after one member was down.
const SYNC: &[&str] = &[
    "send:sync",
    "recv:sync",
    "send:pull",
    "recv:pull",
    "sent:pull",
    "recv:push",
    "write:state",
    "written:state",
];

struct Scene {
    members: Vec<Member>,
    events: Events,
    receiver: Receiver,
}

impl Scene {
    fn set() -> Self {
        let mut members = prepare(3);
        for member in &mut members {
            take_over_sooner(member.set_faulty());
        }
        join(&mut members);
        let receiver = Receiver::start();
        watch(&members, TOPICS, &receiver);
        Self { members, events: Events::default(), receiver }
    }

    /// Raises one event per topic, on all members or on only one.
    fn raise(&self, on: Option<usize>) {
        let all = addresses(&self.members);
        let members = on.map_or(&all[..], |n| &all[n..=n]);
        self.events.write(members, TOPICS, TOPICS);
    }

    /// Repeats an action until a member has died at this step.
    #[expect(clippy::print_stdout, reason = "a failure shows the step that led to it")]
    fn dies(&mut self, who: &[usize], step: &str, mut act: impl FnMut(&mut Self)) {
        println!("next step: {step}");
        for n in who {
            self.members[*n].arm(step);
        }
        let mut next = Instant::now();
        until(&format!("a member dies at {step}"), || {
            if next <= Instant::now() {
                act(self);
                next = Instant::now() + AGAIN;
            }
            let died = |n: &usize| self.members[*n].process().ended().is_some();
            if who.iter().any(died) { Ok(()) } else { Err("all run") }
        });
    }

    /// Restarts the members that died, and checks that the cluster has fully recovered.
    fn recover(&mut self, who: &[usize]) {
        for n in who {
            self.members[*n].kill();
            self.members[*n].disarm();
            self.members[*n].spawn();
        }
        for n in who {
            self.members[*n].wait_until_it_serves();
        }
        everyone_lists(&all(&self.members), 3);
        self.events.all_received(&self.receiver);
        // A member is ready before its tasks have their state, and each task that gets it changes
        // the delivery order.
        all_warm(&self.members, TOPICS as usize, 3);
        self.members.iter().for_each(holds_nothing);
        let first = self.events.next();
        self.raise(None);
        self.events.all_received(&self.receiver);
        self.members.iter().for_each(holds_nothing);
        received_once(&self.receiver, first..self.events.next());
    }

    fn end(self) {
        states_are_equal(&all(&self.members), TOPICS);
        all_received(&self.receiver, &self.members);
        let worst = copies(&self.receiver).into_iter().max_by_key(|(_, copies)| *copies);
        assert!(worst.is_some_and(|(_, copies)| copies <= 2), "one death, two copies: {worst:?}");
    }
}

#[test]
fn a_member_may_die_at_any_step_of_an_alert() {
    let mut scene = Scene::set();
    for (n, step) in ALERT.iter().enumerate() {
        scene.dies(&[n % 3], step, |scene| scene.raise(None));
        scene.recover(&[n % 3]);
    }
    for (who, step) in [(0, "send:offer"), (0, "sent:offer"), (1, "recv:offer")] {
        scene.dies(&[who], step, |scene| scene.raise(Some(0)));
        scene.recover(&[who]);
    }
    scene.end();
}

#[test]
fn members_may_die_at_any_step_of_a_sync() {
    const AWAY: usize = 2;
    let mut scene = Scene::set();
    for step in SYNC {
        // The changes to sync come first: a member that dies at once may lose points that it has
        // only in memory.
        scene.members[AWAY].kill();
        let id = step.replace(':', "-");
        let url = scene.receiver.url("/");
        scene.members[0].define_post_handler("missed", &id, &url).expect("defined");
        scene.events.write(&addresses(&scene.members[..AWAY]), TOPICS, TOPICS);
        scene.events.all_received(&scene.receiver);
        // Each side syncs with the other; the first to reach the step dies.
        scene.dies(&[0, 1, AWAY], step, |scene| {
            scene.members[AWAY].kill();
            scene.members[AWAY].spawn();
        });
        scene.recover(&[0, 1, AWAY]);
        same_handlers(&scene.members, "missed");
    }
    scene.end();
}

#[test]
fn members_may_die_as_a_definition_spreads() {
    let mut scene = Scene::set();
    let url = scene.receiver.url("/");
    for (who, step) in [(0, "send:push"), (0, "sent:push"), (1, "recv:push")] {
        let mut promised = Vec::new();
        let mut round = 0;
        scene.dies(&[who], step, |scene| {
            let id = format!("{}-{round}", step.replace(':', "-"));
            let said = scene.members[0].define_post_handler("defined", &id, &url);
            promised.extend(said.and_then(Answer::success).is_ok().then_some(id));
            round += 1;
        });
        scene.recover(&[who]);
        let kept = same_handlers(&scene.members, "defined");
        assert!(promised.iter().all(|id| kept.contains(id)), "{step}: {promised:?}, {kept:?}");
    }
    scene.end();
}

/// The handlers of a topic, once all members have the same.
fn same_handlers(members: &[Member], topic: &str) -> Vec<String> {
    until("all have the same handlers", || {
        let mut lists = members.iter().map(|member| member.handlers(topic));
        let first = lists.next().expect("a member")?;
        for other in lists {
            let other = other?;
            if other != first {
                return Err(format!("{first:?}, {other:?}"));
            }
        }
        Ok(first)
    })
}

#[test]
fn an_adder_and_a_joiner_may_die_at_any_step_of_the_join() {
    for (who, step) in [
        (0, "send:hello"),
        (1, "recv:hello"),
        (0, "send:join"),
        (0, "sent:join"),
        (0, "write:row@2"),
        (1, "recv:join"),
        (1, "write:row@2"),
        (1, "written:row@2"),
    ] {
        let mut members = prepare(2);
        for (n, member) in members.iter_mut().enumerate() {
            member.set_faulty().set_shared_key().run();
            if n == who {
                member.arm(step);
            }
        }
        // The result does not matter, because one of the two is dead.
        members[0].ctl(&["member", "add", &members[1].rpc().to_string()]);
        let process = members[who].process();
        until(&format!("member {who} dies at {step}"), || {
            process.ended().map(|_| ()).ok_or("it runs")
        });
        members[who].kill();
        members[who].disarm();
        members[who].run();
        add_by_address(&members[0], &members[1]);
        everyone_lists(&all(&members), 2);
    }
}

#[test]
fn a_member_may_die_at_any_step_of_its_removal() {
    let mut scene = Scene::set();
    for (who, step) in [
        (0, "send:drain"),
        (2, "recv:drain"),
        (0, "send:roster"),
        (2, "recv:roster"),
        (1, "recv:roster"),
        (2, "write:forget"),
        (2, "written:forget"),
    ] {
        let gone = scene.members[2].id();
        scene.raise(None);
        scene.dies(&[who], step, |scene| {
            scene.members[0].ctl(&["member", "remove", &gone]);
        });
        scene.members[who].kill();
        scene.members[who].disarm();
        scene.members[who].run();
        let members = &scene.members;
        until("the member is removed", || {
            let said = members[0].ctl(&["member", "remove", &gone]);
            let alone = members[2].cluster()?["state"] == "uninitialized";
            let two = members[0].roster()?.len() == 2;
            if alone && two { Ok(()) } else { Err(format!("{said:?}")) }
        });
        add(&members[0], &members[2]);
        scene.recover(&[]);
    }
    scene.end();
}

#[test]
#[ignore = "needs the release programs: make soak"]
fn release_programs_have_no_fault_points() {
    let file = need("kapacitord");
    let debug = e2e::program::need_debug("kapacitord");
    assert_ne!(debug, file, "set KAPACITOR_PROGRAMS to the folder of the release programs");
    let has = |file: &std::path::Path| {
        let bytes = std::fs::read(file).expect("readable");
        let name = b"KAPACITOR_FAULT_";
        bytes.windows(name.len()).any(|w| w == name)
    };
    assert!(has(&debug), "a build with debug assertions has them");
    assert!(!has(&file), "{} has fault points", file.display());
}
