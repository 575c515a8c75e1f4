//! Points that InfluxDB keeps sending, and that each raise an alert.

use std::collections::BTreeSet;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use e2e::{Influx, Receiver, until};
use serde_json::json;

use crate::cluster::{Cluster, node};

/// The first member of a topic sends its alerts. With this many, each member sends some.
pub(crate) const TOPICS: usize = 20;
const WRITE_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) struct AlertStream {
    influx: Influx,
    receiver: Receiver,
}

impl AlertStream {
    /// Defines the task on a cluster of three members that subscribe to `influx`.
    pub(crate) fn define(cluster: &Cluster<'_>, influx: Influx) -> Self {
        cluster.await_subscriptions(&influx, 3);
        let receiver = Receiver::start_on(node());
        // Each alert node has a topic of its own.
        let branch = |topic| {
            format!(
                "stream|from().measurement('m{topic}').groupBy('host')\
                 |alert().crit(lambda: TRUE).post('{}')\n",
                receiver.url("/")
            )
        };
        let script: String = (0..TOPICS).map(branch).collect();
        let dbrps = json!([{"db": "smoke", "rp": "autogen"}]);
        cluster
            .define(0, &json!({"id": "t", "status": "enabled", "script": script, "dbrps": dbrps}));
        cluster.await_task("t", 3);
        Self { influx, receiver }
    }

    /// Writes points before, during and after `trouble`, and checks that no alert is lost or false.
    /// Returns the number of duplicates.
    pub(crate) fn loses_no_alert_in(&self, trouble: impl FnOnce()) -> usize {
        let (stop, stopped) = mpsc::channel::<()>();
        let influx = self.influx;
        let writer = thread::spawn(move || {
            let mut ids = BTreeSet::new();
            while stopped.recv_timeout(WRITE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let host = ids.len() / TOPICS;
                let lines = (0..TOPICS).map(|topic| format!("m{topic},host={host} v=1\n"));
                influx.write("smoke", &lines.collect::<String>());
                ids.extend((0..TOPICS).map(|topic| format!("m{topic}:host={host}")));
            }
            ids
        });
        self.await_alerts();
        trouble();
        self.await_alerts();
        drop(stop);
        let expected = writer.join().expect("InfluxDB accepts all writes");
        until("exactly the expected alerts have arrived", || {
            let arrived = self.receiver.alerts().into_iter().map(|alert| alert.id).collect();
            let wrong: Vec<_> = expected.symmetric_difference(&arrived).take(50).collect();
            if wrong.is_empty() { Ok(()) } else { Err(format!("{wrong:?}")) }
        });
        // A duplicate would come after `delayPerMember`.
        self.receiver.settled(Duration::from_secs(12)).len() - expected.len()
    }

    /// Waits until a further alert of each topic has arrived.
    pub(crate) fn await_alerts(&self) {
        let before = self.receiver.count();
        until("alerts of all topics arrive", || {
            let alerts = self.receiver.alerts();
            let topics = alerts[before..].iter().map(|alert| alert.id.split(':').next());
            let topics = topics.collect::<BTreeSet<_>>().len();
            if topics == TOPICS { Ok(()) } else { Err(topics) }
        });
    }
}
