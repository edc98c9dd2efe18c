//! Operation: creates an access key, with a secret that is shown once.

use base::accounts::api::UserId;
use entity::digest::hex;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::objects::api::{AccessKeyId, AddKey, AddKeyError, StorageId};

/// Creates an access key for clients of S3.
#[data]
pub struct CreateAccessKey {
    /// What it is for, at most 100 characters.
    #[serde(default)]
    #[schemars(length(max = 100))]
    pub label: String,
    /// Whether it can only read.
    #[serde(default)]
    pub is_read_only: bool,
    /// The only bucket that it can use, if there is one: at most 63 characters.
    #[schemars(length(max = 63))]
    pub bucket: Option<String>,
}

/// An access key with its secret, which is never shown again.
#[data(secret)]
pub struct CreatedAccessKey {
    /// `aws_access_key_id`
    pub access_key_id: AccessKeyId,
    /// `aws_secret_access_key`: 64 hexadecimal digits.
    pub secret_access_key: String,
}

impl Operation for CreateAccessKey {
    type Reply = CreatedAccessKey;

    fn problems() -> Vec<ProblemClass> {
        AddKeyError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<CreatedAccessKey, Stop> {
        let owner = UserId(cx.account()?);
        let secret: String = hex(&cx.secret()?);
        let Self { label, is_read_only, bucket } = self.clone();
        let add = AddKey { secret: secret.clone(), label, is_read_only, bucket };
        let number = cx.call(&StorageId(owner), &add)??.number;
        let access_key_id = AccessKeyId { owner, number };
        Ok(CreatedAccessKey { access_key_id, secret_access_key: secret })
    }
}
