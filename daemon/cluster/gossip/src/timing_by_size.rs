//! Timings that depend on the number of members. All but the retransmits follow memberlist.

use std::time::Duration;

/// One in this many updates may miss a member.
const MISSED_ONCE_IN: f64 = 1000.0;
/// memberlist's `SuspicionMult` of the LAN profile.
const SUSPICION_MULT: f64 = 4.0;
/// Packet loss alone does not keep two members from hearing each other for this many probe rounds.
const SILENT_ROUNDS: u32 = 5;
/// Above this many members push/pulls become rarer.
const PUSH_PULL_SCALE: u32 = 32;

/// How often each member sends one update: ceil(ln(1000 × N)). If all N members send it to r random
/// peers, a given member misses it with probability e^-r, and some member with at most N × e^-r.
/// memberlist's 4 × ceil(log10(N + 1)) steps up at 10 and 100 members, and is too low in between.
pub(crate) fn retransmits(members: usize) -> u8 {
    (MISSED_ONCE_IN * members.max(1) as f64).ln().ceil() as u8
}

/// How long a suspect has to refute: 4 × max(1, log10 N) × probe interval.
pub(crate) fn suspicion_minimum(members: usize, probe_interval: Duration) -> Duration {
    let nodes = (members.max(1) as f64).log10().max(1.0);
    // Rounded to milliseconds so that all platforms get the same result.
    let millis = (SUSPICION_MULT * nodes * probe_interval.as_secs_f64() * 1000.0).round();
    Duration::from_millis(millis as u64)
}

/// Longest normal time without a packet from an active member. Two members probe each other once
/// per round.
pub(crate) fn silence_limit(members: usize, probe_interval: Duration) -> Duration {
    let rounds = SILENT_ROUNDS * u32::try_from(members).unwrap_or(u32::MAX);
    probe_interval.saturating_mul(rounds.max(10))
}

/// Time between push/pulls: interval × (ceil(log2 N − log2 32) + 1) above 32 members.
pub(crate) fn push_pull_period(members: usize, interval: Duration) -> Duration {
    let members = u32::try_from(members).unwrap_or(u32::MAX);
    if members <= PUSH_PULL_SCALE {
        return interval;
    }
    let doublings = members.div_ceil(PUSH_PULL_SCALE).next_power_of_two().ilog2();
    interval * (doublings + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retransmits_grow_with_the_logarithm_of_the_members() {
        for (members, times) in
            [(0, 7), (1, 7), (3, 9), (10, 10), (32, 11), (99, 12), (100, 12), (1000, 14)]
        {
            assert_eq!(retransmits(members), times, "{members} members");
        }
    }

    #[test]
    fn silence_is_noticed_after_five_rounds_of_probes_or_ten_intervals() {
        for (members, seconds) in [(1, 20), (2, 20), (3, 30), (100, 1000)] {
            let limit = silence_limit(members, Duration::from_secs(2));
            assert_eq!(limit, Duration::from_secs(seconds), "{members} members");
        }
    }

    #[test]
    fn suspicion_follows_the_interval_of_probes() {
        assert_eq!(suspicion_minimum(10, Duration::from_millis(500)), Duration::from_secs(2));
    }

    #[test]
    fn suspicion_grows_with_the_logarithm_of_the_members() {
        for (members, seconds) in [(0, 4), (2, 4), (10, 4), (100, 8), (1000, 12)] {
            assert_eq!(
                suspicion_minimum(members, Duration::from_secs(1)),
                Duration::from_secs(seconds),
                "{members} members"
            );
        }
    }

    #[test]
    fn push_pulls_become_rarer_above_32_members() {
        for (members, seconds) in
            [(2, 30), (32, 30), (33, 60), (64, 60), (65, 90), (100, 90), (128, 90), (1000, 180)]
        {
            assert_eq!(
                push_pull_period(members, Duration::from_secs(30)),
                Duration::from_secs(seconds),
                "{members} members"
            );
        }
    }
}
