//! Today's server opens what each released commit stored. `e2e/released/README.md` describes the
//! samples.

mod alerts;
mod backups;
mod definitions;
mod responses;
mod sample;
mod task_state;
