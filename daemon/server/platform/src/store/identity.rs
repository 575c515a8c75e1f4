//! `server.id`, `cluster.id`, `cluster.key` and `admin.token`: text files in the data directory,
//! for people and tools.
//!
//! The database is authoritative. The files are only read if it has no ids or key yet, and they are
//! rewritten at every start and change. An invalid UUID aborts the start.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use gossip::Key;
use model::{ClusterId, MemberId};

use super::error::FileError;
use super::file_permissions::create_dir;
use super::files::{read_if_there, write_whole};
use crate::config::keys::read_cluster_keys;
use crate::system::logging::Secret;

const SERVER_ID: &str = "server.id";
const CLUSTER_ID: &str = "cluster.id";
const CLUSTER_KEY: &str = "cluster.key";
const ADMIN_TOKEN: &str = "admin.token";

const TOKEN_BYTES: usize = 32;

#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error(
        "invalid UUID {content:?} in {}: correct the ID, or remove the file to generate a new one",
        path.display()
    )]
    InvalidId { path: PathBuf, content: String },
    #[error("{0}; remove the file to generate a new key")]
    InvalidKey(String),
    #[error(
        "the admin token in {} is damaged: remove the file to generate a new token, and give that \
         to any clients that have a copy of the old one",
        path.display()
    )]
    InvalidToken { path: PathBuf },
    #[error("failed to get random bytes from the system: {0}")]
    Random(getrandom::Error),
}

type Result<T> = std::result::Result<T, IdentityError>;

/// The identity files of one data directory.
#[derive(Clone, Debug)]
pub struct IdentityFiles {
    dir: PathBuf,
    /// The token that the running member accepts.
    admin_token: OnceLock<Secret>,
}

impl IdentityFiles {
    pub(super) fn new(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), admin_token: OnceLock::new() }
    }

    /// True if a member has run here. The original writes the ids, too, but no key.
    pub(super) fn were_written(&self) -> bool {
        self.dir.join(CLUSTER_KEY).exists()
    }

    /// The id in `server.id`, if the file exists.
    ///
    /// # Errors
    /// [`IdentityError::File`] if the file cannot be read, and [`IdentityError::InvalidId`] if it
    /// has no UUID.
    pub fn member(&self) -> Result<Option<MemberId>> {
        self.read(SERVER_ID)
    }

    /// The id in `cluster.id`, if the file exists.
    ///
    /// # Errors
    /// [`IdentityError::File`] if the file cannot be read, and [`IdentityError::InvalidId`] if it
    /// has no UUID.
    pub fn cluster(&self) -> Result<Option<ClusterId>> {
        self.read(CLUSTER_ID)
    }

    /// The key in `cluster.key`, if the file exists. The format is that of `[cluster] keys-file`.
    ///
    /// # Errors
    /// [`IdentityError::File`] if the file cannot be read, and [`IdentityError::InvalidKey`] if a
    /// key is malformed.
    pub fn key(&self) -> Result<Option<Key>> {
        let path = self.dir.join(CLUSTER_KEY);
        if self.read_text(CLUSTER_KEY)?.is_none() {
            return Ok(None);
        }
        let keys = read_cluster_keys(&path).map_err(IdentityError::InvalidKey)?;
        Ok(keys.first().map(|key| Key::new(*key.expose())))
    }

    /// Writes the files whose content has changed.
    ///
    /// # Errors
    /// [`IdentityError::File`] if a file cannot be written. The files before it keep their new
    /// content.
    pub fn write(&self, member: MemberId, cluster: ClusterId, key: &Key) -> Result<()> {
        for (name, text) in [
            (SERVER_ID, member.to_string()),
            (CLUSTER_ID, cluster.to_string()),
            (CLUSTER_KEY, STANDARD.encode(key.expose()) + "\n"),
        ] {
            if self.read_text(name).ok().flatten().as_ref() != Some(&text) {
                self.write_text(name, &text)?;
            }
        }
        Ok(())
    }

    /// The token that authorizes membership changes. The first call creates it, in a file that only
    /// the owner can read.
    ///
    /// # Errors
    /// [`IdentityError::File`] if the file cannot be read or written,
    /// [`IdentityError::InvalidToken`] if it is damaged, and [`IdentityError::Random`] if the system
    /// has no random bytes.
    pub fn admin_token(&self) -> Result<Secret> {
        let text = self.read_text(ADMIN_TOKEN)?.unwrap_or_default();
        let is_damage = |c: char| c.is_control() || c == char::REPLACEMENT_CHARACTER;
        let token = match text.trim() {
            "" => self.create_admin_token()?,
            text if text.contains(is_damage) => {
                return Err(IdentityError::InvalidToken { path: self.dir.join(ADMIN_TOKEN) });
            }
            text => Secret::new(text),
        };
        Ok(self.admin_token.get_or_init(|| token).clone())
    }

    /// Writes the token in use again if its file is missing. That fails if the member may not create
    /// its own directory, until somebody else has done so.
    pub(super) fn restore_admin_token(&self) {
        if let Some(token) = self.admin_token.get()
            && !self.dir.join(ADMIN_TOKEN).exists()
        {
            let _ = create_dir(&self.dir);
            let _ = self.write_text(ADMIN_TOKEN, &format!("{}\n", token.expose()));
        }
    }

    fn create_admin_token(&self) -> Result<Secret> {
        let mut bytes = [0; TOKEN_BYTES];
        getrandom::fill(&mut bytes).map_err(IdentityError::Random)?;
        let token = URL_SAFE_NO_PAD.encode(bytes);
        self.write_text(ADMIN_TOKEN, &format!("{token}\n"))?;
        Ok(Secret::new(token))
    }

    fn read<T: std::str::FromStr>(&self, name: &str) -> Result<Option<T>> {
        let Some(text) = self.read_text(name)? else { return Ok(None) };
        text.trim().parse().map(Some).map_err(|_| IdentityError::InvalidId {
            path: self.dir.join(name),
            content: text[..text.floor_char_boundary(64)].to_owned(),
        })
    }

    fn read_text(&self, name: &str) -> Result<Option<String>> {
        let path = self.dir.join(name);
        Ok(read_if_there(&path).map_err(FileError::wrap("read", &path))?)
    }

    fn write_text(&self, name: &str, text: &str) -> Result<()> {
        let path = self.dir.join(name);
        Ok(write_whole(&path, text.as_bytes()).map_err(FileError::wrap("write", &path))?)
    }
}
