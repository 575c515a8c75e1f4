//! What every part of the daemon needs from the operating system: clocks, CPU, memory and the
//! log. Also decides what a panic ends.

pub mod audit;
pub mod clock;
pub mod cpu;
pub mod fault_injection;
pub mod logging;
pub mod memory;
pub mod open_files;
pub mod os;
pub mod panics;
pub mod watched_file;
