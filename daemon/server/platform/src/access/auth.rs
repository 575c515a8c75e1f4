//! Authentication and permissions for the HTTP API: anonymous clients, users with passwords, write
//! tokens, and the tokens of InfluxDB subscriptions.
//!
//! `dataplane::cluster::logins` shares users and write tokens between members. Headers and status
//! codes belong to `web::api::login`.

pub mod admin;
pub mod anonymous;
pub mod exec_permission;
pub mod jwt;
pub(crate) mod login_problems;
pub mod origin;
pub mod password_throttle;
pub mod permissions;
pub(crate) mod single_sign_on;
pub mod subscription_tokens;
pub mod users;
pub mod write_tokens;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;

use self::anonymous::Anonymous;
use self::login_problems::{FailureSeries, LoginFailures};
use self::password_throttle::{Busy, Passwords};
use self::permissions::Needs;
use self::single_sign_on::Proxies;
use self::subscription_tokens::Subscribers;
use self::users::Users;
use self::write_tokens::WriteTokens;
use super::listener::rejections::Tally;
use crate::config::Config;
use crate::config::user::{EVERYONE, Kind, Password, User};
use crate::store::{Store, StoreError};
use crate::system::logging::Secret;
use crate::system::watched_file::{POLL_INTERVAL, Watched};

pub struct Auth {
    /// `[http] auth-enabled`. Without it, an invalid login counts as no login, because clients of
    /// InfluxDB send the login that they use there.
    pub required: bool,
    pub anonymous: Anonymous,
    pub proxies: Proxies,
    pub users: Users,
    pub write_tokens: WriteTokens,
    pub subscribers: Arc<Subscribers>,
    /// `[http] shared-secret`, which signs the bearer tokens of users.
    pub shared_secret: Secret,
    pub passwords: Passwords,
    /// Refused logins by reason.
    pub refusals: Tally<&'static str>,
    failures: Mutex<LoginFailures>,
    file: Mutex<Watched>,
    file_error: Mutex<Option<String>>,
}

impl Auth {
    /// # Errors
    /// If the stored users or subscription tokens cannot be read.
    pub fn open(config: &Config, store: &Arc<Store>) -> Result<Self, StoreError> {
        let auth = &config.auth;
        if [Needs::Api, Needs::ConfigApi].iter().any(|needs| needs.is_met_by(&auth.anonymous)) {
            tracing::warn!(
                service = "auth",
                "anyone who can reach the HTTP API can read receiver credentials and make changes \
                 without authentication: see [auth] anonymous"
            );
        }
        Ok(Self {
            required: config.http.auth_enabled,
            anonymous: Anonymous::new(config),
            proxies: Proxies::new(auth),
            users: Users::open(store.clone(), auth)?,
            write_tokens: WriteTokens::new(auth),
            subscribers: Arc::new(Subscribers::open(store.clone())?),
            shared_secret: config.http.shared_secret.clone(),
            passwords: Passwords::new(auth.bcrypt_cost, auth.cache_expiration),
            refusals: Tally::default(),
            failures: Mutex::default(),
            file: Mutex::new(Watched::new(auth.users_file.as_ref())),
            file_error: Mutex::default(),
        })
    }

    pub fn user(&self, name: &str) -> Option<Arc<User>> {
        self.users.find(name)
    }

    /// The user that a sign-on proxy has logged in, with the permissions of `EVERYONE` added.
    pub fn signed_on(&self, name: &str) -> Arc<User> {
        let own = self.user(name);
        let kind = own.as_ref().map_or(Kind::Normal, |user| user.kind);
        let entries = [own, self.user(EVERYONE)];
        let granted = entries.iter().flatten().flat_map(|user| user.permissions.iter());
        let permissions = granted.collect::<Vec<_>>().into();
        Arc::new(User { name: name.to_owned(), kind, permissions, password: Password::None })
    }

    /// Returns the user if the password is correct. An unknown name takes as long as a wrong
    /// password.
    ///
    /// # Errors
    /// [`Busy`] if the password was not checked because of too many logins. A wrong password is
    /// `Ok(None)`.
    pub async fn log_in(
        &self,
        name: &str,
        password: Secret,
        from: IpAddr,
    ) -> Result<Option<Arc<User>>, Busy> {
        if self.users.is_empty() {
            return Ok(None);
        }
        let user = self.users.find(name);
        let checked = self.passwords.check(name, user.as_deref(), password, from).await;
        checked.map(|is_correct| if is_correct { user } else { None })
    }

    /// Counts a failed [`Self::log_in`] towards [`Self::failing_logins`].
    pub fn count_failure(&self, from: IpAddr) {
        if !self.users.is_empty() {
            self.failures.lock().add(Instant::now(), from);
        }
    }

    /// Returns the logins with a password that keep failing, if any.
    pub fn failing_logins(&self) -> Option<FailureSeries> {
        self.failures.lock().reported(Instant::now())
    }

    /// Applies the users and write tokens of a reloaded configuration.
    pub fn set(&self, config: &Config) {
        self.write_tokens.set_configured(&config.auth);
        if config.auth.enabled {
            self.users.set_file(&config.auth.users);
            *self.file.lock() = Watched::new(config.auth.users_file.as_ref());
            *self.file_error.lock() = None;
        }
    }

    /// Reloads the files of users and write tokens whenever they change.
    pub async fn watch(self: Arc<Self>) {
        loop {
            tokio::task::block_in_place(|| {
                self.reload_if_changed();
                self.write_tokens.reload_if_changed();
            });
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn reload_if_changed(&self) {
        let Some(path) = self.file.lock().changed() else { return };
        let read = crate::config::users_file::read_users(&path);
        match &read {
            Ok(read) if self.users.set_file(read) => {
                tracing::info!(service = "auth", users = read.len(), "reloaded the users-file");
            }
            Ok(_) => {}
            Err(error) => {
                tracing::error!(
                    service = "auth", %error,
                    "failed to reload the users-file, keeping the previous users"
                );
            }
        }
        *self.file_error.lock() = read.err();
    }

    /// Returns the error in the users file, if any. The last valid users remain in use.
    pub fn trouble(&self) -> Option<String> {
        self.file_error.lock().clone()
    }
}
