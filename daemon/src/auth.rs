//! Who may do what over the HTTP API: users with passwords and permissions, and the tokens that
//! InfluxDB posts points with.
//!
//! All of it is local to the member. What a request carries as a login, and what it is answered, is the
//! matter of `http/login.rs`; nothing in here knows a header or a status.

pub(crate) mod access;
pub(crate) mod admin;
pub(crate) mod host;
pub(crate) mod jwt;
pub(crate) mod origin;
pub(crate) mod passwords;
pub(crate) mod subscribers;
pub(crate) mod users;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::config::Config;
use crate::logging::Secret;
use crate::store::{Store, StoreError};
use crate::watched::{LOOK, Watched};

use crate::config::user::{Password, User};
use passwords::{Busy, NoHash, Passwords};
use subscribers::Subscribers;
use users::Users;

/// Why a login was refused, for the metrics: each stands there from the start.
pub(crate) const REASONS: [&str; 5] = ["busy", "none", "password", "permission", "token"];

/// Users and tokens of one member, and whether anybody is asked for them.
pub(crate) struct Auth {
    /// `[http] auth-enabled`: without it everybody may do everything.
    pub(crate) asks: bool,
    /// `None` without `[auth] enabled`.
    pub(crate) users: Option<Users>,
    pub(crate) subscribers: Arc<Subscribers>,
    /// `[http] shared-secret`, which signs bearer tokens of users.
    pub(crate) shared_secret: Secret,
    passwords: Passwords,
    file: Mutex<Watched>,
    /// Why the last change of the file was not taken.
    trouble: Mutex<Option<String>>,
    refused: Mutex<BTreeMap<&'static str, u64>>,
}

impl Auth {
    /// Reads what is stored.
    pub(crate) fn open(config: &Config, store: &Arc<Store>) -> Result<Self, StoreError> {
        let auth = &config.auth;
        let users = auth.enabled.then(|| Users::open(store.clone(), &auth.users)).transpose()?;
        Ok(Self {
            asks: config.http.auth_enabled,
            users,
            subscribers: Arc::new(Subscribers::open(store.clone())?),
            shared_secret: config.http.shared_secret.clone(),
            passwords: Passwords::new(auth.bcrypt_cost, auth.cache_expiration),
            file: Mutex::new(Watched::new(auth.users_file.as_ref())),
            trouble: Mutex::default(),
            refused: Mutex::default(),
        })
    }

    /// The user of that name.
    pub(crate) fn user(&self, name: &str) -> Option<Arc<User>> {
        self.users.as_ref()?.find(name)
    }

    /// The user, if the password is right. A name that does not exist takes as long as a wrong password.
    pub(crate) async fn log_in(
        &self,
        name: &str,
        password: Secret,
        from: IpAddr,
    ) -> Result<Option<Arc<User>>, Busy> {
        let user = self.user(name);
        let fits = self.passwords.check(user.as_deref(), password, from).await?;
        Ok(user.filter(|_| fits))
    }

    /// The hash to keep of a new password.
    pub(crate) async fn hash(&self, password: Secret) -> Result<Password, NoHash> {
        self.passwords.hash(password).await
    }

    /// A login was refused.
    pub(crate) fn note_refusal(&self, reason: &'static str) {
        *self.counts().entry(reason).or_default() += 1;
    }

    /// How many logins were refused, by reason.
    pub(crate) fn refusals(&self) -> BTreeMap<&'static str, u64> {
        let mut all: BTreeMap<_, _> = REASONS.map(|reason| (reason, 0)).into();
        all.extend(self.counts().iter());
        all
    }

    fn counts(&self) -> MutexGuard<'_, BTreeMap<&'static str, u64>> {
        self.refused.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the users of a configuration that was read again.
    pub(crate) fn set(&self, config: &Config) {
        if let Some(users) = &self.users
            && config.auth.enabled
        {
            users.set_file(&config.auth.users);
            let file = Watched::new(config.auth.users_file.as_ref());
            *self.file.lock().unwrap_or_else(PoisonError::into_inner) = file;
            *self.trouble.lock().unwrap_or_else(PoisonError::into_inner) = None;
        }
    }

    /// Follows the file of users for ever.
    pub(crate) async fn watch(self: Arc<Self>) {
        let Some(users) = &self.users else { return };
        let mut looks = tokio::time::interval(LOOK);
        looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            looks.tick().await;
            tokio::task::block_in_place(|| self.look(users));
        }
    }

    fn look(&self, users: &Users) {
        let changed = self.file.lock().unwrap_or_else(PoisonError::into_inner).changed();
        let Some(path) = changed else { return };
        let read = crate::config::users_file::read_users(&path);
        match &read {
            Ok(read) if users.is_file(read) => {}
            Ok(read) => {
                tracing::info!(service = "auth", users = read.len(), "the users-file has changed");
                users.set_file(read);
            }
            Err(error) => tracing::error!(service = "auth", %error, "the users stay"),
        }
        *self.trouble.lock().unwrap_or_else(PoisonError::into_inner) = read.err();
    }

    /// What is wrong with the file of users, whose last good ones are in use.
    pub(crate) fn trouble(&self) -> Option<String> {
        self.trouble.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
