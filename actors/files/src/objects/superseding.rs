//! Storage entity: replaces an object by one with another key, while the old key stays readable for a time.
//!
//! Engines list a folder and read its files later. Every listing has one of the two objects, and each key keeps its bytes.

use std::time::Duration;

use entity::digest::{hex, sha256};
use entity::{Handle, data};

use crate::objects::api::{Condition, DeleteObjects, DeletedKey, ObjectPut, PutObject, StoreError};
use crate::objects::buckets::find_bucket;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{ObjectKey, Objects};
use crate::objects::versions::ResolvedVersion;

/// The bucket in which superseded objects wait for their deletion.
const BUCKET: &str = ".superseded";

/// A superseded object is kept only if the quota has room for so many more of its size.
const SPARE_OBJECTS: u64 = 4;

/// Stores an object under a key that was never used, and unlists another one of its bucket.
#[data]
pub struct SupersedeObject {
    /// The new object. Its condition applies to the old one.
    pub put: PutObject,
    /// The key of the old one, if there is one: at most 1,024 bytes.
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
        let object = old.as_ref().and_then(|it| cx.get::<Objects>(it));
        let is_overtaken = last_in.is_some_and(|prefix| {
            let later = cx.scan::<Objects>(&ObjectKey { bucket, key: put.place.key.clone() }, 1);
            later.iter().any(|(it, _)| it.bucket == bucket && it.key.starts_with(&prefix))
        });
        if is_overtaken || !put.condition.holds(object.as_ref()) {
            return Err(StoreError::Condition);
        }

        let stored = self.handle(PutObject { condition: Condition::Absent, ..put }, cx)?;
        let Some((old, object)) = old.zip(object) else { return Ok(stored) };
        let waiting = self.open_bucket(BUCKET, cx).expect("it is a service's").number;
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

/// Finds an object that was superseded and is still kept.
pub(super) fn find_superseded(key: &ObjectKey, cx: &Cx<'_>) -> Option<ResolvedVersion> {
    let bucket = find_bucket(BUCKET, cx)?.number;
    cx.get::<Objects>(&ObjectKey { bucket, key: waiting_key(key) }).map(ResolvedVersion::Present)
}

/// A digest, because a prefix could make the key too long.
fn waiting_key(of: &ObjectKey) -> String {
    format!("{}/{}", of.bucket, hex(&sha256(of.key.as_bytes())))
}
