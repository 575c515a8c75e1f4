//! The replay window: each counter is accepted once, in any order within the window.

const WORDS: u64 = 17;
/// Number of counters below the highest one that are still accepted.
pub(crate) const WINDOW: u64 = (WORDS - 1) * 64;

/// The counters seen from one sender, as a ring of bits that ends at the highest one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Window {
    highest: u64,
    seen: [u64; WORDS as usize],
}

impl Window {
    /// Returns true for a new counter, and false for a repeat or one that is too old. Counters
    /// start at 1.
    pub(crate) fn accept(&mut self, counter: u64) -> bool {
        if counter == 0 {
            return false;
        }
        if counter > self.highest {
            let from = self.highest / 64;
            let to = counter / 64;
            for word in (from + 1..=to).take(WORDS as usize) {
                self.seen[(word % WORDS) as usize] = 0;
            }
            self.highest = counter;
        } else if self.highest - counter >= WINDOW {
            return false;
        }
        let word = &mut self.seen[(counter / 64 % WORDS) as usize];
        let bit = 1 << (counter % 64);
        let is_new = *word & bit == 0;
        *word |= bit;
        is_new
    }
}
