//! Checks and hashes passwords. bcrypt is slow on purpose, so it runs for one password at a time, on
//! a blocking thread: a flood of wrong passwords occupies one core, and delays only other logins.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use ring::hmac;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::access::listener::network;
use crate::config::user::{Password, User};
use crate::system::logging::Secret;

/// Logins that may wait for bcrypt, at most one per address. Further ones are refused.
const MAX_WAITING: usize = 64;

/// Pending logins of one address. A wrong password counts as pending for [`PENALTY`].
const MAX_PER_ADDRESS: usize = 16;
/// With this, an address can try fewer than two passwords per second, however many it sends.
const PENALTY: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many logins are being checked; try again")]
pub(crate) struct Busy;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum HashError {
    #[error("password is longer than 71 bytes")]
    TooLong,
    #[error(transparent)]
    Busy(#[from] Busy),
    #[error("failed to get random bytes from the system")]
    Entropy,
}

/// Checks passwords, and caches successful logins.
pub(crate) struct Passwords {
    cost: u32,
    cache_ttl: Duration,
    /// A hash that no password matches, to compare with when a user does not exist.
    dummy_hash: Secret,
    waiting: Semaphore,
    /// A queue for each address. Each pending login holds one strong reference to it.
    addresses: Mutex<BTreeMap<IpAddr, Weak<Semaphore>>>,
    bcrypt: Arc<Semaphore>,
    /// By user name. It holds only successful logins, so the number of users bounds its size.
    cache: Mutex<BTreeMap<String, CachedLogin>>,
    cache_key: hmac::Key,
    /// By address and user: the passwords that were not in the cache, and the time of the first.
    misses: Mutex<BTreeMap<(IpAddr, String), (Instant, usize)>>,
}

struct CachedLogin {
    /// The user's password at the time. Changing it invalidates the entry.
    stored: Password,
    given: hmac::Tag,
    expires: Instant,
}

impl Passwords {
    /// `cost` is the bcrypt cost of new hashes.
    pub(crate) fn new(cost: u32, cache_ttl: Duration) -> Self {
        let key = hmac::Key::generate(hmac::HMAC_SHA256, &ring::rand::SystemRandom::new());
        Self {
            cost,
            cache_ttl,
            dummy_hash: Secret::new(format!("$2b${cost:02}${}", ".".repeat(53))),
            waiting: Semaphore::new(MAX_WAITING),
            addresses: Mutex::default(),
            bcrypt: Arc::new(Semaphore::new(1)),
            cache: Mutex::default(),
            misses: Mutex::default(),
            cache_key: key.expect("the system provides random bytes"),
        }
    }

    /// True if the password is that of `user`. Without a user it takes just as long, and is false.
    pub(crate) async fn check(
        &self,
        user: Option<&User>,
        password: Secret,
        from: IpAddr,
    ) -> Result<bool, Busy> {
        let is_cached = || user.is_some_and(|user| self.is_cached(user, &password));
        if let Some(user) = user
            && self.ask_cache(user, &password, from)?
        {
            return Ok(true);
        }
        // An address that sends many logins delays other addresses by at most one.
        let queue = self.queue_of(from)?;
        let first_in_queue = queue.acquire().await.expect("never closed");
        let turn = self.wait_for_bcrypt().await?;
        // An earlier login in the queue may have had the same password.
        if is_cached() {
            return Ok(true);
        }
        let stored = user.map(|user| user.password.clone());
        let given = password.clone();
        let dummy_hash = self.dummy_hash.clone();
        // The turn is held until bcrypt has finished, even if the client disconnects.
        let compare = move || (matches(stored.as_ref(), &given, &dummy_hash), turn);
        let is_correct =
            tokio::task::spawn_blocking(compare).await.is_ok_and(|(is_correct, _)| is_correct);
        drop(first_in_queue);
        if let Some(user) = user.filter(|_| is_correct) {
            self.remember(user, &password);
            self.misses.lock().remove(&(network(from), user.name.clone()));
        } else {
            tokio::spawn(async move {
                tokio::time::sleep(PENALTY).await;
                drop(queue);
            });
        }
        Ok(is_correct)
    }

    pub(crate) async fn hash(&self, password: Secret) -> Result<Password, HashError> {
        let turn = self.wait_for_bcrypt().await?;
        let cost = self.cost;
        let hash = move || {
            let _turn = turn;
            bcrypt::non_truncating_hash(password.expose(), cost)
        };
        match tokio::task::spawn_blocking(hash).await {
            Ok(Ok(hash)) => Ok(Password::Hash(Secret::new(hash))),
            Ok(Err(bcrypt::BcryptError::Truncation(_))) => Err(HashError::TooLong),
            _ => Err(HashError::Entropy),
        }
    }

    fn queue_of(&self, from: IpAddr) -> Result<Arc<Semaphore>, Busy> {
        let mut addresses = self.addresses.lock();
        addresses.retain(|_, queue| queue.strong_count() > 0);
        let known = addresses.entry(network(from)).or_default();
        let queue = known.upgrade().unwrap_or_else(|| Arc::new(Semaphore::new(1)));
        *known = Arc::downgrade(&queue);
        if known.strong_count() > MAX_PER_ADDRESS { Err(Busy) } else { Ok(queue) }
    }

    async fn wait_for_bcrypt(&self) -> Result<OwnedSemaphorePermit, Busy> {
        let _waiting = self.waiting.try_acquire().map_err(|_| Busy)?;
        Ok(self.bcrypt.clone().acquire_owned().await.expect("never closed"))
    }

    /// The cache answers at once, so an address may ask it only a few times in vain about the same user.
    fn ask_cache(&self, user: &User, password: &Secret, from: IpAddr) -> Result<bool, Busy> {
        let mut misses = self.misses.lock();
        let now = Instant::now();
        let key = (network(from), user.name.clone());
        if misses
            .get(&key)
            .is_some_and(|(since, count)| now < *since + PENALTY && *count >= MAX_PER_ADDRESS)
        {
            return Err(Busy);
        }
        let is_cached = self.is_cached(user, password);
        if !is_cached {
            misses.retain(|_, (since, _)| now < *since + PENALTY);
            misses.entry(key).or_insert((now, 0)).1 += 1;
        }
        Ok(is_cached)
    }

    fn is_cached(&self, user: &User, password: &Secret) -> bool {
        self.cache.lock().get(&user.name).is_some_and(|login| {
            let given = password.expose().as_bytes();
            (login.stored == user.password && login.expires > Instant::now())
                && hmac::verify(&self.cache_key, given, login.given.as_ref()).is_ok()
        })
    }

    fn remember(&self, user: &User, password: &Secret) {
        let mut cache = self.cache.lock();
        let now = Instant::now();
        let given = hmac::sign(&self.cache_key, password.expose().as_bytes());
        let stored = user.password.clone();
        let expires = now + self.cache_ttl;
        cache.retain(|_, login| login.expires > now);
        cache.insert(user.name.clone(), CachedLogin { stored, given, expires });
    }
}

/// Runs bcrypt once in every case, so that the timing does not reveal which users exist.
fn matches(stored: Option<&Password>, given: &Secret, dummy_hash: &Secret) -> bool {
    let (hash, plain) = match stored {
        Some(Password::Hash(hash)) => (hash, None),
        Some(Password::Plain(plain)) => (dummy_hash, Some(plain)),
        Some(Password::None) | None => (dummy_hash, None),
    };
    let hashed = bcrypt::verify(given.expose(), hash.expose()).unwrap_or(false);
    plain.map_or(hashed, |plain| plain.is(given.expose()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::user::Kind;

    const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    /// The lowest cost that bcrypt accepts.
    const COST: u32 = 4;

    fn user(password: Password) -> User {
        let permissions = Vec::new().into();
        User { name: "ann".into(), kind: Kind::Normal, permissions, password }
    }

    fn passwords(cache_ttl: Duration) -> Passwords {
        Passwords::new(COST, cache_ttl)
    }

    #[tokio::test]
    async fn only_the_users_own_password_fits() {
        let passwords = passwords(Duration::from_mins(1));
        let hashed = passwords.hash(Secret::new("sesame")).await.expect("a hash");
        assert!(matches!(&hashed, Password::Hash(hash) if hash.expose().starts_with("$2b$04$")));
        for known in [hashed, Password::Plain(Secret::new("sesame"))] {
            let user = user(known);
            for (given, right) in
                [("sesame", true), ("Sesame", false), ("", false), ("sesame", true)]
            {
                let got = passwords.check(Some(&user), Secret::new(given), HERE).await;
                assert_eq!(got, Ok(right), "{given}");
            }
        }
        assert_eq!(passwords.check(None, Secret::new("sesame"), HERE).await, Ok(false));
        let long = passwords.hash(Secret::new("x".repeat(72))).await;
        assert_eq!(long, Err(HashError::TooLong));
    }

    #[tokio::test]
    async fn a_right_password_is_cached_until_it_changes() {
        let passwords = passwords(Duration::from_mins(1));
        let mut user = user(Password::Plain(Secret::new("old")));
        assert_eq!(passwords.check(Some(&user), Secret::new("old"), HERE).await, Ok(true));
        // bcrypt is blocked, so only the cache can succeed now.
        let turn = passwords.bcrypt.clone().acquire_owned().await.expect("open");
        assert_eq!(passwords.check(Some(&user), Secret::new("old"), HERE).await, Ok(true));
        user.password = Password::Plain(Secret::new("new"));
        assert!(!passwords.is_cached(&user, &Secret::new("old")));
        drop(turn);
        assert_eq!(passwords.check(Some(&user), Secret::new("old"), HERE).await, Ok(false));
    }

    #[tokio::test]
    async fn more_logins_than_can_wait_are_refused_and_the_believed_pass() {
        let passwords = Arc::new(passwords(Duration::from_mins(1)));
        let user = user(Password::Plain(Secret::new("sesame")));
        assert_eq!(passwords.check(Some(&user), Secret::new("sesame"), HERE).await, Ok(true));
        let turn = passwords.bcrypt.clone().acquire_owned().await.expect("open");
        let flood: Vec<_> = (0..MAX_WAITING)
            .map(|n| {
                let passwords = passwords.clone();
                let from = IpAddr::from([10, 0, 0, n as u8]);
                let password = Secret::new(n.to_string());
                tokio::spawn(async move { passwords.check(None, password, from).await })
            })
            .collect();
        while passwords.waiting.available_permits() > 0 {
            tokio::task::yield_now().await;
        }
        assert_eq!(passwords.check(Some(&user), Secret::new("wrong"), HERE).await, Err(Busy));
        assert_eq!(passwords.check(Some(&user), Secret::new("sesame"), HERE).await, Ok(true));
        drop(turn);
        for login in flood {
            assert_eq!(login.await.expect("no panic"), Ok(false));
        }
    }

    #[tokio::test]
    async fn many_logins_of_an_address_stand_before_others_as_one() {
        let passwords = Arc::new(passwords(Duration::ZERO));
        let turn = passwords.bcrypt.clone().acquire_owned().await.expect("open");
        let guesses = Arc::new(std::sync::atomic::AtomicUsize::new(0));
        for n in 0..4 * MAX_PER_ADDRESS {
            let passwords = passwords.clone();
            let guesses = guesses.clone();
            let from = IpAddr::from([10, 0, 0, n as u8 % 4]);
            tokio::spawn(async move {
                let _ = passwords.check(None, Secret::new("guess"), from).await;
                guesses.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            });
        }
        while passwords.waiting.available_permits() > MAX_WAITING - 4 {
            tokio::task::yield_now().await;
        }
        let user = user(Password::Plain(Secret::new("sesame")));
        drop(turn);
        assert_eq!(passwords.check(Some(&user), Secret::new("sesame"), HERE).await, Ok(true));
        let before = guesses.load(std::sync::atomic::Ordering::Relaxed);
        assert!(before <= 5, "{before} of others came first");
    }

    #[tokio::test]
    async fn who_guesses_passwords_waits_and_others_do_not() {
        // The right password is in the cache, which must not answer faster than the limit allows.
        let passwords = passwords(Duration::from_mins(1));
        let user = user(Password::Plain(Secret::new("sesame")));
        assert_eq!(passwords.check(Some(&user), Secret::new("sesame"), HERE).await, Ok(true));
        for _ in 0..MAX_PER_ADDRESS {
            let guess = passwords.check(Some(&user), Secret::new("guess"), HERE).await;
            assert_eq!(guess, Ok(false));
        }
        assert_eq!(passwords.check(Some(&user), Secret::new("sesame"), HERE).await, Err(Busy));
        let elsewhere = IpAddr::from([10, 0, 0, 1]);
        let other = passwords.check(Some(&user), Secret::new("sesame"), elsewhere).await;
        assert_eq!(other, Ok(true));
    }

    #[tokio::test]
    async fn a_name_that_does_not_exist_costs_a_real_comparison() {
        let passwords = passwords(Duration::ZERO);
        let parts: bcrypt::HashParts = passwords.dummy_hash.expose().parse().expect("a hash");
        assert_eq!(parts.get_cost(), COST);
    }
}
