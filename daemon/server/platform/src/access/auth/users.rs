//! The users that can log in on this member. If a name has several sources, the first one wins:
//! `[auth] users-file`, the registers that the cluster shares, and this member's own store.
//!
//! Only earlier releases added users to the store. Such a user moves to the registers when it is
//! changed.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::Str;
use parking_lot::RwLock;
use rpc::RegisterKey;
use serde::{Deserialize, Serialize};

use crate::config::Auth;
use crate::config::user::{Kind, Password, Permissions, User};
use crate::store::{Store, StoreError, Table};
use crate::system::audit::{self, Actor};
use crate::system::logging::Secret;

const USERS: Table<StoredUser> = Table::new("users");

/// As JSON, it is also the value of a [`RegisterKey::User`].
#[derive(Serialize, Deserialize)]
struct StoredUser {
    kind: Kind,
    permissions: Permissions,
    /// bcrypt.
    hash: String,
}

impl StoredUser {
    fn named(self, name: String) -> User {
        let password = Password::Hash(Secret::new(self.hash));
        User { name, kind: self.kind, permissions: self.permissions, password }
    }
}

/// The value of a user's register. Share it only if the password is a hash.
pub fn encode(user: &User) -> Str {
    let hash = match &user.password {
        Password::Hash(text) | Password::Plain(text) => text.expose().to_owned(),
        Password::None => String::new(),
    };
    let stored = StoredUser { kind: user.kind, permissions: user.permissions.clone(), hash };
    serde_json::json!(stored).to_string().into()
}

pub struct Users {
    store: Arc<Store>,
    sources: RwLock<Sources>,
}

struct Sources {
    file: ByName,
    shared: ByName,
    stored: ByName,
}

type ByName = BTreeMap<String, Arc<User>>;

impl Users {
    pub(crate) fn open(store: Arc<Store>, config: &Auth) -> Result<Self, StoreError> {
        let stored = if config.enabled { store.list(USERS)? } else { Vec::new() };
        let sources = Sources {
            file: by_name(config.users.iter().cloned()),
            shared: ByName::new(),
            stored: by_name(stored.into_iter().map(|(name, user)| user.named(name))),
        };
        Ok(Self { store, sources: sources.into() })
    }

    pub fn find(&self, name: &str) -> Option<Arc<User>> {
        let Sources { file, shared, stored } = &*self.sources.read();
        [file, shared, stored].into_iter().find_map(|users| users.get(name)).cloned()
    }

    /// Returns all users, sorted by name.
    pub fn all(&self) -> Vec<Arc<User>> {
        let Sources { file, shared, stored } = &*self.sources.read();
        let all: BTreeMap<_, _> = stored.iter().chain(shared).chain(file).collect();
        all.into_values().cloned().collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        let Sources { file, shared, stored } = &*self.sources.read();
        file.is_empty() && shared.is_empty() && stored.is_empty()
    }

    pub fn is_in_file(&self, name: &str) -> bool {
        self.sources.read().file.contains_key(name)
    }

    /// Replaces the users from the file. Returns true if they have changed.
    pub(crate) fn set_file(&self, users: &[User]) -> bool {
        let new = by_name(users.iter().cloned());
        let old = std::mem::replace(&mut self.sources.write().file, new.clone());
        for name in old.keys().filter(|name| !new.contains_key(*name)).chain(new.keys()) {
            let key = RegisterKey::User { name: name.as_str().into() };
            let [before, after] = [&old, &new].map(|users| Some(encode(users.get(name)?)));
            Actor::current().record_change(&key, before.as_deref(), after.as_deref());
        }
        old != new
    }

    /// Replaces the shared users with the values of these registers, by name. It blocks on the disk.
    ///
    /// # Errors
    /// If a stored user that one of them replaces can't be deleted. It would return if the shared
    /// one were deleted, so the next call tries again.
    pub fn set_shared(&self, registers: BTreeMap<Str, Str>) -> Result<(), StoreError> {
        let decode = |(name, json): (Str, Str)| {
            Some(serde_json::from_str::<StoredUser>(&json).ok()?.named(name.to_string()))
        };
        let shared = by_name(registers.into_iter().filter_map(decode));
        self.sources.write().shared.clone_from(&shared);
        shared.keys().try_for_each(|name| self.remove_stored(name).map(drop))
    }

    /// Deletes a user from this member's store, if it is there. It blocks on the disk.
    ///
    /// # Errors
    /// If the deletion can't be stored.
    pub fn delete_stored(&self, name: &str) -> Result<(), StoreError> {
        if self.remove_stored(name)? {
            audit::record("delete", format_args!("user {name}"));
        }
        Ok(())
    }

    /// Returns true if the user was in the store.
    fn remove_stored(&self, name: &str) -> Result<bool, StoreError> {
        if !self.sources.read().stored.contains_key(name) {
            return Ok(false);
        }
        self.store.delete(USERS, name)?;
        self.sources.write().stored.remove(name);
        Ok(true)
    }
}

fn by_name(users: impl IntoIterator<Item = User>) -> ByName {
    users.into_iter().map(|user| (user.name.clone(), Arc::new(user))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(hash: &str) -> StoredUser {
        StoredUser { kind: Kind::Normal, permissions: Permissions::default(), hash: hash.into() }
    }

    /// Each user, with the source that its hash names.
    fn shown(users: &Users) -> Vec<String> {
        let show = |user: Arc<User>| {
            assert_eq!(users.find(&user.name).as_ref(), Some(&user));
            let Password::Hash(hash) = &user.password else { panic!("{user:?}") };
            format!("{} {}", user.name, hash.expose())
        };
        users.all().into_iter().map(show).collect()
    }

    #[test]
    fn the_file_wins_and_a_shared_user_replaces_a_stored_one_for_good() {
        let dir = tempfile::tempdir().expect("a directory");
        let store = Store::open(dir.path(), &dir.path().join("kapacitor.redb"), &mut |_, _, _| {});
        let store = Arc::new(store.expect("a store"));
        let open = |text: &str| {
            let config = crate::config::parse("k.conf".as_ref(), text).expect(text);
            Users::open(store.clone(), &config.auth).expect("readable")
        };
        for name in ["ann", "bob", "cy", "dan"] {
            store.put(USERS, name, &stored("stored")).expect("written");
        }
        assert!(open("").is_empty(), "stored users stay disabled");

        let users = open("[auth]\nenabled = true");
        users.set_file(&[stored("file").named("ann".into())]);
        let shared = |name: &str| (name.into(), encode(&stored("shared").named(name.into())));
        users.set_shared(["ann", "bob"].map(shared).into()).expect("written");
        assert_eq!(shown(&users), ["ann file", "bob shared", "cy stored", "dan stored"]);

        users.set_shared(["ann"].map(shared).into()).expect("written");
        users.set_file(&[]);
        users.delete_stored("cy").expect("deleted");
        assert_eq!(shown(&users), ["ann shared", "dan stored"]);
        assert_eq!(shown(&open("[auth]\nenabled = true")), ["dan stored"]);
    }
}
