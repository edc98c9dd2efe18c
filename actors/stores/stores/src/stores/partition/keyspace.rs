//! Keys of a partition: look-up, expiry, versions, and the indexes beside each key.

use entity::transaction::ScanOrder;

use crate::stores::batch::{BlockedOnKeys, KeyReadySignal};
use crate::stores::blob::Binary;
use crate::stores::commands::dispatch::RedisCommandError;
use crate::stores::partition::rows::{
    Collection, CollectionType, Consumers, Creations, Deadlines, Elements, Groups, HASH_BYTES,
    Hashes, ID_BYTES, KeyContents, KeyRecord, Keys, Locks, NAME_BYTES_MAX, NumberedDatabase,
    Pending, RawRowKey, hash, short,
};
use crate::stores::partition::tx::{KeyEffect, RowCursor, TurnInterrupt, Tx};
use crate::stores::types::{KEY_BYTES_MAX, StoreSizeLimit, WATCHED_MAX};

/// Buckets of [`Creations`]. A key that is created in the bucket of a watched, missing key aborts the transaction too.
const BUCKETS: u64 = 4_096;

/// Distinguishes the stamp of a missing key from every version.
const MISSING: u64 = 1 << 63;

pub(crate) const WRONG_TYPE: &str =
    "WRONGTYPE Operation against a key holding the wrong kind of value";

/// A key of the selected database, as it was looked up. It has to be written before the same key is looked up again.
pub(crate) struct KeyspaceEntry<'k> {
    name: &'k [u8],
    key: RawRowKey,
    pub(crate) record: Option<KeyRecord>,
}

/// A collection that is being read or changed. Changes end with [`Tx::save`].
pub(crate) struct OpenCollection<'k> {
    entry: KeyspaceEntry<'k>,
    pub(crate) it: Collection,
}

impl KeyspaceEntry<'_> {
    pub(crate) fn expires_at(&self) -> Option<u64> {
        self.record.as_ref()?.expires_at
    }

    pub(crate) fn collection(&self) -> Option<Collection> {
        collection(&self.record.as_ref()?.value)
    }
}

impl KeyRecord {
    /// The name of the key whose row has this key.
    pub(crate) fn name<'a>(&'a self, key: &'a RawRowKey) -> &'a [u8] {
        if self.name.0.is_empty() { &key.0[ID_BYTES..] } else { &self.name.0 }
    }

    pub(crate) fn has_expired(&self, now: u64) -> bool {
        self.expires_at.is_some_and(|it| it <= now)
    }
}

/// The key that a row of [`Hashes`] names.
pub(crate) fn indexed_key(indexed: &RawRowKey) -> RawRowKey {
    RawRowKey::of(indexed.number(0, ID_BYTES)).with(&indexed.0[ID_BYTES + HASH_BYTES..])
}

fn collection(value: &KeyContents) -> Option<Collection> {
    match value {
        KeyContents::Collection(collection) => Some(**collection),
        KeyContents::String(_) => None,
    }
}

impl Tx<'_> {
    /// Key prefix of the rows of the selected database.
    pub(crate) fn space(&self) -> RawRowKey {
        RawRowKey::of(self.head.database(self.session.database).space)
    }

    /// Looks a key up. One that has expired is removed, for which a query is repeated as a command: the time of a query is
    /// not recorded, so the key would come back under a leader with a slower clock.
    pub(crate) fn entry<'k>(&mut self, name: &'k [u8]) -> KeyspaceEntry<'k> {
        let entry = self.look_up(name);
        if entry.record.is_none() {
            self.record(self.session.database, name, KeyEffect::Missed);
        }
        entry
    }

    /// As [`Tx::entry`], but a miss is no event.
    fn look_up<'k>(&mut self, name: &'k [u8]) -> KeyspaceEntry<'k> {
        let key = self.space().with(short(name));
        if self.is_locked(name) && !probe::mutant!(PreparedKeyUnlocked) {
            TurnInterrupt::Locked.raise();
        }
        let mut record = self.get::<Keys>(&key);
        if self.is_query() && probe::mutant!(KeyReadStale) {
            record = self.get::<Keys>(&RawRowKey::of(u64::MAX).with(&key.0)).or(record);
        }
        let has_expired =
            |it: &mut KeyRecord| it.has_expired(self.now) && !probe::mutant!(LockOutlivesExpiry);
        if let Some(expired) = record.take_if(has_expired) {
            self.drop_key(&key, &expired);
            self.head.usage.expired_keys += 1;
        }
        record = record.and_then(|it| self.expire_fields(&key, it));
        if self.session.is_reading {
            self.reads.hits += u32::from(record.is_some());
            self.reads.misses += u32::from(record.is_none());
            if let Some(record) = record.as_mut().filter(|_| self.id.is_volatile)
                && self.touch(record)
            {
                self.cx().put::<Keys>(&key, record);
            }
        }
        KeyspaceEntry { name, key, record }
    }

    pub(crate) fn is_locked(&mut self, name: &[u8]) -> bool {
        self.head.prepared > 0 && self.get::<Locks>(&RawRowKey(short(name).into_owned())).is_some()
    }

    /// Interrupts work on all keys while a transaction has locked some.
    pub(crate) fn wait_for_locks(&self) {
        if self.head.prepared > 0 {
            TurnInterrupt::Locked.raise();
        }
    }

    /// Gives a key a value, and returns its new version. An expiry in the past deletes it.
    pub(crate) fn set(
        &mut self,
        entry: KeyspaceEntry<'_>,
        value: KeyContents,
        expires_at: Option<u64>,
    ) -> u64 {
        let version = self.next_id();
        self.write(entry, value, expires_at, version);
        version
    }

    /// As [`Tx::set`], with a version of the caller's.
    pub(crate) fn write(
        &mut self,
        entry: KeyspaceEntry<'_>,
        value: KeyContents,
        expires_at: Option<u64>,
        version: u64,
    ) {
        if expires_at.is_some_and(|it| it <= self.now) {
            let kept = entry.collection().map(|it| it.id);
            collection(&value)
                .filter(|it| Some(it.id) != kept)
                .inspect(|it| self.drop_collection(it));
            self.delete(entry);
            return;
        }
        let KeyspaceEntry { name, key, record: old } = entry;
        if name.len() > KEY_BYTES_MAX {
            StoreSizeLimit::KeyBytes.raise();
        }
        let (before, after) =
            (old.as_ref().and_then(|it| collection(&it.value)), collection(&value));
        let long_name =
            Binary(if name.len() > NAME_BYTES_MAX { name.to_vec() } else { Vec::new() });
        let (used_at, uses) = old.as_ref().map_or((0, 0), |it| (it.used_at, it.uses));
        let mut new = KeyRecord { name: long_name, value, expires_at, version, used_at, uses };
        if self.id.is_volatile {
            self.touch(&mut new);
        }
        self.replace_key(&key, old.as_ref(), Some(&new));
        if let Some(old) = old.as_ref().filter(|_| probe::mutant!(KeyReadStale)) {
            self.cx().put::<Keys>(&RawRowKey::of(u64::MAX).with(&key.0), old);
        }
        if old.is_none() && self.head.is_watched {
            let bucket = self.bucket(name);
            self.cx().put::<Creations>(&bucket, &version);
        }
        let is_same = before.map(|it| it.id) == after.map(|it| it.id);
        if let Some(before) = before.filter(|_| !is_same) {
            self.signal_key(name, &Collection { count: 0, ..before });
            self.drop_collection(&before);
        }
        if let Some(after) = after.filter(|it| !is_same || it.kind == CollectionType::Stream) {
            self.signal_key(name, &after);
        }
        if old.is_none() {
            self.record(self.session.database, name, KeyEffect::Created);
        }
        // The renewal of a lease keeps its version.
        let effect = if old.is_some_and(|it| it.version == version) {
            KeyEffect::Event("expire")
        } else {
            KeyEffect::Written { expires: expires_at.is_some() }
        };
        self.record(self.session.database, name, effect);
    }

    /// Deletes a key, and returns whether it was there.
    pub(crate) fn delete(&mut self, entry: KeyspaceEntry<'_>) -> bool {
        let collection = entry.collection();
        let was_there = self.take(entry).is_some();
        collection.inspect(|it| self.drop_collection(it));
        was_there
    }

    /// Removes a key, and leaves its value to the caller.
    pub(crate) fn take(&mut self, entry: KeyspaceEntry<'_>) -> Option<KeyRecord> {
        let record = entry.record?;
        self.replace_key(&entry.key, Some(&record), None);
        self.notify("del", entry.name);
        if let Some(collection) = collection(&record.value) {
            self.signal_key(entry.name, &Collection { count: 0, ..collection });
        }
        Some(record)
    }

    /// Removes a key that has expired, is evicted or was flushed, with its value.
    pub(super) fn drop_key(&mut self, key: &RawRowKey, record: &KeyRecord) {
        self.replace_key(key, Some(record), None);
        self.notify_row(
            if record.has_expired(self.now) { "expired" } else { "evicted" },
            key,
            record,
        );
        collection(&record.value).inspect(|it| self.drop_collection(it));
    }

    pub(crate) fn drop_collection(&mut self, collection: &Collection) {
        let prefix = RawRowKey::of(collection.id);
        if collection.kind == CollectionType::Stream {
            self.discard::<Groups>(prefix.clone());
            self.discard::<Consumers>(prefix.clone());
            self.discard::<Pending>(prefix.clone());
        }
        if collection.count > 0 {
            self.discard::<Elements>(prefix);
        }
    }

    /// Writes or removes the row of a key, with its indexes and counts.
    pub(super) fn replace_key(
        &mut self,
        key: &RawRowKey,
        old: Option<&KeyRecord>,
        new: Option<&KeyRecord>,
    ) {
        self.replace::<Keys>(key, old, new);
        self.index_field_deadline(key, old, new);
        let (space, name) = (key.number(0, ID_BYTES), &key.0[ID_BYTES..]);
        if old.is_some() != new.is_some() {
            let indexed = RawRowKey::of(space).with(self.hash_bytes(name)).with(name);
            self.replace::<Hashes>(&indexed, old.map(|_| &()), new.map(|_| &()));
            self.count_turnover();
        }
        let (before, after) = (old.and_then(|it| it.expires_at), new.and_then(|it| it.expires_at));
        if before != after {
            if let Some(before) = before {
                self.remove::<Deadlines>(&RawRowKey::of(before).with(&key.0), &());
            }
            if let Some(after) = after {
                self.insert::<Deadlines>(&RawRowKey::of(after).with(&key.0), &());
                self.note_deadline(after);
            }
        }
        self.head.database_mut(self.session.database);
        // A space that was flushed is no database's.
        if let Some(database) = self.head.databases.iter_mut().find(|it| it.space == space) {
            database.keys = database.keys + u64::from(new.is_some()) - u64::from(old.is_some());
            database.expiring =
                database.expiring + u64::from(after.is_some()) - u64::from(before.is_some());
        }
    }

    /// The hash of a name as it stands in a key.
    pub(crate) fn hash_bytes(&self, short_name: &[u8]) -> [u8; HASH_BYTES] {
        *self.hash(short_name).to_be_bytes().first_chunk().expect("a hash is shorter than 8 bytes")
    }

    /// The row of the key that a row of [`Hashes`] names.
    pub(crate) fn indexed(&mut self, indexed: &RawRowKey) -> (RawRowKey, KeyRecord) {
        let key = indexed_key(indexed);
        let record = self.get::<Keys>(&key).expect("a key is indexed as long as it is there");
        (key, record)
    }

    /// Some keys of a space that follow a random hash.
    pub(crate) fn sample_keys(
        &mut self,
        space: RawRowKey,
        count: usize,
    ) -> Vec<(RawRowKey, KeyRecord)> {
        let sample = self.sample::<Hashes>(space, count);
        sample.iter().map(|(indexed, ())| self.indexed(indexed)).collect()
    }

    /// Deletes all keys of a database at once.
    pub(crate) fn flush(&mut self, database: u8) {
        let old = self.head.database(database);
        self.outgoing.invalidates_all = true;
        if old.keys > 0 {
            let space = self.next_id();
            *self.head.database_mut(database) = NumberedDatabase { space, keys: 0, expiring: 0 };
            self.discard::<Keys>(RawRowKey::of(old.space));
            self.signal(KeyReadySignal::ALL);
        }
    }

    /// The collection of a key, if the key is there.
    pub(crate) fn open<'k>(
        &mut self,
        name: &'k [u8],
        kind: CollectionType,
    ) -> Result<Option<OpenCollection<'k>>, RedisCommandError> {
        let entry = self.entry(name);
        match entry.collection().filter(|it| it.kind == kind) {
            Some(it) => Ok(Some(OpenCollection { entry, it })),
            None if entry.record.is_none() => Ok(None),
            None => Err(WRONG_TYPE.into()),
        }
    }

    /// The collection of a key, or a new one.
    pub(crate) fn open_or_create<'k>(
        &mut self,
        name: &'k [u8],
        kind: CollectionType,
    ) -> Result<OpenCollection<'k>, RedisCommandError> {
        let entry = self.entry(name);
        match entry.collection().filter(|it| it.kind == kind) {
            Some(it) => Ok(OpenCollection { entry, it }),
            None if entry.record.is_none() => Ok(OpenCollection { entry, it: self.create(kind) }),
            None => Err(WRONG_TYPE.into()),
        }
    }

    /// A new collection that replaces whatever a key holds.
    pub(crate) fn open_anew<'k>(
        &mut self,
        name: &'k [u8],
        kind: CollectionType,
    ) -> OpenCollection<'k> {
        let old = self.look_up(name);
        self.delete(old);
        OpenCollection { entry: self.look_up(name), it: self.create(kind) }
    }

    pub(crate) fn create(&mut self, kind: CollectionType) -> Collection {
        Collection::new(self.next_id(), kind)
    }

    /// The collection of a key, to be read.
    pub(crate) fn collection(
        &mut self,
        name: &[u8],
        kind: CollectionType,
    ) -> Result<Option<Collection>, RedisCommandError> {
        Ok(self.open(name, kind)?.map(|open| open.it))
    }

    /// Ends the changes of a collection, and returns its count. An empty one is deleted, unless it is a stream.
    pub(crate) fn save(&mut self, OpenCollection { entry, it }: OpenCollection<'_>) -> u64 {
        let is_empty = it.count == 0 && it.kind != CollectionType::Stream;
        if is_empty && entry.record.is_some() {
            self.record(self.session.database, entry.name, KeyEffect::Written { expires: false });
        }
        if is_empty && entry.collection().is_some_and(|old| old.id == it.id) {
            self.take(entry);
        } else if is_empty {
            self.delete(entry);
        } else {
            let expires_at = entry.expires_at();
            self.set(entry, KeyContents::Collection(Box::new(it)), expires_at);
        }
        it.count
    }

    /// As [`Tx::save`], for a change whose keyspace notification is not that of its command.
    pub(crate) fn save_as(&mut self, open: OpenCollection<'_>, event: &'static str) {
        self.save(open);
        self.name_last_write(event);
    }

    /// A number that changes when the key does, also when it is created and deleted again.
    pub(crate) fn stamp(&mut self, name: &[u8]) -> u64 {
        if let Some(record) = self.entry(name).record {
            return record.version;
        }
        if !self.head.is_watched {
            self.change().is_watched = true;
        }
        let bucket = self.bucket(name);
        MISSING | self.get::<Creations>(&bucket).unwrap_or(0)
    }

    fn bucket(&self, name: &[u8]) -> RawRowKey {
        RawRowKey::of((self.hash(name) ^ u64::from(self.session.database)) % BUCKETS)
    }

    /// Blocks the call until one of some keys has a collection of a type. In a transaction its reply counts instead.
    pub(crate) fn block(&mut self, keys: &[&[u8]], kind: CollectionType, timeout_ms: u64) {
        if keys.len() > WATCHED_MAX {
            StoreSizeLimit::BlockedKeys.raise();
        }
        let marks = keys.iter().map(|it| self.mark(it, kind)).collect();
        self.blocked = Some(BlockedOnKeys { marks, timeout_ms, pinned: Vec::new() });
    }

    /// Readers of a stream are woken by every change; others only of a new list or sorted set, and wake each other then.
    pub(crate) fn signal_key(&mut self, name: &[u8], collection: &Collection) {
        let count = match collection.kind {
            CollectionType::List | CollectionType::SortedSet => collection.count,
            CollectionType::Stream => u64::MAX,
            CollectionType::Hash | CollectionType::Set | CollectionType::String => 0,
        };
        if count > 0 {
            self.signal(KeyReadySignal { mark: self.mark(name, collection.kind), count });
        }
    }

    fn mark(&self, name: &[u8], kind: CollectionType) -> u64 {
        hash(u64::from(self.session.database) << 40 | (kind as u64) << 32, name)
    }

    /// The keys of the selected database whose names begin with a prefix, from a name on, in the order of their names.
    pub(crate) fn keys_from(&self, prefix: &[u8], from: &[u8]) -> RowCursor<Keys> {
        let prefix = &prefix[..prefix.len().min(NAME_BYTES_MAX)];
        let (first, end) = self.space().with(prefix).prefixed();
        RowCursor::new((first.max(self.space().with(from)), end), ScanOrder::Up, 16)
    }
}
