//! Key verification, and the tasks that maintain the node's copy of the keyring. A key in that copy is verified
//! locally; others go through the read cache.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::accounts::api::TokenDigest;
use base::api_keys::api::{
    API_KEY_PREFIX, ApiKey, ApiKeyError, FindApiKey, Keyring, KeyringChanges, KeyringId,
    NoteKeyUses, ReadScopedKeys, ReadSigningSecret, ScopedKey, ScopedKeys, USES_MAX, is_copied,
    key_id,
};
use cluster::stream::StreamId;
use entity::digest::sha256;
use entity::{Data, Id, Problem, Refusal, Release, Stream, Time};
use futures::future::BoxFuture;
use runtime::client::{Client, address};
use tasks::{BlockingPool, Shared};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::changes::{StateLoadOutcome, on_change};
use crate::problem::{NOT_READY, TOKEN_EXPIRED, TOKEN_INVALID};

/// Timeout for reading the keyring.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(1);

/// A key that is missing in the copy is looked up if its id is at most this old, or this far ahead of the clock.
const NEW_KEY_AGE_MAX: Duration = Duration::from_secs(30);

/// Interval at which the key of an open connection is looked up again. With the read cache's lag it is under a second.
const LOOKUP_PERIOD: Duration = Duration::from_millis(500);

/// Verifies keys. Clones share state.
#[derive(Clone, Debug)]
pub struct KeyCache {
    pub(super) client: Client,
    pub(super) known: watch::Sender<KeyCacheState>,
    /// Last-use times that are not yet reported to the keyring.
    pub(super) uses: Arc<Shared<BTreeMap<Id, Time>>>,
    pub(super) old: Arc<OnceLock<Box<dyn LegacyKeySource>>>,
}

#[derive(Debug, Default)]
pub(super) struct KeyCacheState {
    pub(super) all: ScopedKeys,
    /// Whether the keyring has answered since the node started. Until then the keys are those of the node's file.
    is_confirmed: bool,
    /// Whether the keyring was queried since the start, successfully or not.
    was_asked: bool,
}

impl KeyCacheState {
    fn get(&self, id: Id) -> Option<&ScopedKey> {
        let keys = &self.all.keys;
        keys.binary_search_by_key(&id, |it| it.key.id).ok().map(|at| &keys[at])
    }
}

impl KeyCache {
    pub(crate) fn new(client: Client) -> Self {
        Self { client, known: watch::Sender::default(), uses: Arc::default(), old: Arc::default() }
    }

    /// Accepts these keys too, in all clones.
    pub fn accept(&self, old: impl LegacyKeySource + 'static) {
        self.old.get_or_init(|| Box::new(old));
    }

    /// Finds the key of a secret, and records its use.
    ///
    /// # Errors
    ///
    /// 401 if it is unknown, revoked or expired; 503 if it is not in the copy, may exist, and the keyring does not
    /// answer.
    pub async fn verify(&self, secret: &str) -> Result<ApiKey, Problem> {
        let found = if let Some(id) = key_id(secret).filter(|_| is_copied(secret)) {
            let ScopedKey { key, digest } = self.get(id).await?;
            digest.is(&TokenDigest(sha256(secret.as_bytes()))).then_some(key)
        } else {
            Box::pin(self.look_up(secret)).await?
        };
        let key = found.ok_or_else(unknown)?;
        self.check_expiry(&key)?;
        self.note_use(key.id);
        Ok(key)
    }

    /// As [`KeyCache::verify`], for an application's client, which is not told why its key is refused.
    ///
    /// # Errors
    ///
    /// [`ApiKeyError::Unknown`], or it cannot be verified now.
    pub async fn verify_client(&self, secret: &str) -> Result<ApiKey, Problem> {
        let uniform =
            |it: Problem| if it.class.status == 401 { ApiKeyError::Unknown.problem() } else { it };
        self.verify(secret).await.map_err(uniform)
    }

    /// Finds a scoped key with its secret, for a protocol that verifies signatures. The secret comes through the read cache.
    pub async fn find_signing(&self, id: Id) -> Result<(ApiKey, String), Problem> {
        let key = self.get(id).await?.key;
        self.check_expiry(&key)?;
        let cx = self.client.context();
        let found = cx.ask_recent_as_caller(KeyringId::ONLY, ReadSigningSecret(id)).await?;
        Ok((key, found?.0))
    }

    pub fn note_use(&self, id: Id) {
        self.uses.with(|it| it.insert(id, self.client.now()));
    }

    /// Waits until a key that was verified is revoked or expires.
    pub async fn ended(&self, key: &ApiKey, secret: &str) -> Problem {
        let mut known = self.known.subscribe();
        loop {
            if let Err(expired) = self.check_expiry(key) {
                return expired;
            }
            let left = key.expires_at.map_or(Duration::MAX, |it| it.since(self.client.now()));
            let revoked = async {
                if is_copied(secret) {
                    drop(known.wait_for(|it| it.get(key.id).is_none()).await);
                    return;
                }
                sleep(LOOKUP_PERIOD).await;
                while !matches!(Box::pin(self.look_up(secret)).await, Ok(None)) {
                    sleep(LOOKUP_PERIOD).await;
                }
            };
            if timeout(left, revoked).await.is_ok() {
                return unknown();
            }
        }
    }

    /// Returns a future that resolves at the next change of the keyring.
    pub fn changed(&self) -> impl Future<Output = ()> + use<> {
        let mut known = self.known.subscribe();
        async move { known.changed().await.unwrap_or_default() }
    }

    async fn look_up(&self, secret: &str) -> Result<Option<ApiKey>, Problem> {
        if secret.starts_with(API_KEY_PREFIX) {
            let find = FindApiKey(TokenDigest(sha256(secret.as_bytes())));
            let cx = self.client.context();
            if let Ok(key) = cx.ask_recent_as_caller(KeyringId::ONLY, find).await? {
                return Ok(Some(if key_id(secret).is_some() { key } else { key.into_scoped() }));
            }
        }
        let Some(old) = self.old.get() else { return Ok(None) };
        old.find(secret).await
    }

    async fn get(&self, id: Id) -> Result<ScopedKey, Problem> {
        let is_old =
            || Duration::from_micros(self.client.now().0.abs_diff(id.time().0)) > NEW_KEY_AGE_MAX;
        let is_current = |it: &KeyCacheState| {
            if it.get(id).is_some() { it.was_asked } else { it.is_confirmed && is_old() }
        };
        let is_hit = is_current(&self.known.borrow());
        // The key may have been created a moment ago, or revoked while this node was down.
        let is_certain = is_hit || Box::pin(self.reload()).await;
        match self.known.borrow().get(id) {
            Some(found) => Ok(found.clone()),
            None if is_certain => Err(unknown()),
            None => Err(NOT_READY.because(
                "This node does not know the key, and cannot reach the keyring. Try again, or use the operator token.",
            )),
        }
    }

    /// Refreshes the copy. Returns whether the keyring answered.
    pub(super) async fn reload(&self) -> bool {
        let version = |it: &KeyCacheState| it.is_confirmed.then_some(it.all.version);
        let read = ReadScopedKeys { known: version(&self.known.borrow()) };
        let answer =
            timeout(RELOAD_TIMEOUT, self.client.context().ask(&KeyringId::ONLY, &read)).await;
        let Ok(Ok(all)) = answer else {
            self.known.send_if_modified(|it| !std::mem::replace(&mut it.was_asked, true));
            return false;
        };
        self.known.send_if_modified(|known| {
            let is_newer = Some(all.version) > version(known);
            if is_newer {
                *known = KeyCacheState { all, is_confirmed: true, was_asked: true };
            }
            is_newer
        });
        true
    }

    fn check_expiry(&self, key: &ApiKey) -> Result<(), Problem> {
        match key.expires_at.filter(|it| *it <= self.client.now()) {
            Some(at) => {
                Err(TOKEN_EXPIRED.because(format!("The key expired at {at}. Use a new one.")))
            }
            None => Ok(()),
        }
    }
}

fn unknown() -> Problem {
    TOKEN_INVALID.because("The key is revoked, or is no key of this cluster.")
}

/// Interval of the reports of uses, and of the attempts to write the file.
const PERIOD: Duration = Duration::from_secs(10);

impl KeyCache {
    /// Loads the keys from the file. Without it they are unknown until the keyring answers.
    pub(super) fn read_file(&self, path: &Path) {
        match fs::read(path).and_then(|it| ScopedKeys::decode(&it).map_err(io::Error::other)) {
            Ok(all) => self.known.send_modify(|it| it.all = all),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => tracing::warn!(%error, ?path, "reading the copy of the keyring failed"),
        }
    }

    /// Follows the keyring, reports the uses of keys, and keeps a file for a restart without a quorum.
    pub(super) async fn maintain(self, path: PathBuf, offload: BlockingPool) {
        let entity = address::<Keyring>(&KeyringId::ONLY);
        let stream = StreamId { entity, stream: KeyringChanges::TAG };
        let load = || async {
            if self.reload().await { StateLoadOutcome::Whole } else { StateLoadOutcome::Failed }
        };
        let following = on_change(&self.client, stream, load);
        futures::future::join3(following, self.keep_file(&path, &offload), self.report_uses())
            .await;
    }

    async fn keep_file(&self, path: &Path, offload: &BlockingPool) {
        loop {
            let (changed, all) = (self.changed(), self.known.borrow().all.clone());
            let file = path.to_owned();
            match offload.run(move || replace(&file, &all)).await.flatten() {
                Ok(()) => changed.await,
                Err(error) => {
                    tracing::warn!(%error, ?path, "writing the copy of the keyring failed");
                    sleep(PERIOD).await;
                }
            }
        }
    }

    async fn report_uses(&self) {
        loop {
            sleep(PERIOD).await;
            let all = Vec::from_iter(self.uses.with(|it| it.clone()));
            for uses in all.chunks(USES_MAX) {
                let note = NoteKeyUses { uses: uses.to_vec() };
                // Uses that were not stored stay for the next report.
                if self.client.context().try_call(&KeyringId::ONLY, &note).await.is_ok() {
                    self.uses.with(|all| {
                        for (id, at) in uses {
                            if all.get(id) == Some(at) {
                                all.remove(id);
                            }
                        }
                    });
                }
            }
        }
    }
}

/// Writes the file, unless it is current. The old one is removed first: on a full disk it would bring revoked keys
/// back.
fn replace(path: &Path, all: &ScopedKeys) -> io::Result<()> {
    let bytes = all.encoded(Release::NEWEST);
    match fs::read(path) {
        Ok(old) if old == bytes => return Ok(()),
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Ok(_) | Err(_) => fs::remove_file(path)?,
    }
    if !all.keys.is_empty() {
        return boot::file::replace(path, &bytes);
    }
    File::open(path.parent().expect("it is in the data folder"))?.sync_all()
}

/// Legacy keys, which stores and the warehouse hold until a migration moves them into the keyring. The gateway
/// knows neither service.
pub trait LegacyKeySource: Debug + Send + Sync {
    /// The key of a secret, whether it was moved or not.
    fn find<'a>(&'a self, secret: &'a str) -> BoxFuture<'a, Result<Option<ApiKey>, Problem>>;

    /// The first keys from an id on that the services still hold.
    fn list(&self, from: Id, count: usize) -> BoxFuture<'_, Result<Vec<ApiKey>, Problem>>;

    /// Removes a key from the service that holds it, and returns it.
    fn remove(&self, id: Id) -> BoxFuture<'_, Result<Option<ApiKey>, Problem>>;
}
