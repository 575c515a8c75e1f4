//! Alerts continue where a released server left them.

use e2e::until;
use serde_json::{Value as Json, json};

use crate::sample::{self, Sample, items};

#[test]
fn undelivered_alerts_are_sent_and_delivered_ones_are_not_repeated() {
    sample::for_each(|mut sample| {
        let forgotten = std::fs::read(sample.path("data/snapshots/forgotten.json"));
        sample.run();
        for endpoint in ["/down-plain", "/down-notify"] {
            receives(&sample, endpoint, &["undelivered CRITICAL"]);
        }
        until("the history has the deliveries", || {
            let history = sample.member.json("/history?task=cpu&alert=undelivered")?;
            let deliveries = items(&history["history"][0]["deliveries"]);
            let states: Json =
                deliveries.iter().map(|delivery| &delivery["state"]).cloned().collect();
            if states == json!(vec!["sent"; 5]) { Ok(()) } else { Err(history.to_string()) }
        });

        // None of these is sent: the levels are the same as before, or the host is silenced.
        sample.write(&[
            "cpu,host=firing,team=web v=96 20",
            "cpu,host=acknowledged,team=web v=96 20",
            "cpu,host=recovered,team=web v=6 20",
            "cpu,host=silenced-too,team=web v=96 20",
        ]);

        // Nor is a point from before an alert was ended, if the release kept a record of that.
        if let Ok(forgotten) = forgotten {
            let groups: Json = serde_json::from_slice(&forgotten).expect("JSON");
            let time = groups[0]["at"].as_i64().expect("a time") - 1;
            sample.member.write(&format!("cpu,host=ended,team=web v=96 {time}")).expect("accepted");
        }

        sample.write(&["cpu,host=firing,team=web v=5 30", "cpu,host=warning v=95 30"]);
        for endpoint in ["/plain", "/notify", "/inline"] {
            receives(&sample, endpoint, &["firing OK", "warning CRITICAL"]);
        }

        // The alert remembers that it began with the first point.
        let requests = sample.receiver.received();
        let recovery = requests
            .iter()
            .find(|request| request.path == "/plain" && request.alert().id == "firing");
        let recovery: Json = serde_json::from_slice(&recovery.expect("sent").body).expect("JSON");
        assert_eq!(recovery["previousLevel"], "CRITICAL");
        assert_eq!(recovery["duration"], 30_000_000_000_i64);
    });
}

/// Waits for the alerts, and checks that the endpoint has received no others. The list is sorted.
pub(crate) fn receives(sample: &Sample, endpoint: &str, expected: &[&str]) {
    let mut received = until(&format!("{endpoint} receives {expected:?}"), || {
        let requests = sample.receiver.received();
        let alerts = requests.iter().filter(|request| request.path == endpoint);
        let alerts = alerts.map(e2e::Received::alert);
        let alerts: Vec<_> = alerts.map(|alert| format!("{} {}", alert.id, alert.level)).collect();
        let has_all = expected.iter().all(|one| alerts.iter().any(|alert| alert == one));
        if has_all { Ok(alerts) } else { Err(format!("{alerts:?}")) }
    });
    received.sort();
    assert_eq!(received, expected, "at {endpoint}");
}
