//! Password hashing with argon2id, limited to one hash per processor.

use std::sync::Arc;
use std::time::Duration;

use argon2::password_hash::phc::PasswordHash;
use argon2::{Algorithm, Argon2, Params, PasswordHasher, PasswordVerifier, Version};
use config::Config;
use entity::Problem;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::ports::Ports;
use crate::problem::{NOT_READY, OVERLOADED};

/// Longest wait for a hashing thread. Beyond it, the client had better retry later.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// Length of a salt, in bytes. Source: RFC 9106, 3.1.
const SALT_BYTES: usize = 16;

/// Hashes and verifies passwords, as many at once as [`Ports::hashes_max`] and the memory budget allow.
#[derive(Clone, Debug)]
pub(crate) struct PasswordHasherPool {
    ports: Ports,
    permits: Arc<Semaphore>,
    /// Held by the one hash that has normal priority.
    interactive: Arc<Semaphore>,
    argon2: Argon2<'static>,
    /// Verified against when no hash is stored, so that both cases take equally long.
    dummy: Arc<str>,
}

impl PasswordHasherPool {
    /// Prepares argon2id at the configured cost.
    ///
    /// # Panics
    ///
    /// When argon2 does not allow the cost, which the configuration has checked.
    pub(crate) fn new(ports: Ports, config: &Config) -> Self {
        let (memory_kib, iterations) = (config.argon2_memory_kib, config.argon2_iterations);
        let params = Params::new(memory_kib, iterations, 1, None).expect("checked by `config`");
        let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
        let hashes_max = ports.hashes_max.min(config.memory_shares().hashes_max);
        let permits = Arc::new(Semaphore::new(hashes_max));
        let dummy = hash(&argon2, "dummy password", &ports.bytes()).into();
        Self { ports, permits, interactive: Arc::new(Semaphore::new(1)), argon2, dummy }
    }

    /// Hashes `password` with a new salt.
    pub(crate) async fn hash(&self, password: String) -> Result<String, Problem> {
        let salt = self.ports.bytes();
        self.run(move |argon2| hash(argon2, &password, &salt)).await
    }

    /// Whether `password` matches `stored`. Without a stored hash it takes equally long, and is false.
    pub(crate) async fn verify(
        &self,
        password: String,
        stored: Option<String>,
    ) -> Result<bool, Problem> {
        let is_stored = stored.is_some();
        let stored = stored.unwrap_or_else(|| self.dummy.to_string());
        let is_right = self.run(move |argon2| verify(argon2, &password, &stored)).await?;
        Ok(is_right && is_stored)
    }

    /// Runs `work` on a hashing thread. The permit stays with the work even if the caller is cancelled, so concurrency
    /// never exceeds the number of processors.
    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Argon2<'_>) -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let overloaded = || OVERLOADED.because("Too many passwords are being hashed. Try again.");
        let waiting = timeout(WAIT_MAX, Arc::clone(&self.permits).acquire_owned());
        let permit = waiting.await.ok().ok_or_else(overloaded)?;
        let permit = permit.expect("the semaphore is never closed");
        let argon2 = self.argon2.clone();
        let interactive = Arc::clone(&self.interactive).try_acquire_owned().ok();
        let Ports { interactive: normal, offload: bulk, .. } = &self.ports;
        let offload = if interactive.is_some() { normal } else { bulk };
        let running = offload.run(move || {
            let result = work(&argon2);
            // In this order, so that the next in the queue gets the normal priority.
            drop((interactive, permit));
            result
        });
        running.await.map_err(|_ending| NOT_READY.because("This node is going down."))
    }
}

fn hash(argon2: &Argon2<'_>, password: &str, salt: &[u8; SALT_BYTES]) -> String {
    let hash: PasswordHash = argon2
        .hash_password_with_salt(password.as_bytes(), salt)
        .expect("bounded in length by the services");
    hash.to_string()
}

fn verify(argon2: &Argon2<'_>, password: &str, stored: &str) -> bool {
    argon2.verify_password(password.as_bytes(), stored).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cheap() -> Config {
        Config { argon2_memory_kib: 8, argon2_iterations: 1, ..Config::default() }
    }

    #[tokio::test]
    async fn passwords_are_told_apart() {
        let passwords = PasswordHasherPool::new(Ports::machine(), &cheap());
        let hash = passwords.hash("right horse".into()).await.expect("nothing else is hashed");
        assert!(hash.starts_with("$argon2id$v=19$m=8,t=1,p=1$"), "{hash}");
        let cases = [
            ("right horse", Some(hash.clone()), true),
            ("wrong horse", Some(hash.clone()), false),
            ("", Some(hash), false),
            ("right horse", Some("damaged".into()), false),
            ("right horse", None, false),
            ("dummy password", None, false),
        ];
        for (password, stored, expected) in cases {
            let found = passwords.verify(password.into(), stored).await;
            assert_eq!(found, Ok(expected), "{password}");
        }
    }

    #[tokio::test]
    async fn one_hash_at_a_time_has_normal_priority() {
        let niceness = || rustix::process::getpriority_process(None).expect("this is Linux");
        let passwords =
            PasswordHasherPool::new(Ports { hashes_max: 2, ..Ports::machine() }, &cheap());
        let both = Arc::new(std::sync::Barrier::new(2));
        let hash = |both: Arc<std::sync::Barrier>| {
            passwords.run(move |_| {
                both.wait();
                niceness()
            })
        };
        let (first, second) = tokio::join!(biased; hash(Arc::clone(&both)), hash(both));
        assert_eq!((first, second), (Ok(niceness()), Ok((niceness() + 10).min(19))));
        assert_eq!(passwords.run(move |_| niceness()).await, Ok(niceness()));
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_is_bounded() {
        let passwords = PasswordHasherPool::new(Ports::machine(), &cheap());
        let all = passwords.permits.available_permits();
        let _busy = passwords.permits.acquire_many(u32::try_from(all).expect("few")).await;
        let problem = passwords.hash("right horse".into()).await.expect_err("nothing is free");
        assert_eq!(problem.class, OVERLOADED);
    }
}
