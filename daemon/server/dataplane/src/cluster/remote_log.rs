//! Follows the log of another member, for `kapacitor watch` of a task that runs there.
//!
//! The follower polls. The other member buffers its lines between two polls, and forgets it when it
//! stops.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use member::Callee;
use parking_lot::Mutex;
use platform::system::logging::{Filter, Format, Log};
use rpc::{Call, Question};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc::Receiver;

use super::ask::ask;
use super::call::Caller;

/// The value of [`Question::about`] for a [`LogPoll`]. The response is a list of lines.
pub const LOG: &str = "log";

pub const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A follower that has not polled for this long is gone.
const EXPIRY: Duration = Duration::from_secs(10);

#[derive(Serialize, Deserialize)]
pub struct LogPoll {
    pub follower: uuid::Uuid,
    pub is_json: bool,
    /// See [`Filter::new`].
    pub fields: Vec<(String, String)>,
}

impl LogPoll {
    /// Returns the lines since the last poll of that member, or none if it does not respond.
    pub async fn send(&self, caller: &Caller, other: &Callee) -> Vec<String> {
        let json = serde_json::json!(self).to_string().into();
        let lines =
            ask(caller, other, Question { about: LOG.into(), json }, Call::Ask.deadline()).await;
        lines.ok().and_then(|json| serde_json::from_str(&json).ok()).unwrap_or_default()
    }
}

/// The followers on other members, by their ids.
#[derive(Default)]
pub struct RemoteFollowers(Mutex<BTreeMap<uuid::Uuid, Follower>>);

struct Follower {
    /// The lines since its last poll.
    lines: Receiver<String>,
    /// True if it has polled since the last check for expiry.
    has_polled: bool,
}

impl RemoteFollowers {
    pub fn poll(self: &Arc<Self>, log: &Log, poll: LogPoll) -> Vec<String> {
        let mut all = self.0.lock();
        let Follower { lines, has_polled } = all.entry(poll.follower).or_insert_with(|| {
            tokio::spawn(self.clone().expire(poll.follower));
            let format = if poll.is_json { Format::Json } else { Format::Logfmt };
            Follower { lines: log.follow(format, Filter::new(poll.fields)), has_polled: true }
        });
        *has_polled = true;
        (0..lines.len()).map_while(|_| lines.try_recv().ok()).collect()
    }

    async fn expire(self: Arc<Self>, follower: uuid::Uuid) {
        while self.take_has_polled(follower) {
            tokio::time::sleep(EXPIRY).await;
        }
        self.0.lock().remove(&follower);
    }

    /// True if the follower has polled since the last call.
    fn take_has_polled(&self, id: uuid::Uuid) -> bool {
        let mut all = self.0.lock();
        let Some(follower) = all.get_mut(&id) else { return false };
        std::mem::take(&mut follower.has_polled)
    }
}
