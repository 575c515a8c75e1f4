//! When a window or a rolling aggregate gives a result for a time in which its group had no point.

use model::Time;

use crate::graph::Out;
use crate::plan::WindowSilence;
use crate::source::Description;
use crate::timers::{Basis, Timer};

/// True if the other series of the group also show that the host of this one is alive.
pub(super) fn trusts_group(silence: WindowSilence, source: Description<'_>) -> bool {
    silence.trusts_group || !source.own.cadence().is_sampled()
}

/// The timer for the result of this time. `None` if the group waits for a point.
pub(super) fn timer(
    silence: WindowSilence,
    source: Description<'_>,
    time: Time,
    out: &Out<'_>,
) -> Option<Timer> {
    let end = time.plus(silence.precision);
    let due = out.frontier_at(source.arrival(end));
    if !source.is_sampled {
        return Some(Timer { due, basis: Basis::Silence });
    }

    let basis = Basis::OtherPoints;
    if !silence.counts_matches {
        // The first lines of a log can be even by chance.
        return (!source.whole.cadence().is_established() && out.now() < due)
            .then_some(Timer { due, basis });
    }
    let is_newer = trusts_group(silence, source) && source.whole.reported > source.own.reported;
    let latest = if is_newer { source.whole } else { source.own };
    if latest.reported >= end {
        return Some(Timer { due, basis });
    }
    // The host may come back, but the longer it is away, the less often the node looks.
    let again = out.frontier_at(out.now()).max(out.now().plus(out.now().since(latest.arrived())));
    Some(Timer { due: due.max(again), basis })
}
