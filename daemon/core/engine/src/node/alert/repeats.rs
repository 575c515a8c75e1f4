//! Tells a sensor that reports changes from a log or a host, by how its points repeat their level.
//!
//! The last point of such a sensor holds until the next one. That of a log was a single event, and
//! that of a host was a sample. Both repeat their levels all the time, above all the healthy one. A
//! sensor does so only in its heartbeats, or once after a retransmission or a reconnect.

use alert::Level;
use model::{Duration, Str, Time, Value};
use tick::ast::{BinaryOp, Expr, ExprKind};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::pending::seconds;
use crate::message::PointView;
use crate::snapshot::codec::codec;
use crate::source::{Description, MISSED_REPORTS};

/// Repeats at a shorter interval than this, in seconds, are samples rather than heartbeats.
const MIN_HEARTBEAT: u32 = 300;

/// A repeat that comes later than this is no retransmission.
const MAX_RETRANSMISSION: Duration = Duration::from_secs(4);

/// A heartbeat may be off by its interval divided by this.
const JITTER_DIVISOR: u32 = 50;

/// The same for a sensor with states, which a log hardly resembles. Battery devices are that uneven.
const STATE_JITTER_DIVISOR: u32 = 5;

/// What a point adds to the [doubt](Repeats::doubt). The first repeat after a change adds nothing.
const HEALTHY_REPEAT: i8 = 2;
const OTHER_REPEAT: i8 = 1;
const CHANGE: i8 = -1;

/// It takes two repeats to recognise a heartbeat, and this makes up for them.
const HEARTBEAT: i8 = -2 * HEALTHY_REPEAT;

/// The doubt of a proven sensor. Any other alert is also judged by the other alerts of its node.
const MIN_DOUBT: i8 = -2;

/// Bounds the number of changes that it takes to count as a sensor again.
const MAX_DOUBT: i8 = 8;

/// The repeats of one alert. Its times are seconds since 1970, to save memory.
#[derive(Clone, Copy, Default)]
pub(crate) struct Repeats {
    /// The time of the last repeat, or zero.
    pub(crate) last: u32,
    /// The time between the last two repeats.
    pub(crate) interval: u32,
    /// True if the repeats have come at that interval more than once.
    pub(crate) has_heartbeat: bool,
    /// True if the last change came at the time of a heartbeat, as that of a sample does.
    pub(crate) is_on_schedule: bool,
    /// The number of the level that the last point has had.
    pub(crate) level: u8,
    /// The number of points that have had that level in a row, without heartbeats. It saturates.
    pub(crate) points: u8,
    /// Positive if repeats outweigh changes and heartbeats, as they do in a log.
    pub(crate) doubt: i8,
    /// The [state](state_of) of the last point.
    pub(crate) state: u16,
}

codec!(
    #[versioned]
    Repeats { last, interval, has_heartbeat, is_on_schedule, level, points, doubt, state }
);

/// What the alerts of a node have turned out to be, including those that are gone. Each has one
/// vote, however many points it has.
#[derive(Clone, Copy, Default)]
pub(crate) struct SharedRepeats {
    pub(crate) logs: u32,
    pub(crate) sensors: u32,
    /// True if any alert has ever repeated its level.
    pub(crate) has_repeats: bool,
}

codec!(
    #[versioned]
    SharedRepeats { logs, sensors, has_repeats }
);

impl SharedRepeats {
    /// The count that includes an alert with this doubt.
    fn votes_mut(&mut self, doubt: i8) -> Option<&mut u32> {
        match doubt {
            1.. => Some(&mut self.logs),
            MIN_DOUBT => Some(&mut self.sensors),
            _ => None,
        }
    }

    fn move_vote(&mut self, from: i8, to: i8) {
        if let Some(votes) = self.votes_mut(from) {
            *votes = votes.saturating_sub(1);
        }
        if let Some(votes) = self.votes_mut(to) {
            *votes = votes.saturating_add(1);
        }
    }

    /// A single log is no majority, because it may be a chatty sensor.
    fn are_logs(self) -> bool {
        self.logs.saturating_sub(self.sensors) > 1
    }

    fn are_sensors(self) -> bool {
        self.sensors >= self.logs.max(1)
    }
}

impl Repeats {
    /// True if a point with this level is a change.
    pub(super) fn differs(&self, level: Level) -> bool {
        self.level != level as u8
    }

    /// Records the level that the conditions have given to a point, and its state.
    pub(in crate::node) fn add(
        &mut self,
        level: Level,
        state: u16,
        time: Time,
        shared: &mut SharedRepeats,
    ) {
        let time = seconds(time.0);
        let weight = if self.points == 0 {
            self.points = 1;
            0
        } else if self.differs(level) {
            self.add_change(time)
        } else if self.state != state {
            // A pump that goes from `idle` to `running` repeats nothing. A log may do that, too.
            self.points = 1;
            0
        } else {
            shared.has_repeats = true;
            self.add_repeat(level, time)
        };
        let doubt = self.doubt.saturating_add(weight).clamp(MIN_DOUBT, MAX_DOUBT);
        if doubt != self.doubt {
            shared.move_vote(self.doubt, doubt);
            self.doubt = doubt;
        }
        self.level = level as u8;
        self.state = state;
    }

    /// Returns what the change adds to the doubt.
    fn add_change(&mut self, time: u32) -> i8 {
        let gap = time.saturating_sub(self.last);
        let jitter = self.interval / JITTER_DIVISOR;
        self.is_on_schedule =
            self.has_heartbeat && (gap.saturating_add(jitter) % self.interval.max(1)) <= 2 * jitter;
        self.points = 1;
        CHANGE
    }

    /// Returns what the repeat adds to the doubt.
    fn add_repeat(&mut self, level: Level, time: u32) -> i8 {
        let gap = time.saturating_sub(self.last);
        let divisor = if self.state == 0 { JITTER_DIVISOR } else { STATE_JITTER_DIVISOR };
        if self.interval >= MIN_HEARTBEAT && gap.abs_diff(self.interval) <= self.interval / divisor
        {
            if !self.has_heartbeat {
                // The repeats so far were heartbeats, too.
                self.points = 1;
            }
            self.last = time;
            self.has_heartbeat = true;
            return HEARTBEAT;
        }
        if self.has_heartbeat && gap > self.interval {
            // The heartbeat was lost, or the sensor has restarted its timer at a change.
            self.last = time;
            return 0;
        }

        let is_first = self.points == 1;
        self.points = self.points.saturating_add(1);
        // A retransmission doesn't interrupt the heartbeat.
        if !(self.has_heartbeat && is_first) {
            self.last = time;
            self.has_heartbeat = false;
            self.interval = gap;
        }
        match level {
            _ if is_first => 0,
            Level::Ok => HEALTHY_REPEAT,
            _ => OTHER_REPEAT,
        }
    }

    /// True if the last level holds until the next point.
    pub(in crate::node) fn holds(&self, shared: SharedRepeats, source: Description<'_>) -> bool {
        // Regular steps prove nothing without repeats, and are expected with a heartbeat. A series
        // with too few steps goes by those of the others, and so by their repeats.
        let is_host = if source.own.cadence().is_sampled() || source.whole.cadence().is_sampled() {
            self.last != 0
        } else if self.last != 0 && !source.own.cadence().has_two_steps() {
            // Two equal points are the first samples of a host, unless one is a retransmission.
            let is_slow = source.own.cadence().usual_step() > MAX_RETRANSMISSION;
            (is_slow || source.is_sampled) && !shared.are_sensors()
        } else {
            source.is_sampled && shared.has_repeats && !shared.are_sensors()
        };
        self.is_undoubted(shared) && !self.is_on_schedule && (self.has_heartbeat || !is_host)
    }

    /// True if the last level is still valid after this silence. It isn't for a log, or for a series
    /// that is overdue.
    pub(super) fn is_valid_after(&self, silence: Duration, shared: SharedRepeats) -> bool {
        let limit = Duration::from_secs(MISSED_REPORTS * i64::from(self.interval));
        self.is_undoubted(shared) && (!self.has_heartbeat || silence <= limit)
    }

    fn is_undoubted(&self, shared: SharedRepeats) -> bool {
        self.doubt == MIN_DOUBT || (self.doubt <= 0 && !shared.are_logs())
    }
}

/// True if a condition takes its values for [states](state_of).
pub(in crate::node) fn tests_only_equality(condition: &Expr) -> bool {
    use BinaryOp::{And, Equal, Match, NotEqual, NotMatch, Or};
    condition.walk().all(|part| match &part.kind {
        ExprKind::Binary { op, .. } => matches!(op, And | Or | Equal | NotEqual | Match | NotMatch),
        kind => !matches!(kind, ExprKind::Call(_)),
    })
}

/// A hash of the point's values with these names, which stand for states such as `idle` and
/// `fault`. It's zero for measurements, sentences and paths, which differ all the time in a log,
/// too.
pub(in crate::node) fn state_of(names: &[Str], point: PointView<'_>) -> u16 {
    let values = names.iter().filter_map(|name| point.fields.get(name));
    let hash = values.fold(0, |seed, value| match value {
        Value::Str(text) if text.contains('/') || text.matches(' ').count() > 1 => seed,
        Value::Str(text) => xxh3_64_with_seed(text.as_bytes(), seed),
        Value::Bool(flag) => xxh3_64_with_seed(&[u8::from(*flag)], seed),
        number => xxh3_64_with_seed(&number.as_float().unwrap_or(0.0).to_le_bytes(), seed),
    });
    hash as u16
}
