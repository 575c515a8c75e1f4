//! Pending timers, ordered by due time, then by kind, then by submission.

use std::collections::BTreeSet;
use std::time::Duration;

use foca::Timer;

use crate::identity::Identity;

/// foca orders its timers by kind: for example, an indirect probe comes before the next probe.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimerTask {
    Detector(Timer<Identity>),
    Reconnect,
    PushPull,
    Housekeeping,
}

/// The set is bounded: it holds one timer of each periodic kind, one `RemoveDown` per member, and
/// at most one suspicion per probe period.
#[derive(Debug, Default)]
pub(crate) struct Timers {
    due: BTreeSet<(Duration, TimerTask, u64)>,
    submitted: u64,
}

impl Timers {
    pub(crate) fn submit(&mut self, at: Duration, task: TimerTask) {
        if let TimerTask::Detector(Timer::RemoveDown(new)) = &task {
            self.due.retain(|(_, task, _)| {
                !matches!(task, TimerTask::Detector(Timer::RemoveDown(old)) if old.id == new.id)
            });
        }
        self.submitted += 1;
        self.due.insert((at, task, self.submitted));
    }

    pub(crate) fn next_due(&self) -> Option<Duration> {
        self.due.first().map(|(at, ..)| *at)
    }

    /// Removes the first task if it is due.
    pub(crate) fn pop(&mut self, now: Duration) -> Option<TimerTask> {
        self.next_due().filter(|at| *at <= now)?;
        self.due.pop_first().map(|(_, task, _)| task)
    }
}

#[cfg(test)]
mod tests {
    use model::{BootGeneration, MemberId};
    use uuid::Uuid;

    use super::*;

    fn identity(id: u128, renewals: u32) -> Identity {
        let id = MemberId::from_uuid(Uuid::from_u128(id));
        Identity { id, boot: BootGeneration(1), renewals }
    }

    #[test]
    fn timers_run_by_due_time_then_kind_then_arrival() {
        let mut timers = Timers::default();
        let second = Duration::from_secs(1);
        timers.submit(second, TimerTask::Housekeeping);
        timers.submit(second, TimerTask::Detector(Timer::ProbeRandomMember(1)));
        timers.submit(second, TimerTask::Detector(Timer::ProbeRandomMember(2)));
        let probed_id = identity(1, 0);
        timers
            .submit(second, TimerTask::Detector(Timer::SendIndirectProbe { probed_id, token: 0 }));
        timers.submit(second / 2, TimerTask::PushPull);
        assert_eq!(timers.next_due(), Some(second / 2));
        assert!(timers.pop(second / 4).is_none());
        let order: Vec<_> = std::iter::from_fn(|| timers.pop(second)).collect();
        let expected = [
            TimerTask::PushPull,
            TimerTask::Detector(Timer::SendIndirectProbe { probed_id, token: 0 }),
            TimerTask::Detector(Timer::ProbeRandomMember(1)),
            TimerTask::Detector(Timer::ProbeRandomMember(2)),
            TimerTask::Housekeeping,
        ];
        assert_eq!(order, expected);
    }

    #[test]
    fn flapping_member_keeps_one_removal_timer() {
        let mut timers = Timers::default();
        for flap in 0..1000 {
            let at = Duration::from_secs(86_400 + u64::from(flap));
            timers.submit(at, TimerTask::Detector(Timer::RemoveDown(identity(1, flap))));
        }
        assert_eq!(timers.due.len(), 1);
        assert_eq!(timers.next_due(), Some(Duration::from_secs(86_400 + 999)));
    }
}
