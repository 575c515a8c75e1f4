//! Remembers which logins were right and which were wrong, so that bcrypt checks each only once.
//!
//! This cache answers at once, so it must not speed up guessing: an address may ask it about only a
//! few different unknown passwords of a user. Repeating a password is no guess.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::{Busy, Digest, Login, MAX_PER_ADDRESS, PENALTY};

/// Wrong logins that are remembered. The one that has not been used for longest makes room.
const MAX_WRONG: usize = 4096;

/// Pairs of address and name whose guesses are counted. Beyond it, only existing users are added.
const MAX_GUESSED: usize = 4096;

pub(super) struct Verdicts {
    /// How long a right login is remembered.
    ttl: Duration,
    /// By name: the right login and its expiry. The number of users bounds it.
    right: BTreeMap<Digest, (Digest, Instant)>,
    /// Wrong logins, with the time of their last use.
    wrong: BTreeMap<Digest, Instant>,
    /// By address and name: the logins that had no verdict.
    guesses: BTreeMap<(IpAddr, Digest), BTreeSet<Digest>>,
    /// All guesses are forgotten at this time.
    guesses_expire: Instant,
}

impl Verdicts {
    pub(super) fn new(now: Instant, ttl: Duration) -> Self {
        Self {
            ttl,
            right: BTreeMap::new(),
            wrong: BTreeMap::new(),
            guesses: BTreeMap::new(),
            guesses_expire: now,
        }
    }

    /// Returns whether the login is right, if that is known. Otherwise it counts as a guess.
    pub(super) fn ask(&mut self, now: Instant, login: &Login) -> Result<Option<bool>, Busy> {
        if self.guesses_expire <= now {
            self.guesses.clear();
            self.guesses_expire = now + PENALTY;
        }
        let guesser = (login.network, login.name);
        if self.guesses.get(&guesser).is_some_and(|guesses| guesses.len() >= MAX_PER_ADDRESS) {
            return Err(Busy);
        }
        let right = self.right.get(&login.name);
        if right.is_some_and(|(digest, expires)| *digest == login.digest && now < *expires) {
            return Ok(Some(true));
        }
        if let Some(last_used) = self.wrong.get_mut(&login.digest) {
            *last_used = now;
            return Ok(Some(false));
        }
        if login.stored.is_some() || self.guesses.len() < MAX_GUESSED {
            self.guesses.entry(guesser).or_default().insert(login.digest);
        }
        Ok(None)
    }

    pub(super) fn add_right(&mut self, now: Instant, login: &Login) {
        self.right.retain(|_, (_, expires)| now < *expires);
        self.right.insert(login.name, (login.digest, now + self.ttl));
        if let Some(guesses) = self.guesses.get_mut(&(login.network, login.name)) {
            guesses.remove(&login.digest);
        }
    }

    pub(super) fn add_wrong(&mut self, now: Instant, login: &Login) {
        if self.wrong.len() >= MAX_WRONG
            && let Some((&oldest, _)) = self.wrong.iter().min_by_key(|(_, last_used)| **last_used)
        {
            self.wrong.remove(&oldest);
        }
        self.wrong.insert(login.digest, now);
    }
}
