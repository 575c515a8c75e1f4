//! One member and one queue, step by step: the rules of `DEDUP.md`, with their exact messages and
//! times.

use std::sync::Arc;
use std::time::Duration;

use alert::{Event, Position};
use model::{MemberId, Time};

use super::{DELAY, HANDLER, Hold, Up, event, member};
use crate::*;

/// Events and positions are given by their time, and members by their place in the delivery order.
#[derive(Clone, Copy, Debug)]
enum Step {
    Raise(i64),
    /// An offer from a member that is waiting.
    Offered(i64, usize),
    /// An offer from the member that is sending.
    OfferedBySender(i64, usize),
    /// Another member reports a position, and the worker.
    Progressed(i64, Option<usize>),
    PassedOn(i64, Option<usize>),
    Synced(i64),
    Restore(i64),
    Delivered,
    Stopped,
    /// Milliseconds.
    Wait(u64),
    /// No event is due for this many milliseconds.
    Held(u64),
    Down(usize),
    Back(usize),
    Started(usize),
    /// The delivery order changes for the events with this id, because of this member.
    Reordered(&'static str, usize),
    Leave,
    Stay,
    StopAll,
    Withdraw(i64),
    WithdrawAll,
}

use Step::*;

struct Subject {
    dedup: Dedup,
    up: Up,
    now: Duration,
}

fn queue() -> QueueId {
    QueueId::new(&event("a", 0), HANDLER)
}

/// 0 means that nothing is done.
fn position(at: i64) -> Position {
    if at == 0 { Position::FIRST } else { Position::at(Time(at)) }
}

fn describe(output: Output) -> String {
    let time = |done| (0..9).find(|at| position(*at) == done).expect("a position");
    let name = |id: MemberId| format!("m{}", (0..9).find(|n| member(*n) == id).expect("a member"));
    match output {
        Output::Done(_, done) => format!("save {}", time(done)),
        Output::Start { event, .. } => format!("start {}", event.body.time.0),
        Output::Stop { .. } => "stop".to_owned(),
        Output::Send(to, Message::Offer(offer)) => {
            let role = if offer.is_sending { " as its sender" } else { "" };
            format!("offer {} to {}{role}", offer.event.body.time.0, name(to))
        }
        Output::Send(to, Message::Progress(progress)) => {
            let verb = if progress.is_passed_on { "pass on" } else { "report" };
            let worker = progress.worker.map(|id| format!(" ({} sends)", name(id)));
            format!(
                "{verb} {} to {}{}",
                time(progress.position),
                name(to),
                worker.unwrap_or_default()
            )
        }
        Output::Dropped { events, .. } => format!("drop {} events", events.len()),
        Output::Send(_, Message::Probe(_) | Message::Unknown) => unreachable!("no member sends it"),
    }
}

impl Subject {
    fn new(me: usize, members: usize) -> Self {
        Self::with_redundancy(me, members, 0)
    }

    fn with_redundancy(me: usize, members: usize, redundancy: usize) -> Self {
        Self {
            dedup: Dedup::new(Config { me: member(me), delay_per_member: DELAY, redundancy })
                .within(256 << 20, MAX_DONE),
            up: Up { members: (0..members).collect(), ..Up::default() },
            now: Duration::from_secs(1),
        }
    }

    /// Takes each step, and compares its effects.
    #[track_caller]
    fn check(mut self, steps: &[(Step, &str)]) -> Dedup {
        for (n, (step, expected)) in steps.iter().enumerate() {
            self.take(*step);
            let effects = std::iter::from_fn(|| self.dedup.poll_output()).map(describe);
            assert_eq!(effects.collect::<Vec<_>>().join(", "), *expected, "step {n}: {step:?}");
        }
        self.dedup
    }

    fn add(&mut self, event: &Arc<Event>, offerer: Option<Offerer>) -> bool {
        self.dedup.add(self.now, event, &HANDLER.into(), offerer, &self.up)
    }

    fn take(&mut self, step: Step) {
        let now = self.now;
        let Self { dedup, up, .. } = self;
        match step {
            Raise(at) => {
                self.add(&event("a", at), None);
            }
            Offered(at, by) | OfferedBySender(at, by) => {
                let is_sending = matches!(step, OfferedBySender(..));
                self.add(&event("a", at), Some(Offerer { member: member(by), is_sending }));
            }
            Progressed(at, worker) => self.hear(at, worker, false),
            PassedOn(at, worker) => self.hear(at, worker, true),
            Synced(at) => dedup.merge(now, queue(), position(at), up),
            Restore(at) => dedup.restore_done(queue(), position(at)),
            Delivered => dedup.ended(now, queue(), true, up),
            Stopped => dedup.ended(now, queue(), false, up),
            Wait(millis) => self.wait(Duration::from_millis(millis)),
            Held(millis) => {
                let until = now + Duration::from_millis(millis);
                up.hold = Some(Hold { until, is_skipped: false });
            }
            Down(n) => {
                up.members.remove(&n);
                dedup.cluster_changed(now, up);
            }
            Back(n) => {
                up.members.insert(n);
                dedup.cluster_changed(now, up);
            }
            Reordered(id, n) => {
                dedup.order_changed(
                    now,
                    |event| *event.body.id == *id,
                    |other| other == member(n),
                    up,
                );
            }
            Started(n) => dedup.announce_deliveries(member(n)),
            Leave => dedup.leave(now, up),
            Stay => dedup.stay(now, up),
            StopAll => dedup.stop_all(),
            Withdraw(at) => {
                let withdrawn = dedup.withdraw(now, |event| event.body.time.0 == at, up);
                let times: Vec<_> =
                    withdrawn.iter().map(|pending| pending.event.body.time.0).collect();
                assert_eq!(times, [at]);
            }
            WithdrawAll => dedup.withdraw_queue(now, queue(), up),
        }
    }

    fn hear(&mut self, at: i64, worker: Option<usize>, is_passed_on: bool) {
        let worker = worker.map(member);
        let progress =
            Progress { queue: queue(), position: position(at), worker, is_passed_on, level: None };
        self.dedup.handle_progress(self.now, progress, &self.up);
    }

    fn wait(&mut self, time: Duration) {
        let until = self.now + time;
        while let Some(at) = self.dedup.poll_timeout().filter(|at| *at <= until) {
            assert!(at > self.now, "a timer is set for the past");
            self.now = at;
            self.dedup.handle_timeout(at, &self.up);
        }
        self.now = until;
    }
}

#[test]
fn a_slow_delivery_is_reported_and_handed_on_after_one_delay() {
    let dedup = Subject::new(0, 2).check(&[
        (Raise(1), "start 1"),
        (Wait(99), ""),
        (Wait(1), "report 0 to m1 (m0 sends)"),
        (Wait(149), ""),
        (Wait(1), "offer 1 to m1 as its sender"),
        (Wait(2_349), ""),
        (Wait(1), "report 0 to m1 (m0 sends)"),
        (Wait(7_399), "report 0 to m1 (m0 sends), report 0 to m1 (m0 sends)"),
        (Wait(1), "stop"),
        (Wait(100), "report 0 to m1 (m0 sends)"),
        (Stopped, "report 0 to m1 (m1 sends)"),
        (Wait(9_999), ""),
        (Wait(1), "start 1"),
        (Delivered, "save 1, report 1 to m1"),
    ]);
    assert_eq!(
        *dedup.counters(),
        Counters { primary_handled: 1, handed_on: 1, ..Counters::default() }
    );
}

#[test]
fn a_member_that_is_alone_keeps_trying() {
    Subject::new(0, 1).check(&[(Raise(1), "start 1"), (Wait(60_000), ""), (Delivered, "save 1")]);
}

#[test]
fn progress_restarts_the_wait() {
    let dedup = Subject::new(1, 3).check(&[
        (Raise(1), ""),
        (Wait(5_000), "offer 1 to m0, offer 1 to m2"),
        (Progressed(0, Some(0)), ""),
        (Wait(9_999), ""),
        (Wait(1), "start 1"),
        (Delivered, "save 1, report 1 to m0, report 1 to m2"),
    ]);
    assert_eq!(*dedup.counters(), Counters { secondary_handled: 1, ..Counters::default() });
}

#[test]
fn a_new_order_restarts_the_wait_only_for_the_events_that_it_affects() {
    Subject::new(1, 2).check(&[
        (Raise(1), ""),
        (Wait(5_000), "offer 1 to m0"),
        (Reordered("a", 0), "offer 1 to m0"),
        (Wait(9_999), ""),
        (Reordered("b", 0), ""),
        (Wait(1), "start 1"),
    ]);
}

#[test]
fn a_new_order_repeats_an_offer_only_to_the_member_that_has_changed() {
    Subject::new(1, 3).check(&[
        (Raise(1), ""),
        (Wait(5_000), "offer 1 to m0, offer 1 to m2"),
        (Reordered("a", 1), ""),
        (Wait(5_000), ""),
        (Reordered("a", 0), "offer 1 to m0"),
        (Reordered("a", 2), ""),
        (Wait(5_000), "offer 1 to m2"),
    ]);
}

#[test]
fn a_member_offers_to_the_first_and_to_the_rest_if_it_hears_of_no_worker() {
    Subject::new(2, 4).check(&[
        (Raise(1), ""),
        (Wait(250), "offer 1 to m0"),
        (Wait(1_249), ""),
        (Wait(1), "offer 1 to m1, offer 1 to m3"),
    ]);
    Subject::new(2, 4).check(&[
        (Raise(1), ""),
        (Wait(250), "offer 1 to m0"),
        (Progressed(0, Some(1)), "offer 1 to m1"),
        (Wait(19_999), ""),
    ]);
}

#[test]
fn a_member_that_leaves_does_not_rely_on_the_first_alone() {
    Subject::new(2, 3).check(&[
        (Raise(1), ""),
        (Wait(250), "offer 1 to m0"),
        (Leave, "offer 1 to m0, offer 1 to m1"),
    ]);
}

#[test]
fn a_position_is_passed_on_once_to_the_members_that_were_offered_the_event() {
    Subject::new(1, 3).check(&[
        (Raise(1), ""),
        (Raise(2), ""),
        (Wait(5_000), "offer 1 to m0, offer 2 to m0, offer 1 to m2, offer 2 to m2"),
        (Progressed(1, Some(0)), "save 1, pass on 1 to m0 (m0 sends), pass on 1 to m2 (m0 sends)"),
        (Progressed(1, Some(0)), ""),
        (Wait(9_999), ""),
        (PassedOn(1, Some(2)), ""),
        (Wait(1), "start 2"),
        (PassedOn(2, None), "save 2, pass on 2 to m0, pass on 2 to m2, stop"),
    ]);
}

#[test]
fn the_first_member_leaves_the_rest_to_the_worker_whose_progress_is_passed_on() {
    Subject::new(0, 3).check(&[
        (OfferedBySender(1, 1), ""),
        (Raise(2), ""),
        (Raise(3), ""),
        (PassedOn(1, Some(2)), "save 1"),
        (Wait(250), "offer 2 to m2, offer 3 to m2"),
        (PassedOn(2, None), "save 2, pass on 2 to m2, start 3, offer 3 to m1 as its sender, offer 3 to m2 as its sender"),
    ]);
}

#[test]
fn events_are_offered_again_when_the_worker_has_finished_without_them() {
    Subject::new(1, 2).check(&[
        (Raise(1), ""),
        (Raise(2), ""),
        (Wait(250), "offer 1 to m0, offer 2 to m0"),
        (Progressed(1, None), "save 1, pass on 1 to m0, offer 2 to m0"),
    ]);
}

#[test]
fn redundancy_limits_the_offers() {
    Subject::with_redundancy(3, 4, 2)
        .check(&[(Raise(1), ""), (Wait(9_999), "offer 1 to m0, offer 1 to m1")]);
}

#[test]
fn of_two_senders_the_first_in_the_order_goes_on() {
    let dedup = Subject::new(1, 3).check(&[
        (Down(0), ""),
        (Raise(1), "start 1"),
        (Progressed(0, Some(2)), ""),
        (Back(0), ""),
        (Progressed(0, Some(0)), "stop"),
        (Stopped, ""),
    ]);
    assert_eq!(*dedup.counters(), Counters::default());
}

#[test]
fn a_delivery_stops_when_another_member_has_finished_it() {
    let dedup = Subject::new(0, 2).check(&[
        (Raise(1), "start 1"),
        (Raise(2), ""),
        (Progressed(1, None), "save 1, stop"),
        (Progressed(1, None), ""),
        (Stopped, "start 2"),
    ]);
    assert_eq!(*dedup.counters(), Counters { notification_dropped: 1, ..Counters::default() });
}

#[test]
fn an_offer_of_an_event_that_is_done_or_being_sent_is_answered_with_progress() {
    let dedup = Subject::new(0, 2).check(&[
        (Restore(1), ""),
        (Offered(1, 1), "report 1 to m1"),
        (Raise(1), ""),
        (Offered(2, 1), "start 2"),
        (Offered(2, 1), "report 1 to m1 (m0 sends)"),
        (OfferedBySender(3, 1), ""),
        (Delivered, "save 2, report 2 to m1 (m0 sends), start 3"),
    ]);
    assert_eq!(dedup.counters().suppressed, 1);
}

#[test]
fn an_offer_from_the_sender_makes_even_the_first_member_wait() {
    Subject::new(0, 2).check(&[
        (OfferedBySender(1, 1), ""),
        (Wait(9_999), "offer 1 to m1"),
        (Wait(1), "start 1"),
    ]);
}

#[test]
fn so_does_an_offer_of_an_event_that_it_has_raised_itself() {
    Subject::new(1, 3).check(&[
        (Raise(1), ""),
        (OfferedBySender(1, 2), ""),
        (Down(0), ""),
        (Wait(9_999), "offer 1 to m2"),
        (Wait(1), "start 1"),
    ]);
}

#[test]
fn a_sync_without_news_does_not_end_the_turn_that_the_others_wait_for() {
    Subject::new(1, 2).check(&[
        (Down(0), ""),
        (Raise(1), "start 1"),
        (Back(0), ""),
        (Held(1_000), ""),
        (StopAll, "stop"),
        (Stopped, ""),
        (Synced(0), ""),
        (Wait(999), "offer 1 to m0 as its sender"),
        (Wait(1), "start 1"),
    ]);
}

#[test]
fn a_sync_moves_the_position_and_keeps_another_worker() {
    Subject::new(1, 3).check(&[
        (OfferedBySender(1, 2), ""),
        (Raise(2), ""),
        (Synced(1), "save 1"),
        (Wait(19_999), "offer 2 to m2"),
        (Wait(1), "start 2, offer 2 to m0 as its sender"),
    ]);
    Subject::new(0, 2).check(&[
        (Raise(1), "start 1"),
        (Raise(2), ""),
        (Synced(1), "save 1, stop"),
        (Stopped, "start 2"),
    ]);
}

#[test]
fn a_member_that_has_just_started_learns_of_deliveries() {
    Subject::new(0, 2).check(&[
        (Started(1), ""),
        (Raise(1), "start 1"),
        (Started(1), "report 0 to m1 (m0 sends)"),
    ]);
}

#[test]
fn stopping_all_deliveries_hands_nothing_on() {
    Subject::new(0, 2).check(&[(Raise(1), "start 1"), (StopAll, "stop"), (Stopped, "start 1")]);
}

#[test]
fn a_member_that_leaves_names_a_successor_only_if_the_others_wait_for_it() {
    let dedup = Subject::new(0, 3).check(&[
        (Raise(1), "start 1"),
        (Leave, "stop"),
        (Stopped, "offer 1 to m1, report 0 to m1 (m1 sends), report 0 to m2 (m1 sends)"),
        (Raise(2), "offer 2 to m1"),
        (Progressed(0, None), ""),
        (Stay, "start 1"),
    ]);
    assert_eq!(dedup.counters().handed_on, 0);
    Subject::new(1, 3).check(&[(Raise(1), ""), (Leave, "offer 1 to m0")]);
}

#[test]
fn withdrawn_events_are_neither_sent_nor_done() {
    let dedup = Subject::new(1, 2).check(&[
        (Raise(1), ""),
        (Raise(2), ""),
        (Withdraw(1), ""),
        (Down(0), "start 2"),
        (WithdrawAll, "stop"),
        (Stopped, ""),
    ]);
    assert_eq!((dedup.waiting_count(), dedup.done_count()), (0, 0));
    assert!(!dedup.is_busy("cpu"));
}

#[test]
fn a_member_tells_what_is_done_and_what_waits() {
    let dedup = Subject::new(1, 2).check(&[(Restore(1), ""), (OfferedBySender(2, 0), "")]);
    assert_eq!((dedup.done(queue()), dedup.done_count()), (position(1), 1));
    assert_eq!(dedup.done_from(queue()).collect::<Vec<_>>(), [(queue(), position(1))]);
    assert_eq!([1, 2].map(|at| dedup.is_waiting(&event("a", at), HANDLER)), [false, true]);
    assert_eq!(["cpu", "disk"].map(|topic| dedup.is_busy(topic)), [true, false]);
    let waiting =
        dedup.waiting_in(queue()).map(|pending| (pending.event.body.time.0, pending.worker));
    assert_eq!(waiting.collect::<Vec<_>>(), [(2, Some(member(0)))]);
}

#[test]
fn the_oldest_events_are_evicted_when_256_mebibytes_wait() {
    let mut subject = Subject::new(1, 2);
    let message: model::Str = "x".repeat(1 << 20).into();
    let large = |at| {
        let mut large = Event::clone(&event("a", at));
        Arc::make_mut(&mut large.body).message = message.clone();
        Arc::new(large)
    };
    assert!((1..=300).all(|at| subject.add(&large(at), None)));
    let waiting: Vec<_> =
        subject.dedup.waiting().map(|pending| pending.event.body.time.0).collect();
    let evicted = subject.dedup.counters().overflowed as i64;
    assert!((44..=44 + 9).contains(&evicted), "{evicted}");
    assert_eq!(waiting, (evicted + 1..=300).collect::<Vec<_>>());
    assert!(!subject.add(&large(300), None), "it is waiting already");
}
