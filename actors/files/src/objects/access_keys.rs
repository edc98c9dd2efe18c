//! Access keys of a storage, and the operation that creates one.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;
use entity::digest::hex;
use entity::route::INVALID_INPUT;
use entity::sealing::is_sealed;

use crate::objects::access_key::{
    AccessKey, AccessKeyId, AccessKeyList, AccessKeyView, AddKey, AddedKey, DeleteAllKeys,
};
use crate::objects::storage::{AccessKeys, Storage};
use crate::objects::types::{ACCESS_KEYS_MAX, AddKeyError, StorageId, UnknownKeyError};

#[handlers(access_keys)]
impl Storage {
    #[command(14)]
    fn add_key(&mut self, add: AddKey, cx: &mut Context) -> Result<AddedKey, AddKeyError> {
        if cx.scan_all::<AccessKeys>(ACCESS_KEYS_MAX).len() == ACCESS_KEYS_MAX {
            return Err(AddKeyError::Full);
        }

        self.access_keys += 1;
        let AddKey { secret, label, is_read_only, bucket } = add;
        let key = AccessKey { secret, label, is_read_only, bucket, created_at: cx.now() };
        cx.put::<AccessKeys>(&self.access_keys, &key);
        Ok(AddedKey { number: self.access_keys })
    }

    /// Deletes an access key. A repeat changes nothing.
    #[command(15, frees_space, json)]
    #[derive(Copy)]
    fn delete_key(
        &mut self,
        cx: &mut Context,
        /// Which one.
        access_key_id: AccessKeyId,
    ) {
        let AccessKeyId { owner, number } = access_key_id;
        if owner == cx.key().0 {
            cx.remove::<AccessKeys>(&number);
        }
    }

    #[command(23, frees_space)]
    fn delete_all_keys(&mut self, _: DeleteAllKeys, cx: &mut Context) {
        for (number, _) in cx.scan_all::<AccessKeys>(ACCESS_KEYS_MAX) {
            cx.remove::<AccessKeys>(&number);
        }
    }

    /// Asks for an access key with its secret.
    #[query(9)]
    #[derive(Copy)]
    fn find_key(&self, cx: &Context, number: u32) -> Result<AccessKey, UnknownKeyError> {
        let key = cx.get::<AccessKeys>(&number);
        key.filter(|it| !is_sealed(&it.secret)).ok_or(UnknownKeyError::Unknown)
    }

    /// Asks for all access keys.
    #[query(10, json)]
    fn list_keys(&self, cx: &Context) -> AccessKeyList {
        let owner = cx.key().0;
        let show = |(number, key): (u32, AccessKey)| {
            let AccessKey { label, is_read_only, bucket, created_at, .. } = key;
            let access_key_id = AccessKeyId { owner, number };
            AccessKeyView { access_key_id, label, is_read_only, bucket, created_at }
        };
        let access_keys = cx.scan_all::<AccessKeys>(ACCESS_KEYS_MAX);
        AccessKeyList { items: access_keys.into_iter().map(show).collect() }
    }
}

// Operation: creates an access key, with a secret that is shown once.

/// Longest label of an access key, in characters.
const LABEL_CHARS_MAX: usize = 100;

/// Longest name of a bucket, in characters. Source: S3.
const BUCKET_CHARS_MAX: usize = 63;

/// Creates an access key for clients of S3.
#[json]
pub struct CreateAccessKey {
    /// What it is for, at most 100 characters.
    #[serde(default)]
    #[schemars(length(max = LABEL_CHARS_MAX))]
    pub label: String,
    /// Whether it can only read.
    #[serde(default)]
    pub is_read_only: bool,
    /// The only bucket that it can use, if there is one: at most 63 characters.
    #[schemars(length(max = BUCKET_CHARS_MAX))]
    pub bucket: Option<String>,
}

/// An access key with its secret, which is never shown again.
#[json(secret)]
pub struct CreatedAccessKey {
    /// `aws_access_key_id`
    pub access_key_id: AccessKeyId,
    /// `aws_secret_access_key`: 64 hexadecimal digits.
    pub secret_access_key: String,
    /// When it was created.
    pub created_at: Time,
}

#[operation(errors(AddKeyError))]
async fn create_access_key(
    request: &CreateAccessKey,
    cx: &RequestContext,
) -> Result<CreatedAccessKey, Problem> {
    let owner = UserId(cx.account()?);
    check_length("label", &request.label, LABEL_CHARS_MAX)?;
    check_length("bucket", request.bucket.as_deref().unwrap_or_default(), BUCKET_CHARS_MAX)?;
    let secret: String = hex(&cx.secret().await?);
    let CreateAccessKey { label, is_read_only, bucket } = request.clone();
    let add = AddKey { secret: secret.clone(), label, is_read_only, bucket };
    let number = cx.call(&StorageId(owner), &add).await?.number;
    let access_key_id = AccessKeyId { owner, number };
    let all = cx.ask(&StorageId(owner), &ListKeys {}).await?.items;
    let created_at = match all.iter().find(|it| it.access_key_id == access_key_id) {
        Some(key) => key.created_at,
        // A repeat may come after the key was deleted.
        None => cx.request().await?.time(),
    };
    Ok(CreatedAccessKey { access_key_id, secret_access_key: secret, created_at })
}

fn check_length(field: &str, text: &str, chars_max: usize) -> Result<(), Problem> {
    if text.chars().count() <= chars_max {
        return Ok(());
    }
    let detail = format!("The field {field:?} is too long; use at most {chars_max} characters.");
    Err(INVALID_INPUT.because(detail))
}
