//! Storage entity: access keys.

use entity::sealing::is_sealed;
use entity::{Answer, Handle, Never};

use crate::objects::api::{
    ACCESS_KEYS_MAX, AccessKey, AccessKeyId, AccessKeyList, AccessKeyView, AddKey, AddKeyError,
    AddedKey, DeleteAllKeys, DeleteKey, FindKey, ListKeys, UnknownKeyError,
};
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::AccessKeys;

impl Handle<AddKey> for Storage {
    fn handle(&mut self, add: AddKey, cx: &mut Cx<'_>) -> Result<AddedKey, AddKeyError> {
        if cx.scan_all::<AccessKeys>(ACCESS_KEYS_MAX).len() == ACCESS_KEYS_MAX {
            return Err(AddKeyError::Full);
        }

        self.access_keys += 1;
        let AddKey { secret, label, is_read_only, bucket } = add;
        let key = AccessKey { secret, label, is_read_only, bucket, created_at: cx.now() };
        cx.put::<AccessKeys>(&self.access_keys, &key);
        Ok(AddedKey { number: self.access_keys })
    }
}

impl Handle<DeleteKey> for Storage {
    fn handle(&mut self, delete: DeleteKey, cx: &mut Cx<'_>) -> Result<(), Never> {
        let AccessKeyId { owner, number } = delete.access_key_id;
        if owner == cx.key().0 {
            cx.remove::<AccessKeys>(&number);
        }
        Ok(())
    }
}

impl Handle<DeleteAllKeys> for Storage {
    fn handle(&mut self, _: DeleteAllKeys, cx: &mut Cx<'_>) -> Result<(), Never> {
        for (number, _) in cx.scan_all::<AccessKeys>(ACCESS_KEYS_MAX) {
            cx.remove::<AccessKeys>(&number);
        }
        Ok(())
    }
}

impl Answer<FindKey> for Storage {
    fn answer(&self, find: FindKey, view: &Cx<'_>) -> Result<AccessKey, UnknownKeyError> {
        let key = view.get::<AccessKeys>(&find.number);
        key.filter(|it| !is_sealed(&it.secret)).ok_or(UnknownKeyError::Unknown)
    }
}

impl Answer<ListKeys> for Storage {
    fn answer(&self, _: ListKeys, view: &Cx<'_>) -> Result<AccessKeyList, Never> {
        let owner = view.key().0;
        let show = |(number, key): (u32, AccessKey)| {
            let AccessKey { label, is_read_only, bucket, created_at, .. } = key;
            let access_key_id = AccessKeyId { owner, number };
            AccessKeyView { access_key_id, label, is_read_only, bucket, created_at }
        };
        let access_keys = view.scan_all::<AccessKeys>(ACCESS_KEYS_MAX);
        Ok(AccessKeyList { items: access_keys.into_iter().map(show).collect() })
    }
}
