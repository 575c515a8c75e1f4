//! Chooses what is sent next of the events of one alert that wait for one handler, some of them
//! under a silence.

use std::sync::Arc;
use std::time::Duration;

use alert::{Event, Level, Position, Reading};

/// An event that is recovering when its silence ends is dropped after this time. Usually the end of
/// its alert replaces it long before, but the handler's `match` may reject that.
const MAX_RECOVERY: Duration = Duration::from_hours(7 * 24);

/// The event to send next.
#[derive(Clone, Debug, PartialEq)]
pub struct Release {
    pub event: Arc<Event>,
    pub reason: ReleaseReason,
    /// Events under the silence that will never be sent, and need not be kept.
    pub superseded: Vec<Position>,
}

/// Times are monotonic, and may be in the past.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReleaseReason {
    /// No silence holds the event back.
    NotSilenced,
    /// The event ends an alert that the receiver has. Silences do not hold such recoveries back.
    Recovery,
    /// The event is the newest under a silence, which ends at this time.
    SilenceEnds(Duration),
    /// Like `SilenceEnds`, but the receiver already has the event's level, so nothing is sent.
    LevelUnchanged(Duration),
    /// Like `SilenceEnds`, but the event's condition is no longer true. Unless it becomes true
    /// again, the event is dropped at this time.
    Recovering(Duration),
}

/// Chooses the oldest event, but silenced events collapse into the newest of them. That one then
/// changes the level that the receiver saw last. An event that is not silenced overtakes those that
/// still are. One that is recovering stays silenced, and so does the event that follows it.
///
/// `events` are oldest first, each with the end of its silence (see
/// [`Silences::end_for`](crate::Silences::end_for)). Returns `None` if there are none.
pub fn release<'a>(
    now: Duration,
    events: impl Iterator<Item = (&'a Arc<Event>, Option<Duration>)>,
) -> Option<Release> {
    let mut silenced: Vec<(&Arc<Event>, Duration)> = Vec::new();
    let mut unsilenced = None;
    for (event, silence_end) in events {
        let overdue =
            silenced.last().filter(|(last, end)| *end <= now && last.body.is_recovering());
        let Some(end) = silence_end.or(overdue.map(|(_, end)| *end)) else {
            unsilenced = Some(event);
            break;
        };
        silenced.push((event, end));
    }
    // Two silenced events must be kept: the first, whose `previous` is the level that the receiver
    // has, and the last, which has the alert's current level.
    let still_silenced = silenced.iter().take_while(|(_, end)| *end > now).count();
    let between = silenced.iter().take(still_silenced.saturating_sub(1)).skip(1);
    let superseded = between.map(|(event, _)| event.body.position).collect();

    let newest = silenced.last().filter(|(_, end)| *end <= now || unsilenced.is_none());
    let Some(&(newest, end)) = newest else {
        let event = Arc::clone(unsilenced?);
        return Some(Release { event, reason: ReleaseReason::NotSilenced, superseded });
    };
    let (oldest, _) = silenced[0];
    let last_sent = oldest.previous;
    let mut event = newest.with_current_text();
    if event.previous != last_sent {
        Arc::make_mut(&mut event).previous = last_sent;
    }
    let reason = if event.changed() && event.body.level == Level::Ok {
        ReleaseReason::Recovery
    } else if event.body.is_recovering() && event.body.level > last_sent {
        ReleaseReason::Recovering(end.saturating_add(MAX_RECOVERY))
    } else if event.changed() {
        ReleaseReason::SilenceEnds(end)
    } else {
        ReleaseReason::LevelUnchanged(end)
    };
    Some(Release { event, reason, superseded })
}

/// The last event in a queue with a newer reading, if it is still held back. An event that is due
/// keeps the text that made it due, however long its delivery takes.
pub fn refresh_held(event: &Event, is_silenced: bool, reading: &Arc<Reading>) -> Option<Event> {
    let body = &event.body;
    let is_held = is_silenced || body.is_recovering();
    let applies =
        body.level != Level::Ok && reading.level <= body.level && body.time <= reading.time;
    (is_held && applies).then(|| event.with_reading(Arc::clone(reading)))
}

#[cfg(test)]
mod tests {
    use alert::Level::{Critical, Ok, Warning};
    use alert::sample;

    use super::ReleaseReason::{LevelUnchanged, NotSilenced, Recovery, SilenceEnds};
    use super::*;

    const NOW: Duration = Duration::from_secs(100);
    const PAST: Duration = Duration::from_secs(90);
    const LATER: Duration = Duration::from_secs(110);

    /// The receiver has the level `sent`. Events are numbered from 1. Returns the number and the
    /// previous level of the released one, the reason, and the numbers of the superseded ones.
    fn check(
        sent: Level,
        waiting: &[(Level, Option<Duration>)],
    ) -> (i64, Level, ReleaseReason, Vec<i64>) {
        let mut previous = sent;
        let mut events = Vec::new();
        for (number, &(level, end)) in (1..).zip(waiting) {
            events.push((
                Arc::new(Event { previous, ..sample::event("t", "a", level, number) }),
                end,
            ));
            previous = level;
        }
        let released =
            release(NOW, events.iter().map(|(event, end)| (event, *end))).expect("events wait");
        let number = |position: &Position| position.time.0 / 1_000_000_000;
        let superseded = released.superseded.iter().map(number).collect();
        (
            number(&released.event.body.position),
            released.event.previous,
            released.reason,
            superseded,
        )
    }

    #[test]
    fn the_newest_silenced_event_is_sent_unless_the_receiver_has_its_level() {
        for (sent, levels, expect) in [
            (Ok, vec![Critical, Warning, Critical], (3, Ok, SilenceEnds(LATER), vec![2])),
            (Ok, vec![Critical, Ok], (2, Ok, LevelUnchanged(LATER), vec![])),
            (Critical, vec![Ok, Critical], (2, Critical, LevelUnchanged(LATER), vec![])),
            (Critical, vec![Critical, Ok], (2, Critical, Recovery, vec![])),
        ] {
            let waiting: Vec<_> = levels.iter().map(|level| (*level, Some(LATER))).collect();
            assert_eq!(check(sent, &waiting), expect, "{sent} {levels:?}");
        }
    }

    #[test]
    fn a_recovering_event_waits_for_its_condition_and_is_replaced_by_its_end() {
        let raised = sample::event("t", "a", Critical, 1);
        let read = |level, at| {
            let reading = sample::refresh("t", "a", Critical, level, at).body.reading.clone();
            reading.expect("a refresh has one")
        };
        let recovering = Arc::new(refresh_held(&raised, true, &read(Ok, 2)).expect("silenced"));
        let released = release(NOW, [(&recovering, Some(PAST))].into_iter()).expect("it waits");
        assert_eq!(released.reason, ReleaseReason::Recovering(PAST + MAX_RECOVERY));

        let ended = Arc::new(Event { previous: Critical, ..sample::event("t", "a", Ok, 3) });
        let both = [(&recovering, Some(PAST)), (&ended, None)];
        assert_eq!(release(NOW, both.into_iter()).expect("they wait").reason, LevelUnchanged(PAST));

        let back = Arc::new(refresh_held(&recovering, false, &read(Critical, 4)).expect("held"));
        let released = release(NOW, [(&back, Some(PAST))].into_iter()).expect("it waits");
        assert_eq!(released.reason, SilenceEnds(PAST));
        assert_eq!(&*released.event.body.message, "CRITICAL at 4");
        assert_eq!(refresh_held(&back, false, &read(Ok, 5)), None, "it is due, however briefly");
    }

    /// Events with the same id may have different tags, so a silence may match only some of them.
    #[test]
    fn an_event_that_is_not_silenced_waits_only_for_those_whose_silence_has_ended() {
        for (ends, expect) in [
            ([None, None], (1, Ok, NotSilenced, vec![])),
            ([None, Some(LATER)], (1, Ok, NotSilenced, vec![])),
            ([Some(LATER), None], (2, Warning, NotSilenced, vec![])),
            ([Some(PAST), None], (1, Ok, SilenceEnds(PAST), vec![])),
        ] {
            assert_eq!(check(Ok, &[(Warning, ends[0]), (Critical, ends[1])]), expect, "{ends:?}");
        }
    }
}
