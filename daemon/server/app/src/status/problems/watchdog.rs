//! The problem of a Prometheus whose `Watchdog` alert has stopped arriving.

use member::ReceivedView;

use super::observer::Observation;
use super::symptom::{Symptom, symptom};

pub(super) fn find(seen: &Observation<'_>) -> Vec<Symptom> {
    let found = seen.member.silent_watchdogs.iter().map(|ReceivedView { alert, .. }| {
        let id = &alert.id;
        let text =
            format!("the alert {id} has stopped arriving, so its sender's alerts may be lost");
        let remedy = "check that Prometheus is running and can reach the members; if it's gone \
            for good, end the alert with `kapacitor delete alerts`";
        symptom(format!("alert {id}"), text, remedy)
    });
    found.collect()
}
