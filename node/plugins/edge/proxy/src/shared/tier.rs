//! The shared cache as the second tier of the edge cache: look-ups and writes of responses and their variants.
//!
//! The first response of an address is its *primary* entry. The slots of other variants (`Vary`) are derived from that
//! entry, so one `DEL` drops them all, and a response without variants costs one `GET`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::http::{HeaderMap, Response};
use boot::secret::ClusterSecret;
use boot::world;
use entity::digest::{hex, sha256};
use entity::{Data, Offset, Release, data};
use futures::FutureExt;
use futures::future::BoxFuture;
use redis::{Cmd, cmd};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;
use runtime::client::Client;
use schemars::JsonSchema;
use serde::Serialize;
use tasks::Shared;
use tokio::sync::Semaphore;

use super::connection::SharedCacheConnection;
use super::settings::SharedCacheServer;
use crate::http_cache::rules::freshness::ExchangeTimes;
use crate::http_cache::rules::invalidation::tags;
use crate::http_cache::rules::vary::VarySelection;
use crate::http_cache::{CachePurge, SecondTier, SecondTierLookup, WholeResponse};

/// Longest body of an entry, in bytes. A longer one would hold up the other commands of the connection.
const BODY_BYTES_MAX: usize = 1 << 20;

/// Longest life of an entry, in milliseconds: a day. So long the bytes of a purged response may stay on the server.
const TTL_MS_MAX: u64 = 24 * 60 * 60 * 1_000;

/// Most writes of a node at once. More are dropped.
const WRITES_MAX: usize = 16;

/// How far the clock of another node may be ahead, in milliseconds. The cluster reports a clock that is off by 500.
const CLOCK_SKEW_MS_MAX: u64 = 2_000;

/// The shared cache, as one node uses it.
pub(crate) struct SharedCache {
    /// Kept current by the follower of the purge log.
    pub(crate) invalidations: Shared<KnownInvalidations>,
    client: Client,
    connection: Arc<SharedCacheConnection>,
    slots: SlotDeriver,
    writers: Semaphore,
    hits: AtomicU64,
    misses: AtomicU64,
    writes: AtomicU64,
}

/// What a node has done with the shared cache since it started.
#[derive(Clone, Copy, Debug, JsonSchema, Serialize)]
pub(crate) struct SharedCounts {
    /// Whether the node uses it now.
    pub(crate) is_up: bool,
    /// Look-ups that found a response.
    pub(crate) hits: u64,
    /// Look-ups that found none.
    pub(crate) misses: u64,
    /// Responses that were written.
    pub(crate) writes: u64,
    /// Failed commands and attempts to connect.
    pub(crate) errors: u64,
}

/// An entry before it is encrypted. Times are since 1970.
#[data]
struct SharedCacheRecord {
    /// The last purge that the node knew before the fetch.
    position: Offset,
    sent_ms: u64,
    received_ms: u64,
    until_ms: u64,
    /// The request headers that it depends on: see [`variant`].
    variant: String,
    status: u16,
    headers: Vec<(String, Vec<u8>)>,
    body: Vec<u8>,
}

/// The content of a slot, as it applies to one request.
enum SlotContent {
    /// No valid entry.
    Nothing,
    Response(Box<WholeResponse>),
    /// A response to other requests, and the label of the variant for this one.
    OtherVariant(String),
}

/// A request that has missed the cache of its node.
struct MissedRequest {
    address: Arc<str>,
    request: HeaderMap,
    /// The position of the purge log before the look-up.
    position: Offset,
}

impl SecondTier for SharedCache {
    fn look_up(
        self: Arc<Self>,
        address: Arc<str>,
        request: HeaderMap,
    ) -> BoxFuture<'static, SecondTierLookup> {
        self.find(address, request).map(|it| it.unwrap_or(SecondTierLookup::Unavailable)).boxed()
    }

    fn invalidate(self: Arc<Self>, address: &str) -> BoxFuture<'static, ()> {
        self.invalidations.with(|it| it.change(address, ms(world::wall())));
        let delete = Cmd::del(self.primary(address).name);
        async move { self.connection.run(&delete).await.unwrap_or(()) }.boxed()
    }
}

impl SharedCache {
    /// Begins to connect in the background. Call it within a runtime.
    pub(crate) fn open(server: SharedCacheServer, secret: &ClusterSecret, client: &Client) -> Self {
        let connection = Arc::new(SharedCacheConnection::new(server));
        let (kept, context) = (Arc::clone(&connection), client.router().peers().context().clone());
        client
            .supervisor()
            .keep("cache.shared", move || Arc::clone(&kept).maintain(context.clone()));
        let (hits, misses, writes) = Default::default();
        Self {
            invalidations: Shared::new(KnownInvalidations::new()),
            client: client.clone(),
            connection,
            slots: SlotDeriver::of(secret),
            writers: Semaphore::new(WRITES_MAX),
            hits,
            misses,
            writes,
        }
    }

    pub(crate) fn counts(&self) -> SharedCounts {
        let [hits, misses, writes] =
            [&self.hits, &self.misses, &self.writes].map(|it| it.load(Ordering::Relaxed));
        let is_up =
            self.connection.is_up() && self.invalidations.with(|it| it.position().is_some());
        SharedCounts { is_up, hits, misses, writes, errors: self.connection.errors() }
    }

    /// None while the server does not answer, or the purge log is not known.
    async fn find(
        self: Arc<Self>,
        address: Arc<str>,
        request: HeaderMap,
    ) -> Option<SecondTierLookup> {
        let position = self.invalidations.with(|it| it.position())?;
        let wanted = MissedRequest { address, request, position };
        let mut slot = self.primary(&wanted.address);
        let mut content = self.read(&slot, &wanted).await?;
        if let SlotContent::OtherVariant(label) = &content {
            slot = self.slots.get(label);
            content = self.read(&slot, &wanted).await?;
        }
        if let SlotContent::Response(response) = content {
            self.hits.fetch_add(1, Ordering::Relaxed);
            return Some(SecondTierLookup::Hit(response));
        }
        self.misses.fetch_add(1, Ordering::Relaxed);
        Some(SecondTierLookup::Miss(Box::new(|response| {
            self.write(slot, wanted, response).boxed()
        })))
    }

    async fn read(&self, slot: &CacheSlot, wanted: &MissedRequest) -> Option<SlotContent> {
        let sealed: Option<Vec<u8>> = self.connection.run(&Cmd::get(&slot.name)).await?;
        let record = sealed.and_then(|mut it| SharedCacheRecord::decode(slot.open(&mut it)?).ok());
        Some(record.and_then(|it| self.check(it, slot, wanted)).unwrap_or(SlotContent::Nothing))
    }

    /// None if the entry is stale, purged or changed.
    fn check(
        &self,
        record: SharedCacheRecord,
        slot: &CacheSlot,
        wanted: &MissedRequest,
    ) -> Option<SlotContent> {
        let SharedCacheRecord { position, sent_ms, received_ms, until_ms, .. } = record;
        let head = Response::builder().status(record.status);
        let head = record.headers.into_iter().fold(head, |head, (name, it)| head.header(name, it));
        let (head, ()) = head.body(()).ok()?.into_parts();
        let tags = tags(&head.headers);
        let is_invalid = self.invalidations.with(|it| {
            it.is_purged(position, &wanted.address, &tags)
                || it.is_changed(&wanted.address, sent_ms.saturating_sub(CLOCK_SKEW_MS_MAX))
        });
        if is_invalid || until_ms <= ms(world::wall()) {
            return None;
        }
        let variant = variant(&wanted.request, &head.headers);
        if variant != record.variant {
            return Some(SlotContent::OtherVariant(format!("{} {sent_ms} {variant}", slot.name)));
        }
        let [sent_at, received_at] =
            [sent_ms, received_ms].map(|it| UNIX_EPOCH + Duration::from_millis(it));
        let (exchange, body) = (ExchangeTimes { sent_at, received_at }, record.body.into());
        Some(SlotContent::Response(Box::new(WholeResponse { head, exchange, body })))
    }

    async fn write(
        self: Arc<Self>,
        slot: CacheSlot,
        wanted: MissedRequest,
        response: WholeResponse,
    ) {
        let Ok(_permit) = self.writers.try_acquire() else { return };
        let Some(record) = SharedCacheRecord::of(&response, &wanted) else { return };
        let ttl_ms = record.until_ms.saturating_sub(ms(world::wall())).min(TTL_MS_MAX);
        let is_changed =
            self.invalidations.with(|it| it.is_changed(&wanted.address, record.sent_ms));
        if ttl_ms == 0 || is_changed {
            return;
        }
        let (mut value, mut set) = (Vec::new(), cmd("SET"));
        record.encode(Release::NEWEST, &mut value);
        set.arg(&slot.name).arg(slot.seal(value)).arg("PX").arg(ttl_ms);
        if self.connection.run::<()>(&set).await.is_some() {
            self.writes.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// The slot of the primary entry of an address.
    fn primary(&self, address: &str) -> CacheSlot {
        // A cluster that is restored, or founded again with the same secret, has another purge log. The random id of
        // the oldest node's disk distinguishes such clusters.
        let metadata = self.client.router().metadata();
        let disk = metadata.nodes.values().next().map(|it| &it.disk);
        self.slots.get(&format!("{disk:?} {address}"))
    }
}

impl SharedCacheRecord {
    /// None if the response is too long, or never fresh.
    fn of(response: &WholeResponse, wanted: &MissedRequest) -> Option<Self> {
        let WholeResponse { head, exchange, body } = response;
        let until = response.fresh_until().filter(|_| body.len() <= BODY_BYTES_MAX)?;
        let headers =
            head.headers.iter().map(|(name, it)| (name.to_string(), it.as_bytes().into()));
        Some(Self {
            position: wanted.position,
            sent_ms: ms(exchange.sent_at),
            received_ms: ms(exchange.received_at),
            until_ms: ms(until),
            variant: variant(&wanted.request, &head.headers),
            status: head.status.as_u16(),
            headers: headers.collect(),
            body: body.to_vec(),
        })
    }
}

/// The values of the request headers that a response depends on. It is only compared, never parsed.
fn variant(request: &HeaderMap, response: &HeaderMap) -> String {
    format!("{:?}", VarySelection::of(request, response))
}

/// Milliseconds since 1970.
fn ms(time: SystemTime) -> u64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    since.as_millis().try_into().unwrap_or(u64::MAX)
}

// Name and encryption of an entry of the shared cache. Both follow from the cluster secret and from what the entry is
// for, so a value that is foreign, damaged, or copied from another key does not decrypt.

/// Bytes of a digest in a name: 128 bits do not collide.
const NAME_BYTES: usize = 16;

/// Derives the slots of one cluster secret.
pub struct SlotDeriver(hmac::Key);

/// The place of one entry.
pub struct CacheSlot {
    /// Its key on the server.
    pub name: String,
    key: LessSafeKey,
}

impl SlotDeriver {
    /// The slots of a cluster secret.
    pub fn of(secret: &ClusterSecret) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA512, &secret.derive("shared cache")))
    }

    /// The slot of a label, which the server does not learn.
    pub fn get(&self, label: &str) -> CacheSlot {
        let digest = hmac::sign(&self.0, label.as_bytes());
        let (key, rest) = digest.as_ref().split_at(CHACHA20_POLY1305.key_len());
        let key = UnboundKey::new(&CHACHA20_POLY1305, key).expect("it has the length of a key");
        CacheSlot {
            name: format!("roost:{}", hex(&rest[..NAME_BYTES])),
            key: LessSafeKey::new(key),
        }
    }
}

impl CacheSlot {
    /// Encrypts and authenticates a value.
    pub fn seal(&self, mut value: Vec<u8>) -> Vec<u8> {
        let mut random = [0; NONCE_LEN];
        world::fill(&mut random);
        let nonce = Nonce::assume_unique_for_key(random);
        let sealed = self.key.seal_in_place_append_tag(nonce, Aad::empty(), &mut value);
        sealed.expect("entries are far below the limit of the cipher");
        value.extend(random);
        value
    }

    /// Decrypts a value in place. None unless it was sealed for this slot.
    pub fn open<'a>(&self, sealed: &'a mut [u8]) -> Option<&'a [u8]> {
        let (value, random) = sealed.split_last_chunk_mut()?;
        let nonce = Nonce::assume_unique_for_key(*random);
        Some(self.key.open_in_place(nonce, Aad::empty(), value).ok()?)
    }
}

// Purges and changes that a node knows of, which every entry of the shared cache is checked against.
//
// Purges delete nothing on the server. An entry carries the position in the purge log that its node knew before the
// fetch, and is invalid if a later purge concerns it. That holds whenever it was written, and whether or not the server
// was reachable.
//
// Addresses and tags are kept by their hashes in tables of a fixed size. So nothing is forgotten, and a collision costs a miss.

/// Buckets of a table: one for each 16 bits of a hash. A table takes 512 KiB.
const BUCKETS: usize = 1 << u16::BITS;

/// The invalidations that this node knows of.
pub struct KnownInvalidations {
    /// The last purge that is known. None before the log is followed.
    position: Option<Offset>,
    /// Entries from before this position are invalid: all was purged, or earlier purges are not known.
    floor: Offset,
    /// The last purge of each bucket of addresses and tags.
    purged: Vec<u64>,
    /// When this node last forwarded a change of each bucket of addresses, in milliseconds since 1970.
    changed_ms: Vec<u64>,
}

impl KnownInvalidations {
    /// Knows of no purge yet.
    #[expect(clippy::new_without_default, reason = "nothing needs a default")]
    pub fn new() -> Self {
        let (purged, changed_ms) = (vec![0; BUCKETS], vec![0; BUCKETS]);
        Self { position: None, floor: Offset(0), purged, changed_ms }
    }

    /// Resumes at a position of the log. `history` has the purges up to there, in order, as far as they could be read.
    pub fn resume(&mut self, at: Offset, history: &[(Offset, Vec<CachePurge>)]) {
        self.position = None;
        for (offset, purges) in history {
            self.purge(*offset, purges);
        }
        if self.position != Some(at) {
            (self.position, self.floor) = (Some(at), at);
        }
    }

    /// Notes an item of the log.
    pub(crate) fn purge(&mut self, at: Offset, purges: &[CachePurge]) {
        let before = Offset(at.0 - 1);
        if self.position.replace(at).is_none_or(|it| it < before) {
            self.floor = before;
        }
        for purge in purges {
            match purge {
                CachePurge::Address(name) | CachePurge::Tag(name) => {
                    self.purged[bucket(name)] = at.0;
                }
                CachePurge::All => self.floor = at,
            }
        }
    }

    /// The position for an entry that is fetched from now on.
    pub fn position(&self) -> Option<Offset> {
        self.position
    }

    /// Whether a purge behind the position of an entry may concern it.
    pub fn is_purged(&self, position: Offset, address: &str, tags: &[String]) -> bool {
        let mut names = tags.iter().map(String::as_str).chain([address]);
        position < self.floor || names.any(|it| position.0 < self.purged[bucket(it)])
    }

    /// Notes that a request has changed what is at an address.
    pub(super) fn change(&mut self, address: &str, now_ms: u64) {
        let changed_ms = &mut self.changed_ms[bucket(address)];
        *changed_ms = now_ms.max(*changed_ms);
    }

    /// Whether a request may have changed an address since a time.
    fn is_changed(&self, address: &str, since_ms: u64) -> bool {
        since_ms <= self.changed_ms[bucket(address)]
    }
}

fn bucket(name: &str) -> usize {
    let [low, high, ..] = sha256(name.as_bytes());
    u16::from_le_bytes([low, high]).into()
}
