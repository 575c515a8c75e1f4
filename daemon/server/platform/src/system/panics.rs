//! Decides what a panic ends: the work that runs in [`catch`], or else the process.
//!
//! Tasks, replays, requests and delivery attempts run in `catch`. Any other thread or loop is
//! needed, and a member without it would look healthy and do nothing.

use std::cell::Cell;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::task::Poll;

thread_local! {
    static IS_CAUGHT: Cell<bool> = const { Cell::new(false) };
}

/// A panic that was caught, with its message. The log has its place in the code.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("internal error: {0}")]
pub struct Panic(String);

/// Runs work whose panic must not end the process. The caller must discard whatever the work was
/// changing.
///
/// # Errors
/// [`Panic`] with the message, if the work panics.
pub fn catch<T>(work: impl FnOnce() -> T) -> Result<T, Panic> {
    let outer = IS_CAUGHT.replace(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    IS_CAUGHT.set(outer);
    result.map_err(|payload| {
        let text = payload.downcast_ref::<String>().map(String::as_str);
        Panic(text.or(payload.downcast_ref().copied()).unwrap_or("no message").to_owned())
    })
}

/// [`catch`] for a future. It does not cover what the future spawns.
///
/// # Errors
/// [`Panic`] with the message, if the work panics.
pub async fn catch_async<T>(work: impl Future<Output = T>) -> Result<T, Panic> {
    let mut work = pin!(work);
    poll_fn(|context| match catch(|| work.as_mut().poll(context)) {
        Ok(poll) => poll.map(Ok),
        Err(panic) => Poll::Ready(Err(panic)),
    })
    .await
}

/// Calls `fatal` for each panic outside of [`catch`], on its thread, after the panic has been
/// logged.
pub fn on_uncaught(fatal: impl Fn() + Send + Sync + 'static) {
    let log = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        log(info);
        if !IS_CAUGHT.get() {
            fatal();
        }
    }));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caught_panic_has_its_message_and_leaves_the_outer_work_covered() {
        let number = std::hint::black_box(7);
        let outer = catch(|| {
            assert_eq!(catch(|| panic!("plain")), Err::<(), _>(Panic("plain".into())));
            assert!(IS_CAUGHT.get());
            panic!("number {number}")
        });
        assert_eq!(outer, Err::<(), _>(Panic("number 7".into())));
        assert!(!IS_CAUGHT.get());
    }
}
