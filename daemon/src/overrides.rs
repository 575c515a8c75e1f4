//! Changes of the configuration over the HTTP API: checked, kept, in effect at once, and at each start.
//!
//! What is changed of receivers holds for all members of a cluster: it is kept in the map that they share. All other
//! changes are about this host, and are kept in its store.

use std::collections::BTreeMap;
use std::mem;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use member::{Command, Member};
use rpc::SpecKey;
use tokio::sync::Notify;

use crate::config::Config;
use crate::config::overrides::{self as rules, Override, Update};
use crate::member_handle::MemberHandle;
use crate::store::{Change, Store, StoreError, Table};
use crate::subscribe::SubscriptionSyncs;
use crate::tls::UNUSABLE;

const OVERRIDES: Table<Override> = Table::new("overrides");

/// How long a change waits for the subscriptions it is about.
const LINKED: Duration = Duration::from_secs(3);

/// Why a change is refused; nothing has changed.
#[derive(Debug)]
pub(crate) enum Refused {
    /// The request is wrong.
    Request(String),
    /// The request is right, but the service or the disk does not take it.
    Failed(String),
}

/// The configuration of file, environment and flags, and what was changed of it.
pub(crate) struct Overrides {
    base: Arc<Config>,
    store: Arc<Store>,
    /// One change at a time.
    turn: tokio::sync::Mutex<()>,
    now: RwLock<Arc<Now>>,
    /// The shared map has something else.
    came: Notify,
}

struct Now {
    kept: rules::Overrides,
    /// With all of them that fit.
    config: Arc<Config>,
    /// The others, and why.
    unfit: BTreeMap<String, String>,
}

impl Now {
    fn of(base: &Config, kept: rules::Overrides) -> Arc<Self> {
        let (config, unfit) = base.overridden(&kept);
        Arc::new(Self { kept, config: Arc::new(config), unfit })
    }

    /// Logs what does not fit, but did before.
    fn warn(&self, before: &BTreeMap<String, String>) {
        for (element, why) in self.unfit.iter().filter(|(it, _)| !before.contains_key(*it)) {
            tracing::warn!(
                service = "config",
                element,
                why,
                "what the API changed does not fit the configuration and has no effect"
            );
        }
    }
}

impl Overrides {
    /// Reads what was changed; what does not fit the configuration any more is kept and told.
    pub(crate) fn open(
        base: Arc<Config>,
        store: Arc<Store>,
        member: &Member,
    ) -> Result<Self, StoreError> {
        let own = store.list(OVERRIDES)?.into_iter();
        let now = Now::of(&base, own.chain(shared(member)).collect());
        now.warn(&BTreeMap::new());
        let (turn, came) = (tokio::sync::Mutex::default(), Notify::new());
        Ok(Self { base, store, turn, now: RwLock::new(now), came })
    }

    /// The map that members share has another change.
    pub(crate) fn hear_of_change(&self) {
        self.came.notify_one();
    }

    /// Follows what other members change.
    pub(crate) async fn follow(self: Arc<Self>, member: MemberHandle) {
        loop {
            self.came.notified().await;
            let _turn = self.turn.lock().await;
            self.take_shared(&member).await;
        }
    }

    /// Has the shared changes as the map has them.
    async fn take_shared(&self, member: &MemberHandle) {
        let Ok(shared) = member.look(shared).await else { return };
        let mut kept = self.now().kept.clone();
        kept.retain(|path, _| !rules::is_shared(path));
        kept.extend(shared);
        let new = Now::of(&self.base, kept);
        let old = mem::replace(
            &mut *self.now.write().unwrap_or_else(PoisonError::into_inner),
            new.clone(),
        );
        new.warn(&old.unfit);
    }

    fn now(&self) -> Arc<Now> {
        self.now.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// With everything that was changed.
    pub(crate) fn shown(&self) -> Arc<Config> {
        self.now().config.clone()
    }

    /// What the services work with.
    pub(crate) fn in_effect(&self) -> Arc<Config> {
        if self.has_effect() { self.shown() } else { self.base.clone() }
    }

    /// What nobody may see or take back has none.
    fn has_effect(&self) -> bool {
        self.base.config_override && !self.base.skip_config_overrides
    }

    /// Changes a section (`SECTION`) or one of its elements (`SECTION/ELEMENT`).
    pub(crate) async fn change(
        &self,
        member: &MemberHandle,
        subscription_syncs: &SubscriptionSyncs,
        path: &str,
        update: Update,
    ) -> Result<(), Refused> {
        let _turn = self.turn.lock().await;
        let old = self.now();
        let (kept, given) = rules::update(&old.kept, &self.base.settings, path, update)
            .map_err(|why| Refused::Request(format!("failed to apply update: {why}")))?;
        let new = Now::of(&self.base, kept);
        let is_new =
            |element: &String| given.as_ref() == Some(element) || !old.unfit.contains_key(element);
        if let Some((element, why)) = new.unfit.iter().find(|(element, _)| is_new(element)) {
            let text = format!("failed to override configuration {element}: {why}");
            return Err(Refused::Request(text));
        }
        let failed =
            |why: String| Refused::Failed(format!("failed to update configuration {path}: {why}"));
        let changes = difference(&old.kept, &new.kept);
        if rules::is_shared(path) {
            let text = |it| serde_json::to_string(it).expect("an override has text keys").into();
            let changes = changes
                .map(|(path, it)| (SpecKey::Override { path: path.as_str().into() }, it.map(text)));
            let shared = member.command(Command::Share(changes.collect())).await;
            shared.map_err(|why| failed(why.to_string()))?;
            self.take_shared(member).await;
            tracing::info!(service = "config", path, "configuration changed over the API");
            return Ok(());
        }
        let followed = if self.has_effect() { &new.config } else { &self.base };
        let change = subscription_syncs.prepare(&followed.influxdb);
        let change = change.map_err(|_| failed(UNUSABLE.to_owned()))?;
        let changes = changes.map(|(path, it)| match it {
            Some(it) => Change::put(OVERRIDES, path, it),
            None => Ok(Change::delete(OVERRIDES, path)),
        });
        let write = || self.store.write(&changes.collect::<Result<Vec<_>, _>>()?);
        tokio::task::block_in_place(write).map_err(|e| failed(e.to_string()))?;
        *self.now.write().unwrap_or_else(PoisonError::into_inner) = new;
        tracing::info!(service = "config", path, "configuration changed over the API");
        subscription_syncs.follow(change).await.done(LINKED).await;
        Ok(())
    }
}

/// What the members of a cluster share.
fn shared(member: &Member) -> Vec<(String, Override)> {
    let read = |(key, state): (&SpecKey, &rpc::SpecState)| {
        let SpecKey::Override { path } = key else { return None };
        let change = serde_json::from_str(state.value.as_ref()?);
        let log = |error| tracing::error!(service = "config", %error, "failed to read the {key}");
        Some((path.to_string(), change.map_err(log).ok()?))
    };
    member.specs().iter().filter_map(read).collect()
}

/// What turns `old` into `new`; `None` where nothing is left of a change.
fn difference<'a>(
    old: &'a rules::Overrides,
    new: &'a rules::Overrides,
) -> impl Iterator<Item = (&'a String, Option<&'a Override>)> {
    let gone = old.keys().filter(|path| !new.contains_key(*path));
    let changed = new.iter().filter(|(path, it)| old.get(*path) != Some(it));
    gone.map(|path| (path, None)).chain(changed.map(|(path, it)| (path, Some(it))))
}
