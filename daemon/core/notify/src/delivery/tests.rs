//! Tests of order, backoff and timeouts.

use alert::Level;
use alert::sample::event;

use super::*;

fn name(handler: &str) -> HandlerName {
    HandlerName { topic: "t".into(), handler: handler.into() }
}

const fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

/// Without stagger, so that all possible attempts start at once.
fn limits() -> DeliveryLimits {
    DeliveryLimits {
        stagger: Duration::ZERO,
        ordered_stagger: Duration::ZERO,
        ..DeliveryLimits::default()
    }
}

/// The state machine and a clock.
struct World {
    machine: Delivery,
    now: Duration,
}

impl World {
    fn new(limits: DeliveryLimits) -> Self {
        Self { machine: Delivery::new(limits, 1), now: secs(10) }
    }

    /// Offers an event to handler h.
    fn offer(&mut self, key: u128, id: &str) {
        let event = Arc::new(event("t", id, Level::Info, key as i64));
        self.machine.offer(self.now, &name("h"), key, event, self.now, Persistence::Expiring);
    }

    fn start(&mut self) -> Vec<Attempt> {
        std::iter::from_fn(|| self.machine.poll_attempt()).collect()
    }

    fn keys(attempts: &[Attempt]) -> Vec<u128> {
        attempts.iter().map(|attempt| attempt.key).collect()
    }

    fn fail(&mut self, attempt: &Attempt) {
        let outcome = Outcome::Failed { retryable: true, text: "500".into() };
        self.machine.handle_outcome(self.now, attempt.token, outcome);
    }

    fn refuse(&mut self, attempt: &Attempt) {
        let outcome = Outcome::Failed { retryable: false, text: "400".into() };
        self.machine.handle_outcome(self.now, attempt.token, outcome);
    }

    fn deliver(&mut self, attempt: &Attempt) {
        self.machine.handle_outcome(self.now, attempt.token, Outcome::Delivered);
    }

    fn ends(&mut self) -> Vec<(u128, End)> {
        std::iter::from_fn(|| self.machine.poll_finished()).map(|f| (f.key, f.end)).collect()
    }

    /// Advances to the next timer.
    fn wait(&mut self) {
        self.now = self.machine.poll_timeout().expect("a timer");
        self.machine.handle_timeout(self.now);
    }

    fn counters(&self) -> DeliveryCounters {
        self.machine.counters().next().expect("a handler").1
    }
}

#[test]
fn first_attempts_start_in_order_and_one_at_a_time_per_id() {
    let mut w = World::new(limits());
    for (key, id) in [(1, "a"), (2, "b"), (3, "a"), (4, "c"), (5, "b")] {
        w.offer(key, id);
    }
    let first = w.start();
    assert_eq!(World::keys(&first), [1, 2, 4]);
    w.deliver(&first[1]);
    assert_eq!(World::keys(&w.start()), [5]);
    w.deliver(&first[0]);
    assert_eq!(World::keys(&w.start()), [3]);
    assert_eq!(w.ends(), [(2, End::Delivered), (1, End::Delivered)]);
}

#[test]
fn a_bounded_number_of_first_attempts_runs_at_a_time() {
    let mut w = World::new(limits());
    for key in 0..50 {
        w.offer(key, &format!("id{key}"));
    }
    let running = w.start();
    assert_eq!(World::keys(&running), (0..32).collect::<Vec<_>>());
    w.deliver(&running[3]);
    assert_eq!(World::keys(&w.start()), [32]);
    w.machine.set_parallel(&name("h"), 1);
    w.deliver(&running[0]);
    assert!(w.start().is_empty());
}

/// The maximum number of concurrent attempts, if events are always waiting and each attempt takes
/// `answer` ms.
fn most_running(answer: u64, millis: u64) -> usize {
    let mut w = World::new(DeliveryLimits::default());
    for key in 0..3_000 {
        w.offer(key, &format!("id{key}"));
    }
    let mut running = VecDeque::new();
    let mut most = 0;
    let end = w.now + Duration::from_millis(millis);
    while w.now < end {
        running.extend(w.start().into_iter().map(|attempt| (w.now, attempt)));
        most = most.max(running.len());
        w.now += Duration::from_micros(500);
        w.machine.handle_timeout(w.now);
        while let Some((started, attempt)) = running.pop_front() {
            if w.now < started + Duration::from_millis(answer) {
                running.push_front((started, attempt));
                break;
            }
            w.deliver(&attempt);
        }
    }
    most
}

#[test]
fn a_quick_receiver_gets_one_after_the_other_a_slow_one_ever_more_at_a_time() {
    assert_eq!(most_running(1, 200), 1);
    assert_eq!(most_running(5, 200), DeliveryLimits::PARALLEL);
}

#[test]
fn while_attempts_run_the_next_one_starts_after_an_end_or_a_short_stagger() {
    let mut w = World::new(DeliveryLimits::default());
    for key in 0..20 {
        w.offer(key, &format!("id{key}"));
    }
    let mut running = w.start();
    assert_eq!(World::keys(&running), [0]);
    assert_eq!(w.machine.poll_timeout(), Some(w.now + Duration::from_millis(2)));
    w.wait();
    running.extend(w.start());
    assert_eq!(World::keys(&running), [0, 1], "one hangs, the other goes on");
    w.deliver(&running[1]);
    running.extend(w.start());
    assert_eq!(World::keys(&running[2..]), [2]);
    w.deliver(&running[0]);
    w.deliver(&running[2]);
    assert_eq!(World::keys(&w.start()), [3], "nothing runs any more");
    w.wait();
    assert_eq!(World::keys(&w.start()), [4]);
}

#[test]
fn while_few_events_wait_the_next_one_starts_after_an_end_or_the_ordered_stagger() {
    let mut w = World::new(DeliveryLimits::default());
    for key in 0..4 {
        w.offer(key, &format!("id{key}"));
    }
    let started = w.now;
    let mut running = w.start();
    assert_eq!(World::keys(&running), [0]);
    w.now = started + Duration::from_millis(30);
    w.machine.handle_timeout(w.now);
    assert!(w.start().is_empty(), "the receiver may still keep the order");
    w.wait();
    assert_eq!(w.now, started + Duration::from_millis(50));
    running.extend(w.start());
    assert_eq!(World::keys(&running), [0, 1], "the first one hangs");
    w.deliver(&running[1]);
    assert_eq!(World::keys(&w.start()), [2]);
    for key in 4..30 {
        w.offer(key, &format!("id{key}"));
    }
    w.now += Duration::from_millis(3);
    w.machine.handle_timeout(w.now);
    assert_eq!(World::keys(&w.start()), [3], "many wait: pace goes before order");
}

#[test]
fn a_failing_event_delays_only_its_own_id() {
    let mut w = World::new(limits());
    for (key, id) in [(1, "bad"), (2, "bad"), (3, "good")] {
        w.offer(key, id);
    }
    let first = w.start();
    w.fail(&first[0]);
    w.deliver(&first[1]);
    assert!(w.start().is_empty(), "the id waits for its first event");
    w.wait();
    let again = w.start();
    assert_eq!((World::keys(&again), again[0].number), (vec![1], 2));
    w.deliver(&again[0]);
    assert_eq!(World::keys(&w.start()), [2]);
    assert_eq!(w.counters().retries, 1);
}

#[test]
fn retries_do_not_take_the_places_of_first_attempts() {
    let mut w = World::new(limits());
    for key in 0..8 {
        w.offer(key, &format!("bad{key}"));
    }
    for attempt in w.start() {
        w.fail(&attempt);
    }
    w.now += secs(5);
    w.machine.handle_timeout(w.now);
    assert_eq!(w.start().len(), 8, "all retries hang now");
    w.offer(100, "good");
    assert_eq!(World::keys(&w.start()), [100]);
}

#[test]
fn the_last_error_is_known_until_an_event_is_delivered() {
    let mut w = World::new(limits());
    let mut errors = Vec::new();
    for (key, ends) in
        [(1, World::refuse as fn(&mut World, &Attempt)), (2, World::deliver), (3, World::fail)]
    {
        w.offer(key, &key.to_string());
        let attempt = w.start().remove(0);
        ends(&mut w, &attempt);
        errors.push(w.counters().last_error);
    }
    assert_eq!(errors, [Some("400".to_owned()), None, Some("500".to_owned())]);
}

#[test]
fn a_final_failure_ends_at_once() {
    let mut w = World::new(limits());
    w.offer(1, "a");
    w.offer(2, "a");
    let attempt = w.start().remove(0);
    w.refuse(&attempt);
    assert_eq!(w.ends(), [(1, End::Refused("400".into()))]);
    assert_eq!(World::keys(&w.start()), [2]);
}

#[test]
fn backoffs_grow_to_the_limit_and_keep_at_least_half() {
    for (attempt, full) in [(1, 500), (2, 1000), (5, 8000), (8, 60_000), (40, 60_000)] {
        let delay = backoff(attempt, 7).as_millis();
        assert!((full / 2..=full).contains(&delay), "{attempt}: {delay}");
    }
}

#[test]
fn a_busy_receiver_is_left_alone_for_as_long_as_it_says() {
    let next = |w: &mut World| loop {
        match w.start().pop() {
            Some(attempt) => return attempt,
            None => w.wait(),
        }
    };
    for (failures, delay) in [(0, secs(120)), (7, secs(4))] {
        let mut w = World::new(limits());
        w.offer(1, "a");
        for _ in 0..failures {
            let attempt = next(&mut w);
            w.fail(&attempt);
        }
        let attempt = next(&mut w);
        let began = w.now;
        let busy = Outcome::Busy { after: delay, text: "429".into() };
        w.machine.handle_outcome(w.now, attempt.token, busy);
        next(&mut w);
        assert_eq!(w.now.saturating_sub(began), delay);
    }
}

#[test]
fn an_event_is_given_up_after_the_timeout_and_the_next_one_comes() {
    let limits = DeliveryLimits { timeout: secs(60), ..limits() };
    let mut w = World::new(limits);
    w.offer(1, "a");
    w.now += secs(30);
    w.offer(2, "a");
    let mut attempts = 0;
    while w.counters().given_up == 0 {
        for attempt in w.start() {
            assert_eq!(attempt.key, 1);
            attempts += 1;
            w.fail(&attempt);
        }
        w.wait();
    }
    assert_eq!(w.now, secs(70));
    assert!((5..20).contains(&attempts), "{attempts}");
    assert_eq!(w.ends(), [(1, End::GivenUp("500".into()))]);
    assert_eq!(World::keys(&w.start()), [2]);
    w.now += secs(60);
    w.machine.handle_timeout(w.now);
    assert!(w.ends().is_empty(), "a running attempt is judged when it ends");
    assert_eq!(w.machine.poll_timeout(), None);
}

#[test]
fn an_event_behind_a_hanging_attempt_is_given_up_in_time() {
    let limits = DeliveryLimits { timeout: secs(60), ..limits() };
    let mut w = World::new(limits);
    w.offer(1, "a");
    w.offer(2, "a");
    let hanging = w.start().remove(0);
    w.wait();
    assert_eq!(w.now, secs(70));
    let text = "not attempted within the delivery timeout".to_owned();
    assert_eq!(w.ends(), [(2, End::GivenUp(text))]);
    w.fail(&hanging);
    assert_eq!(w.ends(), [(1, End::GivenUp("500".into()))]);
}

#[test]
fn an_event_refused_while_it_is_cancelled_ends_as_refused() {
    let mut w = World::new(limits());
    w.offer(1, "a");
    let running = w.start();
    assert!(w.machine.cancel(&name("h"), 1), "it runs");
    w.refuse(&running[0]);
    assert_eq!(w.ends(), [(1, End::Refused("400".into()))]);
}

#[test]
fn an_event_that_has_waited_elsewhere_for_long_is_tried_once_and_then_given_up() {
    let mut w = World::new(limits());
    w.now = limits().timeout * 3;
    let event = Arc::new(event("t", "a", Level::Info, 1));
    w.machine.offer(w.now, &name("h"), 1, event, limits().timeout, Persistence::Expiring);
    let running = w.start();
    assert_eq!(World::keys(&running), [1], "it may arrive");
    w.fail(&running[0]);
    assert_eq!(w.ends(), [(1, End::GivenUp("500".into()))]);
}

#[test]
fn an_event_is_postponed_when_retries_are_of_no_use() {
    use Persistence::{OneAttempt, Retried};
    let refusal = Outcome::Unavailable { text: "404".into() };
    let failure = Outcome::Failed { retryable: true, text: "503".into() };
    let busy = Outcome::Busy { after: secs(1), text: "429".into() };
    for (persistence, waited, outcome, expect) in [
        (Retried, 0, &refusal, Some(true)),
        (Retried, 299, &failure, None),
        (Retried, 300, &failure, Some(false)),
        (Retried, 300, &busy, None),
        (Retried, 3_600, &busy, Some(false)),
        (OneAttempt, 0, &failure, Some(false)),
    ] {
        let mut w = World::new(limits());
        let event = Arc::new(event("t", "a", Level::Info, 1));
        w.machine.offer(secs(waited), &name("h"), 1, event, secs(0), persistence);
        let attempt = w.start().remove(0);
        let retry = w.machine.handle_outcome(secs(waited), attempt.token, outcome.clone());
        let expect = Vec::from_iter(expect.map(|is_refusal| (1, End::Postponed { is_refusal })));
        assert_eq!((retry.is_some(), w.ends()), (true, expect), "{waited} {outcome:?}");
    }
}

#[test]
fn a_cancelled_event_is_not_attempted_again() {
    let mut w = World::new(limits());
    for (key, id) in [(1, "a"), (2, "a"), (3, "b"), (4, "b")] {
        w.offer(key, id);
    }
    let running = w.start();
    assert!(w.machine.cancel(&name("h"), 2), "it waits");
    assert!(w.machine.cancel(&name("h"), 1), "it runs");
    assert!(w.machine.cancel(&name("h"), 3), "it runs");
    assert!(!w.machine.cancel(&name("h"), 9));
    assert!(!w.machine.cancel(&name("x"), 1));
    w.fail(&running[0]);
    w.deliver(&running[1]);
    assert_eq!(w.ends(), [(2, End::Cancelled), (1, End::Cancelled), (3, End::Delivered)]);
    assert_eq!(World::keys(&w.start()), [4]);
}

#[test]
fn a_key_that_is_already_pending_is_ignored() {
    let mut w = World::new(limits());
    for key in [1, 2, 2] {
        w.offer(key, "a");
    }
    assert_eq!(w.counters().pending, 2);
}

#[test]
fn events_of_a_removed_handler_are_cancelled() {
    let mut w = World::new(limits());
    for handler in ["x", "y"] {
        for key in 0..3 {
            let event = Arc::new(event("t", &format!("id{key}"), Level::Info, 1));
            w.machine.offer(w.now, &name(handler), key, event, w.now, Persistence::Retried);
        }
    }
    let running = w.start();
    w.machine.remove_handler(&name("x"));
    assert_eq!(w.ends().len(), 3);
    assert_eq!(w.machine.running(), 3);
    for attempt in &running {
        w.deliver(attempt);
    }
    assert_eq!(w.ends().len(), 3, "outcomes of the removed handler are ignored");
    assert_eq!(w.machine.running(), 0);
}

/// For any outcomes: the order per id is kept, every event ends once, and nothing remains.
#[test]
fn any_mix_of_outcomes_keeps_the_order_per_id_and_ends_every_event() {
    for seed in 0..200u64 {
        let mut random = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
        let mut next = |n: u64| {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            random % n
        };
        let limits = DeliveryLimits { timeout: secs(100), ..limits() };
        let mut w = World::new(limits);
        let mut running: Vec<Attempt> = Vec::new();
        let mut ended: Vec<Finished> = Vec::new();
        let mut offered = 0u128;
        for step in 0..2000 {
            if step < 300 && next(3) == 0 {
                offered += 1;
                w.offer(offered, &format!("id{}", next(5)));
            }
            running.extend(w.start());
            if !running.is_empty() && next(2) == 0 {
                let attempt = running.swap_remove(next(running.len() as u64) as usize);
                let outcome = match next(4) {
                    0 => Outcome::Failed { retryable: false, text: "no".into() },
                    1 | 2 => Outcome::Failed { retryable: true, text: "later".into() },
                    _ => Outcome::Delivered,
                };
                w.machine.handle_outcome(w.now, attempt.token, outcome);
            }
            w.now += Duration::from_millis(next(2000));
            w.machine.handle_timeout(w.now);
            ended.extend(std::iter::from_fn(|| w.machine.poll_finished()));
            for attempt in &running {
                let same = running.iter().filter(|a| a.event.body.id == attempt.event.body.id);
                assert_eq!(same.count(), 1, "seed {seed}: two attempts of one id");
            }
        }
        assert_eq!(ended.len() as u128, offered, "seed {seed}");
        let delivered = |id: &str| {
            let deliveries =
                ended.iter().filter(|f| &*f.event.body.id == id && f.end == End::Delivered);
            deliveries.map(|f| f.key).collect::<Vec<_>>()
        };
        for id in 0..5 {
            assert!(delivered(&format!("id{id}")).is_sorted(), "seed {seed}: order of id{id}");
        }
        assert_eq!(w.machine.running() + w.counters().pending, 0, "seed {seed}");
    }
}

/// Measures the cost of a delivery. Run it under `valgrind --tool=cachegrind` with two sizes.
fn pace(number: u128) {
    let mut machine = Delivery::new(DeliveryLimits::default(), 1);
    let events: Vec<_> =
        (0..100).map(|i| Arc::new(event("t", &format!("id{i}"), Level::Info, i))).collect();
    for key in 0..number {
        let event = Arc::clone(&events[(key % 100) as usize]);
        let now = Duration::from_micros(key as u64);
        machine.offer(now, &name("h"), key, event, now, Persistence::Retried);
        while let Some(attempt) = machine.poll_attempt() {
            machine.handle_outcome(secs(1), attempt.token, Outcome::Delivered);
        }
        assert!(machine.poll_finished().is_some());
    }
}

#[test]
#[ignore = "a measurement"]
fn deliver_20k() {
    pace(20_000);
}

#[test]
#[ignore = "a measurement"]
fn deliver_40k() {
    pace(40_000);
}
