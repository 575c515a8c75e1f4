//! The users of this member: those in its store, and those in `[auth] users-file`. If a name is in
//! both, the file wins.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard, RwLock};
use serde::{Deserialize, Serialize};

use crate::config::user::{Kind, Password, Permissions, User};
use crate::store::{Store, StoreError, Table};
use crate::system::audit::{self, Actor};
use crate::system::logging::Secret;

const USERS: Table<StoredUser> = Table::new("users");

#[derive(Serialize, Deserialize)]
struct StoredUser {
    kind: Kind,
    permissions: Permissions,
    /// bcrypt.
    hash: String,
}

/// Changes to a user. `None` keeps the current value.
#[derive(Debug, Default)]
pub struct UserChange {
    pub kind: Option<Kind>,
    pub permissions: Option<Permissions>,
    pub password: Option<Password>,
}

#[derive(Debug, thiserror::Error)]
pub enum UserError {
    #[error("user already exists")]
    Exists,
    #[error("no user exists")]
    Missing,
    #[error(
        "user {0:?} is defined in [auth] users-file: edit the file, and members will reload it"
    )]
    InFile(String),
    #[error(transparent)]
    Disk(#[from] StoreError),
}

/// All users. Changes block on the disk.
pub struct Users {
    store: Arc<Store>,
    /// Serializes changes, so that none is lost between reading and writing a user.
    changing: Mutex<()>,
    stored: RwLock<ByName>,
    file: RwLock<ByName>,
}

type ByName = BTreeMap<String, Arc<User>>;

impl Users {
    pub(crate) fn open(store: Arc<Store>, file: &[User]) -> Result<Self, StoreError> {
        let user = |(name, StoredUser { kind, permissions, hash })| {
            let password = Password::Hash(Secret::new(hash));
            User { name, kind, permissions, password }
        };
        let stored = by_name(store.list(USERS)?.into_iter().map(user)).into();
        Ok(Self { store, changing: Mutex::default(), stored, file: by_name(file.to_vec()).into() })
    }

    pub fn find(&self, name: &str) -> Option<Arc<User>> {
        let in_file = self.file.read().get(name).cloned();
        in_file.or_else(|| self.stored.read().get(name).cloned())
    }

    /// Returns all users, sorted by name.
    pub fn all(&self) -> Vec<Arc<User>> {
        let mut all = self.stored.read().clone();
        all.extend(self.file.read().clone());
        all.into_values().collect()
    }

    /// Replaces the users from the file. Returns true if they have changed.
    pub(crate) fn set_file(&self, users: &[User]) -> bool {
        let new = by_name(users.to_vec());
        let old = std::mem::replace(&mut *self.file.write(), new.clone());
        for name in old.keys().filter(|name| !new.contains_key(*name)) {
            audit::record("delete", format_args!("user {name}"));
        }
        for user in users {
            record_change(old.get(&user.name).map(Arc::as_ref), user);
        }
        old != new
    }

    /// # Errors
    /// [`UserError::Exists`] or [`UserError::InFile`] if the name is in use, and
    /// [`UserError::Disk`] if the user cannot be stored.
    ///
    /// # Panics
    /// If the password is not a hash.
    pub fn create(&self, user: User) -> Result<Arc<User>, UserError> {
        let _changing = self.begin_change(&user.name)?;
        if self.find(&user.name).is_some() { Err(UserError::Exists) } else { self.put(user) }
    }

    /// # Errors
    /// [`UserError::Missing`] if there is no such user, [`UserError::InFile`] if the users file
    /// defines it, and [`UserError::Disk`] if the change cannot be stored.
    ///
    /// # Panics
    /// If the new password is not a hash.
    pub fn change(&self, name: &str, change: UserChange) -> Result<Arc<User>, UserError> {
        let _changing = self.begin_change(name)?;
        let old = Arc::unwrap_or_clone(self.find(name).ok_or(UserError::Missing)?);
        let permissions = match change.kind {
            // Admins need no permissions, and old ones must not return if the user is demoted.
            Some(Kind::Admin) => Permissions::default(),
            _ => change.permissions.unwrap_or(old.permissions),
        };
        let password = change.password.unwrap_or(old.password);
        self.put(User {
            name: old.name,
            kind: change.kind.unwrap_or(old.kind),
            permissions,
            password,
        })
    }

    /// Succeeds even if the user does not exist.
    ///
    /// # Errors
    /// [`UserError::InFile`] if the users file defines the user, and [`UserError::Disk`] if the
    /// deletion cannot be stored.
    pub fn delete(&self, name: &str) -> Result<(), UserError> {
        let _changing = self.begin_change(name)?;
        self.store.delete(USERS, name)?;
        if self.stored.write().remove(name).is_some() {
            audit::record("delete", format_args!("user {name}"));
        }
        Ok(())
    }

    fn begin_change(&self, name: &str) -> Result<MutexGuard<'_, ()>, UserError> {
        let in_file = self.file.read().contains_key(name);
        if in_file { Err(UserError::InFile(name.to_owned())) } else { Ok(self.changing.lock()) }
    }

    fn put(&self, user: User) -> Result<Arc<User>, UserError> {
        let user = Arc::new(user);
        let Password::Hash(hash) = &user.password else {
            unreachable!("passwords are hashed before they are stored")
        };
        let permissions = user.permissions.clone();
        let hash = hash.expose().to_owned();
        self.store.put(USERS, &user.name, &StoredUser { kind: user.kind, permissions, hash })?;
        let old = self.stored.write().insert(user.name.clone(), user.clone());
        record_change(old.as_deref(), &user);
        Ok(user)
    }
}

/// Records a new or changed user in the audit trail, with the rights that it has now.
fn record_change(old: Option<&User>, new: &User) {
    let mut detail = match new.kind {
        Kind::Admin => "admin".to_owned(),
        Kind::Normal => serde_json::json!(new.permissions).to_string().replace('"', ""),
    };
    if old.is_some_and(|old| old.password != new.password) {
        detail.push_str(", new password");
    }
    if old != Some(new) {
        let verb = if old.is_some() { "change" } else { "create" };
        Actor::current().record(verb, &format_args!("user {}", new.name), Some(&detail));
    }
}

fn by_name(users: impl IntoIterator<Item = User>) -> ByName {
    users.into_iter().map(|user| (user.name.clone(), Arc::new(user))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::user::Permission;

    fn user(name: &str, hash: &str) -> User {
        let permissions = vec![Permission::Api].into();
        User { name: name.into(), kind: Kind::Normal, permissions, password: hashed(hash) }
    }

    fn hashed(text: &str) -> Password {
        Password::Hash(Secret::new(text))
    }

    #[test]
    fn users_of_the_file_win_and_are_left_alone() {
        let dir = tempfile::tempdir().expect("a directory");
        let open = |file: &[User]| {
            let store =
                Store::open(dir.path(), &dir.path().join("kapacitor.redb"), &mut |_, _, _| {});
            Users::open(Arc::new(store.expect("a store")), file).expect("readable")
        };
        let users = open(&[]);
        for name in ["bob", "ann"] {
            users.create(user(name, "stored")).expect("made");
        }
        assert!(matches!(users.create(user("ann", "x")), Err(UserError::Exists)));
        users.set_file(&[user("ann", "file"), user("cy", "file")]);
        let shown = |users: &Users| -> Vec<(String, bool)> {
            let all = users.all().into_iter();
            all.map(|u| (u.name.clone(), u.password == hashed("file"))).collect()
        };
        let expect = [("ann", true), ("bob", false), ("cy", true)].map(|(n, f)| (n.to_owned(), f));
        assert_eq!(shown(&users), expect);
        assert!(matches!(users.change("ann", UserChange::default()), Err(UserError::InFile(_))));
        assert!(matches!(users.delete("cy"), Err(UserError::InFile(_))));
        assert!(matches!(users.change("dan", UserChange::default()), Err(UserError::Missing)));
        users.set_file(&[]);
        assert_eq!(users.find("ann").expect("there").password, hashed("stored"), "back again");
        users.delete("ann").expect("deleted");
        users.delete("ann").expect("deleted already");
        drop(users);
        assert_eq!(shown(&open(&[])), [("bob".to_owned(), false)]);
    }

    #[test]
    fn a_change_leaves_what_it_does_not_name_and_admins_need_no_permission() {
        let dir = tempfile::tempdir().expect("a directory");
        let store = Store::open(dir.path(), &dir.path().join("kapacitor.redb"), &mut |_, _, _| {});
        let users = Users::open(Arc::new(store.expect("a store")), &[]).expect("readable");
        users.create(user("ann", "old")).expect("made");
        let password = UserChange { password: Some(hashed("new")), ..UserChange::default() };
        let changed = users.change("ann", password).expect("changed");
        assert_eq!(*changed, user("ann", "new"));
        let kind = |kind| UserChange { kind: Some(kind), ..UserChange::default() };
        users.change("ann", kind(Kind::Admin)).expect("changed");
        let changed = users.change("ann", kind(Kind::Normal)).expect("changed");
        assert_eq!(changed.permissions, Permissions::default());
    }
}
