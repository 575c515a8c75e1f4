//! Decides when to compact the journal. A pass rewrites all sealed segments. That gains little if
//! most records are still live, as when a receiver is down for a long time. The next pass therefore
//! waits until the journal has doubled, so that a record is written about three times in total.

use platform::store::journal::SegmentId;

/// Up to this many sealed segments are never compacted.
const MIN_SEGMENTS: usize = 4;

/// The current compaction pass, and the threshold for the next one.
#[derive(Debug)]
pub(super) struct Compaction {
    /// The last segment of the pass.
    until: Option<SegmentId>,
    /// The next pass starts when there are more segments than this.
    threshold: usize,
}

impl Default for Compaction {
    fn default() -> Self {
        Self { until: None, threshold: MIN_SEGMENTS }
    }
}

impl Compaction {
    /// True if the oldest sealed segment should be rewritten now.
    pub(super) fn is_due(&mut self, sealed: &[SegmentId]) -> bool {
        if self.until.is_none() && sealed.len() > self.threshold {
            self.until = sealed.last().copied();
        }
        let is_due = sealed.first().is_some_and(|first| Some(*first) <= self.until);
        if !is_due && self.until.is_some() {
            self.until = None;
            self.threshold = MIN_SEGMENTS.max(sealed.len() * 2);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Seals `segments` segments whose records are either all live or all dead. Returns the number
    /// of rewrites and the peak number of segments.
    fn run(segments: u64, commits: u64, matter: bool) -> (u64, usize) {
        let mut compaction = Compaction::default();
        let mut sealed = VecDeque::new();
        let mut next = 0;
        let mut again = 0;
        let mut most = 0;
        for commit in 0..segments * commits {
            if commit % commits == 0 {
                next += 1;
                sealed.push_back(SegmentId(next));
            }
            most = most.max(sealed.len());
            if compaction.is_due(sealed.make_contiguous()) {
                sealed.pop_front();
                if matter {
                    again += 1;
                    next += 1;
                    sealed.push_back(SegmentId(next));
                }
            }
        }
        (again, most)
    }

    #[test]
    fn live_records_are_rarely_rewritten_and_dead_ones_are_soon_dropped() {
        assert_eq!(run(1000, 100, false), (0, MIN_SEGMENTS + 1));
        let (again, most) = run(1000, 100, true);
        assert!(again <= 2 * 1000, "{again} segments rewritten for 1000");
        assert_eq!(most, 1000, "all of it matters");
    }
}
