//! The users of this member: those of its own store, and those of `[auth] users-file`, which win where a
//! name stands in both.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard};

use serde::{Deserialize, Serialize};

use crate::config::user::{Kind, Password, Permissions, User};
use crate::logging::Secret;
use crate::store::{Store, StoreError, Table};

const USERS: Table<Row> = Table::new("users");

/// A user on disk, by name.
#[derive(Serialize, Deserialize)]
struct Row {
    #[serde(rename = "type")]
    kind: Kind,
    permissions: Permissions,
    /// bcrypt.
    hash: String,
}

/// What is to change of a user; `None` stays as it is.
#[derive(Debug, Default)]
pub(crate) struct Change {
    pub(crate) kind: Option<Kind>,
    pub(crate) permissions: Option<Permissions>,
    pub(crate) password: Option<Password>,
}

/// Why a user cannot be changed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refused {
    #[error("user already exists")]
    Exists,
    #[error("no user exists")]
    Missing,
    #[error("user {0:?} stands in [auth] users-file: change the file, every member reads it again")]
    OfFile(String),
    #[error(transparent)]
    Disk(#[from] StoreError),
}

/// All users.
pub(crate) struct Users {
    store: Arc<Store>,
    /// One change at a time, so that none is lost between looking and writing.
    turn: Mutex<()>,
    sets: RwLock<Sets>,
}

type Set = BTreeMap<String, Arc<User>>;

struct Sets {
    stored: Set,
    file: Set,
}

impl Users {
    pub(crate) fn open(store: Arc<Store>, file: &[User]) -> Result<Self, StoreError> {
        let rows = store.list(USERS)?.into_iter();
        let stored = rows.map(|(name, row)| (name.clone(), Arc::new(row.user(name)))).collect();
        let sets = RwLock::new(Sets { stored, file: by_name(file) });
        Ok(Self { store, turn: Mutex::default(), sets })
    }

    /// The user of that name.
    pub(crate) fn find(&self, name: &str) -> Option<Arc<User>> {
        let sets = self.sets();
        sets.file.get(name).or_else(|| sets.stored.get(name)).cloned()
    }

    /// Every user once, by name.
    pub(crate) fn all(&self) -> Vec<Arc<User>> {
        let sets = self.sets();
        let mut all = sets.stored.clone();
        all.extend(sets.file.clone());
        all.into_values().collect()
    }

    /// Whether the file held these before.
    pub(crate) fn is_file(&self, users: &[User]) -> bool {
        self.sets().file == by_name(users)
    }

    /// Takes what the file holds now.
    pub(crate) fn set_file(&self, users: &[User]) {
        self.sets.write().unwrap_or_else(PoisonError::into_inner).file = by_name(users);
    }

    /// Makes a user. Blocks on the disk, as all changes do.
    pub(crate) fn create(&self, user: User) -> Result<Arc<User>, Refused> {
        let _turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        self.refuse_of_file(&user.name)?;
        if self.find(&user.name).is_some() {
            return Err(Refused::Exists);
        }
        self.put(user)
    }

    /// Changes a user.
    pub(crate) fn change(&self, name: &str, change: Change) -> Result<Arc<User>, Refused> {
        let _turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        self.refuse_of_file(name)?;
        let mut user = (*self.find(name).ok_or(Refused::Missing)?).clone();
        if let Some(permissions) = change.permissions {
            user.permissions = permissions;
        }
        if let Some(kind) = change.kind {
            user.kind = kind;
            if kind == Kind::Admin {
                // None are needed now, and none shall come back when this ends.
                user.permissions = Permissions::default();
            }
        }
        if let Some(password) = change.password {
            user.password = password;
        }
        self.put(user)
    }

    /// Deletes a user; one that does not exist is deleted already.
    pub(crate) fn delete(&self, name: &str) -> Result<(), Refused> {
        let _turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        self.refuse_of_file(name)?;
        self.store.delete(USERS, name)?;
        self.sets.write().unwrap_or_else(PoisonError::into_inner).stored.remove(name);
        Ok(())
    }

    fn put(&self, user: User) -> Result<Arc<User>, Refused> {
        let Password::Hash(hash) = &user.password else {
            unreachable!("passwords that are stored were hashed")
        };
        let row = Row {
            kind: user.kind,
            permissions: user.permissions.clone(),
            hash: hash.expose().to_owned(),
        };
        self.store.put(USERS, &user.name, &row)?;
        let user = Arc::new(user);
        let mut sets = self.sets.write().unwrap_or_else(PoisonError::into_inner);
        sets.stored.insert(user.name.clone(), user.clone());
        Ok(user)
    }

    fn refuse_of_file(&self, name: &str) -> Result<(), Refused> {
        let of_file = self.sets().file.contains_key(name);
        if of_file { Err(Refused::OfFile(name.to_owned())) } else { Ok(()) }
    }

    fn sets(&self) -> RwLockReadGuard<'_, Sets> {
        self.sets.read().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Row {
    fn user(self, name: String) -> User {
        let password = Password::Hash(Secret::new(self.hash));
        User { name, kind: self.kind, permissions: self.permissions, password }
    }
}

fn by_name(users: &[User]) -> Set {
    users.iter().map(|user| (user.name.clone(), Arc::new(user.clone()))).collect()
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
        assert!(matches!(users.create(user("ann", "x")), Err(Refused::Exists)));
        users.set_file(&[user("ann", "file"), user("cy", "file")]);
        let shown = |users: &Users| -> Vec<(String, bool)> {
            let all = users.all().into_iter();
            all.map(|u| (u.name.clone(), u.password == hashed("file"))).collect()
        };
        let expect = [("ann", true), ("bob", false), ("cy", true)].map(|(n, f)| (n.to_owned(), f));
        assert_eq!(shown(&users), expect);
        assert!(matches!(users.change("ann", Change::default()), Err(Refused::OfFile(_))));
        assert!(matches!(users.delete("cy"), Err(Refused::OfFile(_))));
        assert!(matches!(users.change("dan", Change::default()), Err(Refused::Missing)));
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
        let password = Change { password: Some(hashed("new")), ..Change::default() };
        let changed = users.change("ann", password).expect("changed");
        assert_eq!(*changed, user("ann", "new"));
        let kind = |kind| Change { kind: Some(kind), ..Change::default() };
        users.change("ann", kind(Kind::Admin)).expect("changed");
        let changed = users.change("ann", kind(Kind::Normal)).expect("changed");
        assert_eq!(changed.permissions, Permissions::default());
    }
}
