//! Changes of the configuration over the HTTP API: checked, stored, in effect at once, and at each start.
//!
//! What is changed of receivers holds for all members of a cluster: it is stored in the map that they share. All other
//! changes are about this host, and are stored in its store.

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
const SUBSCRIPTION_TIMEOUT: Duration = Duration::from_secs(3);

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
    change_lock: tokio::sync::Mutex<()>,
    applied: RwLock<Arc<Applied>>,
    /// The shared map has something else.
    shared_changed: Notify,
}

struct Applied {
    stored: rules::Overrides,
    /// With all of them that fit.
    config: Arc<Config>,
    /// The others, and why.
    invalid: BTreeMap<String, String>,
}

impl Applied {
    fn of(base: &Config, stored: rules::Overrides) -> Arc<Self> {
        let (config, invalid) = base.overridden(&stored);
        Arc::new(Self { stored, config: Arc::new(config), invalid })
    }

    /// Logs what does not fit, but did before.
    fn warn(&self, before: &BTreeMap<String, String>) {
        for (element, why) in self.invalid.iter().filter(|(it, _)| !before.contains_key(*it)) {
            tracing::warn!(
                service = "config",
                element,
                why,
                "ignoring an API override that conflicts with the configuration"
            );
        }
    }
}

impl Overrides {
    /// Reads what was changed; what does not fit the configuration any more is stored and told.
    pub(crate) fn open(
        base: Arc<Config>,
        store: Arc<Store>,
        member: &Member,
    ) -> Result<Self, StoreError> {
        let own = store.list(OVERRIDES)?.into_iter();
        let applied = Applied::of(&base, own.chain(shared(member)).collect());
        applied.warn(&BTreeMap::new());
        let (change_lock, shared_changed) = (tokio::sync::Mutex::default(), Notify::new());
        Ok(Self { base, store, change_lock, applied: RwLock::new(applied), shared_changed })
    }

    /// The map that members share has another change.
    pub(crate) fn hear_of_change(&self) {
        self.shared_changed.notify_one();
    }

    /// Follows what other members change.
    pub(crate) async fn follow(self: Arc<Self>, member: MemberHandle) {
        loop {
            self.shared_changed.notified().await;
            let _change_lock = self.change_lock.lock().await;
            self.load_shared(&member).await;
        }
    }

    /// Has the shared changes as the map has them.
    async fn load_shared(&self, member: &MemberHandle) {
        let Ok(shared) = member.look(shared).await else { return };
        let mut stored = self.applied().stored.clone();
        stored.retain(|path, _| !rules::is_shared(path));
        stored.extend(shared);
        let new = Applied::of(&self.base, stored);
        let old = mem::replace(
            &mut *self.applied.write().unwrap_or_else(PoisonError::into_inner),
            new.clone(),
        );
        new.warn(&old.invalid);
    }

    fn applied(&self) -> Arc<Applied> {
        self.applied.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// With everything that was changed.
    pub(crate) fn shown(&self) -> Arc<Config> {
        self.applied().config.clone()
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
        let _change_lock = self.change_lock.lock().await;
        let old = self.applied();
        let (stored, given) = rules::update(&old.stored, &self.base.settings, path, update)
            .map_err(|why| Refused::Request(format!("failed to apply update: {why}")))?;
        let new = Applied::of(&self.base, stored);
        let is_new = |element: &String| {
            given.as_ref() == Some(element) || !old.invalid.contains_key(element)
        };
        if let Some((element, why)) = new.invalid.iter().find(|(element, _)| is_new(element)) {
            let text = format!("failed to override configuration {element}: {why}");
            return Err(Refused::Request(text));
        }
        let failed =
            |why: String| Refused::Failed(format!("failed to update configuration {path}: {why}"));
        let changes = difference(&old.stored, &new.stored);
        if rules::is_shared(path) {
            let text = |it| serde_json::to_string(it).expect("an override has text keys").into();
            let changes = changes
                .map(|(path, it)| (SpecKey::Override { path: path.as_str().into() }, it.map(text)));
            let shared = member.command(Command::Share(changes.collect())).await;
            shared.map_err(|why| failed(why.to_string()))?;
            self.load_shared(member).await;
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
        *self.applied.write().unwrap_or_else(PoisonError::into_inner) = new;
        tracing::info!(service = "config", path, "configuration changed over the API");
        subscription_syncs.follow(change).await.done(SUBSCRIPTION_TIMEOUT).await;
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
