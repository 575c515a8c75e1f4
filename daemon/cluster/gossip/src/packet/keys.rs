//! Encryption keys, and the source of the random part of nonces.

use std::fmt;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};

/// Number of random bytes in a nonce. The rest is the packet's boot generation and counter.
pub const RANDOM_LEN: usize = 8;

/// A 256-bit key. `Debug` does not print it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key(pub(crate) [u8; 32]);

impl Key {
    /// `bytes` must be random and secret.
    pub const fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    pub const fn expose(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key(…)")
    }
}

/// The first key encrypts, and all keys decrypt. To roll a key, add the new one last on all
/// members, then move it first on all members, then drop the old one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRing(Vec<Key>);

impl KeyRing {
    /// No keys: all packets are unencrypted.
    pub const fn plain() -> Self {
        Self(Vec::new())
    }

    /// Accepts only packets that are encrypted with one of these keys.
    pub const fn sealed(keys: Vec<Key>) -> Self {
        Self(keys)
    }

    pub fn all(&self) -> &[Key] {
        &self.0
    }
}

/// Supplies the random part of nonces. The daemon uses the system's entropy, because both the
/// counter and a generator in memory would repeat after a virtual machine resumes from a snapshot.
pub trait NonceSource: Send {
    fn random(&mut self) -> [u8; RANDOM_LEN];
}

impl<F: FnMut() -> [u8; RANDOM_LEN] + Send> NonceSource for F {
    fn random(&mut self) -> [u8; RANDOM_LEN] {
        self()
    }
}

/// Nonces from a seed, for simulations and tests.
#[derive(Debug)]
pub struct SeededNonces(StdRng);

impl SeededNonces {
    pub fn new(seed: u64) -> Self {
        Self(StdRng::seed_from_u64(seed))
    }
}

impl NonceSource for SeededNonces {
    fn random(&mut self) -> [u8; RANDOM_LEN] {
        self.0.random()
    }
}
