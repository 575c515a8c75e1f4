//! Problems with getting points from InfluxDB, and with writing points to it.

use model::Dbrp;
use sources::{Arrival, PollError};

use super::observer::Observation;
use super::symptom::{Symptom, symptom};

pub(super) fn influxdbs(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check that InfluxDB is running, and check the urls, credentials and permissions \
        for [[influxdb]]";
    let health = seen.app.subscriptions.health().into_iter();
    let refusing = health.filter_map(|(name, health)| Some((name.into(), health.trouble?.into())));
    let sources = seen.app.ingest.sources.read();
    let all = sources.unreachable().into_iter().chain(refusing);
    let failing = all.map(|(name, why)| {
        symptom(format!("InfluxDB {name}"), format!("InfluxDB {name:?}: {why}"), remedy)
    });
    let logins = sources.rejections().into_iter().map(|(name, why)| {
        let text = format!("InfluxDB {name:?} rejected the credentials: {why}");
        let remedy = "correct the token, or the username and password, in [[influxdb]]";
        symptom(format!("InfluxDB {name}"), text, remedy)
    });
    failing.chain(logins).collect()
}

pub(super) fn subscriptions(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check that InfluxDB can reach the address in SHOW SUBSCRIPTIONS and trusts the \
        certificate; the error is in InfluxDB's log";
    let found = seen.app.subscriptions.unheard().into_iter().map(|source| {
        let text = format!(
            "InfluxDB is receiving points for {source}, but failing to send them to this member"
        );
        symptom(format!("subscription to {source}"), text, remedy)
    });
    found.collect()
}

pub(super) fn failing_polls(seen: &Observation<'_>) -> Vec<Symptom> {
    let sources = seen.app.ingest.sources.read();
    let mut reported: Vec<_> = sources.rejections().into_keys().collect();
    reported.extend(sources.unreachable().into_iter().map(|(name, _)| name));
    let mut troubles = sources.poll_errors();
    troubles.retain(|target, _| {
        !sources.servers_of(&target.dbrp).iter().any(|name| reported.contains(name))
    });

    let found = troubles.into_iter().map(|(target, error)| {
        let (what, remedy) = match error {
            PollError::Query(_) => (
                "fails",
                "check that it exists, that the InfluxDB user can read it, and that InfluxDB isn't \
                 overloaded; or have Telegraf push its points (docs/telegraf.md)",
            ),
            PollError::Unreadable(_) => (
                "fails",
                "check InfluxDB's log and its query limits; only \
                the tasks that read this measurement are affected",
            ),
            PollError::ClockBehind => {
                ("fails", "correct the clock, and keep it synchronised with NTP")
            }
            PollError::TooLarge | PollError::TooSlow => (
                "cannot keep up",
                "have Telegraf push its points to the members: see docs/telegraf.md",
            ),
        };
        let kind = if target.measurement.is_none() { "database " } else { "" };
        symptom(format!("{kind}{target}"), format!("polling {target} {what}: {error}"), remedy)
    });
    found.collect()
}

/// Finds the databases whose points have no way to come here, because polling is off. Some get
/// points only once a day, so a restart alone reports none.
pub(super) fn unconnected_databases(seen: &Observation<'_>) -> Vec<Symptom> {
    if !seen.app.config.catch_up.is_zero() {
        return Vec::new();
    }
    let remedy = "remove catch-up = \"0s\" from [task] so that members can poll the database, or \
        have Telegraf push its points";
    let mut dbrps = seen.app.ingest.wanted_dbrps();
    let sources = seen.app.ingest.sources.read();
    let now = platform::system::clock::instant();
    dbrps.retain(|dbrp| {
        seen.audit.newly_read.contains(dbrp)
            && sources.needs_polling(now, dbrp)
            && sources.arrival(now, dbrp) == Arrival::None
    });
    let found = dbrps.iter().map(|Dbrp { db: database, rp: policy }| {
        let text = format!(
            "tasks read from {database}.{policy}, but it has no subscription and no points have \
             arrived"
        );
        symptom(format!("database {database}.{policy}"), text, remedy)
    });
    found.collect()
}

pub(super) fn waiting_points(seen: &Observation<'_>) -> Vec<Symptom> {
    let remedy = "check that InfluxDB is running, and that the InfluxDB user has write permission";
    let found = seen.app.influxdb_writer.status().into_iter().filter_map(|(database, status)| {
        let text = format!("points are waiting to be written to {database}: {}", status.trouble?);
        Some(symptom(database.to_string(), text, remedy))
    });
    found.collect()
}
