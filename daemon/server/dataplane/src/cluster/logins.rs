//! The users and write tokens that members share: changes them in the registers, and keeps the copy
//! in [`Auth`] up to date, so that a request never waits for the member's thread.

use std::collections::BTreeMap;
use std::sync::Arc;

use member::{Command, CommandError, Member};
use model::{Duration, Str};
use platform::access::auth::{Auth, users};
use platform::config::user::{Kind, Password, Permissions, User};
use platform::store::StoreError;
use platform::system::clock;
use platform::system::logging::Secret;
use rpc::RegisterKey;
use tokio::sync::{Mutex, MutexGuard, Notify};
use tokio::task::block_in_place;

use super::member_handle::MemberHandle;

/// Changes to a user. `None` keeps the current value.
#[derive(Debug, Default)]
pub struct UserChange {
    pub kind: Option<Kind>,
    pub permissions: Option<Permissions>,
    /// A hash.
    pub password: Option<Password>,
}

#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    #[error("user already exists")]
    Exists,
    #[error("no user exists")]
    Missing,
    #[error(
        "user {0:?} is defined in [auth] users-file: edit the file, and members will reload it"
    )]
    InFile(String),
    #[error(
        "the write token is set in the configuration: to rotate it, add a new token to [auth] \
         write-tokens-file, update the writers, and then remove the old one"
    )]
    TokenIsConfigured,
    #[error(transparent)]
    Disk(#[from] StoreError),
    #[error(transparent)]
    Member(#[from] CommandError),
}

/// Each change applies on this member by the time it returns.
///
/// # Errors
/// Any change fails with [`ChangeError::Member`] if the member can't store it. A change of a user
/// fails with [`ChangeError::InFile`] if the users file defines that name.
pub struct Logins {
    auth: Arc<Auth>,
    member: MemberHandle,
    /// Notified when one of the registers changes.
    changed: Arc<Notify>,
    /// Serializes changes, so that none is lost between reading and writing a register.
    changing: Mutex<()>,
}

impl Logins {
    pub fn new(auth: Arc<Auth>, member: MemberHandle, changed: Arc<Notify>) -> Self {
        Self { auth, member, changed, changing: Mutex::default() }
    }

    /// Applies the changes that other members make.
    pub async fn follow(self: Arc<Self>) {
        loop {
            self.changed.notified().await;
            let _changing = self.changing.lock().await;
            self.load().await;
        }
    }

    /// Copies the registers to [`Auth`].
    pub async fn load(&self) {
        let Ok((users, tokens)) = self.member.look(users_and_tokens).await else { return };
        self.auth.write_tokens.set_shared(tokens);
        if let Err(error) = block_in_place(|| self.auth.users.set_shared(users)) {
            tracing::warn!(service = "auth", %error, "failed to delete a replaced user");
        }
    }

    /// The password must be a hash.
    ///
    /// # Errors
    /// [`ChangeError::Exists`] if the name is in use, besides [those of any change](Self#errors).
    pub async fn create_user(&self, user: &User) -> Result<(), ChangeError> {
        let _changing = self.begin_change(&user.name).await?;
        if self.auth.user(&user.name).is_some() {
            return Err(ChangeError::Exists);
        }
        self.share(vec![(key_of(&user.name), Some(users::encode(user)))]).await
    }

    /// # Errors
    /// [`ChangeError::Missing`] if there is no such user, besides
    /// [those of any change](Self#errors).
    pub async fn change_user(&self, name: &str, change: UserChange) -> Result<User, ChangeError> {
        let _changing = self.begin_change(name).await?;
        let old = Arc::unwrap_or_clone(self.auth.user(name).ok_or(ChangeError::Missing)?);
        let permissions = match change.kind {
            // Admins need no permissions, and old ones must not return if the user is demoted.
            Some(Kind::Admin) => Permissions::default(),
            _ => change.permissions.unwrap_or(old.permissions),
        };
        let kind = change.kind.unwrap_or(old.kind);
        let password = change.password.unwrap_or(old.password);
        let user = User { name: old.name, kind, permissions, password };
        self.share(vec![(key_of(name), Some(users::encode(&user)))]).await?;
        Ok(user)
    }

    /// Succeeds even if the user does not exist.
    ///
    /// # Errors
    /// [`ChangeError::Disk`], besides [those of any change](Self#errors).
    pub async fn delete_user(&self, name: &str) -> Result<(), ChangeError> {
        let _changing = self.begin_change(name).await?;
        block_in_place(|| self.auth.users.delete_stored(name))?;
        self.share(vec![(key_of(name), None)]).await
    }

    /// Returns the token for new writers, and generates it if there is none.
    ///
    /// # Errors
    /// Only [those of any change](Self#errors).
    pub async fn write_token(&self) -> Result<Secret, ChangeError> {
        let _changing = self.changing.lock().await;
        // The registers may have changed a moment ago, as they do when this member is added.
        self.load().await;
        match self.auth.write_tokens.current() {
            Some(token) => Ok(token),
            None => self.generate_token(Duration(0)).await,
        }
    }

    /// Returns a new token. The previous ones stop working after `overlap`.
    ///
    /// # Errors
    /// [`ChangeError::TokenIsConfigured`], besides [those of any change](Self#errors).
    pub async fn rotate_write_token(&self, overlap: Duration) -> Result<Secret, ChangeError> {
        let _changing = self.changing.lock().await;
        if self.auth.write_tokens.are_configured() {
            return Err(ChangeError::TokenIsConfigured);
        }
        self.generate_token(overlap).await
    }

    async fn generate_token(&self, overlap: Duration) -> Result<Secret, ChangeError> {
        let tokens = &self.auth.write_tokens;
        self.share(tokens.plan_rotation(clock::now(), overlap)).await?;
        tokens.current().ok_or_else(|| CommandError::Leaving("shutting down").into())
    }

    async fn begin_change(&self, name: &str) -> Result<MutexGuard<'_, ()>, ChangeError> {
        if self.auth.users.is_in_file(name) {
            return Err(ChangeError::InFile(name.to_owned()));
        }
        Ok(self.changing.lock().await)
    }

    async fn share(&self, writes: Vec<(RegisterKey, Option<Str>)>) -> Result<(), ChangeError> {
        self.member.command(Command::Share(writes)).await?;
        self.load().await;
        Ok(())
    }
}

fn key_of(user: &str) -> RegisterKey {
    RegisterKey::User { name: user.into() }
}

/// The values of the registers of users by name, and those of write tokens by id.
fn users_and_tokens(member: &Member) -> (BTreeMap<Str, Str>, BTreeMap<Str, Str>) {
    let mut users = BTreeMap::new();
    let mut tokens = BTreeMap::new();
    for (key, state) in member.registers().iter() {
        match (key, &state.value) {
            (RegisterKey::User { name }, Some(json)) => users.insert(name.clone(), json.clone()),
            (RegisterKey::WriteToken { id }, Some(json)) => tokens.insert(id.clone(), json.clone()),
            _ => None,
        };
    }
    (users, tokens)
}
