//! The phases of a task on one member, and all transitions between them.
//!
//! ```text
//! Starting ──copy────────────────────────────▶ Running ──has missed points──▶ Behind
//!    │                                          ▲   ▲─────────────copy──────────┤
//!    └─no copy─▶ Loading ──────▶ Catching up ───┘                               │
//!                                    ▲───────────no member is better────────────┘
//! any phase ─▶ Stopping
//! ```

use engine::SnapshotOrigin;
use member::{Confirmation, Now};
use rpc::LogPosition;

use super::catching_up::CatchingUp;
use super::{Output, Replica, Stop};
use crate::state_search::Search;
use crate::timing::GRACE;
use crate::{Cause, Instant, State, WriteLog};

pub(super) enum Phase {
    /// The task looks for a member that has its state.
    Starting {
        search: Box<Search>,
        /// True if the task meanwhile has the state of its previous version.
        has_inherited: bool,
    },
    /// No member has a state, so the task waits for the one from the disk.
    Loading,
    /// The task reads the past that its own state lacks from InfluxDB.
    CatchingUp(Box<CatchingUp>),
    Running,
    /// The state may be wrong, and the task looks for a member that has a better one.
    Behind {
        search: Box<Search>,
        /// When the gap began, if the task has fallen behind because of a gap.
        gap_began: Option<Instant>,
    },
    Stopping(Stop),
    /// The task was stopped while it was starting or loading.
    Cancelled {
        has_inherited: bool,
    },
}

/// Something that ends a phase.
pub(super) enum Event<'a> {
    Copied(Now, Box<State>, &'a WriteLog),
    /// No member has a better state.
    NoCopy(Now, &'a WriteLog),
    Loaded {
        now: Now,
        /// True if the disk had no state either.
        is_blank: bool,
    },
    CaughtUp,
    FellBehind(Instant, Cause, &'a WriteLog),
    Stop(Stop),
}

impl Phase {
    pub(super) fn search(&mut self) -> Option<&mut Search> {
        match self {
            Self::Starting { search, .. } | Self::Behind { search, .. } => Some(search),
            _ => None,
        }
    }

    pub(super) fn has_inherited(&self) -> bool {
        matches!(
            self,
            Self::Starting { has_inherited: true, .. } | Self::Cancelled { has_inherited: true }
        )
    }
}

impl Replica {
    /// The only place where the phase changes.
    pub(super) fn transition(&mut self, event: Event<'_>) {
        use Phase::{Behind, Cancelled, CatchingUp, Loading, Running, Starting, Stopping};
        self.phase = match (&self.phase, event) {
            (Starting { search, .. } | Behind { search, .. }, Event::Copied(now, state, log)) => {
                self.adopt(*state, search.asked_at.with_wall(now), search.needs, log)
            }
            (Starting { has_inherited: false, .. }, Event::NoCopy(..)) => {
                self.outputs.push_back(Output::Load);
                Loading
            }
            // The state of the previous version takes the place of the one on the disk.
            (Starting { has_inherited: true, .. }, Event::NoCopy(now, _)) => {
                self.loaded = Some(now.into());
                self.go_on(now)
            }
            (Loading, Event::Loaded { now, is_blank }) => {
                // A task without a snapshot has restarted if it is older than the process.
                let has_restarted =
                    is_blank && self.compiled.enabled < Instant::START.with_wall(now).wall;
                self.go_on_after(now, has_restarted && self.compiled.settings.has_run)
            }
            (CatchingUp(phase), Event::CaughtUp) => self.run_from(phase.repaired_until),
            (Running, Event::FellBehind(now, cause, log)) => self.fall_behind(now, cause, log),
            // No member is better, so this one goes on, and the others copy it.
            (&Behind { gap_began, .. }, Event::NoCopy(now, log)) => {
                self.note_missed(now, gap_began, log);
                self.go_on(now)
            }

            (Running | Stopping(_), Event::Stop(how)) => Stopping(how),
            (CatchingUp(_) | Behind { .. }, Event::Stop(how))
            | (&Stopping(how), Event::FellBehind(..)) => {
                self.give_up(how);
                Stopping(how)
            }
            (Starting { .. } | Loading | Cancelled { .. }, Event::Stop(how)) => {
                self.give_up(how);
                Cancelled { has_inherited: self.phase.has_inherited() }
            }
            _ => unreachable!("each event is raised only in the phases that it can end"),
        };

        self.lacks_first_writes = false;
        if !matches!(self.phase, Stopping(_) | Cancelled { .. }) {
            self.report_progress();
        }
    }

    /// Takes the state that another member had after it was `asked`.
    ///
    /// Queued writes are dropped if the copy includes them. So are old writes that the source's log
    /// lacks: the source has gone on without them, or has handled them before a restart. All writes
    /// that the search `needs` count as old, because the source has waited for them.
    fn adopt(&mut self, mut state: State, asked: Now, needs: LogPosition, log: &WriteLog) -> Phase {
        let asked_at = Instant::from(asked);
        state.task.keep_dropped(&mut self.state.task);
        self.state = state;
        // Dropped writes need no repair if the copy includes them all.
        self.inbox.overflow.take_if(|overflow| overflow.last <= needs.number);
        // These responses are for requests of the old state.
        self.answers.clear();

        // The polls of a member that was isolated would bring points that the source never gets.
        let keeps_polls = self.state.task.seen.needs_polling || log.needs_polls(self.dbrps());
        if !keeps_polls {
            self.outputs.push_back(Output::RelyOnForwarding);
        }

        let source = self.state.includes.first().copied().unwrap_or_default();
        let whole_log = [LogPosition { number: u64::MAX, ..source }];
        self.inbox.reset(|write| {
            if write.polled.is_some() {
                return keeps_polls;
            }
            let is_old =
                write.number <= needs.number || log.known.first_seen(write) + GRACE < asked_at;
            let is_given_up =
                write.is_shared() && is_old && !log.known.is_before(write.fingerprint, &whole_log);
            !is_given_up && !log.known.is_before(write.fingerprint, &self.state.includes)
        });

        self.outputs.push_back(Output::Copied);
        self.confirm(Confirmation::Replaced);

        // The source's timers may be waiting for a write or a probe. They must fire with the same
        // times here, or the members would raise different events.
        self.move_clock_to_inbox(asked);
        self.rewind_to_timer();

        // The polls of the source may have been failing, and those of this member don't go back
        // that far.
        let lacks_points = self.lacks_polled_points();
        self.copied_at = (self.state.task.seen.needs_polling && !lacks_points).then_some(asked_at);
        if lacks_points {
            let clock = self.clock.wall;
            self.state.miss(&self.compiled, clock, clock, SnapshotOrigin::Stop);
            return self.go_on(asked);
        }
        self.run_from(asked_at)
    }

    pub(super) fn run_from(&mut self, repaired_until: Instant) -> Phase {
        self.repaired_until = repaired_until;
        self.resume_polling();
        Phase::Running
    }

    /// Ends the repair of a task that stops. It gets no better state, so nothing will confirm the
    /// events from the time when its member was cut off, and its points would meet a state that is
    /// wrong or missing.
    fn give_up(&mut self, how: Stop) {
        self.confirm(Confirmation::Replaced);
        if matches!(self.phase, Phase::Behind { .. } | Phase::Stopping(_)) {
            self.leave_repair();
        }
        if how != Stop::Restart {
            self.inbox.reset(|_| false);
        }
    }

    /// Notes in the state that the next start must read what the task has missed.
    pub(super) fn leave_repair(&mut self) {
        if !self.compiled.is_batch() {
            self.state.miss(&self.compiled, self.clock.wall, self.clock.wall, SnapshotOrigin::Peer);
        }
    }
}
