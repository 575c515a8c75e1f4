//! Numbers the writes, and holds outputs back until the writes they depend on are durable. Held
//! outputs stay in order.

use std::collections::VecDeque;

use crate::error::CommandError;
use crate::input::Ticket;
use crate::output::{Done, Output};
use crate::persist::WriteNumber;

/// The write that saves the boot generation of this start.
pub(super) const FIRST_WRITE: WriteNumber = WriteNumber(1);

#[derive(Debug, Default)]
pub(super) struct Gate {
    /// The latest write.
    written: WriteNumber,
    /// The latest durable write.
    committed: WriteNumber,
    /// Each waiting output, with the write that it waits for.
    held: VecDeque<(WriteNumber, Output)>,
}

impl Gate {
    pub(super) fn next_write(&mut self) -> WriteNumber {
        self.written.0 += 1;
        self.written
    }

    pub(super) fn last_write(&self) -> WriteNumber {
        self.written
    }

    pub(super) fn is_durable(&self, write: WriteNumber) -> bool {
        write <= self.committed
    }

    pub(super) fn held_count(&self) -> usize {
        self.held.len()
    }

    pub(super) fn commit(&mut self, number: WriteNumber) {
        self.committed = number.clamp(self.committed, self.written);
    }

    /// Holds an output until `after` is durable and all earlier held outputs are released.
    pub(super) fn hold(&mut self, after: WriteNumber, output: Output) {
        self.held.push_back((after, output));
    }

    pub(super) fn release(&mut self) -> Option<Output> {
        self.held.pop_front_if(|(after, _)| *after <= self.committed).map(|(_, output)| output)
    }

    /// Removes and returns the results of all waiting commands.
    pub(super) fn take_commands(&mut self) -> Vec<(Ticket, Result<Done, CommandError>)> {
        let mut taken = Vec::new();
        for (after, output) in std::mem::take(&mut self.held) {
            match output {
                Output::Completed { ticket, result } => taken.push((ticket, result)),
                output => self.hold(after, output),
            }
        }
        taken
    }

    /// True once the boot generation of this start is durable.
    pub(super) fn has_started(&self) -> bool {
        self.committed >= FIRST_WRITE
    }

    /// True if all writes are durable.
    pub(super) fn is_settled(&self) -> bool {
        self.committed == self.written
    }
}
