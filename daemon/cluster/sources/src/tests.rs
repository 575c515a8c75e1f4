//! Which results of requests count as an outage, and for whom. The simulator, [`table`] and
//! [`missed_points`] cover probes, polls and checks.

mod influxdb;
mod missed_points;
mod standalone;
mod table;

use std::time::Duration;

use engine::TaskInput;
use member::{Callee, Now};
use model::line_protocol::{self, Interner, Precision};
use model::{BootGeneration, Dbrp, MemberId, Str, Time};
use replica::WriteLog;
use rpc::{Header, LogPage, WriteKind};

use crate::*;

fn at(second: u64) -> Now {
    let elapsed = Duration::from_secs(second);
    Now { elapsed, wall: Time(elapsed.as_nanos() as i64) }
}

fn dbrp(database: &str) -> Dbrp {
    Dbrp::new(database, "r")
}

/// A member with these InfluxDBs, of which the first is the default.
fn sources(names: &[&str]) -> Sources {
    let hour = model::Duration::from_secs(3600);
    let mut sources = Sources::new(Some(PollLimits::new(model::Duration(0), hour, 1000)));
    let names: Vec<Str> = names.iter().map(|name| (*name).into()).collect();
    sources.set_servers(&names, names[0].clone());
    sources
}

fn fail(sources: &mut Sources, second: u64, server: &str) {
    sources.handle_ping(at(second), &server.into(), Reply::Unreachable("refused".into()));
}

/// The start and the end of the latest outage of a database, in seconds.
fn outage(sources: &Sources, database: &str) -> Option<(i64, Option<i64>)> {
    let input = TaskInput::Writes(vec![(dbrp(database), vec![None])]);
    let outage = sources.status(at(1000), &input, None).outage?;
    let seconds = |time: Time| time.0 / 1_000_000_000;
    Some((seconds(outage.since), outage.end.map(seconds)))
}

#[test]
fn an_outage_lasts_from_the_first_failure_to_the_first_answer() {
    let mut sources = sources(&["main"]);
    sources.handle_ping(at(1), &"main".into(), Reply::Answered);
    assert_eq!(outage(&sources, "d"), None);
    fail(&mut sources, 3, "main");
    fail(&mut sources, 4, "main");
    assert_eq!(outage(&sources, "d"), Some((3, None)));
    sources.handle_ping(at(5), &"main".into(), Reply::Answered);
    sources.handle_ping(at(7), &"main".into(), Reply::Answered);
    assert_eq!(outage(&sources, "d"), Some((3, Some(5))));
}

#[test]
fn writes_that_arrive_in_the_middle_of_an_outage_do_not_pass_through_influxdb() {
    // The second of the write, whether another ping fails after it, and whether tasks are affected.
    for (second, fails_again, is_affected) in [(2, true, true), (9, false, true), (9, true, false)]
    {
        let mut sources = sources(&["main"]);
        let mut log = WriteLog::new(1);
        fail(&mut sources, 1, "main");
        log.add(at(second).into(), &dbrp("d"), WriteKind::Cluster, 1);
        sources.count_write(at(second).into(), &dbrp("d"), true, [(&"m".into(), 1)].into_iter());
        sources.tick(at(second), [(dbrp("d"), [None].into())].into(), &mut log);
        if fails_again {
            fail(&mut sources, 10, "main");
        }
        assert_eq!(outage(&sources, "d") == Some((1, None)), is_affected, "write at {second}s");
    }
}

#[test]
fn an_outage_affects_a_task_only_after_it_has_copied_its_state() {
    let mut sources = sources(&["main"]);
    fail(&mut sources, 3, "main");
    sources.handle_ping(at(50), &"main".into(), Reply::Answered);
    let input = TaskInput::Writes(vec![(dbrp("d"), vec![None])]);
    for (copied_in, since) in
        [(None, Some(3)), (Some(2), Some(3)), (Some(49), Some(49)), (Some(51), None)]
    {
        let status = sources.status(at(60), &input, copied_in.map(|second| at(second).into()));
        let expected = since.map(|second| at(second).wall);
        assert_eq!(status.outage.map(|outage| outage.since), expected, "{copied_in:?}");
    }
}

#[test]
fn a_new_measurement_has_time_to_be_listed_before_its_database_counts_as_not_stored() {
    let mut sources = sources(&["main"]);
    let mut log = WriteLog::new(1);
    sources.set_subscribed("main", [].into());
    let contents = Contents {
        policies: ["r".into()].into(),
        default_policy: None,
        measurements: ["old".into()].into(),
    };
    for (second, name, is_stored) in [
        (1, "old", true),
        (2, "old", true),
        (3, "new", true),
        (31, "new", true),
        (33, "new", false),
    ] {
        let now = at(second);
        let Dbrp { db: database, rp: policy } = &dbrp("d");
        let line = format!("{name} v=1");
        let interner = &mut Interner::new();
        let wanted = &|_: &Str| true;
        let written = line_protocol::select(
            line.as_bytes(),
            now.wall,
            Precision::Nanos,
            interner,
            database,
            policy,
            wanted,
        );
        sources.handle_write(now, &dbrp("d"), WriteKind::Cluster, &written);
        sources.tick(now, [(dbrp("d"), [None].into())].into(), &mut log);
        while let Some(output) = sources.poll_output() {
            if let Output::Survey { server, .. } = output {
                sources.handle_survey(now, &server, Ok([("d".into(), contents.clone())].into()));
            }
        }
        assert_eq!(sources.way(&dbrp("d")).is_some(), is_stored, "at {second}s");
    }
}

#[test]
fn one_alert_reports_an_outage_to_each_audience() {
    let mut sources = sources(&["main"]);
    let claims = [("ops", "a"), ("ops", "b"), ("dev", "b"), ("ops", "a")];
    let granted =
        claims.map(|(audience, id)| sources.claim_outage_alert(&audience.into(), &id.into()));
    assert_eq!(granted, [true, false, true, true]);
    fail(&mut sources, 1, "main");
    assert!(sources.claim_outage_alert(&"ops".into(), &"b".into()), "the other task may be gone");
}

/// What the InfluxDB `main` does with the requests of a member.
#[derive(Clone, Copy, Debug)]
enum Access {
    Granted,
    Rejected,
    Unreachable,
}

/// A member whose tasks read the empty database `d`, and that has one peer.
struct Reader {
    sources: Sources,
    log: WriteLog,
    now: Now,
}

impl Reader {
    fn new() -> Self {
        let mut log = WriteLog::new(1);
        let id: MemberId = "00000000-0000-4000-8000-000000000002".parse().expect("valid");
        let cluster = "10000000-0000-4000-8000-000000000001".parse().expect("valid");
        let header = Header { from: id, boot: BootGeneration(1), cluster, to: Some(id) };
        let peer = Callee { member: id, address: "peer:9091".into(), header, is_up: true };
        log.contact.set_peers(at(0).into(), vec![peer]);
        Self { sources: sources(&["main"]), log, now: at(0) }
    }

    /// Runs for some seconds, in which the peer reports this [`Sources::up_for`].
    fn run(&mut self, seconds: u64, access: Access, up_elsewhere: Duration) {
        for _ in 0..4 * seconds {
            let elapsed = self.now.elapsed + Duration::from_millis(250);
            self.now = Now { elapsed, wall: Time(elapsed.as_nanos() as i64) };
            let Self { sources, log, now } = self;
            for (peer, _) in log.tick((*now).into()) {
                let page = LogPage { influxdb_up_for: up_elsewhere, ..LogPage::default() };
                sources.handle_up_elsewhere(*now, up_elsewhere);
                log.handle_page((*now).into(), peer.member, Some(page), |_| false);
            }
            sources.tick(*now, [(dbrp("d"), [None].into())].into(), log);
            while let Some(output) = sources.poll_output() {
                answer(sources, *now, output, access);
            }
        }
    }
}

fn answer(sources: &mut Sources, now: Now, request: Output, access: Access) {
    let (reply, survey) = match access {
        Access::Granted => (Reply::Answered, Ok(Catalog::new())),
        Access::Rejected => (Reply::Answered, Err(SurveyError::Credentials("401".into()))),
        Access::Unreachable => (Reply::Unreachable("refused".into()), Err(SurveyError::Other)),
    };
    match request {
        Output::Ping(server) => sources.handle_ping(now, &server, reply),
        Output::Survey { server, .. } => sources.handle_survey(now, &server, survey),
        _ => {}
    }
}

#[test]
fn a_member_that_fails_alone_reports_no_outage_and_gives_up_its_tasks() {
    use Access::{Granted, Rejected, Unreachable};
    // The access of this member with its duration in seconds, and the access of the peer. Then
    // whether this member may report an outage, and whether it gives up its tasks.
    let cases: [(&[_], Access, bool, bool); 8] = [
        (&[(Rejected, 1)], Granted, false, true),
        (&[(Unreachable, 1)], Granted, false, true),
        (&[(Rejected, 9)], Rejected, true, false),
        (&[(Unreachable, 9)], Unreachable, true, false),
        (&[(Granted, 1), (Unreachable, 4)], Granted, false, false),
        (&[(Granted, 1), (Unreachable, 9)], Granted, false, true),
        (&[(Granted, 1), (Rejected, 70)], Granted, false, true),
        (&[(Rejected, 1), (Granted, 9)], Granted, true, false),
    ];
    for (steps, elsewhere, alerts, gives_up) in cases {
        let mut peer = Reader::new();
        peer.run(100, elsewhere, Duration::ZERO);
        let mut reader = Reader::new();
        for (access, seconds) in steps {
            reader.run(*seconds, *access, peer.sources.up_for(peer.now));
        }
        let may_alert = reader.sources.claim_outage_alert(&"ops".into(), &"a".into());
        let seen = (may_alert, reader.sources.fails_alone());
        assert_eq!(seen, (alerts, gives_up), "{steps:?}, and {elsewhere:?} elsewhere");
    }
}

#[test]
fn a_database_that_may_need_polling_has_an_outage_until_influxdb_has_listed_it() {
    for access in [Access::Rejected, Access::Unreachable] {
        let mut reader = Reader::new();
        reader.run(20, access, Duration::from_secs(100));
        let input = TaskInput::Writes(vec![(dbrp("d"), vec![None])]);
        let outage = reader.sources.status(reader.now, &input, None).outage.expect("an outage");
        assert_eq!((outage.reached_elsewhere, outage.end), (outage.since, None), "{access:?}");

        reader.run(60, Access::Granted, Duration::from_secs(100));
        let status = reader.sources.status(reader.now, &input, None);
        assert!(status.readable_for.is_some(), "{access:?}");
    }
}

#[test]
fn a_member_does_not_take_its_own_slowness_for_an_outage() {
    for (is_slow, reply, is_outage) in [
        (false, Reply::TimedOut("late".into()), true),
        (true, Reply::TimedOut("late".into()), false),
        (true, Reply::Unreachable("refused".into()), true),
    ] {
        let mut sources = sources(&["main"]);
        let mut log = WriteLog::new(1);
        if is_slow {
            // The ticks should come four times as often.
            for second in 0..5 {
                log.tick(at(second).into());
            }
        }
        sources.tick(at(5), Wanted::new(), &mut log);
        sources.handle_ping(at(5), &"main".into(), reply.clone());
        assert_eq!(outage(&sources, "d").is_some(), is_outage, "{is_slow}, {reply:?}");
    }
}

#[test]
fn an_outage_affects_only_the_points_that_come_from_there() {
    let mut sources = sources(&["main", "far"]);
    let affected = |sources: &Sources| ["a", "b", "c"].map(|name| outage(sources, name).is_some());
    sources.set_subscribed("main", [dbrp("a")].into());
    fail(&mut sources, 1, "far");
    assert_eq!(affected(&sources), [true; 3], "it may have any database");
    sources.set_subscribed("far", [dbrp("b")].into());
    assert_eq!(affected(&sources), [false, true, false]);
    fail(&mut sources, 2, "main");
    assert_eq!(affected(&sources), [true; 3]);
}
