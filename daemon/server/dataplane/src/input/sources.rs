//! Makes the requests that [`sources::Sources`] asks for: pings, surveys, probes, polls and checks.
//!
//! Nothing here decides when to make one, or what its result means.

mod database;
mod notice;

use std::collections::BTreeSet;
use std::sync::Arc;

use influx::{Client, Error};
use member::Input;
use model::Str;
use platform::system::clock;
use sources::{Catalog, Check, Contents, Findings, Output, Poll, PollError, Probe, SurveyError};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use self::database::{NewestPoints, OpenDatabase};
use super::ingest::Ingest;
use crate::cluster::member_handle::MemberHandle;
use crate::influxdb::inventory::{Database, Inventory, list, look_up};
use crate::influxdb::{InfluxDbs, reply_of};

/// Runs the member's [`sources::Sources`].
pub struct SourcesDriver {
    pub influxdbs: Arc<InfluxDbs>,
    pub ingest: Arc<Ingest>,
    pub member: MemberHandle,
    /// Makes all tasks look at the status of their input.
    pub recheck_tasks: Box<dyn Fn() + Send + Sync>,
}

impl SourcesDriver {
    /// Runs until it is aborted, which also ends the requests in flight.
    pub async fn run(self) {
        let driver = Arc::new(self);
        let mut requests = JoinSet::new();
        loop {
            let wanted = driver.ingest.wanted();
            let (outputs, wait) = {
                let mut sources = driver.ingest.sources.write();
                let mut log = driver.ingest.write_log.write();
                let now = clock::both();
                sources.tick(now, wanted, &mut log);
                let outputs: Vec<_> = std::iter::from_fn(|| sources.poll_output()).collect();
                (outputs, sources.next_tick(now.into()))
            };
            for output in outputs {
                requests.spawn(driver.clone().carry_out(output));
            }
            while requests.try_join_next().is_some() {}
            sleep(wait).await;
        }
    }

    async fn carry_out(self: Arc<Self>, output: Output) {
        let Ingest { sources, write_log, .. } = &*self.ingest;
        match output {
            Output::Ping(server) => {
                let reply = match self.client(&server) {
                    Some(client) => reply_of(&client.ping().await),
                    None => sources::Reply::Answered,
                };
                sources.write().handle_ping(clock::both(), &server, reply);
            }
            Output::Survey { server, databases } => {
                let result = self.survey(&server, &databases).await;
                sources.write().handle_survey(clock::both(), &server, result);
            }
            Output::Probe(probe) => {
                let findings = self.probe(&probe).await;
                let mut sources = sources.write();
                let mut log = write_log.write();
                sources.handle_probe(clock::instant(), &probe.dbrp, findings, &mut log);
            }
            Output::Poll(mut poll) => {
                let result = self.poll(&mut poll).await;
                let mut sources = sources.write();
                let mut log = write_log.write();
                sources.handle_poll(clock::both(), poll.end(result), &mut log);
            }
            Output::Check(mut check) => {
                if let Err(error) = self.check(&mut check).await {
                    check.fail(error);
                }
                sources.write().handle_check(clock::instant(), *check);
            }
            Output::Recover { dbrp, points } => self.ingest.take_recovered(&dbrp, &points).await,
            Output::CheckTasks => (self.recheck_tasks)(),
            Output::TellMember => {
                // Outputs are carried out in any order, so the lock is held until this is sent.
                let sources = sources.read();
                self.member.tell(Input::InfluxDbFailsHere(sources.fails_alone()));
            }
            Output::Notice(notice) => notice::log(notice),
        }
    }

    /// Returns `None` if that InfluxDB has just been removed from the configuration.
    fn client(&self, server: &str) -> Option<Arc<Client>> {
        self.influxdbs.now().get(server).map(|(_, client)| client.clone())
    }

    async fn survey(&self, server: &str, wanted: &BTreeSet<Str>) -> Result<Catalog, SurveyError> {
        let client = self.client(server).ok_or(SurveyError::Other)?;
        let names = wanted.iter().map(|database| &**database).collect();
        let mut inventory = Inventory::new();
        let mut result = list(&client, &names, &mut inventory).await;

        // Some editions list no databases, and some logins may not.
        if let Err(error @ Error::Refused { status, .. }) = &result
            && inventory.is_empty()
            && (*status == 403 || !error.is_transient())
        {
            let dbrps = self.ingest.wanted_dbrps().into_iter();
            let dbrps = dbrps.filter(|dbrp| wanted.contains(&dbrp.db) && !dbrp.rp.is_empty());
            let found = look_up(&client, dbrps, &mut inventory).await;
            if found.is_ok() && !inventory.is_empty() {
                result = found;
            }
        }
        match result {
            Ok(()) => {}
            // Once it has listed databases, the user only lacks a privilege for one of them.
            Err(error @ Error::Refused { status: 401 | 403, .. }) if inventory.is_empty() => {
                return Err(SurveyError::Credentials(error.to_string()));
            }
            Err(_) => return Err(SurveyError::Other),
        }
        let catalog = inventory.into_iter().map(|(name, database)| {
            let Database { policies, default_policy, measurements, .. } = database;
            (name, Contents { policies, default_policy, measurements })
        });
        Ok(catalog.collect())
    }

    /// Returns `None` if a query fails or takes too long.
    async fn probe(&self, probe: &Probe) -> Option<Findings> {
        let clients = probe.servers.iter().filter_map(|server| self.client(server));
        let stores: Vec<_> =
            clients.map(|client| NewestPoints { client, dbrp: probe.dbrp.clone() }).collect();
        timeout(Probe::TIME_LIMIT, probe.run(&stores)).await.ok()?.ok()
    }

    /// Passes all new points to the tasks.
    async fn poll(&self, poll: &mut Poll) -> Result<(), PollError> {
        let Some(client) = self.client(&poll.server) else { return Ok(()) };
        let database = OpenDatabase::for_poll(client, poll, &self.ingest).await?;
        while let Some(mut found) = poll.next_part(&database).await? {
            self.ingest.keep_wanted(&poll.dbrp, &mut found);
            let writes = self.ingest.sources.write().handle_found(clock::now(), poll, found);
            let Some(writes) = writes else { break };
            for (kind, points) in writes {
                self.ingest.take_polled(&poll.dbrp, kind, &points).await;
            }
        }
        Ok(())
    }

    async fn check(&self, check: &mut Check) -> Result<(), PollError> {
        let Some(client) = self.client(&check.server) else { return Ok(()) };
        let database = OpenDatabase::for_check(client, &check.dbrp, &self.ingest).await?;
        while let Some(answer) = check.next_answer(&database).await {
            self.ingest.sources.write().handle_counted(check, answer);
        }
        Ok(())
    }
}
