//! Storage entity: deletes and copies that depend on the object which they would remove.

use entity::{Handle, Id, data};

use crate::objects::api::{
    Condition, CopyObject, CopyObjectError, DeleteIfError, DeletedKey, DeletedObject, ObjectPut,
};
use crate::objects::buckets::find_bucket;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{ObjectKey, Objects};
use crate::objects::versions::{ResolvedVersion, find_version};

/// Deletes an object or a version, if it is still the one that was read.
#[data]
pub struct DeleteIfUnchanged {
    /// The bucket, at most 63 characters.
    pub bucket: String,
    /// Which one.
    pub object: DeletedKey,
    /// Its [`crate::objects::api::Object::version`] when it was read.
    pub read: Id,
}

/// Copies an object, if its destination is as a condition says.
#[data]
pub struct CopyIf {
    /// The copy.
    pub copy: CopyObject,
    /// How the destination has to be before.
    pub condition: Condition,
}

impl Handle<DeleteIfUnchanged> for Storage {
    fn handle(
        &mut self,
        delete: DeleteIfUnchanged,
        cx: &mut Cx<'_>,
    ) -> Result<DeletedObject, DeleteIfError> {
        let DeleteIfUnchanged { bucket, object, read } = delete;
        let bucket = find_bucket(&bucket, cx).ok_or(DeleteIfError::UnknownBucket)?;
        let key = ObjectKey { bucket: bucket.number, key: object.key.clone() };
        let found = find_version(&key, object.version, cx).and_then(ResolvedVersion::into_object);
        if found.is_none_or(|it| it.version != read) {
            return Err(DeleteIfError::Changed);
        }

        Ok(self.delete(&bucket, object, cx))
    }
}

impl Handle<CopyIf> for Storage {
    fn handle(&mut self, copy: CopyIf, cx: &mut Cx<'_>) -> Result<ObjectPut, CopyObjectError> {
        let CopyIf { copy, condition } = copy;
        let bucket = find_bucket(&copy.to.bucket, cx).ok_or(CopyObjectError::UnknownBucket)?;
        let key = ObjectKey { bucket: bucket.number, key: copy.to.key.clone() };
        if !condition.holds(cx.get::<Objects>(&key).as_ref()) {
            return Err(CopyObjectError::Condition);
        }

        self.handle(copy, cx)
    }
}
