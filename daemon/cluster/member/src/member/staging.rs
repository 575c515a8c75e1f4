//! Changes many definitions at once, so that a crash leaves all of the change or none of it.
//!
//! A change is first *staged*: checked as a whole, and saved in one transaction. Once that is
//! durable, the daemon *activates* its registers, which puts them into effect and pushes them. If
//! they were pushed sooner, a member that crashes could get a part of its lost change back from a
//! peer. A start activates whatever was saved.

use rpc::{RegisterKey, SharedTable};

use super::Member;
use crate::error::CommandError;
use crate::output::Done;
use crate::persist::Write;
use crate::registers::{RegisterWrite, row_key};

impl Member {
    pub(super) fn stage(
        &mut self,
        registers: &[RegisterWrite],
        rows: Vec<Write>,
    ) -> Result<Done, CommandError> {
        // A member that leaves its cluster keeps the definitions that aren't shared.
        if !registers.is_empty() && !self.membership.accepts_edits() {
            return Err(self.membership.leaving_error());
        }
        for key in self.registers.write_all(self.now.wall, registers)? {
            self.persist_register(&key);
            self.staged.insert(key);
        }
        for row in rows {
            self.persist(row);
        }
        Ok(Done::Ok)
    }

    pub(super) fn activate(&mut self, keys: &[RegisterKey]) {
        for key in keys {
            if self.staged.contains(key) {
                self.apply_register(key);
                self.push_to_all(SharedTable::Registers, row_key(key));
            }
        }
    }
}
