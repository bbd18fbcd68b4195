//! Passwords of the users in the access file, for clients that already have one from a proxy.

use std::sync::Arc;
use std::time::Duration;

use argon2::{Argon2, PasswordHash, PasswordHasher, PasswordVerifier};
use larch_api::Denial;
use larch_runtime::{Env, Random};
use larch_types::ErrorKind;
use parking_lot::Mutex;
use subtle::ConstantTimeEq;
use tokio::sync::Semaphore;

use crate::key::sha256_hex;

/// Each hash takes a core and 19 MiB for some tens of milliseconds, and strangers can ask for it.
const MAX_HASHES: usize = 1;
/// Shorter than the timeout of collectors, which then try again.
const MAX_WAIT: Duration = Duration::from_secs(5);

/// An Argon2 hash.
pub(crate) struct Password {
    hash: PasswordHash,
    /// SHA-256 of the password, once it was seen. Clients send it with every request.
    verified: Mutex<String>,
}

/// Bounds the hashes that run at once.
pub(crate) struct PasswordChecker {
    env: Env,
    turns: Arc<Semaphore>,
}

/// The value of `password_hash` in the access file.
pub fn hash_password(password: &str, random: &Random) -> Result<String, String> {
    let hash = Argon2::default().hash_password_with_salt(password.as_bytes(), &random.next_u128().to_le_bytes());
    hash.map(|hash| hash.to_string()).map_err(|error| error.to_string())
}

impl Password {
    pub(crate) fn new(hash: &str) -> Result<Self, String> {
        let parsed = PasswordHash::new(hash).ok().filter(|parsed| hash.starts_with("$argon2") && parsed.hash.is_some());
        let hash = parsed.ok_or("password_hash is no Argon2 hash; `larchctl access hash` prints one")?;
        Ok(Self { hash, verified: Mutex::default() })
    }

    fn was_verified(&self, digest: &str) -> bool {
        self.verified.lock().as_bytes().ct_eq(digest.as_bytes()).into()
    }
}

impl PasswordChecker {
    pub(crate) fn new(env: Env) -> Self {
        Self { env, turns: Arc::new(Semaphore::new(MAX_HASHES)) }
    }

    /// Without `is_own`, the password is that of another user. The check then only takes its time, and fails.
    pub(crate) async fn matches(&self, password: &Arc<Password>, given: &str, is_own: bool) -> Result<bool, Denial> {
        let given = if is_own { given } else { "" };
        let digest = sha256_hex(given);
        if password.was_verified(&digest) {
            return Ok(is_own);
        }
        let busy = || Denial::new(ErrorKind::TooMany, "too many passwords wait to be checked; try again");
        let turn = tokio::time::timeout(MAX_WAIT, Arc::clone(&self.turns).acquire_owned()).await;
        let turn = turn.map_err(|_| busy())?.map_err(|_| busy())?;
        let (password, given) = (Arc::clone(password), given.to_owned());
        let verify = move || {
            let _turn = turn;
            let matches = password.was_verified(&digest)
                || Argon2::default().verify_password(given.as_bytes(), &password.hash).is_ok();
            if matches {
                *password.verified.lock() = digest;
            }
            matches && is_own
        };
        self.env.compute(verify).await.map_err(|_| Denial::unavailable("Application is stopping"))
    }
}
