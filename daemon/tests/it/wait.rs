//! Waiting for conditions, with one deadline.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

/// Ends a test that would hang. It is far longer than anything takes, even on a busy machine.
const DEADLINE: Duration = Duration::from_mins(2);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Polls until a condition holds.
pub(crate) async fn until<T>(what: &str, mut look: impl AsyncFnMut() -> Result<T, String>) -> T {
    let deadline = Instant::now() + DEADLINE;
    loop {
        match look().await {
            Ok(found) => return found,
            Err(seen) if Instant::now() >= deadline => {
                panic!("not within {DEADLINE:?}: {what}; last seen: {seen}")
            }
            Err(_) => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Waits for a future that might never end.
pub(crate) async fn in_time<T>(what: &str, future: impl Future<Output = T>) -> T {
    let result = timeout(DEADLINE, future).await;
    result.unwrap_or_else(|_| panic!("not within {DEADLINE:?}: {what}"))
}

/// Returns `Ok` if both are equal, otherwise the actual value.
pub(crate) fn same<T: PartialEq + std::fmt::Debug>(seen: &T, wanted: &T) -> Result<(), String> {
    if seen == wanted { Ok(()) } else { Err(format!("{seen:?}")) }
}

/// Returns `Ok` if a count has reached a minimum, otherwise the count.
pub(crate) fn at_least(count: u64, minimum: u64) -> Result<(), String> {
    if count >= minimum { Ok(()) } else { Err(count.to_string()) }
}
