//! Gives each write to a task as it arrives.

use engine::{Settings, SnapshotOrigin, SnapshotTimes, Task};
use model::Time;

use super::rules::{Run, Script};
use super::samples::{Source, wall};
use crate::tests::dbrp;
use crate::tests::standalone::Nowhere;

/// After this many writes, the task is replaced by a copy, as on another member.
const WRITES_PER_COPY: usize = 50;

pub(super) fn run(source: &Source, script: Script) -> Run<'_> {
    let plan = script.plan(source);
    let settings = Settings::new("t".into(), vec![dbrp("d")]);
    let start = || Task::start(&plan, &settings).expect("it needs no configuration");
    let mut task = start();
    let mut run = Run::new(source, script, 0);
    let writes = source.points(script.extra_wait());
    let mut clock = wall(*writes.keys().next().expect("a write"));

    for (number, (arrival, points)) in (1..).zip(writes) {
        while let Some(due) = task.poll_timeout().filter(|due| *due <= wall(arrival)) {
            clock = clock.max(due);
            task.handle_timeout(clock, &Nowhere);
            collect(&mut task, clock, &mut run);
        }

        clock = wall(arrival);
        run.ask(&task, clock);
        let mut points = points.into();
        task.prepare_write(clock, &mut points);
        task.handle_points(clock, &points, &Nowhere);
        collect(&mut task, clock, &mut run);

        if number % WRITES_PER_COPY == 0 {
            let times =
                SnapshotTimes { gap: (clock, clock), taken: clock, saved: clock, enabled: clock };
            let copy = start().restore(&task.snapshot(times).encode(), SnapshotOrigin::Peer, clock);
            let mut old = std::mem::replace(&mut task, copy.expect("its own snapshot"));
            task.keep_dropped(&mut old);
        }
    }
    run
}

fn collect(task: &mut Task, now: Time, run: &mut Run) {
    while let Some(effect) = task.poll_effect() {
        run.note_effect(now, effect);
    }
}
