//! Waits for a condition with a deadline, and reports the last observation on failure.

use std::fmt::Display;
use std::time::{Duration, Instant};

/// Time between two checks.
const INTERVAL: Duration = Duration::from_millis(10);

/// Polls until the result is `Ok`. Panics after `within` with the last error.
///
/// `E2E_TIMEOUT_FACTOR=3` triples every timeout, for slow machines.
pub fn until<T, E: Display>(
    within: Duration,
    what: &str,
    mut ask: impl FnMut() -> Result<T, E>,
) -> T {
    let start = Instant::now();
    let within = within * timeout_factor();
    loop {
        match ask() {
            Ok(found) => return found,
            Err(seen) if start.elapsed() > within => {
                panic!("timed out after {within:?} waiting until {what}; last seen: {seen}")
            }
            Err(_) => std::thread::sleep(INTERVAL),
        }
    }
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

fn timeout_factor() -> u32 {
    std::env::var("E2E_TIMEOUT_FACTOR").ok().and_then(|p| p.parse().ok()).unwrap_or(1)
}
