//! What every part of the daemon needs from the operating system: clocks, CPU, memory, text files
//! and the log. Also decides what a panic ends.

pub(crate) mod audit;
pub(crate) mod clock;
pub(crate) mod cpu;
pub(crate) mod fault_injection;
pub mod logging;
pub(crate) mod memory;
pub(crate) mod open_files;
pub(crate) mod os;
pub(crate) mod panics;
pub(crate) mod text_file;
pub(crate) mod watched_file;
