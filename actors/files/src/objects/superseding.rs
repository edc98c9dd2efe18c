//! Storage entity: replaces an object by one with another key, while the old key stays readable for a time.
//!
//! Engines list a folder and read its files later. Every listing has one of the two objects, and each key keeps its bytes.

use std::time::Duration;

use entity::digest::{hex, sha256};
use entity::{Handle, data};

use crate::objects::api::{
    Condition, DeleteObjects, DeletedKey, Object, ObjectPut, PutObject, StoreError,
};
use crate::objects::buckets::find_bucket;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{ObjectKey, Objects};
use crate::objects::versions::Found;

/// The metadata with which a superseding object `NAME_SUFFIX` is also read as `NAME.EXTENSION`. Its text is that key, which is not listed.
pub const ALIAS_NOTE: &str = "roost-alias";

/// The bucket in which superseded objects wait for their deletion.
const BUCKET: &str = ".superseded";

/// A superseded object is kept only if the quota has room for so many more of its size.
const SPARE_OBJECTS: u64 = 4;

/// Stores an object under a key that was never used, and unlists another one of its bucket. Since release 4.
#[data]
pub struct SupersedeObject {
    /// The new object. Its condition applies to the old one.
    pub put: PutObject,
    /// The key or the alias of the old one, if there is one: at most 1,024 bytes.
    pub old: Option<String>,
    /// A prefix within which the new key has to be the last, at most 1,024 bytes. It fences writers that number their objects.
    pub last_in: Option<String>,
    /// For how long the old one can still be read by its key.
    pub kept_seconds: u32,
}

impl Handle<SupersedeObject> for Storage {
    fn handle(&mut self, it: SupersedeObject, cx: &mut Cx<'_>) -> Result<ObjectPut, StoreError> {
        let SupersedeObject { put, old, last_in, kept_seconds } = it;
        let bucket = find_bucket(&put.place.bucket, cx).ok_or(StoreError::UnknownBucket)?.number;
        let old = old.map(|key| ObjectKey { bucket, key });
        let old = old.and_then(|key| match cx.get::<Objects>(&key) {
            Some(object) => Some((key, object)),
            None => find_by_alias(&key, cx),
        });
        let is_overtaken = last_in.is_some_and(|prefix| {
            let later = cx.scan::<Objects>(&ObjectKey { bucket, key: put.place.key.clone() }, 1);
            later.iter().any(|(it, _)| it.bucket == bucket && it.key.starts_with(&prefix))
        });
        if is_overtaken || !put.condition.holds(old.as_ref().map(|it| &it.1)) {
            return Err(StoreError::Condition);
        }

        let stored = self.handle(PutObject { condition: Condition::Absent, ..put }, cx)?;
        let waiting = self.open_bucket(BUCKET, cx).expect("it is a service's").number;
        let Some((old, object)) = old else { return Ok(stored) };
        let key = waiting_key(&old);
        cx.remove::<Objects>(&old);
        let objects = vec![DeletedKey { key: key.clone(), version: None }];
        let delete = DeleteObjects { bucket: BUCKET.to_owned(), objects };
        // The owner may have used the old key a second time.
        self.handle(delete.clone(), cx).expect("the bucket was just opened");
        cx.put::<Objects>(&ObjectKey { bucket: waiting, key }, &object);

        let has_room = self.check_room(object.size * SPARE_OBJECTS, cx).is_ok();
        let kept = Duration::from_secs(if has_room { kept_seconds.into() } else { 0 });
        cx.wake_at(cx.now() + kept, &delete);
        Ok(stored)
    }
}

/// Finds an object by its alias, or one that was superseded and is still kept.
pub(super) fn find_unlisted(key: &ObjectKey, cx: &Cx<'_>) -> Option<Found> {
    let bucket = find_bucket(BUCKET, cx)?.number;
    let superseded = || cx.get::<Objects>(&ObjectKey { bucket, key: waiting_key(key) });
    find_by_alias(key, cx).map(|it| it.1).or_else(superseded).map(Found::Present)
}

fn find_by_alias(alias: &ObjectKey, cx: &Cx<'_>) -> Option<(ObjectKey, Object)> {
    let from =
        ObjectKey { bucket: alias.bucket, key: format!("{}_", alias.key.rsplit_once('.')?.0) };
    let (key, object) = cx.scan::<Objects>(&from, 1).into_iter().next()?;
    let is_named = object.metadata.iter().any(|it| it.name == ALIAS_NOTE && it.text == alias.key);
    let is_beside = key.bucket == from.bucket && key.key.starts_with(&from.key);
    (is_named && is_beside).then_some((key, object))
}

/// A digest, because a prefix could make the key too long.
fn waiting_key(of: &ObjectKey) -> String {
    format!("{}/{}", of.bucket, hex(&sha256(of.key.as_bytes())))
}
