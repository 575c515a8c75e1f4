//! Checking and hashing passwords. Both are slow on purpose, so they happen one at a time and on a thread
//! that has no other work: a flood of wrong passwords keeps one core busy, and delays only logins.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use ring::digest;
use tokio::sync::Semaphore;

use crate::config::user::{Password, User};
use crate::listener::network;
use crate::logging::Secret;

/// Passwords that are looked at at once.
const AT_ONCE: usize = 1;
/// Logins that wait for it or are being looked at, one of each address; one more is refused.
const WAITING: usize = 64;

/// Logins of one address, which are looked at one after the other. A wrong password keeps its place for [`PAUSE`].
const OF_ONE_ADDRESS: usize = 16;
/// So an address may try less than two passwords a second, however many it sends.
const PAUSE: Duration = Duration::from_secs(10);

/// More logins than can be checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many logins are being checked; try again")]
pub(crate) struct Busy;

/// Why there is no hash of a new password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NoHash {
    #[error("password is longer than 71 bytes")]
    TooLong,
    #[error(transparent)]
    Busy(#[from] Busy),
    #[error("failed to get random bytes from the system")]
    Entropy,
}

/// Checks passwords and remembers for a while which were right.
pub(crate) struct Passwords {
    cost: u32,
    believed_for: Duration,
    /// What the passwords of users are compared with who do not exist.
    nobody: Secret,
    places: Semaphore,
    addresses: Addresses,
    turn: Arc<Semaphore>,
    /// By user name. Holds right ones alone, so that it is no larger than the number of users.
    believed: Mutex<BTreeMap<String, CachedLogin>>,
}

/// A password that was right.
struct CachedLogin {
    /// For what it was right: another password of the user ends it.
    of: Password,
    salt: [u8; 16],
    digest: digest::Digest,
    until: Instant,
}

impl Passwords {
    /// `cost` is that of new hashes.
    pub(crate) fn new(cost: u32, believed_for: Duration) -> Self {
        Self {
            cost,
            believed_for,
            // Salt and hash are zeros: nobody knows what gives that.
            nobody: Secret::new(format!("$2b${cost:02}${}", ".".repeat(53))),
            places: Semaphore::new(WAITING),
            addresses: Arc::default(),
            turn: Arc::new(Semaphore::new(AT_ONCE)),
            believed: Mutex::default(),
        }
    }

    /// Whether a password is that of `user`. For nobody it takes as long and is always wrong.
    pub(crate) async fn check(
        &self,
        user: Option<&User>,
        password: Secret,
        from: IpAddr,
    ) -> Result<bool, Busy> {
        let believed = || user.is_some_and(|user| self.believes(user, &password));
        if believed() {
            return Ok(true);
        }
        let of_address = OfAddress::take(&self.addresses, from).ok_or(Busy)?;
        // Whoever sends many waits for them alone: others have at most one login of that address before them.
        let _next = of_address.turn.clone().acquire_owned().await.expect("never closed");
        let _place = self.places.try_acquire().map_err(|_| Busy)?;
        let turn = self.turn.clone().acquire_owned().await.expect("never closed");
        // Whoever waited in front may have brought the same one.
        if believed() {
            return Ok(true);
        }
        let known = user.map(|user| user.password.clone());
        let (given, nobody) = (password.clone(), self.nobody.clone());
        let look = move || {
            // Held to the end, also when the one who asked has gone away.
            let _turn = turn;
            fits(known.as_ref(), &given, &nobody)
        };
        let right = tokio::task::spawn_blocking(look).await.unwrap_or(false);
        if let Some(user) = user.filter(|_| right) {
            self.believe(user, &password);
        }
        if !right {
            tokio::spawn(async move {
                tokio::time::sleep(PAUSE).await;
                drop(of_address);
            });
        }
        Ok(right)
    }

    /// What to keep of a new password.
    pub(crate) async fn hash(&self, password: Secret) -> Result<Password, NoHash> {
        let _place = self.places.try_acquire().map_err(|_| Busy)?;
        let turn = self.turn.clone().acquire_owned().await.expect("never closed");
        let cost = self.cost;
        let hash = move || {
            let _turn = turn;
            bcrypt::non_truncating_hash(password.expose(), cost)
        };
        match tokio::task::spawn_blocking(hash).await {
            Ok(Ok(hash)) => Ok(Password::Hash(Secret::new(hash))),
            Ok(Err(bcrypt::BcryptError::Truncation(_))) => Err(NoHash::TooLong),
            _ => Err(NoHash::Entropy),
        }
    }

    fn believes(&self, user: &User, password: &Secret) -> bool {
        let believed = self.believed();
        believed.get(&user.name).is_some_and(|login| {
            login.of == user.password
                && login.until > Instant::now()
                && login.digest.as_ref() == salted(&login.salt, password).as_ref()
        })
    }

    fn believe(&self, user: &User, password: &Secret) {
        let mut salt = [0; 16];
        if getrandom::fill(&mut salt).is_err() {
            return;
        }
        let now = Instant::now();
        let login = CachedLogin {
            of: user.password.clone(),
            salt,
            digest: salted(&salt, password),
            until: now + self.believed_for,
        };
        let mut believed = self.believed();
        believed.retain(|_, login| login.until > now);
        believed.insert(user.name.clone(), login);
    }

    fn believed(&self) -> MutexGuard<'_, BTreeMap<String, CachedLogin>> {
        self.believed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Logins by address: how many there are, and whose turn it is.
type Addresses = Arc<Mutex<BTreeMap<IpAddr, (usize, Arc<Semaphore>)>>>;

/// One of the places of an address.
struct OfAddress {
    all: Addresses,
    address: IpAddr,
    turn: Arc<Semaphore>,
}

impl OfAddress {
    fn take(all: &Addresses, from: IpAddr) -> Option<Self> {
        let address = network(from);
        let mut places = all.lock().unwrap_or_else(PoisonError::into_inner);
        let (taken, turn) = places.entry(address).or_insert((0, Arc::new(Semaphore::new(AT_ONCE))));
        if *taken >= OF_ONE_ADDRESS {
            return None;
        }
        *taken += 1;
        Some(Self { all: all.clone(), address, turn: turn.clone() })
    }
}

impl Drop for OfAddress {
    fn drop(&mut self) {
        let mut places = self.all.lock().unwrap_or_else(PoisonError::into_inner);
        let Some((taken, _)) = places.get_mut(&self.address) else { return };
        *taken -= 1;
        if *taken == 0 {
            places.remove(&self.address);
        }
    }
}

/// One bcrypt in every case: time tells nothing about who exists.
fn fits(known: Option<&Password>, given: &Secret, nobody: &Secret) -> bool {
    let (hash, plain) = match known {
        Some(Password::Hash(hash)) => (hash, None),
        Some(Password::Plain(plain)) => (nobody, Some(plain)),
        None => (nobody, None),
    };
    let hashed = bcrypt::verify(given.expose(), hash.expose()).unwrap_or(false);
    plain.map_or(hashed, |plain| plain.is(given.expose()))
}

fn salted(salt: &[u8], password: &Secret) -> digest::Digest {
    let mut context = digest::Context::new(&digest::SHA256);
    context.update(salt);
    context.update(password.expose().as_bytes());
    context.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::user::Kind;

    const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    /// The cheapest there is.
    const COST: u32 = 4;

    fn user(password: Password) -> User {
        let permissions = Vec::new().into();
        User { name: "ann".into(), kind: Kind::Normal, permissions, password }
    }

    fn passwords(believed_for: Duration) -> Passwords {
        Passwords::new(COST, believed_for)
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
        assert_eq!(long, Err(NoHash::TooLong));
    }

    #[tokio::test]
    async fn a_right_password_is_believed_until_it_changes() {
        let passwords = passwords(Duration::from_mins(1));
        let mut user = user(Password::Plain(Secret::new("old")));
        assert_eq!(passwords.check(Some(&user), Secret::new("old"), HERE).await, Ok(true));
        // Nobody else gets a turn, so whatever is answered now was believed.
        let turn = passwords.turn.clone().acquire_owned().await.expect("open");
        assert_eq!(passwords.check(Some(&user), Secret::new("old"), HERE).await, Ok(true));
        user.password = Password::Plain(Secret::new("new"));
        assert!(!passwords.believes(&user, &Secret::new("old")));
        drop(turn);
        assert_eq!(passwords.check(Some(&user), Secret::new("old"), HERE).await, Ok(false));
    }

    #[tokio::test]
    async fn more_logins_than_can_wait_are_refused_and_the_believed_pass() {
        let passwords = Arc::new(passwords(Duration::from_mins(1)));
        let user = user(Password::Plain(Secret::new("sesame")));
        assert_eq!(passwords.check(Some(&user), Secret::new("sesame"), HERE).await, Ok(true));
        let turn = passwords.turn.clone().acquire_owned().await.expect("open");
        let flood: Vec<_> = (0..WAITING)
            .map(|n| {
                let passwords = passwords.clone();
                let from = IpAddr::from([10, 0, 0, n as u8]);
                let password = Secret::new(n.to_string());
                tokio::spawn(async move { passwords.check(None, password, from).await })
            })
            .collect();
        while passwords.places.available_permits() > 0 {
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
        let turn = passwords.turn.clone().acquire_owned().await.expect("open");
        let guesses = Arc::new(std::sync::atomic::AtomicUsize::new(0));
        for n in 0..4 * OF_ONE_ADDRESS {
            let (passwords, guesses) = (passwords.clone(), guesses.clone());
            let from = IpAddr::from([10, 0, 0, n as u8 % 4]);
            tokio::spawn(async move {
                let _ = passwords.check(None, Secret::new("guess"), from).await;
                guesses.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            });
        }
        while passwords.places.available_permits() > WAITING - 4 {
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
        let passwords = passwords(Duration::ZERO);
        let user = user(Password::Plain(Secret::new("sesame")));
        for _ in 0..OF_ONE_ADDRESS {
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
        let parts: bcrypt::HashParts = passwords.nobody.expose().parse().expect("a hash");
        assert_eq!(parts.get_cost(), COST);
    }
}
