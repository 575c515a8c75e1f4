//! How often a task has been behind, and why.

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use model::Str;

use crate::Instant;
use crate::timing::{GRACE, MAX_COPY_BACK_OFF};

/// A task that falls behind again within this time has never really caught up.
const SAME_EPISODE: Duration = Duration::from_mins(1);
/// This many episodes within [`REMEMBERED`] are a problem.
const TOO_OFTEN: usize = 3;
const REMEMBERED: Duration = Duration::from_hours(1);

/// The reason why a task is behind.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// Another member got a write to this database, and this one did not.
    MissedWrite(Str),
    /// InfluxDB may have writes to this database that came to no member.
    Gap(Str),
    /// The process did not run for too long to make up for it.
    Stall,
    /// No other member answered for a while.
    CutOff,
    /// The queue of the task was full.
    DroppedPoints,
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MissedWrite(database) => {
                write!(
                    f,
                    "writes to database {database:?} reached other members, but arrived here \
                     late or not at all"
                )
            }
            Self::Gap(database) => {
                write!(
                    f,
                    "writes to database {database:?} did not reach any member and are being read \
                     from InfluxDB"
                )
            }
            Self::Stall => f.write_str("this member stalled"),
            Self::CutOff => f.write_str("this member was isolated from the other members"),
            Self::DroppedPoints => f.write_str("this member dropped points from a full queue"),
        }
    }
}

/// The recent times at which a task fell behind.
#[derive(Clone, Debug, Default)]
pub struct Lag {
    /// `None` if the task has never fallen behind.
    falls: Option<Box<Falls>>,
    /// The wait after the last copy. It doubles with each copy in one episode.
    copy_back_off: Duration,
    /// The next copy starts no earlier than this.
    pub(crate) copy_after: Instant,
}

#[derive(Clone, Debug)]
struct Falls {
    /// The beginnings of the latest episodes, oldest first.
    episodes: VecDeque<Instant>,
    last: Instant,
    cause: Cause,
}

impl Lag {
    pub(crate) fn fell_behind(&mut self, now: Instant, cause: Cause) {
        let is_new = self.falls.as_ref().is_none_or(|falls| falls.last + SAME_EPISODE < now);
        let mut episodes = self.falls.take().map_or_default(|falls| falls.episodes);
        if is_new {
            self.copy_back_off = Duration::ZERO;
            if episodes.len() == TOO_OFTEN {
                episodes.pop_front();
            }
            episodes.push_back(now);
        }
        self.falls = Some(Box::new(Falls { episodes, last: now, cause }));
    }

    pub(crate) fn copied(&mut self, now: Instant) {
        self.copy_back_off = (2 * self.copy_back_off).clamp(GRACE, MAX_COPY_BACK_OFF);
        self.copy_after = now + self.copy_back_off;
    }

    /// The latest cause, if the task has kept falling behind for over a minute, or does so again
    /// and again. That is over when it has kept up for twice its usual time between episodes.
    pub fn lasting_cause(&self, now: Instant) -> Option<&Cause> {
        let Falls { episodes, last, cause } = self.falls.as_deref()?;
        let began = *episodes.back()?;
        let is_long = began + SAME_EPISODE < *last && now < *last + SAME_EPISODE;
        let is_frequent = episodes.len() == TOO_OFTEN
            && now < episodes[0] + REMEMBERED
            && now < *last + began.since(episodes[0]);
        (is_long || is_frequent).then_some(cause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn being_behind_is_a_problem_if_it_lasts_or_repeats() {
        let cases: [(&[u64], u64, bool); 9] = [
            (&[], 0, false),
            (&[0, 30, 59], 70, false),
            (&[0, 30, 61], 70, true),
            (&[0, 30, 61], 125, false),
            (&[0, 600], 700, false),
            (&[0, 600, 1200], 2300, true),
            (&[0, 600, 1200], 2500, false),
            (&[0, 70, 140], 300, false),
            (&[0, 1500, 3000], 3700, false),
        ];
        for (falls, now, is_problem) in cases {
            let mut lag = Lag::default();
            for at in falls {
                lag.fell_behind(Instant::START + Duration::from_secs(*at), Cause::Stall);
            }
            let found = lag.lasting_cause(Instant::START + Duration::from_secs(now));
            assert_eq!(found.is_some(), is_problem, "{falls:?} at {now}");
        }
    }
}
