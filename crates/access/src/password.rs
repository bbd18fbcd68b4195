//! Passwords of the users in the access file, for clients that already have one from a proxy.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use argon2::{Argon2, PasswordHash, PasswordHasher, PasswordVerifier, password_hash};
use larch_api::Denial;
use larch_runtime::{Env, Random};
use larch_types::{ErrorKind, Monotonic};
use parking_lot::Mutex;
use subtle::ConstantTimeEq;
use tokio::sync::Semaphore;

use crate::key::sha256_hex;

/// Each hash takes a core and 19 MiB for some tens of milliseconds, and strangers can ask for it.
const MAX_HASHES: usize = 1;
/// The last of these waits for about two seconds.
const MAX_WAITING: usize = 32;
/// Wrong passwords that one address may send for one user in a `WINDOW`.
const MAX_MISSES: u32 = 10;
const WINDOW: Duration = Duration::from_secs(10);
/// Pairs of address and user whose misses are counted. Each takes some 150 bytes.
const MAX_COUNTED: usize = 10_000;

/// An Argon2 hash.
pub(crate) struct Password {
    pub(crate) text: Arc<str>,
    hash: PasswordHash,
}

/// A name and a password, as a client has sent them.
pub(crate) struct PasswordAttempt<'a> {
    pub(crate) address: Option<IpAddr>,
    pub(crate) name: &'a str,
    pub(crate) password: &'a str,
}

/// Checks passwords, and bounds the work and the guesses that this allows.
pub(crate) struct PasswordChecker {
    env: Env,
    turns: Arc<Semaphore>,
    places: Semaphore,
    /// SHA-256 of each password that was seen, by its hash. Clients send it with every request.
    verified: Mutex<BTreeMap<Arc<str>, String>>,
    misses: Mutex<Misses>,
}

#[derive(Default)]
struct Misses {
    since: Option<Monotonic>,
    counts: BTreeMap<Sender, u32>,
}

/// An address, and the hash of a name.
type Sender = (Option<IpAddr>, String);

/// The value of `password_hash` in the access file.
pub fn hash_password(password: &str, random: &Random) -> Result<String, password_hash::Error> {
    let hash =
        Argon2::default().hash_password_with_salt(password.as_bytes(), &random.next_u128().to_le_bytes());
    hash.map(|hash| hash.to_string())
}

impl Password {
    /// `None` if the text is no Argon2 hash.
    pub(crate) fn new(text: &str) -> Option<Self> {
        let hash = PasswordHash::new(text)
            .ok()
            .filter(|parsed| text.starts_with("$argon2") && parsed.hash.is_some())?;
        Some(Self { text: text.into(), hash })
    }
}

impl PasswordChecker {
    pub(crate) fn new(env: Env) -> Self {
        let turns = Arc::new(Semaphore::new(MAX_HASHES));
        let places = Semaphore::new(MAX_WAITING);
        Self { env, turns, places, verified: Mutex::default(), misses: Mutex::default() }
    }

    /// Without `is_own`, the password is that of another user. The check then only takes its time, and fails.
    pub(crate) async fn matches(
        &self,
        password: &Arc<Password>,
        attempt: &PasswordAttempt<'_>,
        is_own: bool,
    ) -> Result<bool, Denial> {
        let digest = sha256_hex(attempt.password);
        let was_verified = || {
            let verified = self.verified.lock();
            is_own
                && verified
                    .get(&password.text)
                    .is_some_and(|seen| seen.as_bytes().ct_eq(digest.as_bytes()).into())
        };
        let sender = (attempt.address.map(network_of), sha256_hex(attempt.name));
        let is_known = was_verified();
        // A known password is answered at once, so a guesser need not wait for a refusal. Count it before it hangs up.
        self.admit(&sender, is_known)?;
        if is_known {
            return Ok(true);
        }

        let busy = || Denial::new(ErrorKind::TooMany, "too many passwords wait to be checked; try again");
        let _place = self.places.try_acquire().map_err(|_| busy())?;
        let turn = Arc::clone(&self.turns).acquire_owned().await.map_err(|_| busy())?;
        if !was_verified() {
            let hash = Arc::clone(password);
            let given = attempt.password.to_owned();
            let verify =
                move || (Argon2::default().verify_password(given.as_bytes(), &hash.hash).is_ok(), turn);
            let (matches, _turn) =
                self.env.compute(verify).await.map_err(|_| Denial::unavailable("Application is stopping"))?;
            if !(matches && is_own) {
                return Ok(false);
            }
            self.verified.lock().insert(Arc::clone(&password.text), digest);
        }
        if let Some(count) = self.misses.lock().counts.get_mut(&sender) {
            *count = count.saturating_sub(1);
        }
        Ok(true)
    }

    fn admit(&self, sender: &Sender, is_known: bool) -> Result<(), Denial> {
        let mut misses = self.misses.lock();
        let now = self.env.clock.monotonic();
        if misses.since.is_none_or(|since| now.since(since) >= WINDOW) {
            *misses = Misses { since: Some(now), counts: BTreeMap::new() };
        }
        let count = misses.counts.get(sender).copied();
        let is_full = count.is_none() && !is_known && misses.counts.len() >= MAX_COUNTED;
        if is_full || count >= Some(MAX_MISSES) {
            return Err(Denial::new(
                ErrorKind::TooMany,
                "too many wrong passwords; try again in ten seconds",
            ));
        }
        if !is_known {
            misses.counts.insert(sender.clone(), count.unwrap_or(0) + 1);
        }
        Ok(())
    }
}

/// One machine can have a whole /64 of IPv6.
fn network_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use larch_testkit::sim::{self, World};

    use super::*;

    #[test]
    fn guesses_count_even_if_their_sender_hangs_up() {
        sim::run(1, |world: World| async move {
            let password =
                Arc::new(Password::new(&hash_password("right", &world.env.random).unwrap()).unwrap());
            let checker = PasswordChecker::new(world.env.clone());
            let from = |address: &str, password| PasswordAttempt {
                address: address.parse().ok(),
                name: "ali",
                password,
            };
            assert_eq!(checker.matches(&password, &from("10.0.0.1", "right"), true).await, Ok(true));
            assert_eq!(checker.matches(&password, &from("10.0.0.1", "right"), false).await, Ok(false));

            let _other_hash = checker.turns.acquire().await.unwrap();
            for guess in 0..MAX_MISSES {
                let attempt = from(&format!("2001:db8::{guess}"), "wrong");
                assert_eq!(checker.matches(&password, &attempt, true).now_or_never(), None);
            }
            let guesser = from("2001:db8::ff", "right");
            assert_eq!(
                checker.matches(&password, &guesser, true).await.unwrap_err().kind,
                ErrorKind::TooMany
            );
            assert_eq!(checker.matches(&password, &from("10.0.0.1", "right"), true).await, Ok(true));
            world.env.sleep(WINDOW).await;
            assert_eq!(checker.matches(&password, &guesser, true).await, Ok(true));
        });
    }
}
