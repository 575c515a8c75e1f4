//! Runs a sync task for each enabled InfluxDB, and starts and stops them as the configuration
//! changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use platform::access::auth::subscription_tokens::Subscribers;
use platform::config::{InfluxDb, Mode};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout, timeout_at};

use super::sync_task::SubscriptionSync;
use super::{MAX_REQUESTS, Subscriptions, SyncRequest};
use crate::cluster::member_handle::MemberHandle;
use crate::influxdb::{Clients, InfluxDbs};
use crate::input::udp::UdpInputs;

/// How long a configuration change waits for the subscriptions of a removed InfluxDB to be dropped.
const UNSUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(3);

/// All sync tasks, and the parts needed to start more.
pub struct SubscriptionSyncs {
    member: MemberHandle,
    subscriptions: Arc<Subscriptions>,
    influxdbs: Arc<InfluxDbs>,
    /// The default destination port of subscriptions.
    api_port: u16,
    tokens: Arc<Subscribers>,
    udp_inputs: Arc<UdpInputs>,
    tasks: Mutex<Tasks>,
}

#[derive(Default)]
struct Tasks {
    running: BTreeMap<String, Running>,
    /// Tasks that are still dropping subscriptions after the timeout.
    leaving: BTreeMap<String, JoinHandle<()>>,
    /// No new tasks may start.
    stopped: bool,
}

/// The task of one InfluxDB.
struct Running {
    config: InfluxDb,
    task: JoinHandle<()>,
}

/// The syncs to start, and the names of those to stop.
pub struct Change {
    clients: Clients,
    begin: Vec<SubscriptionSync>,
    end: Vec<String>,
    /// The InfluxDBs that this member does not subscribe to.
    unsubscribed: Vec<String>,
}

/// The first passes of newly started syncs.
pub struct FirstPasses(Vec<oneshot::Receiver<Result<(), String>>>);

impl FirstPasses {
    /// Waits up to `limit` for the passes, so that the subscriptions exist when a client gets its
    /// response. An unreachable InfluxDB causes no delay, because its pass fails immediately.
    pub async fn done(self, limit: Duration) {
        let all = async {
            for answered in self.0 {
                let _ = answered.await;
            }
        };
        let _ = timeout(limit, all).await;
    }
}

impl SubscriptionSyncs {
    pub fn new(
        member: MemberHandle,
        subscriptions: Arc<Subscriptions>,
        influxdbs: Arc<InfluxDbs>,
        api_port: u16,
        tokens: Arc<Subscribers>,
        udp_inputs: Arc<UdpInputs>,
    ) -> Self {
        Self {
            member,
            subscriptions,
            influxdbs,
            api_port,
            tokens,
            udp_inputs,
            tasks: Mutex::default(),
        }
    }

    /// Validates `configs` and plans the change, without applying it.
    ///
    /// # Errors
    /// Those of [`Clients::open`].
    pub fn prepare(&self, configs: &[InfluxDb]) -> Result<Change, anyhow::Error> {
        let clients = Clients::open(configs)?;
        let running = &self.tasks().running;
        let is_same = |config: &&InfluxDb| {
            running.get(&config.name).is_some_and(|running| running.config == **config)
        };
        let subscribing = configs
            .iter()
            .filter(|config| config.enabled && config.subscription_mode != Mode::None);
        let (same, new): (Vec<_>, Vec<_>) = subscribing.partition(is_same);
        let sync = |config: &InfluxDb| {
            let (_, client) = clients.get(&config.name)?;
            let config = config.clone();
            let client = client.clone();
            let tokens = self.tokens.clone();
            let member = self.member.clone();
            Some(SubscriptionSync::new(
                member,
                config,
                client,
                self.api_port,
                tokens,
                &self.udp_inputs,
            ))
        };
        let begin = new.into_iter().filter_map(sync).collect();
        let stays = |name: &String| same.iter().any(|config| config.name == *name);
        let end = running.keys().filter(|name| !stays(name)).cloned().collect();
        let has_none = |config: &&InfluxDb| {
            config.disable_subscriptions || config.subscription_mode == Mode::None
        };
        let unsubscribed =
            configs.iter().filter(has_none).map(|config| config.name.clone()).collect();
        Ok(Change { clients, begin, end, unsubscribed })
    }

    /// Applies a change.
    pub async fn follow(&self, change: Change) -> FirstPasses {
        self.influxdbs.set(change.clients);
        for name in &change.unsubscribed {
            self.influxdbs.sources.write().set_subscribed(name, BTreeSet::new());
        }
        for name in &change.end {
            self.end(name, change.begin.iter().find(|next| next.config.name == *name)).await;
        }
        let begun = change.begin.into_iter().map(|sync| self.begin(sync)).collect();
        let followed: BTreeSet<String> = self.tasks().running.keys().cloned().collect();
        let followed = followed.iter().map(String::as_str).collect();
        tokio::task::block_in_place(|| self.tokens.forget_others(&followed));
        FirstPasses(begun)
    }

    fn begin(&self, sync: SubscriptionSync) -> oneshot::Receiver<Result<(), String>> {
        let (answer, answered) = oneshot::channel();
        let mut tasks = self.tasks();
        if !tasks.stopped {
            let (ask, asked) = mpsc::channel(MAX_REQUESTS);
            let config = sync.config.clone();
            if let Some(leaving) = tasks.leaving.remove(&config.name) {
                leaving.abort();
            }
            let selection = sync.selection(self.subscriptions.identity());
            self.influxdbs.sources.write().set_selection(&config.name, selection);
            self.subscriptions.add(&config.name, ask);
            let task = tokio::spawn(sync.run(
                self.subscriptions.clone(),
                self.influxdbs.clone(),
                asked,
                answer,
            ));
            tasks.running.insert(config.name.clone(), Running { config, task });
        }
        answered
    }

    /// Stops a sync and drops its subscriptions, unless `next` takes them over.
    async fn end(&self, name: &str, next: Option<&SubscriptionSync>) {
        let Some(mut old) = self.tasks().running.remove(name) else { return };
        let place = |config: &InfluxDb| (config.urls.clone(), config.subscription_mode);
        let is_taken_over =
            next.is_some_and(|next| next.subscribes && place(&next.config) == place(&old.config));
        let deadline = Instant::now() + UNSUBSCRIBE_TIMEOUT;
        if let Some(ask) = self.subscriptions.remove(name)
            && !is_taken_over
        {
            let _ = timeout_at(deadline, ask.send(SyncRequest::Leave)).await;
        }
        if timeout_at(deadline, &mut old.task).await.is_ok() {
            return;
        }
        if is_taken_over {
            old.task.abort();
            let _ = old.task.await;
            return;
        }
        tracing::warn!(
            service = "influxdb",
            cluster = name,
            "subscriptions are still being dropped"
        );
        let mut tasks = self.tasks();
        if tasks.stopped {
            old.task.abort();
        } else if let Some(before) = tasks.leaving.insert(name.to_owned(), old.task) {
            before.abort();
        }
    }

    /// Stops all syncs. Their subscriptions remain for the next start.
    pub async fn stop(&self) {
        let tasks =
            std::mem::replace(&mut *self.tasks(), Tasks { stopped: true, ..Tasks::default() });
        let running = tasks.running.into_values().map(|running| running.task);
        for task in running.chain(tasks.leaving.into_values()) {
            task.abort();
            let _ = task.await;
        }
    }

    fn tasks(&self) -> MutexGuard<'_, Tasks> {
        self.tasks.lock()
    }
}
