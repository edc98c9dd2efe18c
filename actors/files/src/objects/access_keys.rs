//! Access keys of a storage, and the operation that creates one.

use std::fmt;
use std::str::FromStr;

use base::accounts::api::UserId;
use base::text::text;
use entity::builtin::prelude::*;
use entity::digest::hex;
use entity::id::ID_TEXT_CHARS;
use entity::route::INVALID_INPUT;
use entity::sealing::is_sealed;

use crate::objects::storage::{AccessKey, AccessKeys, AccountStorage};
use crate::objects::types::{ACCESS_KEYS_MAX, AddKeyError, StorageId, UnknownKeyError};

/// Names an access key, and the account that it belongs to.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("examples" = ["0000000000000g000000000001k1"]))]
pub struct AccessKeyId {
    /// Whose it is.
    pub owner: UserId,
    /// Which of the owner's keys, from 1.
    pub number: u32,
}

/// The text names no access key.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoAccessKeyId;

impl fmt::Display for NoAccessKeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected an access key id")
    }
}

impl std::error::Error for NoAccessKeyId {}

/// Stands between the id of the account and the number: S3 allows letters and digits only.
const SEPARATOR: char = 'k';

impl fmt::Display for AccessKeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{SEPARATOR}{}", self.owner, self.number)
    }
}

impl FromStr for AccessKeyId {
    type Err = NoAccessKeyId;

    fn from_str(text: &str) -> Result<Self, NoAccessKeyId> {
        let parsed = text.split_at_checked(ID_TEXT_CHARS).and_then(|(owner, rest)| {
            let number = rest.strip_prefix(SEPARATOR)?;
            let is_number =
                number.bytes().all(|it| it.is_ascii_digit()) && !number.starts_with('0');
            let number = is_number.then(|| number.parse().ok())??;
            Some(Self { owner: owner.parse().ok()?, number })
        });
        parsed.ok_or(NoAccessKeyId)
    }
}

text!(AccessKeyId);

/// An access key that was added.
#[data]
#[derive(Copy)]
pub struct AddedKey {
    pub number: u32,
}

/// All access keys of an account.
#[data(json)]
pub struct AccessKeyList {
    /// The oldest first, at most 50.
    pub items: Vec<AccessKeyView>,
}

/// An access key.
#[data(json)]
pub struct AccessKeyView {
    /// What clients call it.
    pub access_key_id: AccessKeyId,
    /// What it is for, at most 100 characters.
    pub label: String,
    /// Whether it can only read.
    pub is_read_only: bool,
    /// The only bucket that it can use, if there is one: at most 63 characters.
    pub bucket: Option<String>,
    /// When it was added.
    pub created_at: Time,
}

#[handlers(access_keys)]
impl AccountStorage {
    /// Adds an access key.
    #[command(14)]
    #[data(secret)]
    fn add_key(
        &mut self,
        cx: &mut Context,
        /// The key that signs requests: 64 bytes of hexadecimal digits.
        secret: String,
        /// Its purpose, at most 100 characters.
        label: String,
        /// Whether it can only read.
        is_read_only: bool,
        /// The only bucket that it can use, if there is one: at most 63 characters.
        bucket: Option<String>,
    ) -> Result<AddedKey, AddKeyError> {
        if cx.scan_all::<AccessKeys>(ACCESS_KEYS_MAX).len() == ACCESS_KEYS_MAX {
            return Err(AddKeyError::Full);
        }

        self.access_keys += 1;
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

    /// Deletes all access keys, because the password has changed.
    #[command(23, frees_space)]
    pub(super) fn delete_all_keys(&mut self, cx: &mut Context) {
        for (number, _) in cx.scan_all::<AccessKeys>(ACCESS_KEYS_MAX) {
            cx.remove::<AccessKeys>(&number);
        }
    }

    /// Reads an access key with its secret.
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

/// Longest label of an access key, in characters.
const LABEL_CHARS_MAX: usize = 100;

/// Longest name of a bucket, in characters. Source: S3.
const BUCKET_CHARS_MAX: usize = 63;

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

/// Creates an access key for clients of S3.
#[operation(errors(AddKeyError))]
async fn create_access_key(
    cx: &RequestContext,
    /// What it is for, at most 100 characters.
    #[serde(default)]
    #[schemars(length(max = LABEL_CHARS_MAX))]
    label: String,
    /// Whether it can only read.
    #[serde(default)]
    is_read_only: bool,
    /// The only bucket that it can use, if there is one: at most 63 characters.
    #[schemars(length(max = BUCKET_CHARS_MAX))]
    bucket: Option<String>,
) -> Result<CreatedAccessKey, Problem> {
    let owner = UserId(cx.account()?);
    check_length("label", &label, LABEL_CHARS_MAX)?;
    check_length("bucket", bucket.as_deref().unwrap_or_default(), BUCKET_CHARS_MAX)?;
    let secret: String = hex(&cx.secret().await?);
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
