//! Operations with which an operator lists, creates and deletes the buckets of an account.

use base::accounts::api::{FindOwner, FindOwnerError, HandleName};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::objects::api::{
    BucketList, CreateBucket, CreateBucketError, DeleteBucket, DeleteBucketError, ListBuckets,
    StorageId,
};

/// Lists the buckets of an account.
#[data]
pub struct ListAccountBuckets {
    /// The handle of the account.
    pub handle: HandleName,
}

/// Creates a bucket for an account.
#[data]
pub struct CreateAccountBucket {
    /// The handle of the account.
    pub handle: HandleName,
    /// The name of the bucket, 3 to 63 characters.
    pub bucket: String,
}

/// Deletes an empty bucket of an account.
#[data]
pub struct DeleteAccountBucket {
    /// The handle of the account.
    pub handle: HandleName,
    /// The name of the bucket, at most 63 characters.
    pub bucket: String,
}

impl Operation for ListAccountBuckets {
    type Reply = BucketList;

    fn problems() -> Vec<ProblemClass> {
        FindOwnerError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<BucketList, Stop> {
        let storage = storage_of(&self.handle, cx)?;
        Ok(cx.ask(&storage, &ListBuckets {})??)
    }
}

impl Operation for CreateAccountBucket {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [FindOwnerError::PROBLEMS, CreateBucketError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let storage = storage_of(&self.handle, cx)?;
        Ok(cx.call(&storage, &CreateBucket { bucket: self.bucket.clone() })??)
    }
}

impl Operation for DeleteAccountBucket {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [FindOwnerError::PROBLEMS, DeleteBucketError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let storage = storage_of(&self.handle, cx)?;
        Ok(cx.call(&storage, &DeleteBucket { bucket: self.bucket.clone() })??)
    }
}

fn storage_of(handle: &HandleName, cx: &mut Operating<'_>) -> Result<StorageId, Stop> {
    Ok(StorageId(cx.ask(handle, &FindOwner {})??.user))
}
