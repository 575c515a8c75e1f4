//! Waits for a condition, and reports the last observation on failure.

use std::fmt::Display;
use std::time::{Duration, Instant};

/// How long any wait may take. It is ample for a busy machine, and only ends tests that would hang.
/// It is shorter than the default `full-sync-interval`, so that no test passes by that repair.
pub const DEADLINE: Duration = Duration::from_mins(4);

/// Time between two checks.
const INTERVAL: Duration = Duration::from_millis(10);

/// Polls until the result is `Ok`. Panics after [`DEADLINE`] with the last error.
#[track_caller]
pub fn until<T, E: Display>(what: &str, mut ask: impl FnMut() -> Result<T, E>) -> T {
    let start = Instant::now();
    loop {
        match ask() {
            Ok(found) => return found,
            Err(seen) if start.elapsed() > DEADLINE => {
                panic!("timed out after {DEADLINE:?} waiting until {what}; last seen: {seen}")
            }
            Err(_) => std::thread::sleep(INTERVAL),
        }
    }
}

/// Asserts that an action ends within the time that the product promises for it.
#[track_caller]
pub fn within<T>(promised: Duration, action: impl FnOnce() -> T) -> T {
    let start = Instant::now();
    let result = action();
    let took = start.elapsed();
    assert!(took < promised, "it took {took:?}, but {promised:?} is promised");
    result
}

/// Checks that a condition holds for the whole of `during`, and panics if it does not.
pub fn holds<E: Display>(during: Duration, what: &str, mut ask: impl FnMut() -> Result<(), E>) {
    let start = Instant::now();
    loop {
        if let Err(seen) = ask() {
            panic!("after {:?} no longer: {what}; seen: {seen}", start.elapsed());
        }
        if start.elapsed() > during {
            return;
        }
        std::thread::sleep(INTERVAL);
    }
}
