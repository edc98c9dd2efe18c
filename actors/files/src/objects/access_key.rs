//! Access keys as the contract has them.

use std::fmt;
use std::str::FromStr;

use base::accounts::api::UserId;
use base::text::text;
use entity::id::ID_TEXT_CHARS;
use entity::permission::narrowed;
use entity::{Time, data};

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

/// Adds an access key.
#[data(secret)]
pub struct AddKey {
    /// What signs requests: 64 hexadecimal digits.
    pub secret: String,
    /// What it is for, at most 100 characters.
    pub label: String,
    /// Whether it can only read.
    pub is_read_only: bool,
    /// The only bucket that it can use, if there is one: at most 63 characters.
    pub bucket: Option<String>,
}

/// An access key that was added.
#[data]
#[derive(Copy)]
pub struct AddedKey {
    pub number: u32,
}

/// Deletes all access keys, because the password has changed.
#[data]
pub struct DeleteAllKeys {}

/// An access key with its secret.
#[data(secret)]
pub struct AccessKey {
    /// What signs requests: 64 hexadecimal digits.
    pub secret: String,
    /// What it is for, at most 100 characters.
    pub label: String,
    /// Whether it can only read.
    pub is_read_only: bool,
    /// The only bucket that it can use, if there is one: at most 63 characters.
    pub bucket: Option<String>,
    /// When it was added.
    pub created_at: Time,
}

impl AccessKey {
    /// The account and the rights that the scope `objects:ACCOUNT_ID[/BUCKET][:read]` of the keyring stands for. It has no secret.
    pub fn of_scope(scope: &str) -> Option<(UserId, Self)> {
        let (place, is_read_only) = narrowed(scope, "objects")?;
        let (owner, bucket) = match place.split_once('/') {
            Some((_, bucket)) if bucket.is_empty() || bucket.contains(['/', ':']) => return None,
            Some((owner, bucket)) => (owner, Some(bucket.to_owned())),
            None => (place, None),
        };
        let (secret, label, created_at) = Default::default();
        Some((owner.parse().ok()?, Self { secret, label, is_read_only, bucket, created_at }))
    }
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
