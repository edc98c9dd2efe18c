//! Access keys of a storage, and the operation that creates one.

use base::accounts::api::UserId;
use entity::digest::hex;
use entity::route::INVALID_INPUT;
use entity::sealing::is_sealed;
use entity::{
    Answer, Handle, Never, Operating, Operation, ProblemClass, Refusal, Stop, Time, data,
};

use crate::objects::api::{
    ACCESS_KEYS_MAX, AccessKey, AccessKeyId, AccessKeyList, AccessKeyView, AddKey, AddKeyError,
    AddedKey, DeleteAllKeys, DeleteKey, FindKey, ListKeys, StorageId, UnknownKeyError,
};
use crate::objects::storage::{AccessKeys, Cx, Storage};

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

// Operation: creates an access key, with a secret that is shown once.

/// Longest label of an access key, in characters.
const LABEL_CHARS_MAX: usize = 100;

/// Longest name of a bucket, in characters. Source: S3.
const BUCKET_CHARS_MAX: usize = 63;

/// Creates an access key for clients of S3.
#[data]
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
#[data(secret)]
pub struct CreatedAccessKey {
    /// `aws_access_key_id`
    pub access_key_id: AccessKeyId,
    /// `aws_secret_access_key`: 64 hexadecimal digits.
    pub secret_access_key: String,
    /// When it was created.
    pub created_at: Time,
}

impl Operation for CreateAccessKey {
    type Reply = CreatedAccessKey;

    fn problems() -> Vec<ProblemClass> {
        AddKeyError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<CreatedAccessKey, Stop> {
        let owner = UserId(cx.account()?);
        check_length("label", &self.label, LABEL_CHARS_MAX)?;
        check_length("bucket", self.bucket.as_deref().unwrap_or_default(), BUCKET_CHARS_MAX)?;
        let secret: String = hex(&cx.secret()?);
        let Self { label, is_read_only, bucket } = self.clone();
        let add = AddKey { secret: secret.clone(), label, is_read_only, bucket };
        let number = cx.call(&StorageId(owner), &add)??.number;
        let access_key_id = AccessKeyId { owner, number };
        let all = cx.ask(&StorageId(owner), &ListKeys {})??.items;
        let created_at = match all.iter().find(|it| it.access_key_id == access_key_id) {
            Some(key) => key.created_at,
            // A repeat may come after the key was deleted.
            None => cx.request()?.time(),
        };
        Ok(CreatedAccessKey { access_key_id, secret_access_key: secret, created_at })
    }
}

fn check_length(field: &str, text: &str, chars_max: usize) -> Result<(), Stop> {
    if text.chars().count() <= chars_max {
        return Ok(());
    }
    let detail = format!("The field {field:?} is too long; use at most {chars_max} characters.");
    Err(Stop::Refused(INVALID_INPUT.because(detail)))
}
